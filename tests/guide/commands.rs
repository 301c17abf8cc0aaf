//! Runs the command blocks of a guide page in order, as a user would paste them.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use maestro::simulation::testbed::{Workspace, example, real_ldmsd};
use pulldown_cmark::{CodeBlockKind, Event, Parser, Tag, TagEnd};

use crate::root;

/// Blocks that begin with these words are not run here: they change the machine, or build and test the project.
const SKIPPED_PREFIXES: [&str; 7] = ["apt ", "dnf ", "cp /etc", "systemctl ", "cargo ", "examples/", "tests/"];

/// The directory of stored data. Only real daemons write there, because simulated daemons have no metrics.
const DATA_DIR: &str = "/tmp/ldms/";

/// Which program a page starts when it calls `ldmsd`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ldmsd {
    /// The simulator. Commands that read stored data are left out.
    Simulated,
    /// The program that `MAESTRO_TEST_LDMSD` names.
    Real,
}

/// The shell commands of a Markdown text.
fn blocks(markdown: &str) -> Vec<String> {
    let mut blocks = Vec::new();
    let mut block = None;
    for event in Parser::new(markdown) {
        match event {
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(language))) if &*language == "sh" => {
                block = Some(String::new());
            }
            Event::Text(text) => block.iter_mut().for_each(|block| block.push_str(&text)),
            Event::End(TagEnd::CodeBlock) => blocks.extend(block.take()),
            _ => {}
        }
    }
    blocks.retain(|block| !SKIPPED_PREFIXES.iter().any(|word| block.starts_with(word)));
    blocks
}

/// Runs the `sh` blocks of a guide page against simulated daemons.
fn run_page(page: &str, before: &str, after: &str) {
    run_page_with(Ldmsd::Simulated, page, before, after);
}

/// Runs the `sh` blocks of a guide page between `before` and `after`, which can call the functions of `machine.sh`.
/// The details of a chapter need another machine than its first part, so they run separately, as `PAGE#details`.
fn run_page_with(ldmsd: Ldmsd, page: &str, before: &str, after: &str) {
    let name = page.trim_end_matches("#details");
    let text = fs::read_to_string(root().join(format!("src/guide/{name}.md"))).unwrap();
    let (first_part, details) = text.split_once("\n## Details\n").unwrap_or((&text, ""));
    let blocks = blocks(if name == page { first_part } else { details });
    assert!(!blocks.is_empty(), "{page} has no commands");
    let mut script = format!("{before}\nset -v\n");
    let has_data = ldmsd == Ldmsd::Real;
    for line in blocks.iter().flat_map(|block| block.lines()).filter(|line| has_data || !line.contains(DATA_DIR)) {
        // `status` exits with 1 on a WARNING, which is acceptable here.
        let suffix = if line == "maestro_ctrl status" { " || [ $? = 1 ]" } else { "" };
        writeln!(script, "{line}{suffix}").unwrap();
    }
    writeln!(script, "{after}").unwrap();
    run_script(ldmsd, page, &script);
}

/// Runs a script that can call the functions of `machine.sh`, and returns its output. `page` names it in a failure.
pub(crate) fn run_script(ldmsd: Ldmsd, page: &str, script: &str) -> String {
    let script = format!(". \"$PROJECT\"/tests/guide/machine.sh\n{script}");
    let directory = Workspace::create();
    directory.write("page.sh", script);
    let mut machine = directory.command("timeout");
    // When the first process of the PID namespace exits, the kernel kills all other processes in it.
    machine.args(["600", "unshare", "--user", "--map-root-user", "--net", "--pid", "--fork", "--kill-child"]);
    machine.args(["--mount-proc", "bash", "-e", "page.sh"]);
    machine.env("PROJECT", root()).env("PROGRAMS", Path::new(env!("CARGO_BIN_EXE_maestro")).parent().unwrap());
    match ldmsd {
        Ldmsd::Simulated => machine.env_remove("MAESTRO_TEST_LDMSD"),
        Ldmsd::Real => machine.env("MAESTRO_TEST_LDMSD", real_ldmsd()),
    };
    assert!(example("ldmsd_sim").exists(), "build the examples first: cargo build --examples");
    let output = machine.output().expect("util-linux has unshare");
    let log = [output.stdout, output.stderr].map(String::from_utf8_lossy_owned).concat();
    assert!(output.status.success(), "{page}: {}\n{log}", output.status);
    log
}

fn run_quick_start(ldmsd: Ldmsd) {
    run_page_with(ldmsd, "quick_start", "nothing", "until_collected; kill $(jobs -p)");
}

#[test]
fn quick_start() {
    run_quick_start(Ldmsd::Simulated);
}

#[test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
fn quick_start_with_real_daemons() {
    run_quick_start(Ldmsd::Real);
}

#[test]
fn configuration() {
    let example =
        r#"sed -n '/^## Details/q; /^```yaml/,/^```$/{/^```/!p}' "$PROJECT"/src/guide/configuration.md >site.yaml"#;
    run_page("configuration", example, "maestro_ctrl check --strict site.yaml | grep '131 daemons'");
}

#[test]
fn configuration_rules() {
    run_page("configuration#details", "nothing", "test -s out/orion-agg-1.conf");
}

fn run_import(ldmsd: Ldmsd) {
    let files = "maestro_ctrl --ldms_config orion.yaml --generate-config-path . && rm *.yaml";
    let hosts = r#"pdsh() { for f in *.conf; do echo "${f%.conf}: ldmsd -x sock:411 -c /etc/ldms/$f"; done; }"#;
    // The hosts of `--live` do not exist here, so a local daemon stands in for them.
    let live = r#"ldmsd -x sock:411:127.0.0.1 -m 16M &
        until (: </dev/tcp/127.0.0.1/411) 2>/dev/null; do sleep 0.1; done
        maestro_ctrl() { command maestro_ctrl "${@/#agg-*:411/127.0.0.1:411}"; }"#;
    run_page_with(ldmsd, "import", &format!("{files}\n{hosts}\n{live}"), "");
}

#[test]
fn import() {
    run_import(Ldmsd::Simulated);
}

#[test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
fn import_with_real_daemons() {
    run_import(Ldmsd::Real);
}

#[test]
fn takeover() {
    run_page("takeover", "at_work", "");
}

#[test]
fn balancing() {
    run_page("failover#details", "loaded", "until_collected");
}

#[test]
fn routine_operations() {
    run_page("routine_operations", "at_work", "until_collected");
}

#[test]
fn high_availability() {
    run_page("high_availability", "loaded", "maestro_ctrl check backup.yaml");
}

#[test]
fn security() {
    run_page("security", "at_work", "");
}

#[test]
fn monitoring() {
    // The cluster is OK before the first sample of a node has arrived, but the node is not.
    run_page("monitoring", "at_work; until maestro_ctrl status orion-3; do sleep 0.5; done", "until_collected");
}

#[test]
fn troubleshooting() {
    run_page("troubleshooting", "at_work", "");
}
