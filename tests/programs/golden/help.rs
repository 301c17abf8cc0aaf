//! The `--help` output of both programs.

use std::process::Command;

use maestro::cli::maestro_ctrl_definition;
use maestro::simulation::testbed::golden::compare;

/// Returns the `--help` output of a program that is not on a terminal.
fn help(program: &str, command: &[&str]) -> String {
    let output = Command::new(program).args(command).arg("--help").env_remove("COLUMNS").output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn help_of_every_command() {
    let (maestro, ctrl) = (env!("CARGO_BIN_EXE_maestro"), env!("CARGO_BIN_EXE_maestro_ctrl"));
    let of_ctrl = help(ctrl, &[]);
    let mut transcript = format!("$ maestro --help\n{}\n\n$ maestro_ctrl --help\n{of_ctrl}", help(maestro, &[]));
    for command in maestro_ctrl_definition().get_subcommands().filter(|command| !command.is_hide_set()) {
        let name = command.get_name();
        assert!(of_ctrl.contains(&format!("\n  {name} ")), "the help omits {name}");
        transcript += &format!("\n\n$ maestro_ctrl {name} --help\n{}", help(ctrl, &[name]));
    }
    compare("programs/help.txt", &transcript);
}
