//! Takes shell scripts and the lines of configuration files apart. The words of a script keep their quotes and variables
//! until they are needed.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex::{Captures, Regex};

#[expect(clippy::expect_used, reason = "the expressions below are right, as each test shows")]
pub fn expression(text: &str) -> Regex {
    Regex::new(text).expect("an expression")
}

/// What a script consists of. Arithmetic, in which `<<` is no here-document, is a word.
static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    expression(
        r#"(?xs)
        \\\r?\n | [\ \t\r]+ | \#[^\n]*
        | (?P<sum> \(\(.*?\)\) )
        | (?P<end> && | \|\| | ;;? | [&|()\n] )
        | [0-9]? &? (?P<redirection> <<<|<<-?|<|>>|> ) (?P<descriptor> &[0-9-] )?
        | (?P<word> (?:
            \w+\+?=\([^()]*\) | '[^']*' | "(?:\\.|[^"\\])*" | `[^`]*` | \$\{[^}]*\}
            | \$\( (?: [^()] | \( (?: [^()] | \([^()]*\) )* \) )* \)
            | \\. | [^\s;&|()<>'"`\\]
          )+ )
        | ."#,
    )
});

/// The parts of a word: in single quotes, in double ones, without any, and a character behind a backslash.
static PART: LazyLock<Regex> = LazyLock::new(|| expression(r#"(?s)'([^']*)'|"((?:\\.|[^"\\])*)"|([^'"\\]+)|\\(.)"#));

/// A variable, perhaps with a value for the case that it has none; or a character that a backslash protects.
static VARIABLE: LazyLock<Regex> =
    LazyLock::new(|| expression(r#"\$\{(\w+)(?::?[-=]([^}]*)|\[[@*]\])?\}|\$(\w+|[@*])|\\(["\\$`])"#));

/// A word that is a variable and nothing else, so that its value may be several words.
static LIST: LazyLock<Regex> = LazyLock::new(|| expression(r#"^(?:\$\{?\w+\}?|"?\$(?:[@*]|\{\w+\[[@*]\]\})"?)$"#));

/// Numbers, or words, that one word stands for: `$(seq 1 4)`, `agg-{1..4}`, `agg-{a,b}`.
static SERIES: LazyLock<Regex> =
    LazyLock::new(|| expression(r"^(?:\$\(seq (?:(\d+) )?(\d+)\)|(.*)\{(?:(\d+)\.\.(\d+)|([^{}]*,[^{}]*))\}(.*))$"));

/// A word of a configuration file: with blanks in quotes, or in a command whose output is the value.
static WORD: LazyLock<Regex> = LazyLock::new(|| expression(r#"(?:"[^"]*"|`[^`]*`|\$\((?:[^()]|\([^()]*\))*\)|\S)+"#));

/// A comment begins with a `#` at the beginning of a word.
static COMMENT: LazyLock<Regex> = LazyLock::new(|| expression(r"(?:^|\s)#"));

pub fn without_comment(line: &str) -> &str {
    COMMENT.find(line).map_or(line, |comment| &line[..comment.start()])
}

/// The words of a command in a configuration file, without quotes.
pub fn words(command: &str) -> Vec<String> {
    let word = |word: regex::Match<'_>| word.as_str().replacen("=\"", "=", 1).trim_matches('"').to_owned();
    WORD.find_iter(command).map(word).collect()
}

/// The command in a word whose output is a part of the word.
pub fn command_in(word: &str) -> Option<&str> {
    let from = word.find("$(").or_else(|| word.find('`'))?;
    let end = word.rfind([')', '`']).filter(|end| *end > from)?;
    word.get(from..=end)
}

#[derive(Debug, Clone, Default)]
pub struct Command {
    /// The line that it begins in.
    pub line: usize,
    /// As written.
    pub words: Vec<String>,
    /// The file that it writes, and whether behind what that has.
    pub writes: Option<(String, bool)>,
    pub reads: Option<Input>,
    /// What separates it from the next one, such as `|` or `&&`.
    pub end: String,
}

impl Command {
    /// What it reads, with the values of variables.
    pub fn input(&self, variables: &Variables) -> Option<Input> {
        Some(match self.reads.as_ref()? {
            Input::File(path) => Input::File(variables.text(path)),
            Input::Text(line, text) => Input::Text(*line, variables.fill(text)),
        })
    }
}

/// What a command reads.
#[derive(Debug, Clone)]
pub enum Input {
    File(String),
    /// Text of the script itself, with the line that it begins in.
    Text(usize, String),
}

/// The commands of a text whose first line has this number in its file.
pub fn commands(text: &str, mut line: usize) -> Vec<Command> {
    // `<(command)` stands for a file with the output of a command, which is as unknown as that of `$(command)`.
    let (mut text, mut at) = (text.replace("<(", "$("), 0);
    let (mut commands, mut command, mut redirection) = (Vec::new(), Command::default(), String::new());
    while let Some(found) = TOKEN.captures_at(&text, at) {
        let group = |name| found.name(name).map(|part| part.as_str().to_owned());
        let (whole, word, end) = (found.get_match(), group("word").or(group("sum")), group("end"));
        let begun = line;
        (line, at) = (line + whole.as_str().matches('\n').count(), whole.end());
        if let Some(operator) = group("redirection") {
            redirection = if found.name("descriptor").is_some() { String::new() } else { operator };
        }
        if let Some(word) = word {
            match std::mem::take(&mut redirection).as_str() {
                "" => {
                    command.line = if command.words.is_empty() { begun } else { command.line };
                    command.words.push(word);
                }
                "<" => command.reads = Some(Input::File(word)),
                "<<<" => {}
                operator if operator.starts_with("<<") => {
                    let begin = text[at..].find('\n').map_or(text.len(), |length| at + length + 1);
                    let end = word.replace(['\'', '"', '\\'], "");
                    let lines: Vec<&str> = text[begin..].lines().take_while(|line| line.trim() != end).collect();
                    let is_plain = word != end;
                    let document = lines.join("\n");
                    let stop = text[begin..].split_inclusive('\n').take(lines.len() + 1).map(str::len).sum::<usize>();
                    let blank = "\n".repeat(lines.len() + 1);
                    command.reads = Some(Input::Text(line + 1, if is_plain { protected(&document) } else { document }));
                    text.replace_range(begin..begin + stop, &blank);
                }
                operator => command.writes = Some((word, operator == ">>")),
            }
        }
        if let Some(end) = end {
            redirection.clear();
            // A subshell has its bracket as a word of its first command.
            if end == "(" && command.words.is_empty() {
                command = Command { line: begun, words: vec![end], ..Command::default() };
                continue;
            }
            let ended = std::mem::take(&mut command);
            commands.extend(Some(Command { end, ..ended }).filter(|command| !command.words.is_empty()));
        }
    }
    commands.extend(Some(command).filter(|command| !command.words.is_empty()));
    commands
}

/// The text so that [`Variables::fill`] leaves it as it is.
fn protected(text: &str) -> String {
    text.replace('\\', r"\\").replace('$', r"\$")
}

/// The most text that variables add to one word or here-document. A list of 158,976 host names fits.
pub const MAX_SUBSTITUTION_BYTES: usize = 4 << 20;

/// The most text that variables add to one script.
pub const MAX_TOTAL_SUBSTITUTION_BYTES: usize = 32 << 20;

/// The variables of a script.
#[derive(Debug, Default)]
pub struct Variables {
    pub values: BTreeMap<String, String>,
    /// Whether what has no value here has none at all.
    pub are_all_known: bool,
    /// What else a variable may be: that depends on what the script finds where it runs.
    others: BTreeMap<String, String>,
    /// The text that variables have added so far, in bytes.
    substituted: Cell<usize>,
}

impl Variables {
    /// Whether a limit on substitution is exceeded. All later results are incomplete.
    pub fn is_exhausted(&self) -> bool {
        self.substituted.get() > MAX_TOTAL_SUBSTITUTION_BYTES
    }

    /// Counts `bytes` for a word to which variables have added `earlier` bytes. Returns whether they are within the limits.
    fn allow(&self, bytes: usize, earlier: usize) -> bool {
        let is_too_long = bytes.saturating_add(earlier) > MAX_SUBSTITUTION_BYTES;
        self.substituted.set(if is_too_long { usize::MAX } else { self.substituted.get().saturating_add(bytes) });
        !self.is_exhausted()
    }

    /// Takes over `NAME=value`, with its quotes. What is not sure is one more possible value.
    pub fn assign(&mut self, word: &str, is_sure: bool) {
        let Some((name, value)) = assignment(word) else { return };
        let list = value.strip_prefix('(').and_then(|list| list.strip_suffix(')'));
        let (mut text, own) = (self.text(list.unwrap_or(value)), name.trim_end_matches('+'));
        let before = self.values.get(own);
        if own != name {
            if !self.allow(before.map_or(0, String::len), text.len()) {
                return;
            }
            text = [before.map_or("", String::as_str), if list.is_some() { " " } else { "" }, &text].concat();
        }
        if before.is_some_and(|before| !is_sure && !text.contains(before)) {
            if !self.allow(self.others.get(own).map_or(0, String::len), text.len()) {
                return;
            }
            let others = self.others.entry(own.to_owned()).or_default();
            *others = if others.is_empty() { text } else { format!("{others}` or `{text}") };
            return;
        }
        // A value that is made of a doubtful one is doubtful, too.
        let doubt = self.doubts(value).find_map(|(other, others)| {
            let value = self.values.get(other)?;
            let bytes = text.matches(value).count().saturating_mul(others.len());
            self.allow(bytes, 0).then(|| text.replace(value, others))
        });
        self.others.remove(own);
        self.others.extend(doubt.map(|doubt| (own.to_owned(), doubt)));
        self.values.insert(own.to_owned(), text);
    }

    /// The variables in a word that may have other values, with these.
    pub fn doubts(&self, word: &str) -> impl Iterator<Item = (&String, &String)> {
        self.others.iter().filter(move |(name, _)| names(word).any(|part| part == *name))
    }

    /// The variables in these words get values that are not known here.
    pub fn forget(&mut self, words: &[String]) {
        let names = words.iter().flat_map(|word| names(word));
        self.values.extend(names.map(|name| (name.to_owned(), format!("$({name})"))));
    }

    /// Gives a function its arguments.
    pub fn set_arguments(&mut self, arguments: &[String]) {
        let numbered =
            arguments.iter().enumerate().map(|(index, argument)| ((index + 1).to_string(), argument.clone()));
        self.values.extend(numbered.chain([("@".to_owned(), arguments.join(" "))]));
    }

    /// Takes away the first arguments of a function.
    pub fn shift(&mut self, count: usize) {
        let arguments = words(self.values.get("@").map_or("", String::as_str));
        self.set_arguments(arguments.get(count..).unwrap_or_default());
    }

    /// A word without its quotes, with the values of variables in it.
    pub fn text(&self, word: &str) -> String {
        let start = self.substituted.get();
        let part = |part: &Captures<'_>| match (part.get(1).or(part.get(4)), part.get(2).or(part.get(3))) {
            (Some(plain), _) => plain.as_str().to_owned(),
            (None, filled) => filled.map_or_else(String::new, |text| self.substitute(text.as_str(), start)),
        };
        PART.replace_all(word, part).into_owned()
    }

    /// The words that a word stands for.
    pub fn words(&self, word: &str) -> Vec<String> {
        let text = self.text(word);
        if LIST.is_match(word) { words(&text) } else { vec![text] }
    }

    /// A text with the values of variables in it. What is not known stays as it is.
    pub fn fill(&self, text: &str) -> String {
        self.substitute(text, self.substituted.get())
    }

    /// Like [`Variables::fill`], for a part of a word. `start` is the value of `substituted` at the start of the word.
    fn substitute(&self, text: &str, start: usize) -> String {
        let value = |found: &Captures<'_>| {
            let Some(name) = found.get(1).or(found.get(3)) else { return found[4].to_owned() };
            let otherwise = found.get(2).map(|text| self.fill(text.as_str()));
            let value = self.values.get(name.as_str());
            if !self.allow(value.map_or(0, String::len), self.substituted.get() - start) {
                return String::new();
            }
            let value = value.cloned().or(otherwise);
            value.unwrap_or_else(|| if self.are_all_known { String::new() } else { format!("${{{}}}", name.as_str()) })
        };
        VARIABLE.replace_all(text, value).into_owned()
    }
}

/// What may be names of variables in a text.
fn names(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_')
}

/// How many commands belong to a block that begins with the first of them, up to its end.
pub fn end_of_block(commands: &[Command], begin: &str, end: &str) -> Option<usize> {
    let mut depth = 0;
    commands.iter().position(|command| {
        let first = command.words.first().map_or("", String::as_str);
        depth += i32::from(first == begin) - i32::from(first == end);
        first == end && depth <= 0
    })
}

/// The items that a loop goes over. A range can be endless in practice.
pub fn items(word: &str) -> Box<dyn Iterator<Item = String> + '_> {
    let Some(found) = SERIES.captures(word) else { return Box::new(std::iter::once(word.to_owned())) };
    let [before, list, after] = [3, 6, 7].map(|group| found.get(group).map_or("", |part| part.as_str()));
    // The groups match only digits, so parsing fails only for a huge number.
    let number =
        |one, other| found.get(one).or(found.get(other)).map(|number| number.as_str().parse().unwrap_or(u64::MAX));
    match number(2, 5) {
        Some(last) => Box::new((number(1, 4).unwrap_or(1)..=last).map(move |each| format!("{before}{each}{after}"))),
        None => Box::new(list.split(',').map(move |each| format!("{before}{each}{after}"))),
    }
}

/// The name and the value of `NAME=value` or `NAME+=value`.
pub fn assignment(word: &str) -> Option<(&str, &str)> {
    let is_name = |name: &str| {
        let name = name.strip_suffix('+').unwrap_or(name);
        name.starts_with(|first: char| first.is_alphabetic() || first == '_')
            && name.chars().all(|c| c.is_alphanumeric() || c == '_')
    };
    word.split_once('=').filter(|(name, _)| is_name(name))
}
