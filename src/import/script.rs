//! Follows what a shell script or a systemd unit does to ldmsds: which it starts, with which options, files and
//! environment, and with what it configures them.
//!
//! Each line that looks like an ldmsd is open until something explains it. What is open in the end is named, so that only
//! what is sure has to be followed. The file of a container is not followed at all.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::PathBuf;
use std::sync::LazyLock;

use regex::Regex;

use super::limits::{
    Limit, MAX_DAEMONS, MAX_ITERATIONS, MAX_SCRIPT_WORDS, MAX_STARTED_BYTES, OVERHEAD_BYTES, fingerprint,
};
use super::lines::only_asks;
use super::{ConfigurationFile, specifiers};
use crate::notation::hostlist;
use crate::notation::shell::{
    Command, Input, Variables, assignment, command_in, commands, end_of_block, expression, items, without_comment,
};

/// A line that may well start or configure an ldmsd.
static NEAR: LazyLock<Regex> = LazyLock::new(|| {
    expression(
        r#"(?ix) (?:^|[\s/{$"'`=(!]) ldmsd (?:[^_\s/][^\s/]*)? ["',\s]+ [-$]
        | \$\{?\w*ldmsd\w*\}? \s+ - | \b(?:image|run)\b.*/ldms-
        | ^ (?:(?:ba|pd)?sh|clush|exec|nohup|sbatch|srun|ssh|sudo)?\b (?:.*\s)? \S*ldms\S*\.(?:ba)?sh (?:\s|$) | \bldms(?:d_controller|ctl)\b
        | \b(?:start|restart|enable)\b .* \bldmsd(?:[^_]|$) | \bldmsd\S* \s+ (?:start|restart)\b
        | (?:entrypoint|cmd|command) \b .* ldmsd
        | (?:^|[;&|(]|\bdo\b|\bthen\b) \s* (?:-\s+)? (?:[^\s=]*/)? ldmsd [^_\s=/;]* \s* (?:[;&|)]|$)"#,
    )
});

/// The file of a container, or of several.
static CONTAINER: LazyLock<Regex> =
    LazyLock::new(|| expression(r"(?m)^(?:FROM\s|services:|apiVersion:|\s*(?:-\s+)?(?:containers|hosts|tasks):\s*$)"));

/// The unit of a service, perhaps below what `systemctl cat` says of it.
static UNIT: LazyLock<Regex> = LazyLock::new(|| expression(r"\A(?:\s*(?:[#;].*)?\n)*\[\w+\]"));

/// Words that may stand before a command.
static KEYWORD: LazyLock<Regex> =
    LazyLock::new(|| expression("^(?:[!{(]|if|then|elif|else|fi|case|esac|for|while|until|do|done|time)$"));

/// Commands that speak of an ldmsd, look for one, or stop one.
static SPEAKING: LazyLock<Regex> = LazyLock::new(|| {
    expression(r"^(?:\[\[?|:|command|echo|grep|kill.*|logger|pgrep|pidof|pkill|printf|ps|test|type|which)$")
});

/// The hosts on which a command runs.
static HOSTS: LazyLock<Regex> = LazyLock::new(|| {
    expression(
        r"(?x) (?:^|[\s/]) (?: (?:pdsh|clush)\b .*? \s-w\s*(\S+)
        | ssh (?: \s+-[a-zA-Z]*[bcDEeFIiJLlmOopQRSWw]\s+\S+ | \s+-\S+ )* \s+ (?:\S+@)?([^\s-]\S*) )",
    )
});

/// The script that a command runs, by itself or by a shell.
static PROGRAM: LazyLock<Regex> = LazyLock::new(|| {
    expression(r"^(?:(?:\S*/)?(?:bash|sh|ksh|sbatch|srun|sudo|nohup|exec|setsid)\s+(?:-\S+\s+)*)*(\S*[./]\S*)")
});

/// How deeply scripts may call each other, and loops may stand in each other.
const MOST_CALLS: usize = 8;

/// Text of this length counts as one more word, since handling it takes about as long.
const WORD_BYTES: usize = 32;

/// The cost of a command in words, in addition to its own.
const COMMAND_WORDS: usize = 4;

/// An ldmsd that a script starts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Started {
    /// The line of the script, from 1.
    pub(super) line: usize,
    /// Where it runs, if that is known.
    pub(super) host: Option<String>,
    pub(super) folder: PathBuf,
    pub(super) arguments: Vec<String>,
    /// `NAME=value` for each variable that the script gives to it.
    pub(super) environment: Vec<String>,
    /// The text of the script that it is configured with once it runs, with the lines where that begins.
    pub(super) told: Vec<(usize, String)>,
}

impl Started {
    /// The approximate memory that it takes.
    pub(super) fn bytes(&self) -> usize {
        let words = self.arguments.iter().chain(&self.environment).map(|word| word.len() + size_of::<String>());
        OVERHEAD_BYTES + self.folder.as_os_str().len() + words.sum::<usize>()
    }

    /// The values of an option, which is given as `-c FILE`, `-cFILE`, `--config FILE` or `--config=FILE`.
    pub(super) fn values_of(&self, letter: &str, long: &str) -> Vec<String> {
        let value = |(at, argument): (usize, &String)| match argument
            .strip_prefix(long)
            .or_else(|| argument.strip_prefix(letter))?
        {
            "" => self.arguments.get(at + 1).cloned(),
            value => Some(value.trim_start_matches('=').to_owned()),
        };
        self.arguments.iter().enumerate().filter_map(value).collect()
    }
}

#[derive(Debug, Default)]
pub(super) struct Script {
    pub(super) started: Vec<Started>,
    /// The texts of the files that here-documents write.
    pub(super) written: BTreeMap<String, String>,
    /// The files that it reads and that are not here, each with its line.
    pub(super) missing: Vec<(usize, String)>,
    /// What may start or configure an ldmsd and is not followed, each with its line.
    pub(super) not_followed: Vec<(usize, String)>,
    /// The first limit that the script exceeds, with the line. The other fields are incomplete then.
    pub(super) exceeded: Option<(usize, Limit)>,
    /// The last index in `started` for each fingerprint of a host and a command line.
    indexes: HashMap<u64, usize>,
    /// The number of daemons that the script starts, and their memory. Both include repetitions.
    starts: usize,
    started_bytes: usize,
}

impl Script {
    fn exceed(&mut self, line: usize, limit: Limit) {
        self.exceeded.get_or_insert((line, limit));
    }

    /// Adds an ldmsd on each host of a hostlist, or one on an unknown host.
    pub(super) fn start(&mut self, ldmsd: Started, hosts: Option<&str>) {
        let line = ldmsd.line;
        let count = hosts.and_then(hostlist::count).map_or(1, |count| usize::try_from(count).unwrap_or(usize::MAX));
        let bytes = ldmsd.bytes() + hosts.map_or(0, |hosts| hosts.split(',').map(str::len).max().unwrap_or(0));
        self.started_bytes = self.started_bytes.saturating_add(count.saturating_mul(bytes));
        self.starts = self.starts.saturating_add(count);
        if self.starts > MAX_DAEMONS {
            self.exceed(line, Limit::Daemons);
        } else if self.started_bytes > MAX_STARTED_BYTES {
            self.exceed(line, Limit::CommandLines);
        }
        if self.exceeded.is_some() {
            return;
        }
        let hosts = match hosts {
            Some(hosts) => {
                hostlist::expand(hosts).unwrap_or_else(|_| vec![hosts.to_owned()]).into_iter().map(Some).collect()
            }
            None => vec![None],
        };
        let command_line = fingerprint(&(&ldmsd.folder, &ldmsd.arguments, &ldmsd.environment));
        for host in hosts {
            let key = fingerprint(&(command_line, &host));
            let started = Started { host, ..ldmsd.clone() };
            // Two branches may start the same one.
            let earlier = self.indexes.get(&key).map(|index| Started { line, ..self.started[*index].clone() });
            if earlier.as_ref() != Some(&started) {
                self.indexes.insert(key, self.started.len());
                self.started.push(started);
            }
        }
    }
}

fn command_cost(command: &Command) -> usize {
    let input = match &command.reads {
        Some(Input::Text(_, text) | Input::File(text)) => Some(text),
        None => None,
    };
    COMMAND_WORDS + cost(command.words.iter().chain(input))
}

/// The work of splitting a text into commands, in words.
fn text_cost(text: &str) -> usize {
    text.len() / WORD_BYTES + text.bytes().filter(|byte| b"\n;&|()".contains(byte)).count()
}

/// The work that these words take, in words of ordinary length.
fn cost<'w>(words: impl IntoIterator<Item = &'w String>) -> usize {
    words.into_iter().map(|word| 1 + word.len() / WORD_BYTES).sum()
}

/// Reads a file as a script. `find` gives the files that the script reads or calls.
pub(super) fn read(ConfigurationFile { path, text }: &ConfigurationFile, find: Find<'_>) -> Script {
    let mut shell = Shell {
        script: Script::default(),
        find,
        variables: Variables::default(),
        exported: BTreeSet::new(),
        functions: BTreeMap::new(),
        uncalled: BTreeSet::new(),
        host: None,
        folder: PathBuf::new(),
        printed: None,
        branches: 0,
        before: String::new(),
        turns: 0,
        words: 0,
    };
    if UNIT.is_match(text) {
        for text in specifiers::filled(path, text, find) {
            (shell.variables, shell.exported, shell.folder) = Default::default();
            shell.read_unit(&text);
        }
    } else if CONTAINER.is_match(text) {
        (1..).zip(text.lines()).for_each(|(line, text)| shell.leave(line, without_comment(text)));
    } else {
        shell.read(text, 1, 0);
        // Functions that the script never calls may be called by name, as in `script.sh start`.
        while let Some(body) = shell.uncalled.pop_first().and_then(|name| shell.functions.get(&name).cloned()) {
            shell.variables.set_arguments(&[]);
            shell.go(&body, 1);
        }
    }
    shell.script
}

/// The files that a path names, which may have a `*` in its last part.
type Find<'f> = &'f dyn Fn(&str) -> Vec<ConfigurationFile>;

struct Shell<'f> {
    script: Script,
    find: Find<'f>,
    variables: Variables,
    exported: BTreeSet<String>,
    functions: BTreeMap<String, Vec<Command>>,
    uncalled: BTreeSet<String>,
    /// Where the present command runs, if another host than that of the script is named.
    host: Option<String>,
    folder: PathBuf,
    /// What the command before has printed, if that is known.
    printed: Option<Input>,
    /// How many `if` and `case` the present line is in.
    branches: usize,
    /// What separates the command from the one before.
    before: String,
    /// How often loops have been gone through and functions called.
    turns: usize,
    /// The work so far, for [`MAX_SCRIPT_WORDS`].
    words: usize,
}

impl Shell<'_> {
    fn read(&mut self, text: &str, first_line: usize, depth: usize) {
        if depth == 0 || self.charge(first_line, text_cost(text)) {
            self.go(&commands(text, first_line), depth);
        }
    }

    /// Names a command that is not followed, if an ldmsd may be in it.
    fn leave(&mut self, line: usize, text: &str) {
        let may = NEAR.is_match(text).then(|| (line, "this command may start or configure an ldmsd".to_owned()));
        self.script.not_followed.extend(may);
    }

    /// Counts work against [`MAX_SCRIPT_WORDS`]. Returns `false` once the script has exceeded any limit.
    fn charge(&mut self, line: usize, words: usize) -> bool {
        self.words = self.words.saturating_add(words);
        if self.variables.is_exhausted() {
            self.script.exceed(line, Limit::ScriptVariables);
        } else if self.words > MAX_SCRIPT_WORDS {
            self.script.exceed(line, Limit::ScriptWords);
        }
        self.script.exceeded.is_none()
    }

    /// A copy of the variables, to restore after a subshell.
    fn save_variables(&mut self, line: usize) -> BTreeMap<String, String> {
        let values = &self.variables.values;
        // Copying is much cheaper than interpreting.
        self.charge(line, cost(values.values()) / 8);
        self.variables.values.clone()
    }

    /// Runs the body of a `for` loop. A loop beyond [`MAX_ITERATIONS`] is cut short, or refused if it starts daemons.
    fn repeat(&mut self, line: usize, variable: &str, over: &[String], body: &[Command], depth: usize) {
        let mut values = Vec::new();
        for word in over {
            let words = self.variables.words(word);
            if !self.charge(line, cost(&words)) {
                return;
            }
            for word in words {
                let room = (MAX_ITERATIONS + 1).saturating_sub(values.len());
                for value in items(&word).take(room) {
                    if !self.charge(line, cost([&value])) {
                        return;
                    }
                    values.push(value);
                }
            }
        }
        let (is_too_long, started) = (values.len() > MAX_ITERATIONS, self.script.started.len());
        for value in values {
            self.variables.values.insert(variable.to_owned(), value);
            self.go(body, depth + 1);
            let is_cut = is_too_long || self.turns > MAX_ITERATIONS;
            if is_cut && self.script.started.len() > started {
                self.script.exceed(line, Limit::Iterations);
            }
            if is_cut || self.script.exceeded.is_some() {
                return;
            }
        }
    }

    fn go(&mut self, mut commands: &[Command], depth: usize) {
        self.turns += 1;
        // The top level runs once, so its work is in proportion to the size of the file.
        if depth > 0
            && let Some(first) = commands.first()
            && !self.charge(first.line, commands.iter().map(command_cost).sum())
        {
            return;
        }
        if depth > MOST_CALLS || self.turns > MAX_ITERATIONS {
            return commands.iter().for_each(|command| self.leave(command.line, &command.words.join(" ")));
        }
        // The variables outside of each subshell that is open.
        let mut outside = Vec::new();
        while let [command, rest @ ..] = commands {
            commands = rest;
            let keywords = command.words.iter().take_while(|word| KEYWORD.is_match(word)).count();
            let (keywords, words) = command.words.split_at(keywords);
            let is_in = |word: &str| keywords.iter().any(|keyword| keyword == word);
            if is_in("(") {
                outside.push(self.save_variables(command.line));
            }
            let ended = usize::from(is_in("fi") || is_in("esac"));
            self.branches = (self.branches + usize::from(is_in("if") || is_in("case"))).saturating_sub(ended);
            match words {
                [variable, of, over @ ..] if is_in("for") && of == "in" => {
                    let Some(end) = end_of_block(rest, "do", "done") else { continue };
                    self.repeat(command.line, variable, over, &rest[..end], depth);
                    commands = &rest[end..];
                }
                [name] if command.end == "(" && rest.first().is_some_and(|next| next.words[0] == "{") => {
                    let Some(end) = end_of_block(rest, "{", "}") else { continue };
                    self.functions.insert(name.clone(), rest[..end].to_vec());
                    self.uncalled.insert(name.clone());
                    commands = &rest[end..];
                }
                _ => self.run(command, words, depth),
            }
            if command.end == ")"
                && let Some(values) = outside.pop()
            {
                self.variables.values = values;
            }
            self.before.clone_from(&command.end);
            if !self.charge(command.line, 0) {
                return;
            }
        }
    }

    /// Reads the unit of a service. Its lines are settings; commands are as for a shell.
    fn read_unit(&mut self, text: &str) {
        let text = text.replace("\\\n", "\u{1}");
        let mut line = 1;
        let mut settings: Vec<(u8, usize, String)> = Vec::new();
        for text in text.lines() {
            if let Some((key, value)) = text.split_once('=') {
                // A file comes after what stands in the unit, and an empty command takes back those before.
                let order = match key.trim() {
                    "Environment" => 0,
                    "EnvironmentFile" => 1,
                    "WorkingDirectory" => {
                        self.folder = value.trim().into();
                        3
                    }
                    "ExecStart" if value.trim().is_empty() => {
                        settings.retain(|(order, ..)| *order < 2);
                        3
                    }
                    key if key.starts_with("ExecStart") => 2,
                    _ => 3,
                };
                settings.push((order, line, value.trim().replace('\u{1}', "\n")));
            }
            line += 1 + text.matches('\u{1}').count();
        }
        settings.sort_by_key(|(order, ..)| *order);
        for (order, line, value) in settings {
            match order {
                0 => self.set(&value),
                1 => {
                    let text = self.find(value.trim_start_matches('-'), line).unwrap_or_default();
                    if self.charge(line, text_cost(&text)) {
                        text.lines().for_each(|line| self.set(line));
                    }
                    self.variables.are_all_known = self.script.missing.is_empty();
                }
                2 => self.read(&value.trim_start_matches(['-', '@', ':', '+', '!']).replace('\n', " "), line, 0),
                _ => {}
            }
            if !self.charge(line, 0) {
                return;
            }
        }
    }

    /// Takes over the `NAME=value` of a unit, which may be quoted as a whole.
    fn set(&mut self, line: &str) {
        for word in commands(line, 0).iter().flat_map(|command| &command.words) {
            let text = self.variables.text(word);
            let Some((name, value)) = assignment(&text) else { continue };
            // systemd alone knows what stands for `%H`. A path with it can at least be told.
            let is_known = !value.contains('%');
            if is_known || value.contains('/') {
                self.variables.values.insert(name.to_owned(), value.to_owned());
            }
            self.exported.extend(is_known.then(|| name.to_owned()));
        }
    }

    /// The text of a file that line `line` reads.
    fn find(&mut self, path: &str, line: usize) -> Option<String> {
        let text = self.text_at(path);
        if text.is_none() {
            self.script.missing.push((line, path.to_owned()));
        }
        text
    }

    fn text_at(&self, path: &str) -> Option<String> {
        (self.find)(path).into_iter().next().map(|file| file.text)
    }

    /// Takes over `NAME=value`, with its quotes.
    fn assign(&mut self, word: &str) {
        self.variables.assign(word, self.branches == 0 && !["&&", "||", "("].contains(&self.before.as_str()));
    }

    /// Does what a command does, as far as that matters to an ldmsd. `raw` are its words without keywords.
    fn run(&mut self, command: &Command, raw: &[String], depth: usize) {
        let printed = self.printed.take().filter(|_| self.before == "|");
        let (line, started) = (command.line, self.script.started.len());
        for inner in raw.iter().filter_map(|word| command_in(word)).filter(|inner| inner.contains("ldmsd")) {
            self.read(inner.trim_matches(['$', '(', ')', '`']), line, depth + 1);
        }
        let given = raw.iter().take_while(|word| assignment(word).is_some()).count();
        let mut words = Vec::new();
        for word in raw {
            let expanded = self.variables.words(word);
            // The bytes of a value are limited separately.
            if !self.charge(line, expanded.len().saturating_sub(1)) {
                return;
            }
            words.extend(expanded);
        }
        let Some((first, arguments)) = words.get(given..).and_then(<[String]>::split_first) else {
            return raw.iter().for_each(|word| self.assign(word));
        };
        match name_of(first) {
            "export" | "declare" | "typeset" | "local" | "readonly" => {
                for word in &raw[given + 1..] {
                    let name = assignment(word).map_or(word.as_str(), |(name, _)| name);
                    self.exported.extend((first == "export").then(|| name.to_owned()));
                    if first == "local" && word != name {
                        self.variables.values.remove(name);
                    }
                    self.assign(word);
                }
            }
            "cd" => self.folder.extend(arguments.first()),
            "shift" => {
                self.charge(line, cost(self.variables.values.get("@")));
                self.variables.shift(arguments.first().and_then(|count| count.parse().ok()).unwrap_or(1));
            }
            "read" | "let" => self.variables.forget(arguments),
            sum if sum.starts_with("((") => self.variables.forget(&words),
            "." | "source" => {
                if let Some(text) = arguments.first().and_then(|path| self.find(path, line)) {
                    let branches = std::mem::take(&mut self.branches);
                    self.before.clear();
                    self.call(&text, line, depth);
                    self.branches = branches;
                }
            }
            "eval" => self.read(&arguments.join(" "), line, depth + 1),
            "cat" => {
                let file = arguments.first().cloned().map(Input::File);
                match (file.or_else(|| command.input(&self.variables)), &command.writes) {
                    (Some(Input::Text(_, text)), Some((path, appends))) => {
                        let path = self.variables.text(path);
                        if !appends {
                            self.script.written.remove(&path);
                        }
                        self.script.written.entry(path).or_default().extend([&*text, "\n"]);
                    }
                    (input, _) => self.printed = input,
                }
            }
            "echo" => self.printed = Some(Input::Text(line, arguments.join(" "))),
            speaking if SPEAKING.is_match(speaking) => {}
            _ if self.execute(command, &words, given, printed, depth) => {}
            _ => self.leave(line, &words.join(" ")),
        }
        if self.script.started.len() > started {
            // Where it logs is no matter.
            let doubts = raw.iter().flat_map(|word| self.variables.doubts(word));
            let doubts = doubts.filter(|(name, _)| !name.contains("LOG")).map(|(name, others)| {
                (line, format!("on some hosts, this ldmsd may start with `{name}` set to `{others}`"))
            });
            self.script.not_followed.extend(doubts);
        }
    }

    /// Does what another script does, as if all of it stood in the line that calls it.
    fn call(&mut self, text: &str, line: usize, depth: usize) {
        if !self.charge(line, text_cost(text)) {
            return;
        }
        let mut all = commands(text, 0);
        all.iter_mut().for_each(|command| command.line = line);
        self.go(&all, depth + 1);
    }

    /// Follows a command that starts or configures an ldmsd, by itself or by another program; `false` if it is none.
    fn execute(
        &mut self,
        command: &Command,
        words: &[String],
        given: usize,
        printed: Option<Input>,
        depth: usize,
    ) -> bool {
        let line = command.line;
        let is_controller = |word: &String| ["ldmsd_controller", "ldmsctl"].contains(&name_of(word));
        if let Some(at) = words.iter().position(is_controller) {
            return self.configure(line, &words[at + 1..], command.input(&self.variables).or(printed));
        }
        if let Some(body) = self.functions.get(&words[given]).cloned() {
            self.uncalled.remove(&words[given]);
            self.variables.set_arguments(&words[given + 1..]);
            self.go(&body, depth + 1);
            return true;
        }
        let text = words[given..].join(" ");
        let named = HOSTS.captures(&text).and_then(|found| Some(found.get(1).or(found.get(2))?.as_str().to_owned()));
        let outer = self.host.clone();
        self.host = named.or(outer.clone());
        let is_started = |at: &usize| {
            name_of(&words[*at]) == "ldmsd" && words.get(at + 1).is_some_and(|next| next.starts_with(['-', '$']))
        };
        let program = PROGRAM.captures(&text).map(|found| found[1].to_owned());
        let mut is_followed = true;
        if let Some(at) = (given..words.len()).find(is_started) {
            self.start(line, &words[..at], &words[at + 1..]);
        } else if let Some(text) = words.iter().find(|word| word.contains(' ') && word.contains("ldmsd")) {
            self.read(text, line, depth + 1);
        } else if let Some(program) = program {
            let written = self.script.written.get(&program).cloned();
            let text = written.or_else(|| self.text_at(&program));
            is_followed = text.is_some();
            let values = self.save_variables(line);
            self.variables.values.retain(|name, _| self.exported.contains(name));
            text.iter().for_each(|text| self.call(text, line, depth));
            self.variables.values = values;
        } else if let Some(Input::Text(line, text)) = command.input(&self.variables) {
            self.read(&text, line, depth + 1);
        } else {
            is_followed = false;
        }
        self.host = outer;
        is_followed
    }

    fn start(&mut self, line: usize, before: &[String], arguments: &[String]) {
        if arguments.iter().any(|argument| ["-V", "-h", "--help", "--version"].contains(&argument.as_str())) {
            return;
        }
        // A variable that holds options of ldmsd serves the script, and not the daemon.
        let value = |name: &String| self.variables.values.get(name).filter(|value| !value.starts_with('-'));
        let exported = self.exported.iter().filter_map(|name| Some(format!("{name}={}", value(name)?)));
        let own = before.iter().filter(|word| assignment(word).is_some()).cloned();
        // `start-stop-daemon --exec ldmsd -- OPTIONS`: the options of ldmsd begin behind `--`.
        let arguments = arguments.rsplit(|argument| argument == "--").next().unwrap_or_default().to_vec();
        let started = Started {
            line,
            folder: self.folder.clone(),
            arguments,
            environment: exported.chain(own).collect(),
            ..Started::default()
        };
        let hosts = self.host.as_ref().filter(|hosts| !hosts.contains(['$', '`', '{', '@']));
        let unknown = self.host.as_ref().filter(|_| hosts.is_none());
        let unknown = unknown
            .map(|hosts| (line, format!("this ldmsd starts on `{hosts}`, which cannot be expanded to host names")));
        self.script.not_followed.extend(unknown);
        self.script.start(started, hosts.map(String::as_str));
    }

    /// Takes what a controller sends to a running ldmsd for a part of its configuration; `false` if that is not known.
    fn configure(&mut self, line: usize, arguments: &[String], reads: Option<Input>) -> bool {
        let asked = Started { arguments: arguments.to_vec(), ..Started::default() };
        let files = [asked.values_of("-S", "--source"), asked.values_of("-X", "--script")].concat();
        // A script is run there, and prints the commands.
        let prints = |file: &String| self.text_at(file).is_some_and(|text| text.contains("echo "));
        let file = files.into_iter().find(|file| !prints(file)).map(Input::File);
        let said = asked.values_of("-C", "--cmd").pop().map(|text| Input::Text(line, text));
        let port = asked.values_of("-p", "--port").pop();
        let listens = |started: &&mut Started| {
            let addresses = started.values_of("-x", "--listen");
            port.as_ref().is_none_or(|port| addresses.iter().any(|address| address.split(':').nth(1) == Some(port)))
        };
        match (file.or(said).or(reads), self.script.started.iter_mut().rev().find(listens)) {
            (Some(Input::Text(_, text)), _) if only_asks(&text) => {}
            (Some(Input::File(file)), Some(started)) => started.arguments.extend(["-c".to_owned(), file]),
            (Some(Input::Text(line, text)), Some(started)) => started.told.push((line, text)),
            _ => return false,
        }
        true
    }
}

/// The name of a program without its path, also in `$(which ldmsd)`.
fn name_of(word: &str) -> &str {
    word.trim_end_matches(')').rsplit(['/', ' ']).next().unwrap_or(word)
}
