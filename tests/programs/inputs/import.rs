//! `maestro_ctrl import`: encodings, the exit status when something is omitted, and limits on expansion.

use maestro::config::parse;
use maestro::import::{Limit, RemarkKind};
use maestro::simulation::testbed::Finished;

use crate::sandbox::{Sandbox, assert_no_control_characters};

const AGGREGATOR: &str = "\
listen xprt=sock port=412 host=agg
prdcr_add name=n1 host=n1 port=411 xprt=sock type=active reconnect=2s
prdcr_start name=n1
updtr_add name=all interval=7s offset=200ms
updtr_prdcr_add name=all regex=.*
updtr_start name=all
";

fn import(content: impl AsRef<[u8]>) -> Finished {
    let sandbox = Sandbox::new();
    sandbox.write("f", content);
    sandbox.run_bounded(2_000, "maestro_ctrl import f")
}

#[test]
fn byte_order_marks_and_line_ends_do_not_change_the_result() {
    let expected = import(AGGREGATOR);
    expected.assert(0, &[]);
    let utf16 = format!("\u{feff}{AGGREGATOR}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let variants = [
        format!("\u{feff}{AGGREGATOR}").into_bytes(),
        AGGREGATOR.replace("updtr_add", "\u{feff}updtr_add").into_bytes(),
        AGGREGATOR.replace('\n', "\r").into_bytes(),
        AGGREGATOR.replacen('\n', "\r", 2).into_bytes(),
        utf16,
    ];
    for variant in variants {
        let outcome = import(&variant);
        assert_eq!((outcome.code, &outcome.stdout), (Some(0), &expected.stdout), "{}", outcome.stderr);
    }
}

#[test]
fn passive_producer_gets_the_port_of_its_daemon() {
    let plugin = "load name=meminfo\nstart name=meminfo interval=1s\n";
    for (file, listen, port) in [
        ("n1.conf", "listen xprt=sock port=10444 host=n1\n", 10444),
        ("samplers.conf", "listen xprt=sock port=10555\n", 10555),
        ("n1.conf", "", 411),
    ] {
        let sandbox = Sandbox::new();
        sandbox.write("agg.conf", AGGREGATOR.replace("port=411 xprt=sock type=active", "xprt=sock type=passive"));
        sandbox.write(file, format!("{listen}{plugin}"));
        let outcome = sandbox.run(&format!("maestro_ctrl import agg.conf {file}"));
        outcome.assert(0, &["2 daemons"]);
        for text in ["type: passive", "interval: 7s", &format!("ports: {port}\n")] {
            assert!(outcome.stdout.contains(text), "no {text:?} in:\n{}", outcome.stdout);
        }
    }
}

#[test]
fn bridge_needs_no_updater() {
    let outcome =
        import("listen xprt=sock port=411 host=n1\nbridge_add name=up host=agg port=412 xprt=sock reconnect=2s\n");
    outcome.assert(0, &[]);
    assert!(outcome.stdout.contains("type: bridge") && !outcome.stderr.contains("warning"), "{}", outcome.stderr);
}

/// Asserts that the command at `place` is reported as omitted, and that the rest becomes a valid YAML file.
#[track_caller]
fn assert_omits(outcome: &Finished, place: &str) {
    outcome.assert(1, &[&format!("{place}: {}", RemarkKind::Omitted.prefix())]);
    assert!(parse::read_cluster("imported.yaml", &outcome.stdout).0.is_some(), "{}", outcome.stderr);
}

#[test]
fn omission_is_reported_with_exit_status_1() {
    let policy = "strgp_add name=p plugin=store_csv container=c schema";
    for added in [
        "prdcr_add name=n2 host=n2 port=411 xprt=sock type=local reconnect=2s",
        "prdcr_add name=n2 host=n2 xprt=sock type=active reconnect=2s",
        "prdcr_add name=again host=n1 port=411 xprt=sock type=active reconnect=2s",
        "prdcr_add name=n2 host=n2 port=411 xprt=sock type=active reconnect=2s \\",
        "updtr_add name=other",
        "updtr_ad name=other interval=1s",
        "strgp_add name=q plugin=store_csv",
        &format!("{policy}=vmstat"),
        "prdcr_subscribe regex=.*",
    ] {
        assert_omits(&import(format!("{AGGREGATOR}{policy}=meminfo\n{added}\n")), "f:8");
    }
}

#[test]
fn deeply_nested_includes_give_exit_status_1() {
    let sandbox = Sandbox::new();
    for level in 0..10 {
        sandbox.write(&level.to_string(), format!("listen xprt=sock port=41{level}\ninclude {}\n", level + 1));
    }
    sandbox.write("10", AGGREGATOR);
    assert_omits(&sandbox.run("maestro_ctrl import 0"), "8:2");
}

#[test]
fn remarks_escape_control_characters() {
    let outcome = import(format!("{AGGREGATOR}\u{1b}[2Jverb name=x\ninclude \u{9b}31m\n"));
    outcome.assert(1, &[r"\u{1b}[2Jverb", r"\u{9b}31m"]);
    assert_no_control_characters(&outcome.stderr);
}

/// Asserts that each input exceeds its limit, is reported with the given location prefix, and produces no YAML.
#[track_caller]
fn assert_refused(cases: &[(String, &str, Limit)]) {
    for (content, place, limit) in cases {
        let outcome = import(content);
        outcome.assert(1, &[place, &limit.to_string()]);
        assert_eq!(outcome.stdout, "");
    }
}

#[test]
fn includes_are_bounded() {
    let spellings: String = (0..10).map(|count| format!("include {}f\n", "./".repeat(count))).collect();
    assert_refused(&[
        ("include f\n".repeat(10), "f:", Limit::RepeatedIncludes),
        (spellings, "f:", Limit::RepeatedIncludes),
    ]);
}

#[test]
fn variables_are_bounded() {
    let script = |line: &str| format!("A=xxxxxxxx\n{}ldmsd -x sock:411 -l $A\n", line.repeat(50));
    let env: String = (1..9).map(|n| format!("env V{n}={}\n", format!("${{V{}}}", n - 1).repeat(30))).collect();
    assert_refused(&[
        (script("A=$A$A\n"), "f:", Limit::ScriptVariables),
        (script("A+=$A\n"), "f:", Limit::ScriptVariables),
        (script("A=\"$A\"\"$A\"\n"), "f:", Limit::ScriptVariables),
        (format!("env V0=x\n{env}load name=${{V8}}\n"), "f:10: ", Limit::Variables),
    ]);
}

#[test]
fn loops_and_ranges_are_bounded() {
    assert_refused(&[
        ("\nfor p in {1..9999999999}; do ldmsd -x sock:$p; done".into(), "f:2: ", Limit::Iterations),
        ("for p in $(seq 1 99999999999999999999999); do ldmsd -x sock:$p; done".into(), "f:1: ", Limit::Iterations),
        (
            format!("for p in {{1..9000}}; do\n{}done\nldmsd -x sock:411", "x=1\n".repeat(5_000)),
            "f:",
            Limit::ScriptWords,
        ),
        ("pdsh -w n[1-999999] ldmsd -x sock:411".into(), "f:1: ", Limit::Daemons),
        ("for i in {1..9000}; do pdsh -w n[1-1000] ldmsd -x sock:411; done".into(), "f:1: ", Limit::Daemons),
        ("n[1-9999999999]: ldmsd -x sock:411".into(), "f:1: ", Limit::Daemons),
    ]);
    let sandbox = Sandbox::new();
    sandbox.write("large.conf", "load name=meminfo\n".repeat(10_000));
    sandbox.write("f", "pdsh -w n[1-20000] ldmsd -c large.conf");
    sandbox.run_bounded(2_000, "maestro_ctrl import f").assert(1, &[&format!("f:1: {}", Limit::Configuration)]);
}

#[test]
fn long_loop_that_starts_no_daemon_is_accepted() {
    import("for i in $(seq 1 86400); do sleep 1; done\nldmsd -x sock:411\n").assert(0, &["1 daemon"]);
}
