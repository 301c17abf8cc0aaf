//! Finds out of which daemons the files are: each of one, or of those that a script starts or a list of processes shows.

use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::limits::{self, Budget, LimitExceeded};
use super::lines::{Line, LineReader, is_of_ldmsd, lines_of};
use super::remark::Remarks;
use super::script::{self, Script, Started};
use super::{ConfigurationFile, Included, Place, processes};
use crate::desired::startup::StartupFiles;
use crate::notation::Name;
use crate::spec::{self, Severity};

/// The commands of one daemon.
#[derive(Debug)]
pub(super) struct Source {
    /// The file that gives the daemon its name, unless its host is known.
    pub(super) path: String,
    pub(super) host: Option<String>,
    /// Where it is started, if nothing is known to configure it.
    pub(super) bare: Option<Place>,
    pub(super) lines: Vec<Line>,
}

impl Source {
    /// A running daemon, as it shows itself: no line of that is in a file.
    pub(super) fn shown(shown: &ConfigurationFile) -> Source {
        let at_all = |line: Line| Line { place: Place { line: 0, ..line.place }, ..line };
        Source {
            path: shown.path.clone(),
            host: None,
            bare: None,
            lines: lines_of(shown).0.into_iter().map(at_all).collect(),
        }
    }
}

/// The daemons of the files. A file that another one reads counts there.
pub(super) fn sources(
    files: &[ConfigurationFile],
    included: Included<'_>,
    remarks: &mut Remarks,
) -> Result<Vec<Source>, LimitExceeded> {
    let read = |(index, file): (usize, &ConfigurationFile)| {
        let read = RefCell::new(BTreeSet::new());
        let noting = |path: &str, from: &str| {
            let files = included(path, from)?;
            read.borrow_mut().extend(files.iter().map(|file| file.path.clone()));
            Ok(files)
        };
        let mut remarks = Remarks::default();
        let sources = sources_of(file, &noting, &mut remarks)?;
        Ok((index, read.into_inner(), sources, remarks))
    };
    // A file that reads another one has read more files than that. Of two that read each other, the first one counts.
    let mut all: Vec<_> = files.iter().enumerate().map(read).collect::<Result<_, _>>()?;
    all.sort_by_key(|(_, reads, ..)| Reverse(reads.len()));
    let mut read = BTreeSet::new();
    all.retain(|(index, reads, ..)| {
        let counts = !read.contains(&files[*index].path);
        read.extend(reads.iter().filter(|_| counts).cloned());
        counts
    });
    all.sort_by_key(|(index, ..)| *index);
    let sources = all.into_iter().flat_map(|(_, _, sources, own)| {
        remarks.extend(own);
        sources
    });
    Ok(sources.collect())
}

fn sources_of(
    file: &ConfigurationFile,
    included: Included<'_>,
    remarks: &mut Remarks,
) -> Result<Vec<Source>, LimitExceeded> {
    limits::check_file(file)?;
    let at = |line: usize| Place { file: file.path.as_str().into(), line };
    let find = |path: &str| included(path, &file.path).unwrap_or_default();
    let script = processes::read(&file.text).unwrap_or_else(|| script::read(file, &find));
    if let Some((line, limit)) = script.exceeded {
        return Err(limit.at(&at(line)));
    }
    let budget = &mut Budget::default();
    let (lines, _) = lines_of(file);
    let are_of_ldmsd = match file.text.starts_with("#!") {
        true => !lines.is_empty() && lines.iter().all(is_of_ldmsd),
        false => lines.is_empty() || lines.iter().any(is_of_ldmsd),
    };
    if script.started.is_empty() && are_of_ldmsd {
        drop(lines);
        let mut reader = LineReader { lines: Vec::new(), included, budget, remarks };
        reader.read(file, &at(0))?;
        return Ok(vec![Source { path: file.path.clone(), host: None, bare: None, lines: reader.lines }]);
    }
    if script.started.is_empty() && script.not_followed.is_empty() {
        let is_yaml = file.text.lines().any(|line| line.starts_with("daemons:"));
        let hint = if is_yaml {
            ". A cluster configuration in YAML needs no import; pass the file to --ldms_config"
        } else {
            ""
        };
        remarks.omit(&at(0), format!("this file does not configure or start an ldmsd{hint}"));
    }
    for (line, path) in &script.missing {
        remarks.add(&at(*line), format!("{path} was not found, so the variables that it sets are unknown"));
    }
    for (line, why) in &script.not_followed {
        remarks.not_followed(&at(*line), why);
    }
    let mut sources = Vec::new();
    for range in script.started.chunk_by(|one, next| one.line == next.line && one.arguments == next.arguments) {
        for (index, ldmsd) in range.iter().enumerate() {
            let before = budget.total_bytes();
            sources.push(started(ldmsd, &script, file, included, budget, remarks)?);
            // The first host of a range predicts the others, so that an excess is refused before it takes the memory.
            let remaining = if index == 0 { range.len() - 1 } else { 0 };
            budget.check_room_for((budget.total_bytes() - before).saturating_mul(remaining), &at(ldmsd.line))?;
        }
    }
    Ok(sources)
}

/// The daemon that `ldmsd -x sock:411 -c agg.conf -a munge` starts.
fn started(
    ldmsd: &Started,
    script: &Script,
    file: &ConfigurationFile,
    included: Included<'_>,
    budget: &mut Budget,
    remarks: &mut Remarks,
) -> Result<Source, LimitExceeded> {
    let place = Place { file: file.path.as_str().into(), line: ldmsd.line };
    let line = |verb: &str, words: &[String]| Line {
        place: place.clone(),
        words: std::iter::once(verb.to_owned()).chain(words.iter().cloned()).collect(),
    };
    let find = |path: &str| {
        if let Some(text) = script.written.get(path) {
            return Ok(vec![ConfigurationFile { path: path.to_owned(), text: text.clone() }]);
        }
        if path.contains('$') {
            return Err(format!("`{path}` contains an undefined variable"));
        }
        let path = &*ldmsd.folder.join(path).display().to_string();
        // As `rpdcp` names what it copies from several hosts.
        let of_host = ldmsd.host.as_ref().map(|host| included(&format!("{path}.{host}"), &file.path));
        of_host.and_then(Result::ok).map_or_else(|| included(path, &file.path), Ok)
    };
    budget.start_daemon();
    budget.add_bytes(ldmsd.bytes());
    let mut reader = LineReader { lines: vec![line("export", &ldmsd.environment)], included, budget, remarks };
    let (texts, yamls) = (ldmsd.values_of("-c", "--config"), ldmsd.values_of("-y", "--yaml"));
    let name = ldmsd.values_of("-n", "--daemon_name").pop();
    let of_yaml = |files: Vec<ConfigurationFile>| files.iter().map(|yaml| of_yaml(yaml, name.as_deref())).collect();
    let files = texts.iter().map(|path| find(path)).chain(yamls.iter().map(|path| find(path).and_then(of_yaml)));
    for files in files {
        match files {
            Ok(files) => files.iter().try_for_each(|file| reader.read(file, &place))?,
            Err(error) => {
                reader.remarks.omit(&place, format!("cannot import the configuration of this ldmsd ({error})"));
            }
        }
    }
    for (first_line, text) in &ldmsd.told {
        // In the script, so that each line has its number there.
        let text = "\n".repeat(first_line - 1) + text;
        reader.read(&ConfigurationFile { path: file.path.clone(), text }, &place)?;
    }
    let mut lines = reader.lines;
    lines.push(line("option", &ldmsd.arguments));
    let known = texts.iter().chain(&yamls).find(|path| !path.contains(['$', '*', '?']));
    let path = known.map_or(&*file.path, |path| path).to_owned();
    let is_bare = texts.is_empty() && yamls.is_empty() && ldmsd.told.is_empty();
    Ok(Source { path, host: ldmsd.host.clone(), bare: is_bare.then_some(place), lines })
}

/// The configuration file that a YAML stands for, for one of its daemons.
fn of_yaml(yaml: &ConfigurationFile, name: Option<&str>) -> Result<ConfigurationFile, String> {
    let name = Name::from(name.ok_or("`-y` requires `-n NAME` to select a daemon")?);
    let (cluster, diagnostics) = spec::read_cluster_with(&yaml.path, &yaml.text, &|_| true);
    let Some(cluster) = cluster.map(Arc::new) else {
        let error = diagnostics.iter().find(|diagnostic| diagnostic.severity == Severity::Error);
        let first = error.map_or_else(String::new, |error| {
            format!("; the first is on line {}: {}", error.position.line, error.message)
        });
        return Err(format!("{} has errors, which `maestro_ctrl --check` lists{first}", yaml.path));
    };
    let text = StartupFiles::of(&cluster).and_then(|files| files.file(&name)).map_err(|error| error.to_string())?;
    Ok(ConfigurationFile { path: yaml.path.clone(), text })
}
