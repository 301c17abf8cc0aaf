//! Turns missing metric sets into messages for operators, with one message per cause.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::memory::MORE_MEMORY_ADVICE;
use super::{Cause, Missing, SamplingFault, SetCopies, StoreFault};
use crate::facts::{Fact, Tone};
use crate::notation::words::{NAMES_WIDTH, are, capital, fitted, many};
use crate::notation::{Name, NameSet};

/// Metric sets that are missing for the same cause.
#[derive(Debug)]
pub struct MissingSets {
    pub fact: Fact,
    /// The message to report when the problem is resolved.
    pub resolved_message: String,
    pub sets: Vec<Missing>,
}

/// Groups missing sets by cause, and describes each cause. `group` should have the sets, and `aggregators` lists its
/// members with the sets that they hold.
pub fn group_by_cause(group: &Name, missing: Vec<Missing>, aggregators: &[(&Name, &SetCopies)]) -> Vec<MissingSets> {
    let mut sets_by_cause: BTreeMap<Cause, Vec<Missing>> = BTreeMap::new();
    for set in missing {
        sets_by_cause.entry(set.cause.clone()).or_default().push(set);
    }
    sets_by_cause.into_iter().map(|(cause, sets)| summarize(group, &cause, sets, aggregators)).collect()
}

fn summarize(group: &Name, cause: &Cause, mut sets: Vec<Missing>, aggregators: &[(&Name, &SetCopies)]) -> MissingSets {
    let Message { summary, advice } = describe(group, cause, &sets, aggregators);
    if *cause == Cause::SameName {
        // One set of each name does arrive, so only the repetitions of a name are missing.
        let mut seen_names = BTreeSet::new();
        sets.retain(|missing| !seen_names.insert(Arc::clone(&missing.set)));
    }
    let location = location_of(cause, group);
    let is_harmless = matches!(cause, Cause::Plugin { fault: SamplingFault::Absent, .. });
    let fact = Fact {
        key: format!("missing on {location}: {}", cause.key()),
        tone: if is_harmless { Tone::Well } else { Tone::Alarm },
        lost: if is_harmless { None } else { Some(count_distinct(&sets)) },
        policies: sets.iter().filter_map(|missing| missing.policy.clone()).collect(),
        names: sets.iter().map(|missing| missing.sampler.clone()).collect(),
        ..Fact::warning(summary).because(advice)
    };
    let resolved_message = match cause {
        Cause::Plugin { plugin, .. } => format!("plugin {plugin} samples again"),
        Cause::NotStored { aggregator, .. } => format!("all metric sets are stored on {aggregator}"),
        _ => format!("all metric sets arrive on {location}, and have room"),
    };
    MissingSets { fact, resolved_message, sets }
}

/// Returns the aggregator, plugin or group at which the sets are lost.
fn location_of<'a>(cause: &'a Cause, group: &'a Name) -> &'a Name {
    match cause {
        Cause::NoMemory { aggregator }
        | Cause::NotReady { aggregator }
        | Cause::NotFresh { aggregator }
        | Cause::NotStored { aggregator, .. } => aggregator,
        Cause::Plugin { plugin, .. } => plugin,
        Cause::SameName | Cause::NotFetched { .. } => group,
    }
}

/// Counts the sets without duplicates. A set is listed once for each storage policy that misses it.
fn count_distinct(sets: &[Missing]) -> usize {
    sets.iter().map(|missing| (&missing.set, &missing.sampler)).collect::<BTreeSet<_>>().len()
}

struct Message {
    /// What is wrong.
    summary: String,
    /// The likely reason, and what the operator can do.
    advice: String,
}

fn describe(group: &Name, cause: &Cause, sets: &[Missing], aggregators: &[(&Name, &SetCopies)]) -> Message {
    let samplers = list_samplers(sets);
    let schemas = list_schemas(sets);
    let count = many(sets.len(), "metric set");
    match cause {
        Cause::SameName => {
            let name = sets.first().map_or("", |missing| &*missing.set);
            Message {
                summary: format!(
                    "one name, `{name}`, is given to metric sets of {samplers}: only those of one of them arrive"
                ),
                advice: format!("remove `instance:` from plugin {schemas}, or write the name of the node into it"),
            }
        }
        Cause::NotFetched { policy } => Message {
            summary: format!("nobody fetches {schemas} of {samplers}, which {policy} is to store"),
            advice: format!("no updater of {group} is for it. Add {schemas} to the `sets:` of one, or drop the policy"),
        },
        Cause::NoMemory { aggregator } => {
            let copies = aggregators.iter().find(|(name, _)| *name == aggregator).map(|(_, copies)| *copies);
            describe_full_memory(aggregator, copies, sets.len(), &samplers)
        }
        Cause::NotReady { aggregator } => {
            let verb = if sets.len() == 1 { "does" } else { "do" };
            Message {
                summary: format!("{count} of {samplers} {verb} not get ready on {aggregator}"),
                advice:
                    "its log says why. If it says that they exist already, restart its service: it holds the names \
                         for nobody"
                        .to_owned(),
            }
        }
        Cause::NotFresh { aggregator } => Message {
            summary: format!(
                "no new samples of {count} of {samplers} arrive on {aggregator}, though they do on the level below"
            ),
            advice: "either it is overloaded, or it holds old copies. `maestro_ctrl status NODE` tells their way"
                .to_owned(),
        },
        Cause::Plugin { plugin, fault } => {
            Message { summary: sampling_summary(*fault, plugin, &samplers), advice: sampling_advice(*fault).to_owned() }
        }
        Cause::NotStored { aggregator, by, fault } => Message {
            summary: store_summary(*fault, aggregator, &schemas, &samplers),
            advice: store_advice(*fault, aggregator, by),
        },
    }
}

fn list_samplers(sets: &[Missing]) -> String {
    let samplers: NameSet = sets.iter().map(|missing| missing.sampler.clone()).collect();
    fitted(&samplers, Some(NAMES_WIDTH))
}

/// Lists the schemas of the sets, or returns a generic term if no schema is known.
fn list_schemas(sets: &[Missing]) -> String {
    let schemas: NameSet =
        sets.iter().filter(|missing| !missing.schema.is_empty()).map(|missing| Name::from(&*missing.schema)).collect();
    if schemas.is_empty() { "metric sets".to_owned() } else { fitted(&schemas, Some(NAMES_WIDTH)) }
}

/// Describes an aggregator without free memory, and extrapolates how much memory all offered sets would need.
fn describe_full_memory(aggregator: &Name, copies: Option<&SetCopies>, missing: usize, samplers: &str) -> Message {
    let offered = copies.map_or(0, |copies| copies.sets.len());
    let memory = copies.and_then(|copies| copies.memory).unwrap_or_default();
    #[expect(clippy::cast_precision_loss, reason = "an estimate")]
    let needed_kb = (memory.total_kb - memory.free_kb) * offered as f64 / memory.sets.max(1) as f64;
    Message {
        summary: format!(
            "there is no memory left on {aggregator} for metric sets: {missing} of {offered} {} missing, of {samplers}",
            are(missing)
        ),
        advice: format!(
            "its ldmsd was started with {:.0} kB and needs some {needed_kb:.0} kB. {MORE_MEMORY_ADVICE}",
            memory.total_kb
        ),
    }
}

fn sampling_summary(fault: SamplingFault, plugin: &Name, samplers: &str) -> String {
    match fault {
        SamplingFault::Stopped => format!("plugin {plugin} has stopped on {samplers}"),
        SamplingFault::Hung => format!("plugin {plugin} hangs on {samplers}"),
        SamplingFault::Blocked => format!("plugin {plugin} is blocked on {samplers}"),
        SamplingFault::Absent => format!("plugin {plugin} finds nothing to sample on {samplers}"),
        SamplingFault::Silent => format!("plugin {plugin} samples nothing on {samplers}"),
    }
}

fn sampling_advice(fault: SamplingFault) -> &'static str {
    match fault {
        SamplingFault::Stopped => {
            "ldmsd stops a plugin for good when it fails once. maestro starts it again, less and less often; the log \
             of the ldmsd says why it fails"
        }
        SamplingFault::Hung => {
            "it began a sample and has not finished it. Stopping the plugin would block the whole ldmsd, so maestro \
             does not stop it. Check the device or file system that the plugin reads, then restart the ldmsd"
        }
        SamplingFault::Blocked => {
            "it is running but takes no samples. Either another plugin hangs in the same thread, or this plugin is \
             stuck before it begins a sample. Restart the ldmsd. To isolate a plugin that hangs, set \
             `exclusive_thread: true` (LDMS 4.5 or later)"
        }
        SamplingFault::Absent => "it samples on other daemons. All is well if there is no such device, mount or file",
        SamplingFault::Silent => {
            "ldmsd has taken its configuration, and it has made no sample: it finds nothing to sample there, or needs \
             more options, as procnetdev needs `ifaces`"
        }
    }
}

fn store_summary(fault: StoreFault, aggregator: &Name, schemas: &str, samplers: &str) -> String {
    match fault {
        StoreFault::Hangs | StoreFault::HangsOnList => {
            format!("no new samples of {schemas} of {samplers} are stored on {aggregator}")
        }
        StoreFault::OneKind => {
            format!("not all of {schemas} is stored on {aggregator}: {samplers} and the others differ in its metrics")
        }
        StoreFault::Refuses
        | StoreFault::OtherMetrics
        | StoreFault::NoSuchMetric
        | StoreFault::NoRows
        | StoreFault::Lists => format!("{schemas} of {samplers} is not stored on {aggregator}"),
    }
}

/// Returns the advice for a store fault. `store` names the store plugin or the storage policy, as in
/// [`Cause::NotStored`].
fn store_advice(fault: StoreFault, aggregator: &Name, store: &Name) -> String {
    match fault {
        StoreFault::Hangs => format!(
            "store {store} takes no more: its disk is full or hangs, for example. They wait in memory until that \
             is full"
        ),
        StoreFault::HangsOnList => format!(
            "store {store} takes no more. An empty list may have it write without end, and fill the disk: add a \
             `decomposition` of the type `as_is` to the policies for sets with lists, and start {aggregator} again"
        ),
        StoreFault::Refuses => format!(
            "store {store} takes no samples: it has refused its configuration, or cannot write. The log of \
             {aggregator} says why"
        ),
        StoreFault::OtherMetrics => {
            format!("it has other metrics than the rest. {}", capital(&mixed_metrics_advice(store)))
        }
        StoreFault::OneKind => mixed_metrics_advice(store),
        StoreFault::NoSuchMetric => {
            format!("storage policy {store} takes only sets that have all of its `metrics`: they lack one")
        }
        StoreFault::NoRows => format!(
            "the decomposition of storage policy {store} makes no rows of it: its file names metrics, schemas or \
             digests that these sets do not have"
        ),
        StoreFault::Lists => {
            format!("it has several lists: give storage policy {store} a `decomposition` of the type `as_is`")
        }
    }
}

fn mixed_metrics_advice(policy: &Name) -> String {
    format!(
        "storage policy {policy} has no `decomposition`, so it stores only sets with the metrics of the first one that \
         came. Give the others a `schema` of their own, or the policy a `decomposition`"
    )
}
