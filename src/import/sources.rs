//! Determines the daemons that the input files describe, and collects the commands of each. A configuration file
//! describes one daemon. A script, a unit or a process list may describe many.

use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::limits::{self, LimitExceeded, SizeBudget};
use super::lines::{Line, LineReader, is_ldmsd_command, split_into_commands};
use super::remark::Remarks;
use super::script::{self, Invocation, Script};
use super::{ConfigurationFile, IncludeResolver, Location, processes};
use crate::config::parse::{ClusterFile, DiagnosticLevel, Purpose};
use crate::desired::startup::StartupFiles;
use crate::util::Name;

/// The commands of one daemon.
#[derive(Debug)]
pub(super) struct Source {
    /// The file after which the daemon is named if its host is unknown.
    pub(super) path: String,
    pub(super) host: Option<String>,
    /// Where the daemon is started, if it is started without any configuration.
    pub(super) unconfigured_at: Option<Location>,
    pub(super) lines: Vec<Line>,
}

impl Source {
    /// Returns the source for a running daemon. Its commands are not in a real file, so they have no line numbers.
    pub(super) fn running(file: &ConfigurationFile) -> Source {
        let without_line_number = |line: Line| Line { location: Location { line: 0, ..line.location }, ..line };
        Source {
            path: file.path.clone(),
            host: None,
            unconfigured_at: None,
            lines: split_into_commands(file).0.into_iter().map(without_line_number).collect(),
        }
    }
}

/// Returns the daemons of the files. A file that another file reads is imported only as part of that file.
pub(super) fn sources(
    files: &[ConfigurationFile],
    included: IncludeResolver<'_>,
    remarks: &mut Remarks,
) -> Result<Vec<Source>, LimitExceeded> {
    let read = |(index, file): (usize, &ConfigurationFile)| {
        let read = RefCell::new(BTreeSet::new());
        let recording = |path: &str, from: &str| {
            let files = included(path, from)?;
            read.borrow_mut().extend(files.iter().map(|file| file.path.clone()));
            Ok(files)
        };
        let mut remarks = Remarks::default();
        let sources = sources_of_file(file, &recording, &mut remarks)?;
        Ok((index, read.into_inner(), sources, remarks))
    };
    // Sorting by the number of files read puts each file before those it reads. If two files read each other, the first
    // one is kept.
    let mut all: Vec<_> = files.iter().enumerate().map(read).collect::<Result<_, _>>()?;
    all.sort_by_key(|(_, reads, ..)| Reverse(reads.len()));
    let mut read = BTreeSet::new();
    all.retain(|(index, reads, ..)| {
        let is_top_level = !read.contains(&files[*index].path);
        if is_top_level {
            read.extend(reads.iter().cloned());
        }
        is_top_level
    });
    all.sort_by_key(|(index, ..)| *index);
    let sources = all.into_iter().flat_map(|(_, _, sources, own)| {
        remarks.extend(own);
        sources
    });
    Ok(sources.collect())
}

fn sources_of_file(
    file: &ConfigurationFile,
    included: IncludeResolver<'_>,
    remarks: &mut Remarks,
) -> Result<Vec<Source>, LimitExceeded> {
    limits::check_file(file)?;
    let at = |line: usize| Location { file: file.path.as_str().into(), line };
    let find = |path: &str| included(path, &file.path).unwrap_or_default();
    let script = processes::read(&file.text).unwrap_or_else(|| script::read(file, &find));
    if let Some((line, limit)) = script.exceeded {
        return Err(limit.at(&at(line)));
    }
    let budget = &mut SizeBudget::default();
    let (lines, _) = split_into_commands(file);
    let is_configuration = if file.text.starts_with("#!") {
        !lines.is_empty() && lines.iter().all(is_ldmsd_command)
    } else {
        lines.is_empty() || lines.iter().any(is_ldmsd_command)
    };
    if script.started.is_empty() && is_configuration {
        if lines.is_empty() {
            remarks.add(&at(0), "this file has no command, so its daemon gets no configuration");
        }
        drop(lines);
        let mut reader = LineReader { lines: Vec::new(), included, budget, remarks };
        reader.read(file, &at(0))?;
        return Ok(vec![Source { path: file.path.clone(), host: None, unconfigured_at: None, lines: reader.lines }]);
    }
    if script.started.is_empty() && script.not_followed.is_empty() {
        let is_yaml = file.text.lines().any(|line| line.starts_with("daemons:"));
        let hint = if is_yaml {
            ". A cluster configuration in YAML needs no import; validate the file with `maestro_ctrl check`"
        } else {
            ""
        };
        remarks.omit(&at(0), format!("this file does not configure or start an ldmsd{hint}"));
    }
    for (line, path) in &script.missing {
        remarks.add(&at(*line), format!("{path} was not found, so the variables that it sets are unknown"));
    }
    for (line, reason) in &script.not_followed {
        remarks.not_followed(&at(*line), reason);
    }
    let mut sources = Vec::new();
    for range in script.started.chunk_by(|one, next| one.line == next.line && one.arguments == next.arguments) {
        for (index, ldmsd) in range.iter().enumerate() {
            let before = budget.total_bytes();
            sources.push(invocation_source(ldmsd, &script, file, included, budget, remarks)?);
            // The first host of a range predicts the others, so that an excess is refused before it takes the memory.
            let remaining = if index == 0 { range.len() - 1 } else { 0 };
            budget.check_room_for((budget.total_bytes() - before).saturating_mul(remaining), &at(ldmsd.line))?;
        }
    }
    Ok(sources)
}

/// Returns the source for a daemon that is started by a command such as `ldmsd -x sock:411 -c agg.conf -a munge`.
fn invocation_source(
    ldmsd: &Invocation,
    script: &Script,
    file: &ConfigurationFile,
    included: IncludeResolver<'_>,
    budget: &mut SizeBudget,
    remarks: &mut Remarks,
) -> Result<Source, LimitExceeded> {
    let location = Location { file: file.path.as_str().into(), line: ldmsd.line };
    let line = |verb: &str, words: &[String]| Line {
        location: location.clone(),
        words: std::iter::once(verb.to_owned()).chain(words.iter().cloned()).collect(),
        is_sent: false,
    };
    let find = |path: &str| {
        if let Some(text) = script.written.get(path) {
            return Ok(vec![ConfigurationFile { path: path.to_owned(), text: text.clone() }]);
        }
        if path.contains('$') {
            return Err(format!("`{path}` contains an undefined variable"));
        }
        let path = &*ldmsd.directory.join(path).display().to_string();
        // `rpdcp` appends the host name to each file that it copies.
        let of_host = ldmsd.host.as_ref().map(|host| included(&format!("{path}.{host}"), &file.path));
        of_host.and_then(Result::ok).map_or_else(|| included(path, &file.path), Ok)
    };
    budget.start_daemon();
    budget.add_bytes(ldmsd.bytes());
    let mut reader = LineReader { lines: Vec::new(), included, budget, remarks };
    let texts = ldmsd.option_values("-c", "--config");
    let yamls = ldmsd.option_values("-y", "--yaml");
    let name = ldmsd.option_values("-n", "--daemon_name").pop();
    let generate_from_yaml =
        |files: Vec<ConfigurationFile>| files.iter().map(|yaml| generate_from_yaml(yaml, name.as_deref())).collect();
    let files =
        texts.iter().map(|path| find(path)).chain(yamls.iter().map(|path| find(path).and_then(generate_from_yaml)));
    for files in files {
        match files {
            Ok(files) => files.iter().try_for_each(|file| reader.read(file, &location))?,
            Err(error) => {
                reader.remarks.omit(&location, format!("cannot import the configuration of this ldmsd ({error})"));
            }
        }
    }
    let in_files = reader.lines.len();
    for (first_line, text) in &ldmsd.sent_commands {
        // The padding preserves the line numbers of the script.
        let text = "\n".repeat(first_line - 1) + text;
        reader.read(&ConfigurationFile { path: file.path.clone(), text }, &location)?;
    }
    let mut lines = reader.lines;
    lines[in_files..].iter_mut().for_each(|line| line.is_sent = true);
    lines.push(line("option", &ldmsd.arguments));
    let environment = without_installation(&ldmsd.environment, &lines, &location, remarks);
    lines.insert(0, line("export", &environment));
    let known = texts.iter().chain(&yamls).find(|path| !path.contains(['$', '*', '?']));
    let path = known.map_or(&*file.path, |path| path).to_owned();
    let is_bare = texts.is_empty() && yamls.is_empty() && ldmsd.sent_commands.is_empty();
    Ok(Source { path, host: ldmsd.host.clone(), unconfigured_at: is_bare.then_some(location), lines })
}

/// The only search path that a plugin of LDMS reads itself.
const PLUGIN_SEARCH_PATH: &str = "LDMSD_CRAY_NVIDIA_PLUGIN_LIBPATH";

/// Returns the `NAME=value` words of a unit or a script, without the search paths that no command uses. maestro would
/// send those to ldmsd, and so override the unit of a later installation.
fn without_installation(environment: &[String], lines: &[Line], at: &Location, remarks: &mut Remarks) -> Vec<String> {
    let name_of = |word: &str| word.split('=').next().unwrap_or_default().to_owned();
    let is_path = |word: &&String| name_of(word).ends_with("PATH") && name_of(word) != PLUGIN_SEARCH_PATH;
    let is_used = |word: &&String| {
        // Also matches the `%{NAME}` of a store's `rename_template`.
        let reference = format!("{{{}}}", name_of(word));
        let others = environment.iter().filter(|word| !is_path(word));
        lines.iter().flat_map(|line| &line.words).chain(others).any(|word| word.contains(&reference))
    };
    let (left, kept): (Vec<&String>, Vec<&String>) =
        environment.iter().partition(|word| is_path(word) && !is_used(word));
    if !left.is_empty() {
        let names = Vec::from_iter(BTreeSet::from_iter(left.into_iter().map(|word| name_of(word)))).join("`, `");
        remarks
            .add(at, format!("variables of the installation are not imported. Keep `{names}` in the unit or script"));
    }
    kept.into_iter().cloned().collect()
}

/// Generates the configuration file for one daemon of a YAML file, as for `ldmsd -y`.
fn generate_from_yaml(yaml: &ConfigurationFile, name: Option<&str>) -> Result<ConfigurationFile, String> {
    let name = Name::from(name.ok_or("`-y` requires `-n NAME` to select a daemon")?);
    let file = ClusterFile::parse(&yaml.path, yaml.text.as_bytes(), Purpose::GenerateFiles).map_err(|diagnostics| {
        let error = diagnostics.iter().find(|diagnostic| diagnostic.severity == DiagnosticLevel::Error);
        let first =
            error.map_or_default(|error| format!("; the first is on line {}: {}", error.position.line, error.message));
        format!("{} has errors, which `maestro_ctrl check` lists{first}", yaml.path)
    })?;
    let text = StartupFiles::of(&Arc::new(file.cluster)).file(&name).map_err(|error| error.to_string())?;
    Ok(ConfigurationFile { path: yaml.path.clone(), text })
}
