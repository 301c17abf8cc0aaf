//! Tests the man pages and shell completions that the programs generate for packaging.

use std::fs;
use std::process::Command;

use regex::Regex;

use crate::site::Site;

#[test]
fn man_page_lists_every_option_in_the_help() {
    let site = Site::without_daemons();
    for (program, name) in
        [(env!("CARGO_BIN_EXE_maestro"), "maestro"), (env!("CARGO_BIN_EXE_maestro_ctrl"), "maestro_ctrl")]
    {
        assert!(site.command(program).args(["--manual", "manual"]).status().unwrap().success());
        let page = fs::read_to_string(site.path("manual").join(format!("{name}.8"))).unwrap().replace('\\', "");
        let help = String::from_utf8(site.command(program).arg("--help").output().unwrap().stdout).unwrap();
        let options: Vec<&str> = help.split_whitespace().filter(|word| word.starts_with("--")).collect();
        assert!(options.len() > 8, "{help}");
        for option in options.iter().map(|option| option.trim_end_matches(|end: char| !end.is_alphanumeric())) {
            assert!(page.contains(option), "{name}.8 has no {option}");
        }
    }
    let yaml = fs::read_to_string(site.path("manual/maestro.yaml.5")).unwrap();
    assert!(yaml.contains("maestro_comm"), "{yaml}");
}

#[test]
fn shell_completes_commands_options_and_names() {
    let site = Site::without_daemons();
    assert!(site.command(env!("CARGO_BIN_EXE_maestro_ctrl")).args(["--manual", "."]).status().unwrap().success());
    let cases = [
        ("maestro_ctrl und", "undrain"),
        ("maestro_ctrl status --tol", "--tolerate"),
        ("maestro_ctrl drain ag", "agg-1 agg-2"),
    ];
    for (words, completed) in cases {
        let mut bash = Command::new("bash");
        bash.args([
            "-c",
            ". ./maestro_ctrl.bash; COMP_WORDS=($0); COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
            maestro_ctrl() { echo agg-1; echo n01; echo agg-2; }
            _maestro_ctrl_names maestro_ctrl ${COMP_WORDS[COMP_CWORD]}; echo ${COMPREPLY[@]}",
        ]);
        let output = bash.arg(words).current_dir(site.path("")).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout).trim(), completed, "{output:?}");
    }
}

#[test]
fn man_pages_show_option_values_and_the_exit_statuses_of_their_command() {
    let site = Site::without_daemons();
    for program in [env!("CARGO_BIN_EXE_maestro"), env!("CARGO_BIN_EXE_maestro_ctrl")] {
        assert!(site.command(program).args(["--manual", "manual"]).status().unwrap().success());
    }
    let fonts = Regex::new(r"\\f[BIR]|\\").unwrap();
    let page =
        |name: &str| fonts.replace_all(&fs::read_to_string(site.path("manual").join(name)).unwrap(), "").into_owned();
    let section = |name: &str, title: &str| {
        let page = page(name);
        page.split(".SH ").find(|section| section.trim_start_matches('"').starts_with(title)).unwrap().to_owned()
    };
    assert!(section("maestro.8", "SYNOPSIS").contains("[--cluster FILE]"), "{}", section("maestro.8", "SYNOPSIS"));
    let status = section("maestro_ctrl-status.8", "EXIT STATUS");
    for expected in ["0\nOK", "1\nWARNING", "2\nCRITICAL", "3\nUNKNOWN"] {
        assert!(status.contains(expected), "{status}");
    }
    let plan = section("maestro_ctrl-plan.8", "EXIT STATUS");
    assert!(plan.contains("2\n") && plan != section("maestro_ctrl-drain.8", "EXIT STATUS"), "{plan}");
    assert!(section("maestro_ctrl.8", "EXIT STATUS").contains("--exit-code"));
    for entry in fs::read_dir(site.path("manual")).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        if name.ends_with(".8") || name.ends_with(".5") {
            let text = page(&name);
            // Comments in the example file are shown as they are.
            let mut lines = text.lines().filter(|line| !line.contains('#'));
            assert_eq!(lines.find(|line| line.contains('`')), None, "{name} has a literal backtick");
        }
    }
}
