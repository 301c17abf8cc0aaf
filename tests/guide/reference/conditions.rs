//! An example of every condition, which fixes its wording and its `key`.
//!
//! Scripts and the stored notification state depend on the keys. Never change one.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use maestro::config::model::{Cluster, Removal};
use maestro::ldmsd::{ConfigHazard, Verb};
use maestro::report::MemoryUse;
use maestro::report::catalog::balancing::SamplerTooHeavy;
use maestro::report::catalog::collection::*;
use maestro::report::catalog::configuration::*;
use maestro::report::catalog::daemon_settings::*;
use maestro::report::catalog::daemons::*;
use maestro::report::catalog::etcd::*;
use maestro::report::catalog::host::*;
use maestro::report::catalog::instances::*;
use maestro::report::catalog::ldms_versions::*;
use maestro::report::catalog::metric_sets::*;
use maestro::report::catalog::notifier::*;
use maestro::report::catalog::plugins::*;
use maestro::report::catalog::storage::*;
use maestro::report::{Cases, Condition, DownCause, DownReason, Impact};
use maestro::simulation::testbed::golden::compare;
use maestro::util::{Name, NameSet};

const REFUSED: &str = "connection refused";

fn nodes() -> NameSet {
    ["n1", "n2"].map(Name::from).into_iter().collect()
}

fn only(name: &str) -> NameSet {
    NameSet::from_iter([Name::from(name)])
}

fn selector() -> String {
    " --cluster /etc/maestro/etcd.yaml --prefix orion".to_owned()
}

fn agg_1() -> Cases {
    vec![(1_000, only("agg-1"))]
}

fn group() -> Name {
    "agg-[1-3]".into()
}

fn sets() -> AffectedSets {
    AffectedSets { listed: 2, lost: 2, schemas: only("meminfo"), samplers: nodes(), policies: only("mem") }
}

fn site() -> StoreSite {
    StoreSite { group: "top".into(), aggregator: "top".into(), store: "csv".into() }
}

fn mismatch() -> Mismatch {
    let suggestion = Some("meminfo".into());
    Mismatch { field: MatchedField::Schema, pattern: "memifno".into(), suggestion, existing: NameSet::default() }
}

#[derive(Default)]
struct Examples(Vec<Condition>);

impl Examples {
    fn add(&mut self, entry: impl Into<Condition>) {
        self.0.push(entry.into());
    }

    fn daemons(&mut self) {
        let now_ms = 2_000;
        let failover = Failover::Complete { last: None };
        let reasons = vec![REFUSED.into()];
        let aggregators = agg_1();
        self.add(AggregatorDown {
            group: group(),
            aggregators,
            reasons,
            failover,
            is_last_store: false,
            unstopped: NameSet::default(),
            may_be_storing: false,
            stores: false,
            has_spare: true,
            now_ms,
        });
        self.add(AggregatorReturning { group: group(), aggregators: agg_1(), remaining_s: 5, now_ms });
        self.add(AggregatorCannotStore { group: group(), aggregators: agg_1(), now_ms });
        self.add(SlowStoreDrained { group: group(), aggregators: agg_1(), now_ms });
        self.add(UnwritingStoreDrained { group: group(), aggregators: agg_1(), now_ms });
        self.add(SamplerKeepsRestarting {
            samplers: vec![(1_000, nodes())],
            restarts: 4,
            is_widespread: false,
            now_ms,
        });
        for (stores, has_substitute) in [(false, true), (true, false)] {
            self.add(AggregatorKeepsRestarting {
                group: group(),
                aggregators: agg_1(),
                restarts: 4,
                stores,
                has_substitute,
                now_ms,
            });
        }
        self.add(AggregatorDrained { group: group(), aggregators: agg_1(), remaining: 0, terms: Vec::new(), now_ms });
        self.add(SamplerDown {
            samplers: vec![(1_000, nodes())],
            reason: REFUSED.into(),
            is_widespread: false,
            now_ms,
        });
        let terms = String::new;
        self.add(SamplerDrained { samplers: only("n1"), since_ms: 7, terms: terms(), now_ms });
        self.add(DaemonPaused { daemons: nodes(), since_ms: 7, terms: terms(), now_ms });
        self.add(SpareAggregatorPaused { group: group(), paused: only("agg-1") });
        self.add(HandoversBlocked { group: group(), aggregators: only("top") });
        self.add(HandoversAwaitResume { group: group(), paused: only("top") });
        self.add(StopsAwaitResume { group: group(), paused: only("agg-1"), producers: nodes() });
        self.add(StopsOverdue { group: group(), aggregators: only("agg-1") });
        self.add(SlowStore { group: group(), aggregator: "top".into() });
        self.add(StoredTwice { group: group(), paused: only("agg-1"), producers: nodes() });
        self.add(AggregatorAwaitsDownstream { group: group(), aggregators: agg_1(), now_ms });
        self.add(ClusterPaused { since_ms: None, terms: terms() });
        self.add(ClockSkew { daemons: nodes(), is_ahead: true, example: "n1".into(), skew: Duration::from_secs(9) });
        self.add(ClockInexact {
            daemons: nodes(),
            example: "n1".into(),
            is_ahead: true,
            error: Duration::from_millis(380),
        });
        let reason = DownReason::Unreachable(DownCause::ResolveFailed { error: "temporary failure".into() });
        self.add(LocalFailure { daemons: nodes(), service: LocalService::Names, reason });
    }

    fn collection(&mut self) {
        for obstacle in [
            CollectionObstacle::Connecting,
            CollectionObstacle::NotConnected,
            CollectionObstacle::NotReady,
            CollectionObstacle::NoSets,
            CollectionObstacle::Stale,
            CollectionObstacle::FailoverPaused,
        ] {
            let producers = vec![(1_000, nodes())];
            self.add(ProducersNotCollected {
                group: group(),
                producers,
                obstacle,
                impact: Impact::Loss,
                now_ms: 2_000,
            });
        }
        self.add(CollectionUnknown {
            group: group(),
            producers: nodes(),
            obstacle: CollectionObstacle::Unmanaged,
            impact: Impact::Risk,
            age: Duration::ZERO,
        });
        self.add(WaitingForSamples { group: group(), producers: nodes() });
        self.add(HandoverInProgress { group: group(), producers: nodes(), route: None });
    }

    fn daemon_settings(&mut self) {
        let subject = || "plugin vmstat".to_owned();
        let command = || "load name=vmstat".to_owned();
        self.add(CommandRejected {
            daemons: nodes(),
            subject: subject(),
            command: command(),
            reply: "2 (does not exist)".to_owned().into(),
            is_withheld: false,
            disables_store: false,
            since_ms: 1_000,
            now_ms: 2_000,
        });
        self.add(CommandIneffective { daemons: nodes(), subject: subject(), command: command() });
        self.add(DaemonBusy { daemons: nodes() });
        self.add(ConfigWithheld {
            daemons: nodes(),
            subject: "plugin hfclock".into(),
            names: NameSet::default(),
            hazard: ConfigHazard::CrashesOnConfig { library: "hfclock".into() },
            idle_policy: None,
        });
        self.add(VariableAwaited {
            daemons: only("top"),
            variable: "DATA".into(),
            subject: "plugin csv".into(),
            idle_policies: only("meminfo"),
        });
        self.add(PluginConfigSlow { daemons: nodes(), plugin: "dcgm".into() });
        let problem = || "missing field `state`".to_owned();
        self.add(StateUnreadable { daemons: nodes(), query: "prdcr_status".into(), problem: problem() });
        self.add(CheckUnreadable { daemons: only("top"), query: Verb::StoreTimeStats, problem: problem() });
        self.add(LdmsUntested { daemons: nodes(), version: "4.5.9".into(), is_newer: true });
        self.add(LdmsOutdated { daemons: nodes(), version: "4.5.1.200".into() });
        self.add(PluginOptionsUnknown { daemons: nodes(), plugins: only("vmstat") });
        self.add(PluginNeedsRestart { daemons: nodes(), plugin: "vmstat".into() });
        self.add(ConflictingWriter { daemons: nodes() });
        self.add(DuplicateUpdaters { aggregators: only("top"), updaters: only("mine") });
        self.add(DuplicateProducers { aggregators: only("top"), producers: only("mine") });
        self.add(ClustersMixed { aggregators: only("top"), producers: only("mine") });
        self.add(SetNamesWillChange {
            daemons: nodes(),
            plugin: "vmstat".into(),
            current: "a".into(),
            future: "n1/b".into(),
        });
        self.add(PluginChangeDeferred { daemons: nodes(), plugin: "vmstat".into() });
        self.add(VariableNeedsRestart { daemons: nodes(), variable: "ID".into(), plugins: only("meminfo") });
        self.add(RemovalNeedsRestart { daemons: nodes(), subject: "setting banner".into() });
        self.add(ReloadNeedsCheckpoint { daemons: nodes(), plugins: only("jobinfo") });
        self.add(SetDeletionAwaitsStore { daemons: nodes(), stores: only("top") });
        self.add(OptionNeedsRestart {
            daemons: nodes(),
            option: "set_memory".into(),
            value: "1G".into(),
            current: "512M".into(),
            line: "set_memory size=1G".into(),
        });
    }

    fn plugins(&mut self) {
        let plugin = || Name::from("vmstat");
        self.add(PluginStopped { plugin: plugin(), samplers: nodes(), lost_sets: 2 });
        self.add(UnmanagedPluginStopped { group: "top".into(), plugin: plugin(), samplers: nodes(), lost_sets: 2 });
        self.add(PluginHung { plugin: plugin(), samplers: nodes(), lost_sets: 2 });
        self.add(PluginBlocked { plugin: plugin(), samplers: nodes(), lost_sets: 2 });
        self.add(PluginNoSamples { is_periodic: true, plugin: plugin(), samplers: nodes(), lost_sets: 2 });
        self.add(PluginIdle { plugin: plugin(), samplers: nodes(), rejection: None });
        self.add(NoPlugins { samplers: nodes() });
        self.add(SamplersNotListed { samplers: nodes(), lost_sets: 2 });
        let (duration, fetch_delay) = (Duration::from_millis(600), Duration::from_millis(150));
        self.add(PluginTooSlow {
            plugin: plugin(),
            samplers: nodes(),
            lost_sets: 2,
            duration,
            fetch_delay,
            is_auto: false,
            delayed: only("vmstat"),
        });
    }

    fn metric_sets(&mut self) {
        let aggregator = || Name::from("agg-1");
        self.add(SetNameConflict { group: group(), name: "mem".into(), sets: sets() });
        for is_selected in [false, true] {
            self.add(SetsNotDelivered { group: group(), aggregator: aggregator(), is_selected, sets: sets() });
        }
        self.add(AdvertisingIncompatible {
            daemons: sets().samplers,
            aggregators: [aggregator()].into_iter().collect(),
            is_v44: true,
        });
        self.add(NotVerified {
            groups: only("top"),
            subject: "storage policy mem".into(),
            reason: BlindSpot::NoSetsYet,
            samplers: nodes(),
        });
        self.add(GroupNotManaged { group: "top".into(), aggregators: only("top") });
        for (producers, cause) in [
            (NameSet::default(), MissedFetch::Overrun),
            (NameSet::default(), MissedFetch::Skipped),
            (only("n1-ep"), MissedFetch::Early { upstream: NameSet::default(), has_written_offset: true }),
            (NameSet::default(), MissedFetch::Early { upstream: only("agg-0"), has_written_offset: false }),
            (NameSet::default(), MissedFetch::Omitted),
        ] {
            self.add(SamplesMissed {
                group: group(),
                aggregator: "agg-1".into(),
                producers,
                samplers: nodes(),
                share: 0.37,
                is_drain_advised: cause == MissedFetch::Skipped,
                cause,
            });
        }
        self.add(DataPathBlocked { group: group(), aggregator: "agg-1".into(), peers: nodes(), is_stalled: false });
        self.add(DataPathBlocked { group: group(), aggregator: "agg-1".into(), peers: nodes(), is_stalled: true });
        self.add(SamplerTooHeavy { group: group(), samplers: nodes() });
        self.add(SelectedBySetGroup { group: group(), samplers: nodes() });
        self.add(TooManySets { aggregators: only("top") });
        self.add(SetsNotPulled { group: group(), policy: "policy mem of top".into(), sets: sets() });
        self.add(SetMemoryFull {
            group: group(),
            aggregator: aggregator(),
            sets: sets(),
            offered: 8,
            total_kb: 6.0,
            needed_kb: 8.0,
        });
        self.add(SetMemoryLow {
            group: group(),
            aggregator: aggregator(),
            memory: MemoryUse { used_bytes: 100 << 10, total_bytes: 160 << 10 },
            unfitting: Some((1, 1)),
        });
        self.add(SetsNotReady { group: group(), aggregator: aggregator(), sets: sets() });
        self.add(SetsStale { group: group(), aggregator: aggregator(), sets: sets() });
        self.add(UpdaterMatchesNothing { groups: only("top"), updater: "u".into(), mismatch: mismatch() });
    }

    fn storage(&mut self) {
        for has_lists in [false, true] {
            self.add(StoreStalled { site: site(), sets: sets(), has_lists });
        }
        for reason in [NotWriting::Unknown, NotWriting::MayBeLocked, NotWriting::LacksKey("decomposition")] {
            self.add(StoreNotWriting { site: site(), sets: sets(), reason });
        }
        self.add(RowsNotWritten { site: site(), sets: sets() });
        self.add(StoreNotSending { site: site(), sets: sets() });
        self.add(StoreColumnsChanged { site: site(), sets: sets() });
        self.add(StoreLocked { aggregators: only("top") });
        self.add(StoreChangeBlocked { aggregators: only("top") });
        self.add(StoreNeedsRestart { aggregators: only("top"), plugin: "kafka".into() });
        self.add(RowsUnidentified { groups: only("top"), samplers: nodes() });
        self.add(SetsNotPermitted { group: "top".into(), sets: sets(), uid: 0, gid: 0, mode: 0o440 });
        self.add(SchemaMismatch { site: site(), sets: sets(), difference: None, is_confirmed: true });
        self.add(StoreMetricMissing { site: site(), sets: sets(), difference: None });
        self.add(DecompositionNoRows { site: site(), sets: sets(), difference: None });
        self.add(DecompositionRequired { site: site(), sets: sets() });
        self.add(SchemaMismatch { site: site(), sets: sets(), difference: None, is_confirmed: false });
        self.crashes_and_duplicates();
        self.add(StoragePolicyMatchesNothing {
            samplers: nodes(),
            groups: only("top"),
            policy: "mem".into(),
            mismatch: mismatch(),
            unstored_sets: 0,
        });
    }

    fn crashes_and_duplicates(&mut self) {
        for withholding in [Withholding::Disabled, Withholding::AwaitsTrial] {
            for is_on_trial in [false, true] {
                let (aggregators, policy) = (only("top"), "mem".into());
                self.add(StoragePolicyCrashes {
                    aggregators,
                    policy,
                    withholding,
                    is_on_trial,
                    has_decomposition: false,
                    derived_from: None,
                    derived_in: None,
                    unstored_sets: 2,
                });
            }
        }
        self.add(DecompositionChanged { aggregators: only("top"), path: "/rows.json".into(), policies: only("mem") });
        self.add(StoragePolicyCrashes {
            aggregators: only("top"),
            policy: "mem-17a7c04".into(),
            withholding: Withholding::Disabled,
            is_on_trial: false,
            has_decomposition: false,
            derived_from: Some("mem".into()),
            derived_in: Some("/data".into()),
            unstored_sets: 0,
        });
        for packs_arrays in [false, true] {
            let (policy, container) = ("mem".into(), "site".into());
            self.add(ContainerBypassed {
                groups: only("top"),
                policy,
                container,
                derived: only("site-17a7c04"),
                packs_arrays,
            });
        }
        self.add(SpareStoreMismatch { aggregators: only("top"), policy: "mem".into() });
        self.add(DuplicateStoragePolicies { aggregators: only("top"), policies: only("old") });
        self.add(DuplicatePlugins { samplers: nodes(), plugin: "old".into(), can_unload: true });
    }

    fn service(&mut self) {
        let has_leader = true;
        self.add(InstanceDown { instances: only("adm-1"), has_leader });
        self.add(InstanceSuspended { instances: only("adm-1"), reason: "why".into(), has_leader });
        self.add(InstanceUnreachable { instance: "adm-1".into(), reason: "why".into(), has_leader });
        self.add(NoLeader {});
        self.add(NotificationFailed {
            instance: "adm-1".into(),
            program: "chat.sh".into(),
            error: NotifierError::NotFound,
        });
        self.add(OptionsDiffer {
            options: BTreeMap::from([("a".into(), "--standby".into()), ("b".into(), String::new())]),
        });
        self.add(MembersDiffer {
            members: BTreeMap::from([("a".into(), vec!["a".into()]), ("b".into(), vec!["a".into(), "b".into()])]),
        });
        self.add(InstanceNotRegistered { cluster: "orion".into(), reason: "why".into() });
    }

    fn configuration(&mut self) {
        let path = || PathBuf::from("orion.yaml");
        let prefix = || "orion".to_owned();
        let reason = || "why".to_owned();
        let cluster: Cluster =
            maestro::config::parse::read_cluster("c.yaml", include_str!("../../../config/small.yaml")).0.unwrap();
        let removal = Removal::between(&cluster, &Cluster::default());
        self.add(ConfigMissing { selector: selector() });
        self.add(FileInvalid { path: path(), errors: 2, first_line: 7 });
        self.add(StoredConfigInvalid { prefix: prefix(), selector: selector(), error: reason() });
        self.add(FileUnreadable { path: path(), reason: reason() });
        self.add(StoredConfigUnreadable { prefix: prefix(), reason: reason() });
        self.add(ConfigHeldBack { origin: ConfigOrigin::File(path()), removal, pid: 42 });
        self.add(EtcdUnreachable { reason: reason(), fallback: Fallback::LastRead });
        self.add(AddressChangePending { daemons: nodes(), address: "n1:411".into() });
        self.add(EtcdFull {});
        self.add(EtcdCorrupt {});
        let now = std::time::UNIX_EPOCH;
        let expiry = now + std::time::Duration::from_hours(24);
        self.add(CertificateExpiring { host: "adm-1".into(), path: "/etc/client.pem".into(), expiry, now });
    }

    fn host(&mut self) {
        let path = || PathBuf::from("/data");
        let error = || "why".to_owned();
        self.add(StorePathMissing { aggregators: only("top"), path: path() });
        self.add(DiskFull { aggregators: only("top"), path: path(), may_lock: true });
        self.add(DiskFull { aggregators: only("top"), path: path(), may_lock: false });
        self.add(DiskNearlyFull { aggregators: only("top"), path: path() });
        self.add(DiskReadOnly { aggregators: only("top"), path: path() });
        self.add(DiskUnresponsive { aggregators: only("top"), path: path() });
        self.add(ConfigCopyFailed { directory: path(), host: "adm-1".into(), error: error(), uses_etcd: true });
        self.add(CheckpointWriteFailed { directory: None, error: error() });
        self.add(StateFileUnreadable { kind: ExemptionKind::Drains, path: path(), cause: error() });
        self.add(ConnectionLimitReached { host: "adm-1".into(), waiting: 9, open_file_limit: 1_024, error: None });
        self.add(MaestroOverloaded { host: "adm-1".into() });
        self.add(ListenFailed { address: "adm-1:4411".into(), error: error() });
        self.add(ListenLoopbackOnly { address: "adm-1:4411".into() });
        self.add(FileUsedByOtherUser { path: "/etc/site.yaml".into(), process: "process 42 of user nobody".into() });
        self.add(AggregatorNotSupervised {
            aggregator: "agg-1".into(),
            port: 411,
            free_for: std::time::Duration::from_secs(30),
        });
        self.add(AggregatorsNotStarted { error: error() });
    }
}

pub(super) fn examples() -> Vec<Condition> {
    let mut examples = Examples::default();
    examples.daemons();
    examples.collection();
    examples.daemon_settings();
    examples.plugins();
    examples.metric_sets();
    examples.storage();
    examples.service();
    examples.configuration();
    examples.host();
    examples.0
}

#[test]
fn every_condition_has_an_example() {
    let mut missing = maestro::report::catalog::condition_codes();
    for condition in examples() {
        missing.remove(&condition.code);
    }
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn golden_wording_of_conditions() {
    let mut text = String::new();
    for condition in examples() {
        let end =
            condition.phrase.as_ref().map_or(condition.resolution.clone(), |phrase| phrase.over(&condition.daemons()));
        let Condition { code, key, severity, what, advice, is_harmless, .. } = &condition;
        text += &format!(
            "{code} ({severity:?}{})\n  key: {key}\n  {what}\n  {advice}\n",
            if *is_harmless { ", leaves OK" } else { "" }
        );
        if condition.is_warning() {
            text += &format!("  end: {end}\n");
        }
    }
    compare("catalog/conditions.txt", &text);
}
