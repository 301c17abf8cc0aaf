//! `tests/lint.sh` finds new scripts and fails on their defects.

use std::process::Command;

use maestro::simulation::testbed::Finished;

use crate::sandbox::Sandbox;

const BAD_SHELL: &str = "#!/bin/sh\nrm $1\n";
const UNUSED_IMPORT: &str = "#!/usr/bin/env python3\nimport os\n";
const UNTYPED_PYTHON: &str = "#!/usr/bin/env python3\ndef double(x):\n    return 2 * x\n";
const UNUSED_VARIABLE: &str = "#!/usr/bin/env node\nconst unused = 1;\n";
const MISTYPED_JAVASCRIPT: &str = "#!/usr/bin/env node\nconsole.log(Math.abs(\"one\"));\n";

fn lint(files: &[(&str, &str)]) -> Finished {
    let sandbox = Sandbox::new();
    for (name, content) in files {
        sandbox.write(name, content);
        // ruff reports a file that has a shebang but is not executable.
        if content.starts_with("#!") {
            sandbox.run(&format!("chmod +x '{name}'")).assert(0, &[]);
        }
    }
    sandbox.run("\"$REPOSITORY\"/tests/lint.sh .")
}

#[test]
#[ignore = "needs shellcheck; `tests/run.sh --all` runs it"]
fn new_shell_script_is_found_by_extension_or_shebang() {
    // The script would install a missing shellcheck.
    assert!(Command::new("shellcheck").arg("--version").output().is_ok(), "run `apt-get install shellcheck`");
    lint(&[("config/a b.sh", "rm $1\n")]).assert(1, &["failed: shellcheck\n"]);
    lint(&[(".ci/hook", BAD_SHELL)]).assert(1, &["failed: shellcheck\n"]);
    lint(&[("tests/helper", BAD_SHELL)]).assert(1, &["failed: shellcheck\n"]);
}

#[test]
fn exempt_files_and_other_languages_need_no_tool() {
    let outcome = lint(&[
        (".lint-exempt", "old.sh\nold.py\nold.js\n"),
        ("old.sh", BAD_SHELL),
        ("old.py", UNUSED_IMPORT),
        ("old.js", UNUSED_VARIABLE),
        ("lib.rs", "#![deny(warnings)] // sh\n"),
    ]);
    assert_eq!((outcome.code, outcome.stdout.as_str()), (Some(0), ""), "{}", outcome.stderr);
}

#[test]
#[ignore = "installs ruff, mypy, eslint and tsc; run it after a change to tests/lint.sh"]
fn python_and_javascript_are_linted_and_type_checked_outside_tests() {
    for (name, content, tool) in [
        ("tests/new.py", UNUSED_IMPORT, "ruff"),
        ("config/tool", UNUSED_IMPORT, "ruff"),
        ("config/new.py", UNTYPED_PYTHON, "mypy"),
        ("config/tool", UNTYPED_PYTHON, "mypy"),
        ("tests/new.mjs", UNUSED_VARIABLE, "eslint"),
        (".ci/tool", UNUSED_VARIABLE, "eslint"),
        ("src/new.js", MISTYPED_JAVASCRIPT, "tsc"),
        (".ci/tool", MISTYPED_JAVASCRIPT, "tsc"),
    ] {
        lint(&[(name, content)]).assert(1, &[&format!("failed: {tool}\n")]);
    }
    lint(&[
        ("tests/new.py", "def double(x):\n    return 2 * x\n"),
        ("tests/new.js", MISTYPED_JAVASCRIPT),
        ("config/new.py", "def double(x: int) -> int:\n    return 2 * x\n"),
        (".lint-exempt", "src/old.js\n"),
        ("src/old.js", "export const show = (text) => text;\n"),
        ("src/new.js", "import { show } from \"./old.js\";\nshow(document.title);\n"),
    ])
    .assert(0, &[]);
}
