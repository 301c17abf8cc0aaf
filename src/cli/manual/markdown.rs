//! The reference of a program and its subcommands in Markdown, for `src/guide/commands.md`.

use clap::{Arg, Command};
use itertools::Itertools;

use super::{sections, synopsis};

/// Returns the reference of a program. Requires that [`Command::build`] has been called.
pub(super) fn reference(program: &Command) -> String {
    let mut blocks = chapter(program, None);
    for command in super::subcommands(program) {
        blocks.extend(chapter(command, Some(program)));
    }
    blocks.join("\n\n") + "\n"
}

/// Returns the paragraphs and tables for one command. A subcommand omits what it inherits from its `parent`.
fn chapter(command: &Command, parent: Option<&Command>) -> Vec<String> {
    let name = command.get_bin_name().unwrap_or(command.get_name());
    let about = command.get_long_about().or(command.get_about()).map_or_default(ToString::to_string);
    let mut blocks = vec![format!("## {name}"), format!("```text\n{}\n```", usage(command, name))];
    blocks.extend(about.split("\n\n").map(sentence));
    if command.has_subcommands() {
        let rows = super::subcommands(command).map(|subcommand| {
            let about = subcommand.get_about().map_or_default(ToString::to_string);
            (format!("[`{0}`](#{name}-{0})", subcommand.get_name()), sentence(&about))
        });
        blocks.push(table("Command", rows));
    }
    let mut arguments = synopsis::arguments(command);
    if parent.is_some() {
        arguments.retain(|arg| !arg.is_global_set() && arg.get_id() != "help");
    }
    if !arguments.is_empty() {
        blocks.push(table("Argument", arguments.into_iter().map(|arg| (spelling(arg), description(arg, command)))));
    }
    let inherited = parent.map_or_default(sections::of);
    for mut section in sections::of(command) {
        if section.title == sections::ENVIRONMENT {
            section.terms.retain(|term| inherited.iter().all(|other| !other.terms.contains(term)));
        }
        let is_usual = section.title == sections::EXIT_STATUS && sections::has_usual_exit_statuses(command);
        if !section.terms.is_empty() && !is_usual {
            let rows = section.terms.iter().map(|(term, text)| (format!("`{term}`"), sentence(text)));
            blocks.push(table(section.title, rows));
        }
    }
    let examples = sections::examples(command);
    if !examples.is_empty() {
        blocks.push(format!("Examples:\n\n```text\n{}\n```", examples.join("\n")));
    }
    blocks
}

fn usage(command: &Command, name: &str) -> String {
    let mut usage = format!("{name} [OPTIONS]");
    for arg in command.get_positionals() {
        let value = synopsis::value(arg).unwrap_or_default();
        usage += &if arg.is_required_set() { format!(" {value}") } else { format!(" [{value}]") };
    }
    if command.has_subcommands() {
        usage += " [COMMAND]";
    }
    usage
}

/// Returns the flags and the placeholder of an argument, such as `` `-o, --output FORM` ``.
fn spelling(arg: &Arg) -> String {
    let short = arg.get_short().map(|short| format!("-{short},"));
    let long = arg.get_long().map(|long| format!("--{long}"));
    format!("`{}`", [short, long, synopsis::value(arg)].into_iter().flatten().join(" "))
}

fn description(arg: &Arg, command: &Command) -> String {
    let help = arg.get_long_help().or(arg.get_help()).map_or_default(ToString::to_string);
    // A default that is not a literal value is part of the help text.
    let mut parts: Vec<String> = match help.split_once("[default: ") {
        Some((before, rest)) => {
            let (default, after) = rest.rsplit_once(']').unwrap_or((rest, ""));
            let parts = [before, &format!("Default: {default}"), after.trim_start_matches('.')];
            parts.into_iter().filter(|part| !part.trim().is_empty()).map(sentence).collect()
        }
        None => vec![sentence(&help)],
    };
    if synopsis::value(arg).is_some() {
        let values = arg.get_possible_values();
        if values.iter().any(|value| value.get_help().is_some()) {
            parts.extend(values.iter().map(|value| {
                let help = value.get_help().map_or_default(ToString::to_string);
                sentence(&format!("`{}`: {help}", value.get_name()))
            }));
        } else if !values.is_empty() {
            let names: Vec<String> = values.iter().map(|value| format!("`{}`", value.get_name())).collect();
            parts.push(format!("Values: {}.", names.join(", ")));
        }
        if !arg.is_hide_default_value_set() {
            parts.extend(arg.get_default_values().iter().map(|value| format!("Default: `{}`.", value.display())));
        }
    }
    parts.extend(arg.get_all_aliases().into_iter().flatten().map(|alias| format!("Alias: `--{alias}`.")));
    if arg.is_global_set() && command.has_subcommands() {
        parts.push("All commands accept this option.".to_owned());
    }
    parts.join(" ")
}

fn table(heading: &str, rows: impl Iterator<Item = (String, String)>) -> String {
    let rows: String = rows.map(|(term, text)| format!("\n| {term} | {} |", text.replace('|', "\\|"))).collect();
    format!("| {heading} | Description |\n|---|---|{rows}")
}

/// Converts help text to one line of Markdown that ends in a full stop.
fn sentence(text: &str) -> String {
    let line = text.split_whitespace().join(" ");
    let parts: Vec<String> = line
        .trim_end_matches('.')
        .split('`')
        .enumerate()
        .map(|(index, part)| if index % 2 == 1 { part.to_owned() } else { escaped(part) })
        .collect();
    parts.join("`") + "."
}

/// Marks option names as code, and escapes the characters that would start a link, a tag or emphasis.
fn escaped(text: &str) -> String {
    let text =
        ["[", "]", "<", "*"].into_iter().fold(text.to_owned(), |text, mark| text.replace(mark, &format!("\\{mark}")));
    let word = |word: &str| {
        let Some(start) = word.find("--") else { return word.to_owned() };
        let (before, rest) = word.split_at(start);
        let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '-' && c != '_').unwrap_or(rest.len());
        format!("{before}`{}`{}", &rest[..end], &rest[end..])
    };
    text.split(' ').map(word).join(" ")
}
