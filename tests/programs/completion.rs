//! Completion of daemon names in real shells: each test types a command with a tab into a terminal.

use std::fs;

use crate::sandbox::Sandbox;

/// A typed prefix, and the only name that it matches.
const CASES: [(&str, &str); 7] = [
    ("pl", "plain-1"),
    ("su", "sub$(>MADE)"),
    ("ba", "back`>MADE`"),
    ("se", "semi;>MADE"),
    ("gl", "glob*"),
    ("qu", "quote'\"x"),
    ("br", "brace{a,b}"),
];

/// Runs the shell in `$1` on a terminal. Types each line of the file `keys` after a prompt.
const TERMINAL_DRIVER: &str = r#"
zmodload zsh/zpty
zpty shell "$1"
while IFS= read -r line; do
    zpty -r shell output '*READY>*' || exit
    zpty -w -n shell "$line"$'\r'
done < keys
zpty -r shell output '*FINISHED*'
zpty -d shell
"#;

/// `setup` loads the completion and sets the prompt to `READY>`.
fn assert_completes_names_as_text(shell: &str, setup: &str) {
    let sandbox = Sandbox::new();
    sandbox.run("maestro_ctrl --manual .").assert(0, &[]);
    sandbox.write("names", CASES.map(|(_, name)| format!("{name}\n")).concat());
    // An unquoted `glob*` would match this file.
    sandbox.write("glob-file", "");
    sandbox.stub("maestro_ctrl", r#"if [ "$1" = names ]; then cat names; else shift; echo "$#:$*" >> received; fi"#);
    sandbox.write("setup", setup);
    sandbox.write("typist", TERMINAL_DRIVER);
    let commands = CASES.map(|(prefix, _)| format!("maestro_ctrl drain {prefix}\t\n")).concat();
    sandbox.write("keys", commands + "echo FINI''SHED\n");
    let outcome = sandbox.run(&format!("HOME=$PWD TERM=dumb timeout 60 zsh -f typist '{shell}'"));
    assert!(!sandbox.path("MADE").exists(), "the shell ran a part of a name");
    outcome.assert(0, &[]);
    let received = fs::read_to_string(sandbox.path("received")).unwrap();
    assert_eq!(received, CASES.map(|(_, name)| format!("1:{name}\n")).concat());
}

#[test]
#[ignore = "needs zsh; `tests/run.sh --all` runs it"]
fn bash() {
    assert_completes_names_as_text("bash --noprofile --rcfile setup", ". ./maestro_ctrl.bash; PS1='READY>'");
}

#[test]
#[ignore = "needs zsh; `tests/run.sh --all` runs it"]
fn zsh() {
    let setup = "fpath=($PWD $fpath); autoload compinit; compinit -u -D; PS1='READY>'";
    assert_completes_names_as_text("cp setup .zshrc; zsh -d", setup);
}

#[test]
#[ignore = "needs zsh and fish; `tests/run.sh --all` runs it"]
fn fish() {
    // fish redraws its prompt at any time, so the marker comes from an event that fires once for each command.
    let setup = "source maestro_ctrl.fish; function ready --on-event fish_prompt; echo 'READY>'; end";
    assert_completes_names_as_text("fish --no-config --init-command \"source setup\"", setup);
}
