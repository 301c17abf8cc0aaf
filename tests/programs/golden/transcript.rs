//! Records user-visible output, with placeholders for values that vary between runs.

use std::fmt::Write;
use std::thread;

use maestro::cli;
use regex::{Captures, Regex};
use serde_json::Value;

use crate::site::{Finished, Site};

/// A word for whatever matches. Of a match with groups, the word takes the place of the last one.
type Rule = (Regex, String);

/// The codes of the messages that come in any order, because daemons take their time.
const UNORDERED: [&str; 14] = [
    "[CONFIG_APPLIED]",
    "[CONFIG_CHANGE]",
    "[DRAIN_COMPLETE]",
    "[ETCD_UNREACHABLE]",
    "[FAILOVER_COMPLETE]",
    "[GROUP_BALANCED]",
    "[HANDOVER_IN_PROGRESS resolved]",
    "[HTTP_LISTENING]",
    "[INSTANCE_DOWN]",
    "[INSTANCE_DOWN resolved]",
    "[INSTANCE_MISMATCH]",
    "[INSTANCE_ROLE_CHANGED]",
    "[INSTANCE_SUSPENDED]",
    "[INSTANCE_WAITING]",
];

/// All that the users of a site have seen.
pub(super) struct Transcript<'s> {
    site: &'s Site,
    rules: Vec<Rule>,
    /// Two spaces or more within a line.
    gaps: Regex,
    text: String,
}

impl<'s> Transcript<'s> {
    pub(super) fn of(site: &'s Site) -> Transcript<'s> {
        let operator = cli::operator();
        let (_, host) = operator.split_once('@').unwrap();
        let literal = |text: &str| format!(r"{}\b", regex::escape(text));
        let rules = [
            (literal(&operator), "<user>@<host>"),
            (literal(site.path("").to_str().unwrap().trim_end_matches('/')), "<site>"),
            (literal(env!("CARGO_MANIFEST_DIR")), "<project>"),
            (literal(&site.network()), "<network>"),
            // The number of lost samples depends on the moment at which an aggregator is killed.
            (r"\. About \d+ samples? from \d+ samplers? (?:was|were) lost\.".into(), ""),
            (r#"\n *lost(?: in the last 24 h)?: about .*|"lost(?: in the last 24 h)?: about [^"]*","#.into(), ""),
            (r#""(?:incidents|samples|last_ms)": ?(\d+)"#.into(), "<number>"),
            (r"lost_samples_total (\d+)".into(), "<number>"),
            (r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z".into(), "<time>"),
            (r"commands/[^ ]*-([0-9a-f]{16}) ".into(), "<random>"),
            (r"127\.0\.0\.1:(\d{5})\b".into(), "<port>"),
            (r"\b(?:process|pid) (\d+)".into(), "<pid>"),
            (r#""(?:at|since)_ms": ?(\d+)"#.into(), "<time>"),
            // The network of a site is written with more digits or fewer.
            (r#""yaml_bytes": ?(\d+)"#.into(), "<size>"),
            (format!(r#"(?:"|\b(?:maestro|instance|leader:|on) )({})\b"#, regex::escape(host)), "<host>"),
            (r"\b\d+(?:\.\d+)? (?:s|min)\b".into(), "<age>"),
            // Times of different length move the events, and what belongs to them.
            (r"(?m)^( +)<age> ago".into(), "  "),
            (r"(?m)^( {10,})\S+ -> ".into(), "              "),
            // Of several producers, another one is the newest each time.
            (r#""producer": ?"([^"]*)",\s*"age_ms""#.into(), "<producer>"),
            (r#""age_ms": ?(\d+)"#.into(), "<age>"),
            (r"this host, (\S+ \([^)]*\))".into(), "<host and its addresses>"),
        ];
        let rules = rules.into_iter().map(|(pattern, word)| (Regex::new(&pattern).unwrap(), word.to_owned()));
        Transcript { site, rules: rules.collect(), gaps: Regex::new(r"(\S) {2,}").unwrap(), text: String::new() }
    }

    /// Has a word take the place of what matches.
    pub(super) fn replace(&mut self, pattern: &str, word: &str) {
        self.rules.push((Regex::new(pattern).unwrap(), word.to_owned()));
    }

    /// Has a word take the place of a text, before that of any rule.
    pub(super) fn name(&mut self, text: &str, word: &str) {
        self.rules.insert(0, (Regex::new(&regex::escape(text)).unwrap(), word.to_owned()));
    }

    /// Begins a chapter.
    pub(super) fn chapter(&mut self, title: &str) {
        let gap = if self.text.is_empty() { "" } else { "\n\n" };
        writeln!(self.text, "{gap}=== {title} ===").unwrap();
    }

    /// Runs `maestro_ctrl` with arguments that have no spaces, and writes down what it answers.
    pub(super) fn ctrl(&mut self, arguments: &str) {
        self.ctrl_each(&[arguments], "");
    }

    /// The same for several that do not depend on each other, at the same time, each with `more` behind its own arguments.
    pub(super) fn ctrl_each(&mut self, all: &[&str], more: &str) {
        self.run_each(env!("CARGO_BIN_EXE_maestro_ctrl"), all, more);
    }

    /// The same for any program. Neighbours with the same answer share it.
    pub(super) fn run_each(&mut self, program: &str, all: &[&str], more: &str) {
        let site = self.site;
        let answers: Vec<(String, String)> = thread::scope(|scope| {
            let run = |own: &str| {
                let arguments = format!("{own} {more}");
                let ended = site.command(program).args(arguments.split_whitespace()).output().unwrap();
                let name = program.rsplit('/').next().unwrap();
                (format!("$ {name} {}", arguments.trim()), answer(&ended.into()))
            };
            let running: Vec<_> = all.iter().map(|own| scope.spawn(move || run(own))).collect();
            running.into_iter().map(|one| one.join().unwrap()).collect()
        });
        let mut answers = answers.iter().peekable();
        while let Some((command, answer)) = answers.next() {
            self.write(&format!("\n{command}"));
            while let Some((command, _)) = answers.next_if(|(_, next)| self.seen(next) == self.seen(answer)) {
                self.write(command);
            }
            self.write(answer);
        }
    }

    /// Writes down a JSON.
    pub(super) fn json(&mut self, json: &Value) {
        self.lines("  ", &laid_out(json, ""));
    }

    /// Writes down a text behind a margin.
    pub(super) fn lines(&mut self, margin: &str, text: &str) {
        for line in in_order(&self.seen(text)).lines() {
            self.text += format!("{margin}{line}").trim_end();
            self.text.push('\n');
        }
    }

    /// Writes down a text.
    pub(super) fn write(&mut self, text: &str) {
        self.lines("", text);
    }

    /// A text with the words in their places.
    pub(super) fn seen(&self, text: &str) -> String {
        let put = |text: String, (pattern, word): &Rule| {
            let put = |found: &Captures<'_>| {
                let whole = found.get(0).unwrap();
                let part = found.iter().flatten().last().unwrap();
                let (before, after) = (part.start() - whole.start(), part.end() - whole.start());
                format!("{}{word}{}", &whole.as_str()[..before], &whole.as_str()[after..])
            };
            pattern.replace_all(&text, put).into_owned()
        };
        let seen = self.rules.iter().fold(text.to_owned(), put);
        // The column of a table is as wide as the time that it holds.
        let has_wide_column = ["down for <age>", "drained for <age>"].iter().any(|state| seen.contains(state));
        if has_wide_column { self.gaps.replace_all(&seen, "$1  ").into_owned() } else { seen }
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }
}

/// The exit status of a program and all that it has written, standard error behind `!`. Of wrong usage, the complaint is
/// enough.
fn answer(finished: &Finished) -> String {
    let stdout = match serde_json::from_str(&finished.stdout) {
        Ok(json @ (Value::Object(_) | Value::Array(_))) => laid_out(&json, ""),
        _ => finished.stdout.clone(),
    };
    let is_usage = finished.code == Some(2);
    let stderr = finished.stderr.split("\n\n").next().filter(|_| is_usage).unwrap_or(&finished.stderr);
    let lines = |margin: &str, text: &str| text.lines().map(|line| format!("\n{margin}{line}")).collect::<String>();
    format!("[exit status {}]{}{}", finished.code.unwrap(), lines("  ", &stdout), lines("! ", stderr))
}

/// A JSON with a line for each part that has no more than two levels.
fn laid_out(json: &Value, margin: &str) -> String {
    let deeper = format!("{margin}  ");
    let (ends, parts): (_, Vec<String>) = match json {
        _ if levels(json) <= 2 => return json.to_string(),
        Value::Object(fields) => {
            let field = |(key, value): (&String, &Value)| format!("{deeper}\"{key}\": {}", laid_out(value, &deeper));
            (["{", "}"], fields.iter().map(field).collect())
        }
        Value::Array(items) => {
            (["[", "]"], items.iter().map(|item| format!("{deeper}{}", laid_out(item, &deeper))).collect())
        }
        scalar => return scalar.to_string(),
    };
    format!("{}\n{}\n{margin}{}", ends[0], parts.join(",\n"), ends[1])
}

fn levels(json: &Value) -> usize {
    match json {
        Value::Object(fields) => 1 + fields.values().map(levels).max().unwrap_or(0),
        Value::Array(items) => 1 + items.iter().map(levels).max().unwrap_or(0),
        _ => 0,
    }
}

/// The lines, with neighbours that come in any order in that of the alphabet. What is far to the right belongs to the line
/// above.
fn in_order(text: &str) -> String {
    let mut entries: Vec<String> = Vec::new();
    for line in text.lines() {
        match entries.last_mut().filter(|_| line.starts_with("          ")) {
            Some(entry) => *entry += &format!("\n{line}"),
            None => entries.push(line.to_owned()),
        }
    }
    let is_unordered = |entry: &String| UNORDERED.iter().any(|text| entry.contains(text));
    entries.chunk_by_mut(|a, b| is_unordered(a) && is_unordered(b)).for_each(<[String]>::sort);
    entries.join("\n")
}
