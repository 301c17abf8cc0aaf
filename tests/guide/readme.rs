//! The terminal sessions of the README show what the commands print.

use regex::Regex;

use crate::commands::{Ldmsd, run_script};

const START: &str = r#"
for a in 127.12.0.{1..4}:10001 127.12.1.{1..2}:10101 127.12.2.1:10201; do
    ldmsd -x "sock:${a#*:}:${a%:*}" -m 1G >/dev/null 2>&1 &
done
maestro --ldms_config small.yaml 2>maestro.log &
until_collected
until maestro_ctrl nodes | grep -q 'node-1 .* agg-1'; do sleep 0.5; done
"#;

/// Crashes `agg-1` between the two sessions.
const CRASH: &str = r#"
kill -KILL %5
until maestro_ctrl events | grep -q FAILOVER_COMPLETE; do sleep 0.5; done
until maestro_ctrl status | grep -q 'All 4 producers are collected, 1 aggregator'; do sleep 0.5; done
until maestro_ctrl status | grep -q 'Connection refused'; do sleep 0.5; done
"#;

/// Removes what depends on the time and on the width of the terminal.
fn normalized(text: &str) -> String {
    let text = Regex::new(r"for \d+ s").unwrap().replace_all(text, "for N s");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn check_sessions(ldmsd: Ldmsd) {
    let blocks = include_str!("../../README.md").split("```console\n").skip(1);
    let sessions: Vec<&str> = blocks.map(|block| block.split_once("```").unwrap().0).collect();
    let commands = |session: &str| -> String {
        let lines = session.lines().filter_map(|line| line.strip_prefix("$ "));
        lines.map(|line| format!("echo '$ {line}'; {line} 2>&1 || [ $? = 1 ]\n")).collect()
    };
    let [drain, crash] = sessions[..] else { panic!("{sessions:#?}") };
    let output = run_script(ldmsd, "README", &[START, &commands(drain), CRASH, &commands(crash)].concat());
    let parts: Vec<String> = normalized(&sessions.concat()).split('…').map(|part| regex::escape(part.trim())).collect();
    assert!(Regex::new(&parts.join(".*")).unwrap().is_match(&normalized(&output)), "{output}");
}

#[test]
fn sessions_show_the_output_of_their_commands() {
    check_sessions(Ldmsd::Simulated);
}

#[test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
fn sessions_show_the_output_with_real_daemons() {
    check_sessions(Ldmsd::Real);
}
