//! The generated file of a daemon with `slurm_sampler` lets Slurm's SPANK plugin connect to `localhost`.

use std::sync::Arc;

use maestro::desired::startup::StartupFiles;

use crate::read;

/// Returns the `listen` lines of the daemon `n`, which has these endpoints. `others` are further daemons.
fn listens(endpoints: &str, plugin: &str, others: &str) -> Vec<String> {
    let yaml = format!(
        "daemons: [ {{ names: n, hosts: h, endpoints: [ {endpoints} ] }}, {others} ]
samplers: [ {{ daemons: n, plugins: [ {plugin} ] }} ]"
    );
    let file = StartupFiles::of(&Arc::new(read("site.yaml", &yaml))).file(&"n".into()).unwrap();
    file.lines().filter_map(|line| line.strip_prefix("listen ")).map(str::to_owned).collect()
}

const SLURM: &str = "{ name: slurm_sampler }";

#[test]
fn daemon_also_listens_on_localhost_with_the_same_authentication() {
    let endpoints =
        "{ ports: 411, auth: munge, maestro_comm: true }, { names: ib, hosts: h-ib, ports: 411, auth: munge }";
    let elsewhere =
        "{ names: m, hosts: g, endpoints: [ { ports: 411 } ] }, { names: a, hosts: h, endpoints: [ { ports: 412 } ] }";
    assert_eq!(
        listens(endpoints, SLURM, elsewhere),
        ["h", "h-ib", "localhost"].map(|host| format!("xprt=sock port=411 auth=munge host={host}"))
    );
}

#[test]
fn listener_is_omitted_where_it_is_useless_or_would_end_the_ldmsd() {
    let neighbor = "{ names: m, hosts: h, endpoints: [ { hosts: h-ib, ports: 411 } ] }";
    for (endpoint, plugin, others) in [
        ("{ ports: 411 }", "{ name: meminfo, interval: 1s }", ""),
        ("{ ports: 411, bind_all: true }", SLURM, ""),
        ("{ ports: 411, hosts: 127.0.0.5 }", SLURM, ""),
        ("{ ports: 411, hosts: localhost }", SLURM, ""),
        ("{ ports: 411, xprt: rdma }", SLURM, ""),
        ("{ ports: 411 }", SLURM, neighbor),
    ] {
        assert_eq!(listens(endpoint, plugin, others).len(), 1, "{endpoint}, {plugin}, {others}");
    }
}
