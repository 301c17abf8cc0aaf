//! Records user-visible output, with placeholders for values that vary between runs.

use std::fmt::Write;
use std::thread;

use maestro::cli;
use maestro::simulation::testbed::Finished;
use regex::{Captures, Regex};
use serde_json::Value;

use crate::site::Site;

/// A pattern and its placeholder. If the pattern has groups, the placeholder replaces only the last matched group.
type Rule = (Regex, String);

/// The codes of messages whose order depends on timing.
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

/// The normalized user-visible output of a test, for comparison with a golden file.
#[derive(Clone)]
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
            (r#"(?:maestro version: |"maestro_version": ?")([\d.]+)"#.into(), "<version>"),
            (r"maestro (\d.*) is starting".into(), "<version>"),
            // A busy machine can delay maestro at any time.
            (r"\n.* \[MAESTRO_OVERLOADED(?: resolved)?\]".into(), ""),
            // The number of lost samples depends on the moment at which an aggregator is killed.
            (r"\. About \d+ samples? from \d+ samplers? (?:was|were) lost\.".into(), ""),
            (r#"\n *lost(?: in the last 24 h)?: about .*|"lost(?: in the last 24 h)?: about [^"]*","#.into(), ""),
            (r#""(?:incidents|samples|last_ms)": ?(\d+)"#.into(), "<number>"),
            (r"lost_samples_total (\d+)".into(), "<number>"),
            (r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z".into(), "<time>"),
            (r"commands/[^ ]*-([0-9a-f]{16}) ".into(), "<random>"),
            (r"127\.0\.0\.1:(\d{5})\b".into(), "<port>"),
            (r"\b(?:process|pid|HUP) (\d+)".into(), "<pid>"),
            (r#""(?:at|since)_ms": ?(\d+)"#.into(), "<time>"),
            // The size varies with the number of digits in the network prefix of the site.
            (r#""yaml_bytes": ?(\d+)"#.into(), "<size>"),
            (format!(r#"(?:"|\b(?:maestro|instance|leader:|on) )({})\b"#, regex::escape(host)), "<host>"),
            (r"\b\d+(?:\.\d+)? (?:s|min)\b".into(), "<age>"),
            // The width of the age column shifts events and their continuation lines.
            (r"(?m)^( +)<age> ago".into(), "  "),
            (r"(?m)^( {10,})\S+ -> ".into(), "              "),
            // The producer with the newest sample varies between runs.
            (r#""producer": ?"([^"]*)",\s*"age_ms""#.into(), "<producer>"),
            (r#""age_ms": ?(\d+)"#.into(), "<age>"),
            (r"this host, ([^\s;]+(?: \([^)]*\))?);".into(), "<host and its addresses>"),
            // Root gets other advice than an ordinary user.
            (r"passwords\. Run `chmod (o-r|600) ".into(), "<mode>"),
        ];
        let rules =
            rules.into_iter().map(|(pattern, placeholder)| (Regex::new(&pattern).unwrap(), placeholder.to_owned()));
        Transcript { site, rules: rules.collect(), gaps: Regex::new(r"(\S) {2,}").unwrap(), text: String::new() }
    }

    /// Adds a rule that replaces matches of a pattern with a placeholder.
    pub(super) fn replace(&mut self, pattern: &str, placeholder: &str) {
        self.rules.push((Regex::new(pattern).unwrap(), placeholder.to_owned()));
    }

    /// Adds a rule that replaces a literal text with a placeholder, before all other rules.
    pub(super) fn name(&mut self, text: &str, placeholder: &str) {
        self.rules.insert(0, (Regex::new(&regex::escape(text)).unwrap(), placeholder.to_owned()));
    }

    /// Writes a section heading.
    pub(super) fn chapter(&mut self, title: &str) {
        let gap = if self.text.is_empty() { "" } else { "\n\n" };
        writeln!(self.text, "{gap}=== {title} ===").unwrap();
    }

    /// Runs `maestro_ctrl` with whitespace-separated arguments, and records the output.
    pub(super) fn ctrl(&mut self, arguments: &str) {
        self.ctrl_each(&[arguments], "");
    }

    /// Runs independent `maestro_ctrl` commands concurrently, each with `more` appended, and records the output.
    pub(super) fn ctrl_each(&mut self, all: &[&str], more: &str) {
        self.run_each(env!("CARGO_BIN_EXE_maestro_ctrl"), all, more);
    }

    /// Like [`Self::ctrl_each`], for any program. Identical output of consecutive commands is recorded once.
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
            while let Some((command, _)) = answers.next_if(|(_, next)| self.normalized(next) == self.normalized(answer))
            {
                self.write(command);
            }
            self.write(answer);
        }
    }

    /// Records a JSON value.
    pub(super) fn json(&mut self, json: &Value) {
        self.lines("  ", &format_json(json, ""));
    }

    /// Records a text, with `margin` before each line.
    pub(super) fn lines(&mut self, margin: &str, text: &str) {
        for line in sort_unordered(&self.normalized(text)).lines() {
            self.text += format!("{margin}{line}").trim_end();
            self.text.push('\n');
        }
    }

    /// Records a text.
    pub(super) fn write(&mut self, text: &str) {
        self.lines("", text);
    }

    /// Returns the text with all placeholder rules applied.
    pub(super) fn normalized(&self, text: &str) -> String {
        let put = |text: String, (pattern, placeholder): &Rule| {
            let put = |found: &Captures<'_>| {
                let whole = found.get(0).unwrap();
                let part = found.iter().flatten().last().unwrap();
                let (before, after) = (part.start() - whole.start(), part.end() - whole.start());
                format!("{}{placeholder}{}", &whole.as_str()[..before], &whole.as_str()[after..])
            };
            pattern.replace_all(&text, put).into_owned()
        };
        let normalized = self.rules.iter().fold(text.to_owned(), put);
        // The width of a table column depends on the duration in it.
        let has_wide_column = ["down for <age>", "drained for <age>"].iter().any(|state| normalized.contains(state));
        if has_wide_column { self.gaps.replace_all(&normalized, "$1  ").into_owned() } else { normalized }
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }
}

/// Formats the exit status and output of a program, with `!` before each line of standard error. For a usage error,
/// keeps only the first paragraph of standard error.
fn answer(finished: &Finished) -> String {
    let stdout = match serde_json::from_str(&finished.stdout) {
        Ok(json @ (Value::Object(_) | Value::Array(_))) => format_json(&json, ""),
        _ => finished.stdout.clone(),
    };
    let is_usage = finished.code == Some(2);
    let stderr = finished.stderr.split("\n\n").next().filter(|_| is_usage).unwrap_or(&finished.stderr);
    let lines = |margin: &str, text: &str| text.lines().map(|line| format!("\n{margin}{line}")).collect::<String>();
    format!("[exit status {}]{}{}", finished.code.unwrap(), lines("  ", &stdout), lines("! ", stderr))
}

/// Pretty-prints JSON, with each value that is at most two levels deep on one line.
fn format_json(json: &Value, margin: &str) -> String {
    let deeper = format!("{margin}  ");
    let (ends, parts): (_, Vec<String>) = match json {
        _ if levels(json) <= 2 => return json.to_string(),
        Value::Object(fields) => {
            let field = |(key, value): (&String, &Value)| format!("{deeper}\"{key}\": {}", format_json(value, &deeper));
            (["{", "}"], fields.iter().map(field).collect())
        }
        Value::Array(items) => {
            (["[", "]"], items.iter().map(|item| format!("{deeper}{}", format_json(item, &deeper))).collect())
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

/// Sorts each run of consecutive [`UNORDERED`] messages. A line indented by 10 or more spaces continues the previous
/// message.
fn sort_unordered(text: &str) -> String {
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
