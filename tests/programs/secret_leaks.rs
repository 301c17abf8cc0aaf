//! Plants a secret in each place of the YAML file that can hold one, and searches everything that maestro shows.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use maestro::simulation::testbed::eventually;

use crate::http::get;
use crate::site::{Site, TIMEOUT, WITH_ETCD, WITH_FILE};

/// Each word of each secret contains this text.
const MARK: &str = "hunter";

const SECRETS: [(&str, &str); 7] = [
    ("daemons:\n", "x-shared: { value: &shared hunter-anchored, other: 1 }\ndaemons:\n"),
    (
        "hosts: \"NETWORK.[1-8]\"",
        "hosts: \"NETWORK.[1-8]\"
    environment: { DB_PASSWORD: hunter-variable, API_TOKEN: 'hunter-first hunter-second' }",
    ),
    (
        "hosts: \"NETWORK.31\"",
        "hosts: \"NETWORK.31\"\n    default_auth: none\n    environment: { STORE_SECRET: hunter-local }",
    ),
    (
        "ports: 10101",
        "ports: 10101
        maestro_comm: true
      - names: agg-[1-3]-other
        auth: { name: site, plugin: naive, secret: hunter-domain }
        ports: 10102",
    ),
    ("{ schema: meminfo }", "{ schema: meminfo, password: hunter-option, token: *shared }"),
    ("{ schema: loadavg }", "\"schema=loadavg passwd='hunter-quoted hunter-rest'\""),
    (
        "store_csv, config: [ { path: /nowhere }",
        "store_none, config: [ { path: /nowhere, pwd: hunter-amqp, url: 'http://me:hunter-url@db/', db_password:\n      hunter-next-line, a: b }",
    ),
];

/// Mistakes in a secret, or on its line.
const MISTAKES: [(&str, &str); 14] = [
    ("meminfo, interval: 1s, config", "meminfo, interval: 1xs, config"),
    ("loadavg, interval: 1s, config", "loadavg, interval: 1s config"),
    ("other: 1 }", "other: 1 ]"),
    ("a: b }", "a: b ]"),
    ("a: b }", "a: { b: c } }"),
    ("hunter-option", "*hunter-option"),
    ("hunter-option", "[ hunter-option ]"),
    ("hunter-option", "'hunter-with hunter-space'"),
    ("hunter-option", "\u{201c}hunter-typographic\u{201d}"),
    ("password: hunter-option", "password:hunter-option"),
    ("pwd: hunter-amqp", "pwd=hunter-amqp"),
    ("pwd: hunter-amqp", "pwd hunter-amqp"),
    ("plugin: naive", "plugin: naiv"),
    ("store_none", "store_csv"),
];

/// An ldmsd that records its arguments, and exits with a secret in its log, as a real one does for a rejected line.
const LDMSD: &str = "#!/bin/sh
[ \"$1\" = -h ] && exit
echo \"$*\" >> ARGUMENTS
echo 'Configuration error: config name=csv pwd=hunter-amqp'
exit 1";

fn write_program(site: &Site, name: &str, script: &str) {
    site.write_text(name, script);
    fs::set_permissions(site.path(name), Permissions::from_mode(0o755)).unwrap();
}

async fn until_written(site: &Site, file: &str, text: &str) -> String {
    eventually(file, TIMEOUT, async || fs::read_to_string(site.path(file)).ok().filter(|all| all.contains(text))).await
}

fn output_of(site: &Site, line: &str) -> String {
    let finished = site.ctrl(line);
    finished.stdout + &finished.stderr
}

/// Returns what the commands print about a file whose secrets have all changed, and about files with mistakes.
async fn outputs_of_commands(site: &Site) -> Vec<String> {
    let _etcd = site.start_etcd().await;
    let load = [WITH_ETCD, WITH_FILE].concat().join(" ");
    let mut shown = vec![output_of(site, &load)];
    site.write_text("cluster.yaml", &site.yaml(&SECRETS).replace(MARK, "hunter2"));
    for options in ["--diff", "--diff --verbose", "--diff --json", "--diff --json --verbose", ""] {
        shown.push(output_of(site, &format!("{load} {options}")));
    }
    assert!(shown[1].contains("pwd"), "a changed secret is a change: {}", shown[1]);
    shown.extend(["history", "rollback --diff"].map(|line| output_of(site, &format!("--cluster etcd.yaml {line}"))));
    for mistake in MISTAKES {
        site.write("cluster.yaml", &[&SECRETS[..], &[mistake]].concat());
        for options in ["--check", "--diff --verbose", "--generate-config-path files"] {
            shown.push(output_of(site, &format!("{load} {options}")));
        }
    }
    site.write("cluster.yaml", &SECRETS);
    shown
}

#[tokio::test]
async fn no_secret_of_the_yaml_file_is_shown() {
    let site = Site::of(&SECRETS).await;
    let mut shown = outputs_of_commands(&site).await;

    write_program(&site, "notify", "#!/bin/sh\n{ echo \"$*\"; cat; } >> notifications");
    write_program(&site, "ldmsd", &LDMSD.replace("ARGUMENTS", &site.path("arguments").display().to_string()));
    site.sim_command("kill", &["top"]);
    for (daemon, verb) in [("sampler-1", "config"), ("sampler-2", "env"), ("agg-1", "auth_add")] {
        site.sim_command("fault", &[daemon, "--verb", verb, "refuse", "22"]);
    }
    let options = "--debug --notify ./notify --notify-after 1s --start-aggregators --ldmsd ldmsd --local_path local";
    let mut maestro = site.maestro(&WITH_FILE.into_iter().chain(options.split(' ')).collect::<Vec<_>>());
    maestro.until_event("LDMSD_EXITED").await;
    site.sim_command("start", &["top"]);
    site.until("top is configured", |reports| reports["top"].ready_sets > 0).await;
    site.sim_command("fault", &["top", "--verb", "config", "refuse", "111"]);
    site.write_text("cluster.yaml", &site.yaml(&SECRETS).replace(MARK, "hunter2"));
    shown.push(until_written(&site, "notifications", "pwd=").await);
    shown.push(until_written(&site, "arguments", "10201").await);
    site.write("cluster.yaml", &[&SECRETS[..], &MISTAKES[..1]].concat());
    maestro.until_condition("CONFIG_INVALID").await;

    for path in ["/", "/status", "/events", "/nodes", "/metrics", "/story?name=top", "/story?name=sampler-2"] {
        shown.push(get(&maestro.address, path, "").1);
    }
    for line in ["status", "status sampler-1", "nodes", "events", "plan"] {
        shown.push(output_of(&site, &format!("--address {} {line}", maestro.address)));
    }
    shown.push(maestro.log());
    let leaks: std::collections::BTreeSet<&str> =
        shown.iter().flat_map(|text| text.lines()).filter(|line| line.contains(MARK)).collect();
    assert!(leaks.is_empty(), "{leaks:#?}");
}
