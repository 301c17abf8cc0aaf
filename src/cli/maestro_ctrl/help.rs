//! Lists the commands of `maestro_ctrl` under several headings, where clap has only one.

use clap::Command;

/// The first command of each group, and its heading.
const GROUPS: [(&str, &str); 4] = [
    ("status", "Watch the cluster"),
    ("check", "Change the configuration"),
    ("drain", "Maintain daemons"),
    ("generate", "Other commands"),
];

/// Replaces the list of commands in the help of `program`.
pub(super) fn with_grouped_commands(program: Command) -> Command {
    let (header, literal) = (program.get_styles().get_header(), program.get_styles().get_literal());
    let mut listing = String::new();
    for command in program.get_subcommands().filter(|command| !command.is_hide_set()) {
        let name = command.get_name();
        if let Some((_, heading)) = GROUPS.iter().find(|(first, _)| *first == name) {
            listing += &format!("\n{header}{heading}:{header:#}\n");
        }
        listing += &format!("  {literal}{name:8}{literal:#}  {}\n", command.get_about().cloned().unwrap_or_default());
    }
    let template =
        format!("{{about-with-newline}}\n{{usage-heading}} {{usage}}\n{listing}\n{{all-args}}{{after-help}}");
    program.help_template(template).mut_subcommands(|command| command.hide(true))
}
