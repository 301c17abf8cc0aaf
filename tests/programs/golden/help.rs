//! The `--help` output of both programs.

use std::process::Command;

use super::compare::compare;

/// The answer of a program to `--help`, where there is no terminal.
fn help(program: &str, command: &[&str]) -> String {
    let asked = Command::new(program).args(command).arg("--help").env_remove("COLUMNS").output().unwrap();
    assert!(asked.status.success() && asked.stderr.is_empty(), "{asked:?}");
    String::from_utf8(asked.stdout).unwrap()
}

#[test]
fn help_of_every_command() {
    let (maestro, ctrl) = (env!("CARGO_BIN_EXE_maestro"), env!("CARGO_BIN_EXE_maestro_ctrl"));
    let of_ctrl = help(ctrl, &[]);
    let mut seen = format!("$ maestro --help\n{}\n\n$ maestro_ctrl --help\n{of_ctrl}", help(maestro, &[]));
    let (_, commands) = of_ctrl.split_once("\nCommands:\n").unwrap();
    for line in commands.lines().take_while(|line| !line.is_empty()) {
        // The description of a command may go on in further lines, which begin further to the right.
        let Some(name) = line.strip_prefix("  ").filter(|rest| !rest.starts_with(' ')) else { continue };
        let name = name.split(' ').next().unwrap();
        if name != "help" {
            seen += &format!("\n\n$ maestro_ctrl {name} --help\n{}", help(ctrl, &[name]));
        }
    }
    compare("programs/help.txt", &seen);
}
