//! Compares the generated v4 files, command by command, with the output of the Python `maestro_ctrl` for the same YAML.
//!
//! [`DIFFERENCES`] lists the intended differences and their reasons. Any other difference fails the test.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;

use maestro::desired::startup::StartupFiles;
use maestro::ldmsd::{Attribute, Numbering};
use maestro::util::{Interval, Name, hostlist};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::{read, reference, references, text_of};

/// A normalized command: attribute names with the same protocol ID are merged, and times are in microseconds.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Line {
    verb: String,
    attributes: BTreeMap<String, String>,
}

impl Line {
    fn parse(text: &str) -> Line {
        let mut words = text.split_whitespace();
        let verb = words.next().unwrap().to_owned();
        let is_config = verb == "config";
        let attributes = words.map(|word| {
            let (key, value) = word.split_once('=').unwrap_or((word, ""));
            match Attribute::from_word(key).filter(|_| !is_config) {
                Some(attribute) => {
                    let id = attribute.id(Numbering::V45).unwrap();
                    let key = Attribute::from_id(id, Numbering::V45).unwrap();
                    let is_time = matches!(key, Attribute::Interval | Attribute::Offset);
                    let value = if is_time { Interval::parse(value).unwrap().to_string() } else { value.to_owned() };
                    (key.to_string(), value)
                }
                None => (key.to_owned(), value.to_owned()),
            }
        });
        Line { verb, attributes: attributes.collect() }
    }

    fn is(&self, verb: &str) -> bool {
        self.verb == verb
    }

    fn get(&self, attribute: &str) -> &str {
        self.attributes.get(attribute).map_or("", String::as_str)
    }
}

/// The commands for one daemon, ours and the Python program's.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Files {
    ours: BTreeSet<Line>,
    python: BTreeSet<Line>,
    our_comments: Vec<String>,
}

impl Files {
    fn new(ours: &str, python: BTreeSet<Line>) -> Files {
        let our_comments = ours.lines().filter(|line| line.starts_with('#')).map(str::to_owned).collect();
        Files { ours: commands(ours).map(Line::parse).collect(), python, our_comments }
    }

    /// Applies `edit` to each of our commands with one of `verbs`, and passes it the Python program's equivalent.
    fn edit_ours(&mut self, verbs: &[&str], edit: impl Fn(&mut Line, &Line)) {
        Files::edit(&mut self.ours, |line| {
            let is_same = |other: &&Line| other.verb == line.verb && other.get("name") == line.get("name");
            if let Some(python) = self.python.iter().find(is_same).filter(|python| verbs.contains(&&*python.verb)) {
                edit(line, python);
            }
        });
    }

    fn edit(lines: &mut BTreeSet<Line>, edit: impl FnMut(&mut Line)) {
        let mut all: Vec<Line> = std::mem::take(lines).into_iter().collect();
        all.iter_mut().for_each(edit);
        lines.extend(all);
    }

    /// The `name` attributes of our commands with this verb.
    fn our_names(&self, verb: &str) -> BTreeSet<String> {
        self.ours.iter().filter(|line| line.is(verb)).map(|line| line.get("name").to_owned()).collect()
    }
}

/// Removes one intended difference between the two files.
type Undo = fn(&mut Files);

/// The differences from the current Python program. Each begins with its row in the guide, or with `Spelling` if ldmsd
/// reads both forms alike.
const DIFFERENCES: [(&str, Undo); 11] = [
    ("Updater `mode`: updaters have the mode that the YAML gives them, not always auto_interval", |files| {
        Files::edit(&mut files.python, |line| {
            line.attributes.remove("auto_interval");
        });
    }),
    ("Spelling: a storage policy names its producers, as maestro makes it", |files| {
        let of_all = |line: &Line| line.is("strgp_prdcr_add") && line.get("regex") == ".*";
        files.ours.retain(|line| !of_all(line));
    }),
    ("Component ID: a sampler's component_id is that of its environment, or follows from its name", |files| {
        let python = files.python.clone();
        Files::edit(&mut files.ours, |line| {
            if line.get("component_id").starts_with("${LDMS_COMPONENT_ID}+") {
                line.attributes.insert("component_id".to_owned(), "${LDMS_COMPONENT_ID}".to_owned());
            }
            let without_id = |other: &Line| {
                other.is("config")
                    && other.get("name") == line.get("name")
                    && !other.attributes.contains_key("component_id")
            };
            if line.get("component_id") == "${LDMS_COMPONENT_ID}" && python.iter().any(without_id) {
                line.attributes.remove("component_id");
            }
        });
    }),
    ("Spelling: the options of a domain stand with the domain, not at each address again", |files| {
        Files::edit(&mut files.python, |line| {
            if line.is("listen") {
                line.attributes.remove("conf");
            }
        });
    }),
    ("Advertising to several hosts: a daemon advertises itself to only one aggregator", |files| {
        let ours = files.our_names("advertiser_start");
        let is_of_ours = |line: &Line| !line.verb.starts_with("advertiser_") || ours.contains(line.get("name"));
        files.python.retain(is_of_ours);
    }),
    ("Spelling: the type of an advertiser is written out, as it has to be in a request", |files| {
        Files::edit(&mut files.ours, |line| {
            if line.is("advertiser_add") && line.get("type") == "advertiser" {
                line.attributes.remove("type");
            }
        });
    }),
    ("Offsets: an updater without an offset fetches after the level below, not together with it", |files| {
        files.edit_ours(&["updtr_add"], |ours, python| {
            if !python.attributes.contains_key("offset") {
                ours.attributes.remove("offset");
            }
        });
    }),
    ("Offset: a written offset that would lose samples is replaced, and a comment names both", |files| {
        let comments = files.our_comments.clone();
        files.edit_ours(&["updtr_add"], |ours, python| {
            let names_both = |comment: &String| {
                let times = comment.split([' ', ',']).filter_map(|word| Some(Interval::parse(word).ok()?.to_string()));
                comment.contains(&format!(" {} ", ours.get("name")))
                    && times.eq([ours.get("offset"), python.get("offset")])
            };
            if comments.iter().any(names_both) {
                ours.attributes.insert("offset".into(), python.get("offset").into());
            }
        });
    }),
    ("Reconnect: a value that could delay the other timers gives way to half of the shortest interval", |files| {
        let us = |line: &Line| line.get("interval").parse::<u64>().unwrap();
        let shortest_us = files.python.iter().filter(|line| line.is("updtr_add") || line.is("start")).map(us).min();
        let default_us = shortest_us.map(|us| (us / 2).clamp(500_000, 2_000_000));
        files.edit_ours(&["prdcr_add", "advertiser_add"], |ours, python| {
            if Some(us(ours)) == default_us && us(python) > us(ours) {
                ours.attributes.insert("interval".into(), python.get("interval").into());
            }
        });
    }),
    ("Spelling: an offset of zero is equivalent to no offset", |files| {
        for lines in [&mut files.ours, &mut files.python] {
            Files::edit(lines, |line| line.attributes.retain(|key, value| key != "offset" || value != "0"));
        }
    }),
    ("Updater without `producers`: it is for its peers entry, not for all of the group", |files| {
        let all = files.python.clone();
        Files::edit(&mut files.ours, |line| {
            let is_for_all = |other: &Line| {
                other.is("updtr_prdcr_add") && other.get("name") == line.get("name") && other.get("regex") == ".*"
            };
            if line.is("updtr_prdcr_add") && all.iter().any(is_for_all) {
                line.attributes.insert("regex".into(), ".*".into());
            }
        });
    }),
];

/// Further differences from the program of 2024.
const DIFFERENCES_OF_2024: [(&str, Undo); 6] = [
    ("a daemon listens where its endpoints are, and has their domains", |files| {
        if !files.python.iter().any(|line| line.is("prdcr_add")) {
            files.ours.retain(|line| !line.is("auth_add"));
        }
        files.ours.retain(|line| !line.is("listen"));
    }),
    ("producers are started by name, not all again after each", |files| {
        files.python.retain(|line| !(line.is("prdcr_start_regex") && line.get("regex") == ".*"));
        files.ours.retain(|line| !line.is("prdcr_start"));
    }),
    ("updaters take the sets that the YAML names", |files| {
        files.ours.retain(|line| !line.is("updtr_match_add"));
    }),
    ("a plugin is configured with all of its attributes, not the last alone", |files| {
        let python = files.python.clone();
        Files::edit(&mut files.ours, |line| {
            let theirs = python.iter().find(|other| other.is("config") && other.get("name") == line.get("name"));
            if let Some(theirs) = theirs.filter(|_| line.is("config")) {
                line.attributes.retain(|key, _| theirs.attributes.contains_key(key));
            }
        });
    }),
    ("the library of a plugin is written out, also where it is called as the instance", |files| {
        Files::edit(&mut files.ours, |line| {
            if line.is("load") && line.get("plugin") == line.get("name") {
                line.attributes.remove("plugin");
            }
        });
    }),
    ("a subscription to a stream switches the stream service on", |files| {
        files.ours.retain(|line| !line.is("stream_enable"));
    }),
];

fn commands(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// The Python maestro's files for a case, by daemon. The 2024 version writes one file for all samplers of a group.
fn python_files(case: &str, version: &str) -> BTreeMap<Name, BTreeSet<Line>> {
    let mut files = BTreeMap::new();
    let folder = format!("{}/tests/fixtures/python-maestro/{case}/conf-{version}", env!("CARGO_MANIFEST_DIR"));
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let stem = path.file_stem().unwrap().to_str().unwrap();
        let lines: BTreeSet<Line> = commands(&fs::read_to_string(&path).unwrap()).map(Line::parse).collect();
        let daemons = hostlist::expand(stem.trim_suffix("-samplers")).unwrap();
        files.extend(daemons.into_iter().map(|daemon| (Name::from(daemon), lines.clone())));
    }
    files
}

/// Compares the files of all cases for a version, after removing the intended differences.
fn compare(version: &str, differences: &[(&str, Undo)]) {
    let mut seen = BTreeSet::new();
    for case in references().into_iter().filter(|case| case.ends_with(&format!("-{version}"))) {
        let cluster = reference(&case);
        let all = StartupFiles::of(&std::sync::Arc::new(cluster.clone()));
        let python = python_files(&case, version);
        let missing: Vec<&Name> = cluster.daemons.keys().filter(|daemon| !python.contains_key(*daemon)).collect();
        // Without `stores`, the 2024 version exits after the first aggregator.
        let expected: &[&str] = if case == "streams-2024" { &["l1-agg-2"] } else { &[] };
        assert_eq!(missing, expected, "{case}");
        for (daemon, python) in python {
            let mut files = Files::new(&all.file(&daemon).unwrap(), python);
            for (reason, undo) in differences {
                let before = files.clone();
                undo(&mut files);
                if files != before {
                    seen.insert(*reason);
                }
            }
            assert_eq!(files.ours, files.python, "{case}: {daemon}");
        }
    }
    let reasons: BTreeSet<&str> = differences.iter().map(|(reason, _)| *reason).collect();
    assert_eq!(seen, reasons, "a listed difference no longer occurs");
}

#[test]
fn files_match_current_python_maestro_except_listed_differences() {
    compare("current", &DIFFERENCES);
}

#[test]
fn guide_lists_every_difference_in_meaning() {
    let guide = text_of("src/guide/takeover.md") + &text_of("src/guide/ldmsd_y.md");
    for (description, _) in DIFFERENCES {
        let (topic, _) = description.split_once(": ").unwrap();
        // A difference that needs no action is emphasized in the list below the table.
        let is_listed = guide.contains(&format!("\n| {topic} | "))
            || guide.to_lowercase().contains(&format!(" *{}* ", topic.to_lowercase()));
        assert!(topic == "Spelling" || is_listed, "the guide lacks `{topic}`");
    }
}

#[test]
fn files_match_2024_python_maestro_except_listed_differences() {
    // The 2024 version had no advertising and no separate handling of authentication domains.
    let [mode, policy, component, .., offset, _, zero, _] = DIFFERENCES;
    let differences: Vec<(&str, Undo)> =
        [mode, policy, component, offset, zero].into_iter().chain(DIFFERENCES_OF_2024).collect();
    compare("2024", &differences);
}

#[test]
fn settings_of_the_development_branch_are_written_with_a_note() {
    let yaml = "
daemons:
  - names: top
    hosts: top
    endpoints: [ { ports: 411 } ]
    command_perm: [ { name: [env, listen], perm: none }, { name: stream_publish, perm: all } ]
aggregators: [ { daemons: top, prdcr_listen: [ { name: all, updaters: [ { interval: 1s } ] } ] } ]
plugins: { csv: { name: store_csv, config: { path: /data, use_stdout: 1 } } }
stores: { memory: { daemons: top, plugin: csv, container: all, schema: meminfo } }
";
    let cluster = std::sync::Arc::new(maestro::config::parse::read_cluster("site.yaml", yaml).0.unwrap());
    let file = |version| StartupFiles::of(&cluster).for_version(version).file(&"top".into()).unwrap();
    let current = file(Numbering::V45);
    let noted = current.lines().zip(current.lines().skip(1)).filter(|(note, _)| note.contains("development branch"));
    assert_eq!(
        Vec::from_iter(noted.map(|(_, line)| line)),
        [
            "command_perm name=env,listen perm=none",
            "command_perm name=stream_publish perm=all",
            "config name=csv path=/data use_stdout=1"
        ]
    );
    assert!(!commands(&file(Numbering::V44)).any(|line| line.contains("command_perm") || line.contains("use_stdout")));
}

#[test]
fn commands_are_never_duplicated_since_that_stops_the_daemon() {
    for case in references() {
        let cluster = reference(&case);
        let all = StartupFiles::of(&std::sync::Arc::new(cluster.clone()));
        for daemon in cluster.daemons.keys() {
            let text = all.file(daemon).unwrap();
            let mut seen = BTreeSet::new();
            let repeated: Vec<&str> = commands(&text).filter(|line| !seen.insert(*line)).collect();
            assert!(repeated.is_empty(), "{daemon}: {repeated:?}");
        }
    }
}

/// Returns a reference file from which some optional settings are missing.
fn without_some_settings(yaml: &str, seed: u64) -> String {
    let mut random = StdRng::seed_from_u64(seed);
    let is_optional = |line: &str| {
        ["        auth : {", "            offset", "        perm"].iter().any(|start| line.starts_with(start))
    };
    let kept = yaml.lines().filter(|line| !is_optional(line) || random.random_bool(0.5));
    kept.collect::<Vec<_>>().join("\n")
}

#[test]
#[ignore = "needs the ldmsd_yaml_parser of LDMS 4.5: set MAESTRO_TEST_YAML_PARSER"]
fn files_match_ldmsd_yaml_parser_except_listed_differences() {
    let parser = std::env::var_os("MAESTRO_TEST_YAML_PARSER").expect("MAESTRO_TEST_YAML_PARSER is set");
    let input = tempfile::NamedTempFile::new().unwrap();
    let cases = references().into_iter().filter(|case| case.ends_with("-current"));
    for (case, seed) in cases.flat_map(|case| [1, 2].map(|seed| (case.clone(), seed))) {
        let yaml = without_some_settings(&text_of(&format!("tests/fixtures/python-maestro/{case}/input.yaml")), seed);
        fs::write(&input, &yaml).unwrap();
        let cluster = std::sync::Arc::new(read(&case, &yaml));
        let all = StartupFiles::of(&cluster);
        for daemon in cluster.daemons.keys() {
            let output = Command::new(&parser).arg("-y").arg(input.path()).args(["-n", daemon]).output().unwrap();
            assert!(output.status.success(), "{}\n{yaml}", String::from_utf8_lossy(&output.stderr));
            let python = commands(&String::from_utf8(output.stdout).unwrap()).map(Line::parse).collect();
            let mut files = Files::new(&all.file(daemon).unwrap(), python);
            // For a peer without `auth`, the Python parser adds a domain that nothing uses.
            files.python.retain(|line| !(line.is("auth_add") && line.get("name") == "None"));
            DIFFERENCES.iter().for_each(|(_, undo)| undo(&mut files));
            assert_eq!(files.ours, files.python, "{case}: {daemon}\n{yaml}");
        }
    }
}
