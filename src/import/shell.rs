//! Splits shell scripts and configuration lines into commands and words, and expands shell variables. The words of a
//! script keep their quotes and variables until they are expanded.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex::{Captures, Regex};

use crate::util::regex::expression;

/// Matches one token of a script. An arithmetic expression is one word, because `<<` in it is not a here-document.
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

/// Matches a part of a word: single-quoted, double-quoted, unquoted, or a character after a backslash.
static WORD_PART: LazyLock<Regex> =
    LazyLock::new(|| expression(r#"(?s)'([^']*)'|"((?:\\.|[^"\\])*)"|([^'"\\]+)|\\(.)"#));

/// Matches a variable with an optional default value, or an escaped character.
static VARIABLE: LazyLock<Regex> =
    LazyLock::new(|| expression(r#"\$\{(\w+)(?::?[-=]([^}]*)|\[[@*]\])?\}|\$(\w+|[@*])|\\(["\\$`])"#));

/// Matches a word that consists of one variable, whose value is therefore split into words.
static LONE_VARIABLE: LazyLock<Regex> =
    LazyLock::new(|| expression(r#"^(?:\$\{?\w+\}?|"?\$(?:[@*]|\{\w+\[[@*]\]\})"?)$"#));

/// Matches a word that expands to a sequence: `$(seq 1 4)`, `agg-{1..4}`, `agg-{a,b}`.
static SEQUENCE: LazyLock<Regex> =
    LazyLock::new(|| expression(r"^(?:\$\(seq (?:(\d+) )?(\d+)\)|(.*)\{(?:(\d+)\.\.(\d+)|([^{}]*,[^{}]*))\}(.*))$"));

/// Matches a word of a configuration file. Spaces may occur in quotes and in command substitutions.
static CONFIGURATION_WORD: LazyLock<Regex> =
    LazyLock::new(|| expression(r#"(?:"[^"]*"|`[^`]*`|\$\((?:[^()]|\([^()]*\))*\)|\S)+"#));

/// Matches the start of a comment: a `#` at the beginning of a word.
static COMMENT: LazyLock<Regex> = LazyLock::new(|| expression(r"(?:^|\s)#"));

pub(crate) fn without_comment(line: &str) -> &str {
    COMMENT.find(line).map_or(line, |comment| &line[..comment.start()])
}

/// Splits a command of a configuration file into words, and removes the quotes.
pub(crate) fn words(command: &str) -> Vec<String> {
    let word = |word: regex::Match<'_>| word.as_str().replacen("=\"", "=", 1).trim_matches('"').to_owned();
    CONFIGURATION_WORD.find_iter(command).map(word).collect()
}

/// Returns the command substitution in a word, including its delimiters.
pub(crate) fn find_command_substitution(word: &str) -> Option<&str> {
    let from = word.find("$(").or_else(|| word.find('`'))?;
    let end = word.rfind([')', '`']).filter(|end| *end > from)?;
    word.get(from..=end)
}

/// A simple command of a shell script.
#[derive(Debug, Clone, Default)]
pub(crate) struct Command {
    /// The line on which the command begins.
    pub(crate) line: usize,
    /// The words as written, with quotes and variables.
    pub(crate) words: Vec<String>,
    /// The file that the output is redirected to, and whether the output is appended.
    pub(crate) writes: Option<(String, bool)>,
    pub(crate) reads: Option<Input>,
    /// The separator after the command, such as `|` or `&&`.
    pub(crate) end: String,
}

impl Command {
    /// Returns the command's input, with variables expanded.
    pub(crate) fn input(&self, variables: &Variables) -> Option<Input> {
        Some(match self.reads.as_ref()? {
            Input::File(path) => Input::File(variables.text(path)),
            Input::Text(line, text) => Input::Text(*line, variables.fill(text)),
        })
    }
}

/// The standard input of a command.
#[derive(Debug, Clone)]
pub(crate) enum Input {
    File(String),
    /// Input that is written in the script, such as a here-document: its first line number and its text.
    Text(usize, String),
}

/// Splits a text into commands. `line` is the number of the text's first line in its file.
pub(crate) fn commands(text: &str, mut line: usize) -> Vec<Command> {
    // The output of `<(command)` is as unknown as that of `$(command)`, so both are treated alike.
    let mut text = text.replace("<(", "$(");
    let mut at = 0;
    let mut commands = Vec::new();
    let mut command = Command::default();
    let mut redirection = String::new();
    while let Some(found) = TOKEN.captures_at(&text, at) {
        let group = |name| found.name(name).map(|part| part.as_str().to_owned());
        let whole = found.get_match();
        let word = group("word").or(group("sum"));
        let end = group("end");
        let first_line = line;
        line += whole.as_str().matches('\n').count();
        at = whole.end();
        if let Some(operator) = group("redirection") {
            redirection = if found.name("descriptor").is_some() { String::new() } else { operator };
        }
        if let Some(word) = word {
            match std::mem::take(&mut redirection).as_str() {
                "" => {
                    command.line = if command.words.is_empty() { first_line } else { command.line };
                    command.words.push(word);
                }
                "<" => command.reads = Some(Input::File(word)),
                "<<<" => {}
                operator if operator.starts_with("<<") => {
                    let begin = text[at..].find('\n').map_or(text.len(), |length| at + length + 1);
                    let end = word.replace(['\'', '"', '\\'], "");
                    let lines: Vec<&str> = text[begin..].lines().take_while(|line| line.trim() != end).collect();
                    let is_quoted = word != end;
                    let document = lines.join("\n");
                    let stop = text[begin..].split_inclusive('\n').take(lines.len() + 1).map(str::len).sum::<usize>();
                    let blank = "\n".repeat(lines.len() + 1);
                    command.reads = Some(Input::Text(line + 1, if is_quoted { escape(&document) } else { document }));
                    text.replace_range(begin..begin + stop, &blank);
                }
                operator => command.writes = Some((word, operator == ">>")),
            }
        }
        if let Some(end) = end {
            redirection.clear();
            // The opening parenthesis of a subshell becomes a word of its first command.
            if end == "(" && command.words.is_empty() {
                command = Command { line: first_line, words: vec![end], ..Command::default() };
                continue;
            }
            let ended = std::mem::take(&mut command);
            commands.extend(Some(Command { end, ..ended }).filter(|command| !command.words.is_empty()));
        }
    }
    commands.extend(Some(command).filter(|command| !command.words.is_empty()));
    commands
}

/// Escapes a text, so that [`Variables::fill`] restores it instead of expanding it.
fn escape(text: &str) -> String {
    text.replace('\\', r"\\").replace('$', r"\$")
}

/// The maximum amount of text that variables add to one word or here-document. A list of 158,976 host names fits.
pub(crate) const MAX_SUBSTITUTION_BYTES: usize = 4 << 20;

/// The maximum amount of text that variables add to one script.
pub(crate) const MAX_TOTAL_SUBSTITUTION_BYTES: usize = 32 << 20;

/// The variables of a script.
#[derive(Debug, Default)]
pub(crate) struct Variables {
    pub(crate) values: BTreeMap<String, String>,
    /// If set, a variable that is not in `values` is empty rather than unknown.
    pub(crate) are_all_known: bool,
    /// The other possible values of each variable that is assigned conditionally, formatted for a message.
    others: BTreeMap<String, String>,
    /// The text that variables have added so far, in bytes.
    substituted_bytes: Cell<usize>,
}

impl Variables {
    /// Returns whether variables have added more text than the limits allow. All later expansions are incomplete.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.substituted_bytes.get() > MAX_TOTAL_SUBSTITUTION_BYTES
    }

    /// Counts `bytes` for a word to which variables have already added `earlier` bytes. Returns whether they are within
    /// the limits.
    fn charge_bytes(&self, bytes: usize, earlier: usize) -> bool {
        let is_too_long = bytes.saturating_add(earlier) > MAX_SUBSTITUTION_BYTES;
        self.substituted_bytes.set(if is_too_long {
            usize::MAX
        } else {
            self.substituted_bytes.get().saturating_add(bytes)
        });
        !self.is_exhausted()
    }

    /// Applies a `NAME=value` word that still has its quotes. A conditional assignment to a variable that already has a
    /// value is recorded as an alternative, unless it extends that value.
    pub(crate) fn assign(&mut self, word: &str, is_unconditional: bool) {
        let Some((name, value)) = assignment(word) else { return };
        let list = value.strip_circumfix('(', ')');
        let mut text = self.text(list.unwrap_or(value));
        let own = name.trim_end_matches('+');
        let before = self.values.get(own);
        if own != name {
            if !self.charge_bytes(before.map_or(0, String::len), text.len()) {
                return;
            }
            text = [before.map_or("", String::as_str), if list.is_some() { " " } else { "" }, &text].concat();
        }
        if before.is_some_and(|before| !is_unconditional && !text.contains(before)) {
            if !self.charge_bytes(self.others.get(own).map_or(0, String::len), text.len()) {
                return;
            }
            let others = self.others.entry(own.to_owned()).or_default();
            *others = if others.is_empty() { text } else { format!("{others}` or `{text}") };
            return;
        }
        // A value that is derived from an uncertain variable is also uncertain.
        let alternative = self.alternatives(value).find_map(|(other, others)| {
            let value = self.values.get(other)?;
            let bytes = text.matches(value).count().saturating_mul(others.len());
            self.charge_bytes(bytes, 0).then(|| text.replace(value, others))
        });
        self.others.remove(own);
        self.others.extend(alternative.map(|alternative| (own.to_owned(), alternative)));
        self.values.insert(own.to_owned(), text);
    }

    /// Returns the variables in a word that may have other values, each with those values.
    pub(crate) fn alternatives(&self, word: &str) -> impl Iterator<Item = (&String, &String)> {
        self.others.iter().filter(move |(name, _)| names(word).any(|part| part == *name))
    }

    /// Marks the variables in these words as having unknown values.
    pub(crate) fn forget(&mut self, words: &[String]) {
        let names = words.iter().flat_map(|word| names(word));
        self.values.extend(names.map(|name| (name.to_owned(), format!("$({name})"))));
    }

    /// Sets the positional parameters for a function call.
    pub(crate) fn set_arguments(&mut self, arguments: &[String]) {
        let numbered =
            arguments.iter().enumerate().map(|(index, argument)| ((index + 1).to_string(), argument.clone()));
        self.values.extend(numbered.chain([("@".to_owned(), arguments.join(" "))]));
    }

    /// Removes the first `count` positional parameters.
    pub(crate) fn shift(&mut self, count: usize) {
        let arguments = words(self.values.get("@").map_or("", String::as_str));
        self.set_arguments(arguments.get(count..).unwrap_or_default());
    }

    /// Removes the quotes of a word and expands its variables.
    pub(crate) fn text(&self, word: &str) -> String {
        let start = self.substituted_bytes.get();
        let part = |part: &Captures<'_>| match (part.get(1).or(part.get(4)), part.get(2).or(part.get(3))) {
            (Some(plain), _) => plain.as_str().to_owned(),
            (None, filled) => filled.map_or_default(|text| self.substitute(text.as_str(), start)),
        };
        WORD_PART.replace_all(word, part).into_owned()
    }

    /// Expands a word, and splits the result into words where the shell would.
    pub(crate) fn words(&self, word: &str) -> Vec<String> {
        let text = self.text(word);
        if LONE_VARIABLE.is_match(word) { words(&text) } else { vec![text] }
    }

    /// Expands the variables in a text. Unknown variables are kept.
    pub(crate) fn fill(&self, text: &str) -> String {
        self.substitute(text, self.substituted_bytes.get())
    }

    /// Like [`Variables::fill`], for a part of a word. `start` is the value of `substituted` at the start of the word.
    fn substitute(&self, text: &str, start: usize) -> String {
        let value = |found: &Captures<'_>| {
            let Some(name) = found.get(1).or(found.get(3)) else { return found[4].to_owned() };
            let default = found.get(2).map(|text| self.fill(text.as_str()));
            let value = self.values.get(name.as_str());
            if !self.charge_bytes(value.map_or(0, String::len), self.substituted_bytes.get() - start) {
                return String::new();
            }
            let value = value.cloned().or(default);
            value.unwrap_or_else(|| if self.are_all_known { String::new() } else { format!("${{{}}}", name.as_str()) })
        };
        VARIABLE.replace_all(text, value).into_owned()
    }
}

/// Returns the parts of a text that could be variable names.
fn names(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_')
}

/// Returns the index of the command that ends the block which begins at the first command.
pub(crate) fn end_of_block(commands: &[Command], begin: &str, end: &str) -> Option<usize> {
    let mut depth = 0;
    commands.iter().position(|command| {
        let first = command.words.first().map_or("", String::as_str);
        depth += i32::from(first == begin) - i32::from(first == end);
        first == end && depth <= 0
    })
}

/// Returns the values that a word yields in a `for` loop. A range can be too long to exhaust.
pub(crate) fn items(word: &str) -> Box<dyn Iterator<Item = String> + '_> {
    let Some(found) = SEQUENCE.captures(word) else { return Box::new(std::iter::once(word.to_owned())) };
    let [before, list, after] = [3, 6, 7].map(|group| found.get(group).map_or("", |part| part.as_str()));
    // The groups match only digits, so parsing fails only for a huge number.
    let number =
        |one, other| found.get(one).or(found.get(other)).map(|number| number.as_str().parse().unwrap_or(u64::MAX));
    match number(2, 5) {
        Some(last) => Box::new((number(1, 4).unwrap_or(1)..=last).map(move |each| format!("{before}{each}{after}"))),
        None => Box::new(list.split(',').map(move |each| format!("{before}{each}{after}"))),
    }
}

/// Splits `NAME=value` or `NAME+=value` at the `=`.
pub(crate) fn assignment(word: &str) -> Option<(&str, &str)> {
    let is_name = |name: &str| {
        let name = name.trim_suffix('+');
        name.starts_with(|first: char| first.is_alphabetic() || first == '_')
            && name.chars().all(|c| c.is_alphanumeric() || c == '_')
    };
    word.split_once('=').filter(|(name, _)| is_name(name))
}
