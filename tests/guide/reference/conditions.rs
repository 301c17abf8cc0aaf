//! An example of every condition, which fixes its wording and its `key`.
//!
//! Scripts and the stored notification state depend on the keys, which date from commit ae8cbd27 or from the condition's
//! first release. They are identifiers, although they read like messages. Never change one.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use maestro::config::model::{Cluster, Removal};
use maestro::ldmsd::ConfigHazard;
use maestro::report::catalog::balancing::SamplerTooHeavy;
use maestro::report::catalog::collection::*;
use maestro::report::catalog::configuration::*;
use maestro::report::catalog::daemon_settings::*;
use maestro::report::catalog::daemons::*;
use maestro::report::catalog::etcd::*;
use maestro::report::catalog::host::*;
use maestro::report::catalog::instances::*;
use maestro::report::catalog::metric_sets::*;
use maestro::report::catalog::notifier::*;
use maestro::report::catalog::plugins::*;
use maestro::report::catalog::storage::*;
use maestro::report::{Cases, Condition, DownCause, DownReason, Impact};
use maestro::simulation::testbed::golden::compare;
use maestro::util::{Name, NameSet};

const REFUSED: &str = "cannot be reached: cannot connect: Connection refused (os error 111)";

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

/// Examples of conditions, each with its key.
#[derive(Default)]
struct Examples(Vec<(Condition, String)>);

impl Examples {
    fn add(&mut self, entry: impl Into<Condition>, key: &str) {
        self.0.push((entry.into(), key.to_owned()));
    }

    fn daemons(&mut self) {
        let now_ms = 2_000;
        let failover = Failover::Complete { last: None };
        let reasons = vec![REFUSED.into()];
        let aggregators = agg_1();
        self.add(
            AggregatorDown {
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
            },
            "down agg-[1-3]",
        );
        self.add(
            AggregatorReturning { group: group(), aggregators: agg_1(), remaining_s: 5, now_ms },
            "back agg-[1-3]",
        );
        self.add(AggregatorCannotStore { group: group(), aggregators: agg_1(), now_ms }, "without work agg-[1-3]");
        self.add(
            SlowStoreDrained { group: group(), aggregators: agg_1(), now_ms },
            "found AGGREGATOR_CANNOT_STORE agg-[1-3] slow",
        );
        self.add(
            AggregatorDrained { group: group(), aggregators: agg_1(), remaining: 0, terms: Vec::new(), now_ms },
            "drained agg-[1-3]",
        );
        self.add(
            SamplerDown { samplers: vec![(1_000, nodes())], reason: REFUSED.into(), is_widespread: false, now_ms },
            &format!("samplers: {REFUSED}"),
        );
        let terms = String::new;
        self.add(
            SamplerDrained { samplers: only("n1"), since_ms: 7, terms: terms(), now_ms },
            "n1 is out of service 7",
        );
        self.add(DaemonPaused { daemons: nodes(), since_ms: 7, terms: terms(), now_ms }, "2 daemons are paused 7");
        self.add(SpareAggregatorPaused { group: group(), paused: only("agg-1") }, "no spare agg-[1-3]");
        self.add(
            HandoversBlocked { group: group(), aggregators: only("top") },
            "found HANDOVER_WAITING agg-[1-3] blocked",
        );
        self.add(HandoversAwaitResume { group: group(), paused: only("top") }, "handovers wait agg-[1-3]");
        self.add(
            StopsAwaitResume { group: group(), paused: only("agg-1"), producers: nodes() },
            "stops wait agg-[1-3]",
        );
        self.add(StopsOverdue { group: group(), aggregators: only("agg-1") }, "stops overdue agg-[1-3]");
        self.add(SlowStore { group: group(), aggregator: "top".into() }, "found SAMPLES_MISSED top");
        self.add(StoredTwice { group: group(), paused: only("agg-1"), producers: nodes() }, "stored twice agg-[1-3]");
        self.add(
            AggregatorAwaitsDownstream { group: group(), aggregators: agg_1(), now_ms },
            "awaits downstream agg-[1-3]",
        );
        self.add(ClusterPaused { since_ms: None, terms: terms() }, "all paused");
        self.add(
            ClockSkew { daemons: nodes(), is_ahead: true, example: "n1".into(), skew: Duration::from_secs(9) },
            "found the clock of n[1-2] is ahead",
        );
        self.add(
            ClockInexact { daemons: nodes(), example: "n1".into(), is_ahead: true, error: Duration::from_millis(380) },
            "found CLOCK_INEXACT",
        );
        let reason = DownReason::Unreachable(DownCause::ResolveFailed { error: "temporary failure".into() });
        self.add(LocalFailure { daemons: nodes(), service: LocalService::Names, reason }, "found LOCAL_FAILURE names");
    }

    fn collection(&mut self) {
        for (obstacle, cause) in [
            (CollectionObstacle::Connecting, "Their aggregators are connecting. That takes a second or two."),
            (CollectionObstacle::NotConnected, "The aggregator has no connection. It keeps trying."),
            (CollectionObstacle::NotReady, "The aggregator has not prepared the metric sets yet. It keeps trying."),
            (
                CollectionObstacle::NoSets,
                "Connected, but no metric sets are offered. The plugins do not run, or refuse their configuration.",
            ),
            (
                CollectionObstacle::Stale,
                "Connected, but no new samples arrive. Either the plugins hang, or the aggregator is overloaded.",
            ),
            (
                CollectionObstacle::FailoverPaused,
                "Their aggregator is down, and nobody takes over while all is paused.",
            ),
        ] {
            let producers = vec![(1_000, nodes())];
            self.add(
                ProducersNotCollected { group: group(), producers, obstacle, impact: Impact::Loss, now_ms: 2_000 },
                &format!("agg-[1-3]: {cause}"),
            );
        }
        self.add(
            CollectionUnknown {
                group: group(),
                producers: nodes(),
                obstacle: CollectionObstacle::Unmanaged,
                impact: Impact::Risk,
                age: Duration::ZERO,
            },
            "agg-[1-3]: No maestro that answers looks after the group. The daemons go on as they are.",
        );
        self.add(
            WaitingForSamples { group: group(), producers: nodes() },
            "agg-[1-3]: They come within some seconds, or an interval of their plugins.",
        );
        self.add(HandoverInProgress { group: group(), producers: nodes(), route: None }, "moving agg-[1-3]");
    }

    fn daemon_settings(&mut self) {
        let subject = || "plugin vmstat".to_owned();
        let command = || "load name=vmstat".to_owned();
        self.add(
            CommandRejected {
                daemons: nodes(),
                subject: subject(),
                command: command(),
                reply: "2 (does not exist)".to_owned().into(),
                is_withheld: false,
                disables_store: false,
                since_ms: 1_000,
                now_ms: 2_000,
            },
            "refused plugin vmstat: load name=vmstat 2 (does not exist)",
        );
        self.add(
            CommandIneffective { daemons: nodes(), subject: subject(), command: command() },
            "found commands for plugin vmstat are accepted and have no effect on n[1-2]",
        );
        self.add(DaemonBusy { daemons: nodes() }, "found DAEMON_BUSY");
        self.add(
            ConfigWithheld {
                daemons: nodes(),
                subject: "plugin hfclock".into(),
                names: NameSet::default(),
                hazard: ConfigHazard::CrashesOnConfig { library: "hfclock".into() },
                idle_policy: None,
            },
            "found CONFIG_WITHHELD plugin hfclock",
        );
        self.add(PluginOptionsUnknown { daemons: nodes(), plugins: only("vmstat") }, "found PLUGIN_OPTIONS_UNKNOWN");
        self.add(PluginNeedsRestart { daemons: nodes(), plugin: "vmstat".into() }, "found PLUGIN_NEEDS_RESTART vmstat");
        self.add(
            ConflictingWriter { daemons: nodes() },
            "found somebody else undoes again and again what maestro does to n[1-2]",
        );
        self.add(
            DuplicateUpdaters { aggregators: only("top"), updaters: only("mine") },
            "found updaters on top fetch what maestro's updaters fetch, too (mine)",
        );
        self.add(
            DuplicateProducers { aggregators: only("top"), producers: only("mine") },
            "found producers on top collect from the same daemons as maestro's producers (mine)",
        );
        self.add(
            ClustersMixed { aggregators: only("top"), producers: only("mine") },
            "found producers of another cluster on top",
        );
        self.add(
            SetNamesWillChange {
                daemons: nodes(),
                plugin: "vmstat".into(),
                current: "a".into(),
                future: "n1/b".into(),
            },
            "found the metric sets of n[1-2] will get other names when the daemons restart",
        );
        self.add(
            PluginChangeDeferred { daemons: nodes(), plugin: "vmstat".into() },
            "found changes to plugin vmstat are withheld on n[1-2]",
        );
        self.add(
            VariableNeedsRestart { daemons: nodes(), variable: "ID".into(), plugins: only("meminfo") },
            "found VARIABLE_NEEDS_RESTART ID",
        );
        self.add(
            RemovalNeedsRestart { daemons: nodes(), subject: "setting banner".into() },
            "found REMOVAL_NEEDS_RESTART setting banner",
        );
        self.add(ReloadNeedsCheckpoint { daemons: nodes(), plugins: only("jobinfo") }, "found RELOAD_NEEDS_CHECKPOINT");
        self.add(SetDeletionAwaitsStore { daemons: nodes(), stores: only("top") }, "found SET_DELETION_DEFERRED store");
        self.add(
            SetDeletionDeferred { daemons: nodes() },
            "found plugins go on as they were configured before on n[1-2]",
        );
        self.add(
            OptionNeedsRestart {
                daemons: nodes(),
                option: "set_memory".into(),
                value: "1G".into(),
                current: "512M".into(),
                line: "set_memory size=1G".into(),
            },
            "found the option `set_memory: 1G` is not in force on n[1-2]",
        );
    }

    fn plugins(&mut self) {
        let plugin = || Name::from("vmstat");
        let key = |state: &str| format!("found plugin vmstat {state} on n[1-2]");
        self.add(PluginStopped { plugin: plugin(), samplers: nodes(), lost_sets: 2 }, &key("has stopped"));
        self.add(
            UnmanagedPluginStopped { group: "top".into(), plugin: plugin(), samplers: nodes(), lost_sets: 2 },
            "found PLUGIN_STOPPED vmstat via top",
        );
        self.add(PluginHung { plugin: plugin(), samplers: nodes(), lost_sets: 2 }, &key("hangs"));
        self.add(PluginBlocked { plugin: plugin(), samplers: nodes(), lost_sets: 2 }, &key("is blocked"));
        self.add(
            PluginNoSamples { is_periodic: true, plugin: plugin(), samplers: nodes(), lost_sets: 2 },
            &key("samples nothing"),
        );
        self.add(PluginIdle { plugin: plugin(), samplers: nodes(), rejection: None }, &key("finds nothing to sample"));
        self.add(NoPlugins { samplers: nodes() }, "found NO_PLUGINS");
        self.add(SamplersNotListed { samplers: nodes(), lost_sets: 2 }, "found SAMPLERS_NOT_LISTED");
        let (duration, fetch_delay) = (Duration::from_millis(600), Duration::from_millis(150));
        self.add(
            PluginTooSlow {
                plugin: plugin(),
                samplers: nodes(),
                lost_sets: 2,
                duration,
                fetch_delay,
                is_auto: false,
                delayed: only("vmstat"),
            },
            &key("is too slow"),
        );
    }

    fn metric_sets(&mut self) {
        let aggregator = || Name::from("agg-1");
        self.add(
            SetNameConflict { group: group(), name: "mem".into(), sets: sets() },
            "found one name, `mem`, is given to metric sets of n[1-2]: only those of one of them arrive",
        );
        for is_selected in [false, true] {
            self.add(
                SetsNotDelivered { group: group(), aggregator: aggregator(), is_selected, sets: sets() },
                "found meminfo of n[1-2] reaches no store from agg-1",
            );
        }
        self.add(
            AdvertisingIncompatible {
                daemons: sets().samplers,
                aggregators: [aggregator()].into_iter().collect(),
                is_v44: true,
            },
            "advertising from LDMS 4.4",
        );
        self.add(
            NotVerified {
                groups: only("top"),
                subject: "storage policy mem".into(),
                reason: BlindSpot::NoSetsYet,
                samplers: nodes(),
            },
            "found NOT_VERIFIED storage policy mem",
        );
        self.add(GroupNotManaged { group: "top".into(), aggregators: only("top") }, "found NOT_VERIFIED top");
        for (producers, cause) in [
            (NameSet::default(), MissedFetch::Overrun),
            (NameSet::default(), MissedFetch::Skipped),
            (only("n1-ep"), MissedFetch::Early { upstream: NameSet::default(), has_written_offset: true }),
            (NameSet::default(), MissedFetch::Early { upstream: only("agg-0"), has_written_offset: false }),
            (NameSet::default(), MissedFetch::Omitted),
        ] {
            self.add(
                SamplesMissed {
                    group: group(),
                    aggregator: "agg-1".into(),
                    producers,
                    samplers: nodes(),
                    share: 0.37,
                    is_drain_advised: cause == MissedFetch::Skipped,
                    cause,
                },
                "found SAMPLES_MISSED agg-1",
            );
        }
        self.add(
            DataPathBlocked { group: group(), aggregator: "agg-1".into(), peers: nodes(), is_stalled: false },
            "found DATA_PATH_BLOCKED agg-1",
        );
        self.add(
            DataPathBlocked { group: group(), aggregator: "agg-1".into(), peers: nodes(), is_stalled: true },
            "found DATA_PATH_BLOCKED agg-1",
        );
        self.add(SamplerTooHeavy { group: group(), samplers: nodes() }, "found SAMPLER_TOO_HEAVY agg-[1-3]");
        self.add(SelectedBySetGroup { group: group(), samplers: nodes() }, "found SELECTED_BY_SET_GROUP agg-[1-3]");
        self.add(TooManySets { aggregators: only("top") }, "found TOO_MANY_SETS");
        self.add(
            SetsNotPulled { group: group(), policy: "policy mem of top".into(), sets: sets() },
            "found nobody fetches meminfo of n[1-2], which policy mem of top is to store",
        );
        self.add(
            SetMemoryFull {
                group: group(),
                aggregator: aggregator(),
                sets: sets(),
                offered: 8,
                total_kb: 6.0,
                needed_kb: 8.0,
            },
            "found there is no memory left on agg-1 for metric sets: 2 of 8 are missing, of n[1-2]",
        );
        self.add(
            SetMemoryLow { group: group(), aggregator: aggregator(), needed_kb: 8.0, free_kb: 6.0 },
            "found the others of agg-[1-3] cannot take over all from agg-1: 8 kB of metric sets, room for 6 kB",
        );
        self.add(
            SetsNotReady { group: group(), aggregator: aggregator(), sets: sets() },
            "found 2 metric sets of n[1-2] do not get ready on agg-1",
        );
        self.add(
            SetsStale { group: group(), aggregator: aggregator(), sets: sets() },
            "found no new samples of 2 metric sets of n[1-2] arrive on agg-1, though they do on the level below",
        );
        self.add(
            UpdaterMatchesNothing { groups: only("top"), updater: "u".into(), mismatch: mismatch() },
            "found updater u of top fetches nothing",
        );
    }

    fn storage(&mut self) {
        for has_lists in [false, true] {
            self.add(
                StoreStalled { site: site(), sets: sets(), has_lists },
                "found no new samples of meminfo of n[1-2] are stored on top",
            );
        }
        let not_stored = "found meminfo of n[1-2] is not stored on top";
        for reason in [NotWriting::Unknown, NotWriting::MayBeLocked, NotWriting::LacksKey("decomposition")] {
            self.add(StoreNotWriting { site: site(), sets: sets(), reason }, not_stored);
        }
        self.add(StoreNotSending { site: site(), sets: sets() }, not_stored);
        self.add(StoreColumnsChanged { site: site(), sets: sets() }, not_stored);
        self.add(StoreLocked { aggregators: only("top") }, "found the SOS container of top may be locked");
        self.add(StoreChangeBlocked { aggregators: only("top") }, "found a change of a store blocks top");
        self.add(
            StoreNeedsRestart { aggregators: only("top"), plugin: "kafka".into() },
            "found the config of store kafka is not in force on top",
        );
        self.add(RowsUnidentified { groups: only("top"), samplers: nodes() }, "found the rows of top name no node");
        self.add(
            SetsNotPermitted { group: "top".into(), sets: sets(), uid: 0, gid: 0, mode: 0o440 },
            "found top may not read metric sets with user 0, group 0 and permissions 0440",
        );
        self.add(SchemaMismatch { site: site(), sets: sets(), difference: None, is_confirmed: true }, not_stored);
        self.add(StoreMetricMissing { site: site(), sets: sets(), difference: None }, not_stored);
        self.add(DecompositionNoRows { site: site(), sets: sets(), difference: None }, not_stored);
        self.add(DecompositionRequired { site: site(), sets: sets() }, not_stored);
        self.add(
            SchemaMismatch { site: site(), sets: sets(), difference: None, is_confirmed: false },
            "found not all of meminfo is stored on top: n[1-2] and the others differ in its metrics",
        );
        self.crashes_and_duplicates();
        self.add(
            StoragePolicyMatchesNothing {
                samplers: nodes(),
                groups: only("top"),
                policy: "mem".into(),
                mismatch: mismatch(),
                unstored_sets: 0,
            },
            "found storage policy mem of top stores nothing",
        );
    }

    fn crashes_and_duplicates(&mut self) {
        for (withholding, key) in [
            (Withholding::Disabled, "found storage policy mem kills the ldmsd of top, and is left out there"),
            (Withholding::AwaitsTrial, "found storage policy mem awaits its trial"),
        ] {
            for is_on_trial in [false, true] {
                let (aggregators, policy) = (only("top"), "mem".into());
                self.add(
                    StoragePolicyCrashes {
                        aggregators,
                        policy,
                        withholding,
                        is_on_trial,
                        has_decomposition: false,
                        unstored_sets: 2,
                    },
                    key,
                );
            }
        }
        self.add(
            DecompositionChanged { aggregators: only("top"), path: "/rows.json".into(), policies: only("mem") },
            "found DECOMPOSITION_CHANGED /rows.json",
        );
        self.add(
            SpareStoreMismatch { aggregators: only("top"), policy: "mem".into() },
            "found SPARE_STORE_MISMATCH mem",
        );
        self.add(
            DuplicateStoragePolicies { aggregators: only("top"), policies: only("old") },
            "found DUPLICATE_STORAGE_POLICIES",
        );
        self.add(
            DuplicatePlugins { samplers: nodes(), plugin: "old".into(), can_unload: true },
            "found DUPLICATE_PLUGINS old",
        );
    }

    fn service(&mut self) {
        let has_leader = true;
        self.add(InstanceDown { instances: only("adm-1"), has_leader }, "dead");
        self.add(InstanceSuspended { instances: only("adm-1"), reason: "why".into(), has_leader }, "suspended: why");
        self.add(InstanceUnreachable { instance: "adm-1".into(), reason: "why".into(), has_leader }, "silent adm-1");
        self.add(NoLeader {}, "leader");
        self.add(
            NotificationFailed { instance: "adm-1".into(), program: "chat.sh".into(), error: NotifierError::NotFound },
            "found maestro adm-1 tells nobody by --notify",
        );
        self.add(
            OptionsDiffer { options: BTreeMap::from([("a".into(), "--standby".into()), ("b".into(), String::new())]) },
            "found instances of maestro have different options: a has `--standby`, b has ``",
        );
        self.add(
            MembersDiffer {
                members: BTreeMap::from([("a".into(), vec!["a".into()]), ("b".into(), vec!["a".into(), "b".into()])]),
            },
            "found instances of maestro have different `maestro_members`: a has `a`, b has `a b`",
        );
        self.add(
            InstanceNotRegistered { cluster: "orion".into(), reason: "why".into() },
            "found cannot tell other maestros through etcd that this one manages orion",
        );
    }

    fn configuration(&mut self) {
        let path = || PathBuf::from("orion.yaml");
        let prefix = || "orion".to_owned();
        let reason = || "why".to_owned();
        let cluster: Cluster =
            maestro::config::parse::read_cluster("c.yaml", include_str!("../../../config/small.yaml")).0.unwrap();
        let removal = Removal::between(&cluster, &Cluster::default());
        self.add(ConfigMissing { selector: selector() }, "configuration");
        self.add(FileInvalid { path: path(), errors: 2, first_line: 7 }, "configuration");
        self.add(StoredConfigInvalid { prefix: prefix(), selector: selector(), error: reason() }, "configuration");
        self.add(FileUnreadable { path: path(), reason: reason() }, "configuration");
        self.add(StoredConfigUnreadable { prefix: prefix(), reason: reason() }, "configuration");
        self.add(ConfigHeldBack { origin: ConfigOrigin::File(path()), removal, pid: 42 }, "configuration");
        self.add(EtcdUnreachable { reason: reason(), fallback: Fallback::LastRead }, "configuration");
        self.add(
            AddressChangePending { daemons: nodes(), address: "n1:411".into() },
            "found n[1-2] do not answer at their new addresses, such as n1:411, or not with the new authentication",
        );
        self.add(EtcdFull {}, "found etcd has no space left and refuses all writes");
        self.add(EtcdCorrupt {}, "found etcd is corrupt and refuses all writes");
        let now = std::time::UNIX_EPOCH;
        let expiry = now + std::time::Duration::from_hours(24);
        self.add(
            CertificateExpiring { host: "adm-1".into(), path: "/etc/client.pem".into(), expiry, now },
            "found ETCD_CERTIFICATE_EXPIRING adm-1:/etc/client.pem",
        );
    }

    fn host(&mut self) {
        let path = || PathBuf::from("/data");
        let error = || "why".to_owned();
        self.add(
            StorePathMissing { aggregators: only("top"), path: path() },
            "found the disk of top lacks a directory, /data does not exist",
        );
        self.add(
            DiskFull { aggregators: only("top"), path: path(), may_lock: true },
            "found the disk of top is full, /data has no room left",
        );
        self.add(
            DiskFull { aggregators: only("top"), path: path(), may_lock: false },
            "found the disk of top is full, /data has no room left",
        );
        self.add(
            DiskNearlyFull { aggregators: only("top"), path: path() },
            "found the disk of top is nearly full, /data has less room left than the last hours have taken",
        );
        self.add(
            DiskReadOnly { aggregators: only("top"), path: path() },
            "found the disk of top is read-only, /data cannot be written",
        );
        self.add(
            DiskUnresponsive { aggregators: only("top"), path: path() },
            "found the disk of top does not answer, /data cannot be looked at",
        );
        self.add(
            ConfigCopyFailed { directory: path(), host: "adm-1".into(), error: error(), uses_etcd: true },
            "found cannot keep a copy of the configuration in /data on adm-1",
        );
        self.add(CheckpointWriteFailed { directory: None, error: error() }, "found the checkpoint cannot be written");
        self.add(
            StateFileUnreadable { kind: ExemptionKind::Drains, path: path(), cause: error() },
            "found the file of drains /data cannot be read",
        );
        self.add(
            ConnectionLimitReached { host: "adm-1".into(), waiting: 9, open_file_limit: 1_024, error: None },
            "found maestro on adm-1 has no room for the connections to 9 samplers; they stay as they are",
        );
        self.add(MaestroOverloaded { host: "adm-1".into() }, "found MAESTRO_OVERLOADED adm-1");
        self.add(ListenFailed { address: "adm-1:4411".into(), error: error() }, "found cannot listen at adm-1:4411");
        self.add(
            ListenLoopbackOnly { address: "adm-1:4411".into() },
            "found only programs on its own machine can ask maestro at adm-1:4411 for its status",
        );
        self.add(
            FileUsedByOtherUser { path: "/etc/site.yaml".into(), process: "process 42 of user nobody".into() },
            "found FILE_USED_BY_OTHER_USER",
        );
        self.add(
            AggregatorNotSupervised {
                aggregator: "agg-1".into(),
                port: 411,
                free_for: std::time::Duration::from_secs(30),
            },
            "found AGGREGATOR_NOT_SUPERVISED agg-1",
        );
        self.add(
            AggregatorsNotStarted { error: error() },
            "found the aggregators whose host is this machine are not started",
        );
    }
}

pub(super) fn examples() -> Vec<(Condition, String)> {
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
fn conditions_keep_their_keys() {
    for (condition, key) in examples() {
        assert_eq!(condition.key, key, "{}", condition.code);
    }
}

#[test]
fn every_condition_has_an_example() {
    let mut missing = maestro::report::catalog::condition_codes();
    // This code keeps the key of whichever condition an older instance reports.
    missing.remove(&Unclassified::CODE);
    for (condition, _) in examples() {
        missing.remove(&condition.code);
    }
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn golden_wording_of_conditions() {
    let mut text = String::new();
    for (condition, _) in examples() {
        let end =
            condition.phrase.as_ref().map_or(condition.resolution.clone(), |phrase| phrase.over(&condition.daemons()));
        let Condition { code, severity, what, advice, is_harmless, .. } = &condition;
        text +=
            &format!("{code} ({severity:?}{})\n  {what}\n  {advice}\n", if *is_harmless { ", leaves OK" } else { "" });
        if condition.is_warning() {
            text += &format!("  end: {end}\n");
        }
    }
    compare("catalog/conditions.txt", &text);
}
