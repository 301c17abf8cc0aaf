//! Generates the man pages, shell completions and Markdown reference of a program from its option definitions.

mod completion;
mod man;
mod markdown;
mod sections;
mod synopsis;
mod yaml;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use clap::{Arg, Command, value_parser};
use clap_complete::Shell;

/// The name of the option `--manual DIR`, which generates the manual.
pub(super) const OPTION: &str = "manual";

/// The date of a man page. roff drops an empty argument, which would shift the following ones.
const NO_DATE: &str = " ";

/// Adds `--manual`, which cannot be combined with other options. Only packaging needs it, so the help omits it.
pub(super) fn with_option(command: Command) -> Command {
    let directory = Arg::new(OPTION).long(OPTION).value_name("DIR").value_parser(value_parser!(PathBuf));
    command.arg(directory.hide(true).exclusive(true))
}

/// Writes a man page for the program, each subcommand and the YAML file, then the Markdown reference and the
/// completions.
pub(super) fn write(program: &Command, directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    let mut program = program.clone().disable_help_subcommand(true);
    program.build();
    for command in subcommands(&program).chain([&program]) {
        let (file, text) = man::page(command)?;
        fs::write(directory.join(file), text)?;
    }
    fs::write(directory.join("maestro.yaml.5"), yaml::page())?;
    let name = program.get_name().to_owned();
    fs::write(directory.join(format!("{name}.md")), markdown::reference(&program))?;
    for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
        let file = clap_complete::generate_to(shell, &mut program, &name, directory)?;
        if name == completion::PROGRAM {
            fs::write(&file, completion::with_names(shell, fs::read_to_string(&file)?))?;
        }
    }
    Ok(())
}

/// Returns the subcommands that are not hidden.
fn subcommands(program: &Command) -> impl Iterator<Item = &Command> {
    program.get_subcommands().filter(|command| !command.is_hide_set())
}

/// Returns the footer of each man page.
fn source() -> String {
    format!("maestro {}", env!("CARGO_PKG_VERSION"))
}
