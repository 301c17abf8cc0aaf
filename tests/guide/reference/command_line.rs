//! `commands.md` is generated from the option definitions.

use std::fs;
use std::process::Command;

use super::page::assert_generated;

#[test]
fn page_describes_every_command_and_option() {
    let directory = tempfile::tempdir().unwrap();
    let programs =
        [(env!("CARGO_BIN_EXE_maestro"), "maestro.md"), (env!("CARGO_BIN_EXE_maestro_ctrl"), "maestro_ctrl.md")];
    let chapters = programs.map(|(program, file)| {
        assert!(Command::new(program).arg("--manual").arg(directory.path()).status().unwrap().success());
        fs::read_to_string(directory.path().join(file)).unwrap()
    });
    assert_generated("commands.md", &chapters.join("\n"));
}
