//! The `key` of conditions and notifications, on which scripts and the stored notification state depend.
//!
//! A new condition needs no entry here: its key is made from its code and its object.

use std::collections::BTreeMap;
use std::path::Path;

use crate::report::Condition;
use crate::report::catalog::collection::{self, CollectionObstacle};
use crate::report::catalog::metric_sets::{self, AffectedSets};
use crate::report::catalog::storage::{self, StoreSite, Withholding};
use crate::report::catalog::{configuration, daemon_settings, daemons, etcd, host, instances, notifier, plugins};
use crate::util::words::{are, pluralize, truncated_hostlist};
use crate::util::{Name, NameSet};

/// A longer list of names in a key is truncated.
const LIST_WIDTH: usize = 60;
pub(super) const PERIODIC_PREFIX: &str = "found ";
pub(super) const NOTIFIER_SUFFIX: &str = "tells nobody by --notify";
/// The key of all conditions about the configuration source. The status shows at most one of them.
pub(super) const SOURCE: &str = "configuration";

/// Evaluates to the key in the first arm whose catalog entry has built the condition; `None` if there is no such arm.
macro_rules! match_entry {
    ($condition:expr, $($($entry:ident)::+ { $($field:ident),* } => $key:expr,)*) => {
        $(if let Some($($entry)::+ { $($field,)* .. }) = $condition.details.get() { Some(String::from($key)) } else)* {
            None
        }
    };
}

/// Adds the key to a condition that a catalog entry has just built.
pub(in crate::report) fn with_key(condition: Condition) -> Condition {
    let areas = [of_daemons, of_collection, of_settings, of_plugins, of_sets, of_storage, of_host, of_service];
    let default = || format!("{PERIODIC_PREFIX}{} {}", condition.code, condition.object).trim_end().to_owned();
    let key = areas.iter().find_map(|area| area(&condition)).unwrap_or_else(default);
    Condition { key, ..condition }
}

/// Returns the key of the notifications for a problem that begins with this condition.
pub(in crate::report) fn notification_key(condition: &Condition) -> String {
    stable_part(&condition.key)
}

/// Returns a condition's key without the cause and without numbers, both of which can change while it lasts.
pub(super) fn stable_part(key: &str) -> String {
    let subject = key.split_once(": ").map_or(key, |(subject, _)| subject);
    let is_number = |word: &&str| word.trim_end_matches('%').parse::<f64>().is_ok();
    subject.split_whitespace().filter(|word| !is_number(word)).collect::<Vec<_>>().join(" ")
}

fn of_daemons(condition: &Condition) -> Option<String> {
    let exemption = |daemons: &NameSet, kind: &str, state: &str, since_ms: &u64| {
        let subject = match daemons.first() {
            Some(name) if daemons.len() == 1 => name.to_string(),
            _ => pluralize(daemons.len(), kind),
        };
        format!("{subject} {} {state} {since_ms}", are(daemons.len()))
    };
    match_entry! { condition,
        daemons::AggregatorDown { group } => format!("down {group}"),
        daemons::AggregatorReturning { group } => format!("back {group}"),
        daemons::AggregatorAwaitsDownstream { group } => format!("awaits downstream {group}"),
        daemons::AggregatorCannotStore { group } => format!("without work {group}"),
        daemons::AggregatorDrained { group } => format!("drained {group}"),
        daemons::SamplerDown { reason } => format!("samplers: {reason}"),
        daemons::SamplerDrained { samplers, since_ms } => exemption(samplers, "sampler", "out of service", since_ms),
        daemons::DaemonPaused { daemons, since_ms } => exemption(daemons, "daemon", "paused", since_ms),
        daemons::SpareAggregatorPaused { group } => format!("no spare {group}"),
        daemons::HandoversAwaitResume { group } => format!("handovers wait {group}"),
        daemons::StopsAwaitResume { group } => format!("stops wait {group}"),
        daemons::StopsOverdue { group } => format!("stops overdue {group}"),
        daemons::StoredTwice { group } => format!("stored twice {group}"),
        daemons::ClusterPaused {} => "all paused",
        daemons::ClockSkew { daemons, is_ahead } =>
            format!("found the clock of {} is {}", list(daemons), if *is_ahead { "ahead" } else { "behind" }),
    }
}

fn of_collection(condition: &Condition) -> Option<String> {
    match_entry! { condition,
        collection::ProducersNotCollected { group, obstacle } => format!("{group}: {}", obstacle.key()),
        collection::CollectionUnknown { group, obstacle } => format!("{group}: {}", obstacle.key()),
        collection::WaitingForSamples { group } =>
            format!("{group}: They come within some seconds, or an interval of their plugins."),
        collection::HandoverInProgress { group } => format!("moving {group}"),
        collection::AdvertisingIncompatible { is_v44 } =>
            format!("advertising from LDMS {}", if *is_v44 { "4.4" } else { "4.5" }),
    }
}

fn of_settings(condition: &Condition) -> Option<String> {
    match_entry! { condition,
        daemon_settings::CommandRejected { subject, command, reply } => format!("refused {subject}: {command} {reply}"),
        daemon_settings::CommandIneffective { daemons, subject } =>
            format!("found commands for {subject} are accepted and have no effect on {}", list(daemons)),
        daemon_settings::ConflictingWriter { daemons } =>
            format!("found somebody else undoes again and again what maestro does to {}", list(daemons)),
        daemon_settings::DuplicateUpdaters { aggregators, updaters } => format!(
            "found updaters on {} fetch what maestro's updaters fetch, too ({})", list(aggregators), list(updaters)
        ),
        daemon_settings::DuplicateProducers { aggregators, producers } => format!(
            "found producers on {} collect from the same daemons as maestro's producers ({})",
            list(aggregators), list(producers)
        ),
        daemon_settings::ClustersMixed { aggregators } =>
            format!("found producers of another cluster on {}", list(aggregators)),
        daemon_settings::SetNamesWillChange { daemons } =>
            format!("found the metric sets of {} will get other names when the daemons restart", list(daemons)),
        daemon_settings::PluginChangeDeferred { daemons, plugin } =>
            format!("found changes to plugin {plugin} are withheld on {}", list(daemons)),
        daemon_settings::SetDeletionDeferred { daemons } =>
            format!("found plugins go on as they were configured before on {}", list(daemons)),
        daemon_settings::OptionNeedsRestart { daemons, option, value } =>
            format!("found the option `{option}: {value}` is not in force on {}", list(daemons)),
    }
}

fn of_plugins(condition: &Condition) -> Option<String> {
    let key = |plugin: &Name, state: &str, samplers| format!("found plugin {plugin} {state} on {}", list(samplers));
    match_entry! { condition,
        plugins::PluginStopped { plugin, samplers } => key(plugin, "has stopped", samplers),
        plugins::PluginHung { plugin, samplers } => key(plugin, "hangs", samplers),
        plugins::PluginBlocked { plugin, samplers } => key(plugin, "is blocked", samplers),
        plugins::PluginTooSlow { plugin, samplers } => key(plugin, "is too slow", samplers),
        plugins::PluginNoSamples { plugin, samplers } => key(plugin, "samples nothing", samplers),
        plugins::PluginIdle { plugin, samplers } => key(plugin, "finds nothing to sample", samplers),
    }
}

fn of_sets(condition: &Condition) -> Option<String> {
    let counted = |sets: &AffectedSets| format!("{} of {}", pluralize(sets.listed, "metric set"), list(&sets.samplers));
    match_entry! { condition,
        metric_sets::SetNameConflict { name, sets } => format!(
            "found one name, `{name}`, is given to metric sets of {}: only those of one of them arrive",
            list(&sets.samplers)
        ),
        metric_sets::SetsNotPermitted { group, uid, gid, mode } =>
            format!("found {group} may not read metric sets with user {uid}, group {gid} and permissions 0{mode:03o}"),
        metric_sets::SetsNotPulled { policy, sets } =>
            format!("found nobody fetches {}, which {policy} is to store", data(sets)),
        metric_sets::SetsNotDelivered { aggregator, sets } =>
            format!("found {} reaches no store from {aggregator}", data(sets)),
        metric_sets::SetMemoryFull { aggregator, sets, offered } => format!(
            "found there is no memory left on {aggregator} for metric sets: {} of {offered} {} missing, of {}",
            sets.listed, are(sets.listed), list(&sets.samplers)
        ),
        metric_sets::SetMemoryLow { group, aggregator, needed_kb, free_kb } => format!(
            "found the others of {group} cannot take over all from {aggregator}: {needed_kb:.0} kB of metric sets, \
             room for {free_kb:.0} kB"
        ),
        metric_sets::SetsNotReady { aggregator, sets } => format!(
            "found {} {} not get ready on {aggregator}", counted(sets), if sets.listed == 1 { "does" } else { "do" }
        ),
        metric_sets::SetsStale { aggregator, sets } => format!(
            "found no new samples of {} arrive on {aggregator}, though they do on the level below", counted(sets)
        ),
        metric_sets::UpdaterMatchesNothing { groups, updater } =>
            format!("found updater {updater} of {} fetches nothing", list(groups)),
    }
}

fn of_storage(condition: &Condition) -> Option<String> {
    let not_stored = |site: &StoreSite, sets| format!("found {} is not stored on {}", data(sets), site.aggregator);
    let partly_stored = |site: &StoreSite, sets: &AffectedSets| {
        format!(
            "found not all of {} is stored on {}: {} and the others differ in its metrics",
            schemas(sets),
            site.aggregator,
            list(&sets.samplers)
        )
    };
    match_entry! { condition,
        storage::StoreStalled { site, sets } =>
            format!("found no new samples of {} are stored on {}", data(sets), site.aggregator),
        storage::StoreNotWriting { site, sets } => not_stored(site, sets),
        storage::StoreNotSending { site, sets } => not_stored(site, sets),
        storage::StoreColumnsChanged { site, sets } => not_stored(site, sets),
        storage::StoreMetricMissing { site, sets } => not_stored(site, sets),
        storage::DecompositionNoRows { site, sets } => not_stored(site, sets),
        storage::DecompositionRequired { site, sets } => not_stored(site, sets),
        storage::SchemaMismatch { site, sets, is_confirmed } =>
            if *is_confirmed { not_stored(site, sets) } else { partly_stored(site, sets) },
        storage::StoreLocked { aggregators } => format!("found the SOS container of {} may be locked", list(aggregators)),
        storage::StoreChangeBlocked { aggregators } => format!("found a change of a store blocks {}", list(aggregators)),
        storage::StoreNeedsRestart { aggregators, plugin } =>
            format!("found the config of store {plugin} is not in force on {}", list(aggregators)),
        storage::RowsUnidentified { groups } => format!("found the rows of {} name no node", list(groups)),
        storage::StoragePolicyCrashes { aggregators, policy, withholding } => match withholding {
            Withholding::Disabled =>
                format!("found storage policy {policy} kills the ldmsd of {}, and is left out there", list(aggregators)),
            Withholding::AwaitsTrial => format!("found storage policy {policy} awaits its trial"),
        },
        storage::StoragePolicyMatchesNothing { groups, policy } =>
            format!("found storage policy {policy} of {} stores nothing", list(groups)),
    }
}

fn of_host(condition: &Condition) -> Option<String> {
    let disk = |aggregators: &NameSet, state: &str, path: &Path, detail: &str| {
        format!("found the disk of {} {state}, {} {detail}", aggregators.folded(), path.display())
    };
    match_entry! { condition,
        host::DiskFull { aggregators, path } => disk(aggregators, "is full", path, "has no room left"),
        host::DiskNearlyFull { aggregators, path } =>
            disk(aggregators, "is nearly full", path, "has less room left than the last hours have taken"),
        host::DiskReadOnly { aggregators, path } => disk(aggregators, "is read-only", path, "cannot be written"),
        host::StorePathMissing { aggregators, path } => disk(aggregators, "lacks a directory", path, "does not exist"),
        host::DiskUnresponsive { aggregators, path } => disk(aggregators, "does not answer", path, "cannot be looked at"),
        host::ConfigCopyFailed { directory, host } =>
            format!("found cannot keep a copy of the configuration in {} on {host}", directory.display()),
        host::CheckpointWriteFailed {} => "found the checkpoint cannot be written",
        host::StateFileUnreadable { kind, path } => format!("found the file of {kind} {} cannot be read", path.display()),
        host::ConnectionLimitReached { host, waiting, error } => format!(
            "found maestro on {host} has no room for the connections to {}; {}",
            pluralize(*waiting, if error.is_some() { "daemon" } else { "sampler" }),
            if *waiting == 1 { "it stays as it is" } else { "they stay as they are" }
        ),
        host::ListenFailed { address } => format!("found cannot listen at {address}"),
        host::ListenLoopbackOnly { address } =>
            format!("found only programs on its own machine can ask maestro at {address} for its status"),
        host::AggregatorsNotStarted {} => "found the aggregators whose host is this machine are not started",
    }
}

fn of_service(condition: &Condition) -> Option<String> {
    let mismatch = |what: &str, values: BTreeMap<&Name, String>| {
        let each: Vec<String> = values.iter().map(|(instance, value)| format!("{instance} has `{value}`")).collect();
        format!("found instances of maestro have different {what}: {}", each.join(", "))
    };
    let joined = |names: &[Name]| names.iter().map(Name::as_str).collect::<Vec<_>>().join(" ");
    match_entry! { condition,
        configuration::ConfigMissing {} => SOURCE,
        configuration::FileInvalid {} => SOURCE,
        configuration::StoredConfigInvalid {} => SOURCE,
        configuration::FileUnreadable {} => SOURCE,
        configuration::StoredConfigUnreadable {} => SOURCE,
        configuration::ConfigHeldBack {} => SOURCE,
        configuration::AddressChangePending { daemons, address } => format!(
            "found {} do not answer at their new addresses, such as {address}, or not with the new authentication",
            daemons.excerpt()
        ),
        etcd::EtcdUnreachable {} => SOURCE,
        etcd::EtcdFull {} => "found etcd has no space left and refuses all writes",
        etcd::EtcdCorrupt {} => "found etcd is corrupt and refuses all writes",
        instances::InstanceDown {} => "dead",
        instances::InstanceSuspended { reason } => format!("suspended: {reason}"),
        instances::InstanceUnreachable { instance } => format!("silent {instance}"),
        instances::NoLeader {} => "leader",
        instances::OptionsDiffer { options } =>
            mismatch("options", options.iter().map(|(instance, value)| (instance, value.clone())).collect()),
        instances::MembersDiffer { members } =>
            mismatch("`maestro_members`", members.iter().map(|(instance, names)| (instance, joined(names))).collect()),
        instances::InstanceNotRegistered { cluster } =>
            format!("found cannot tell other maestros through etcd that this one manages {cluster}"),
        instances::Unclassified { reported } => &reported.key,
        notifier::NotificationFailed { instance } => format!("found maestro {instance} {NOTIFIER_SUFFIX}"),
    }
}

fn list(names: &NameSet) -> String {
    truncated_hostlist(names, Some(LIST_WIDTH))
}

fn schemas(sets: &AffectedSets) -> String {
    if sets.schemas.is_empty() { "metric sets".to_owned() } else { list(&sets.schemas) }
}

fn data(sets: &AffectedSets) -> String {
    format!("{} of {}", schemas(sets), list(&sets.samplers))
}

/// Returns the obstacle that a status gives by its `key` and `text`. Those on which notifications depend get their type
/// back.
pub(in crate::report) fn read_obstacle(key: &str, text: &str) -> CollectionObstacle {
    let key = if key.is_empty() { text } else { key };
    let known = CollectionObstacle::PLUGIN_SYMPTOMS.into_iter().find(|obstacle| obstacle.key() == key);
    known.unwrap_or_else(|| CollectionObstacle::Published { text: text.to_owned(), key: key.to_owned() })
}

impl CollectionObstacle {
    /// Returns the part of the condition's key that follows the group.
    pub fn key(&self) -> String {
        let key = match self {
            CollectionObstacle::Discovering => {
                "maestro asks the daemons who collects what. What is collected already goes on."
            }
            CollectionObstacle::Connecting => "Their aggregators are connecting. That takes a second or two.",
            CollectionObstacle::NotAssigned => {
                "maestro has not chosen an aggregator yet. It does so when it has heard of the aggregators."
            }
            CollectionObstacle::Unmanaged => {
                "No maestro that answers looks after the group. The daemons go on as they are."
            }
            CollectionObstacle::NoAggregator { is_only_aggregator: true } => {
                "No aggregator of the group is up. It collects them again as soon as it is back."
            }
            CollectionObstacle::NoAggregator { is_only_aggregator: false } => {
                "No aggregator of the group is up. The first one that is back gets all of them."
            }
            CollectionObstacle::AggregatorUnresponsive => {
                "The aggregator does not answer, and may still collect them or not. Others take over if it stays \
                 silent."
            }
            CollectionObstacle::DaemonDown { reason } => {
                return format!("Its daemon is down ({reason}). Collected again as soon as it is back.");
            }
            CollectionObstacle::NotConnected | CollectionObstacle::AwaitsBridge | CollectionObstacle::UserDenied => {
                "The aggregator has no connection. It keeps trying."
            }
            CollectionObstacle::NotReady => "The aggregator has not prepared the metric sets yet. It keeps trying.",
            CollectionObstacle::NoSets => {
                "Connected, but no metric sets are offered. The plugins do not run, or refuse their configuration."
            }
            CollectionObstacle::Stale => {
                "Connected, but no new samples arrive. Either the plugins hang, or the aggregator is overloaded."
            }
            CollectionObstacle::DaemonPaused => "paused",
            CollectionObstacle::NoLeader { .. } => "no leader",
            CollectionObstacle::ListenerFailed => "listener failed",
            CollectionObstacle::NeverPushed => "never pushed",
            CollectionObstacle::NoAdvertiser => "no advertiser",
            CollectionObstacle::HostNameNotResolved => "host name not resolved",
            CollectionObstacle::ProducerUndeletable => "producer undeletable",
            CollectionObstacle::MaestroOverloaded => "maestro overloaded",
            CollectionObstacle::KeepsRestarting => "keeps restarting",
            CollectionObstacle::SourceUnreachable => "source unreachable",
            CollectionObstacle::FailoverPaused => {
                "Their aggregator is down, and nobody takes over while all is paused."
            }
            CollectionObstacle::UnresponsiveWhilePaused => {
                "Their aggregator is silent, and nobody takes over while all is paused."
            }
            CollectionObstacle::DiscoveryPaused => {
                "maestro asks nobody while all is paused. What is collected goes on."
            }
            CollectionObstacle::NotAdvertisedToLiveAggregator => {
                "They advertise themselves to none of the aggregators that are up: name all of the group in \
                 `advertise`."
            }
            CollectionObstacle::MustAdvertiseAgain => {
                "They have to advertise themselves anew. maestro has them do so as soon as they answer."
            }
            CollectionObstacle::NoAdvertisement { group, filters } => {
                let mut key = format!("{group} has no advertisement of theirs");
                if !filters.is_empty() {
                    key += &format!(", or no `prdcr_listen` takes them: it has {}", filters.join(" and "));
                }
                return key + ". Another host may have the same name: `hostname` tells.";
            }
            CollectionObstacle::HostNameConflict { group, other, host } => {
                return format!(
                    "{other} calls itself `{host}`, and {group} takes one host of each name: correct the names with \
                     `hostnamectl`."
                );
            }
            CollectionObstacle::DuplicateSets => {
                "Another producer brings the metric sets of the same daemons: an aggregator takes each set once only."
            }
            CollectionObstacle::OnlyPausedAggregators { .. } => "only paused aggregators",
            CollectionObstacle::AggregatorCannotConnect { .. } => {
                "Their aggregator has no connection, though maestro has: look at its network and, with \
                 `getent ahosts HOST`, at the first address that it finds for their hosts. It calls no other."
            }
            CollectionObstacle::Published { key, .. } => key,
        };
        key.to_owned()
    }
}
