//! Every difference between the simulator and the recorded daemons, with its reason.
//!
//! The replay fails for a difference that is not listed here, and for an entry that no longer occurs on one of its
//! versions. Add an entry only if correcting the simulator would not make any test of maestro more realistic.

use maestro::simulation::daemon::LdmsVersion::{self, Main, V44, V45};

pub(super) struct KnownDifference {
    pub(super) versions: &'static [LdmsVersion],
    /// An expression for the line that the replay prints: `[SEQUENCE] LINE: PATH is REAL, simulated VALUE`.
    pub(super) pattern: &'static str,
    pub(super) reason: &'static str,
}

const ALL: &[LdmsVersion] = &[V44, V45, Main];

pub(super) const KNOWN_DIFFERENCES: &[KnownDifference] = &[
    KnownDifference {
        versions: ALL,
        pattern: r"^\[producer: other authentication than its daemon\] ",
        reason: "A virtual cluster has no handshake. Over sockets, simulated daemons do reject the connection",
    },
    KnownDifference {
        versions: &[V44, V45],
        pattern: r"\] failover_stop: reply/counted ",
        reason: "A real daemon stays busy for up to one failover interval. maestro never sends `failover_stop`",
    },
    KnownDifference {
        versions: ALL,
        pattern: r"^\[daemon: default permissions\] config .*/perm ",
        reason: "PLUGINS: a new set ignores `Services::default_set_perm`",
    },
    KnownDifference {
        versions: ALL,
        pattern: r"^\[plugin: permissions\] set_sec_mod ",
        reason: "PLUGINS: `set_sec_mod` does not compile with `regcomp`",
    },
    KnownDifference {
        versions: ALL,
        pattern: r"^\[plugin: permissions without a leading zero\] .*/perm ",
        reason: "PLUGINS: `perm` is always octal",
    },
    KnownDifference {
        versions: ALL,
        pattern: r"^\[plugin: store_csv configured twice\] config ",
        reason: "PLUGINS: store_csv accepts a second `config`",
    },
    KnownDifference {
        versions: ALL,
        pattern: r"^\[plugin: store_csv without a path\] config ",
        reason: "PLUGINS: store_csv requires `path`",
    },
    KnownDifference {
        versions: ALL,
        pattern: r"^\[plugin: lustre_client with an empty component_id\] config ",
        reason: "PLUGINS: lustre_client rejects an empty `component_id`",
    },
    KnownDifference {
        versions: &[V44, Main],
        pattern: r"^\[plugin: store_flatfile with a decomposition\] strgp_start .* is_down ",
        reason: "PLUGINS: a decomposition crashes ldmsd if the store does not support it",
    },
    KnownDifference {
        versions: &[V45, Main],
        pattern: r"^\[plugin: store_none with flush\] strgp_start .* is_down ",
        reason: "PLUGINS: `flush` crashes ldmsd with store_none",
    },
    KnownDifference {
        versions: &[V44, V45],
        pattern: r"^\[plugin: start before its configuration\] (config .*/hint |stop )",
        reason: "PLUGINS: a sampler that is started before its `config` stops at its first sample",
    },
    KnownDifference {
        versions: &[V45, Main],
        pattern: r"^\[plugin: two instances of vmstat\] load name=second ",
        reason: "PLUGINS: the second `load` of a single-instance plugin returns 0 and creates nothing",
    },
    KnownDifference {
        versions: &[V45, Main],
        pattern: r#"state/plugn_status/\w+/type is "\w+\[S\]""#,
        reason: "PLUGINS: the catalogue marks single-instance plugins with `[M]`",
    },
    KnownDifference {
        versions: &[V45],
        pattern: r"^\[plugin: repeated commands\] config .* reply/text ",
        reason: "PLUGINS: 4.5 has the general text for a `config` of a running plugin",
    },
    KnownDifference {
        versions: &[V44],
        pattern: r"\] (stop|term) name=\w+: reply/text ",
        reason: "PLUGINS: 4.4 has other texts for a refused `stop` or `term`",
    },
    KnownDifference {
        versions: &[V44],
        pattern: r"\] (load|config|term) .*: state/plugn_sets(/\w+)? is null",
        reason: "PLUGINS: 4.4 omits a plugin without sets from `plugn_sets`",
    },
    KnownDifference {
        versions: &[V44],
        pattern: r"\] stop .*: state/plugn_status/\w+/sample_(interval|offset)_us ",
        reason: "PLUGINS: 4.4 still reports the interval and offset of a stopped plugin",
    },
    KnownDifference {
        versions: &[V44],
        pattern: r"\] load name=store_none: state/plugn_status/(none|sos) ",
        reason: "PLUGINS: 4.4 lists store_none as `sos`",
    },
];
