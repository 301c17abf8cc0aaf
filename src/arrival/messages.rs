//! What operators are told of metric sets that do not arrive.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::memory::MORE_MEMORY;
use super::{Cause, Missing, SamplingFault, SetCopies, StoreFault};
use crate::facts::{Fact, Tone};
use crate::notation::words::{NAMES_WIDTH, are, capital, fitted, many};
use crate::notation::{Name, NameSet};

/// Metric sets that are missing for the same cause.
#[derive(Debug)]
pub struct MissingSets {
    pub fact: Fact,
    /// The sentence for the end of the lack.
    pub resolved_message: String,
    pub sets: Vec<Missing>,
}

/// One fact for each cause. `group` names the aggregators that should have the sets, and `copies` is what these have.
pub fn group_by_cause(group: &Name, missing: Vec<Missing>, copies: &[(&Name, &SetCopies)]) -> Vec<MissingSets> {
    let mut by_cause: BTreeMap<Cause, Vec<Missing>> = BTreeMap::new();
    for one in missing {
        by_cause.entry(one.cause.clone()).or_default().push(one);
    }
    let told = by_cause.into_iter().map(|(cause, mut sets)| {
        let (what, doing) = words(group, &cause, &sets, copies);
        if cause == Cause::SameName {
            // One of them arrives.
            let mut arrived = BTreeSet::new();
            sets.retain(|one| !arrived.insert(Arc::clone(&one.set)));
        }
        let lost = sets.iter().map(|one| (&one.set, &one.sampler)).collect::<BTreeSet<_>>().len();
        let place = match &cause {
            Cause::NoMemory { aggregator }
            | Cause::NotReady { aggregator }
            | Cause::NotFresh { aggregator }
            | Cause::NotStored { aggregator, .. } => aggregator,
            Cause::Plugin { plugin, .. } => plugin,
            Cause::SameName | Cause::NotFetched { .. } => group,
        };
        let key = format!("missing on {place}: {}", cause.key());
        let is_harmless = matches!(cause, Cause::Plugin { fault: SamplingFault::Absent, .. });
        let (tone, lost) = if is_harmless { (Tone::Well, None) } else { (Tone::Alarm, Some(lost)) };
        let names = sets.iter().map(|one| one.sampler.clone()).collect();
        let policies = sets.iter().filter_map(|one| one.policy.clone()).collect();
        let fact = Fact { key, tone, lost, policies, names, ..Fact::warning(what).because(doing) };
        let over = match &cause {
            Cause::Plugin { plugin, .. } => format!("plugin {plugin} samples again"),
            Cause::NotStored { aggregator, .. } => format!("all metric sets are stored on {aggregator}"),
            _ => format!("all metric sets arrive on {place}, and have room"),
        };
        MissingSets { fact, resolved_message: over, sets }
    });
    told.collect()
}

fn words(group: &Name, cause: &Cause, sets: &[Missing], copies: &[(&Name, &SetCopies)]) -> (String, String) {
    let samplers: NameSet = sets.iter().map(|one| one.sampler.clone()).collect();
    let samplers = fitted(&samplers, Some(NAMES_WIDTH));
    let schemas: NameSet =
        sets.iter().filter(|one| !one.schema.is_empty()).map(|one| Name::from(&*one.schema)).collect();
    let schemas = if schemas.is_empty() { "metric sets".to_owned() } else { fitted(&schemas, Some(NAMES_WIDTH)) };
    let count = many(sets.len(), "metric set");
    let verb = if sets.len() == 1 { "does" } else { "do" };
    match cause {
        Cause::SameName => {
            let name = sets.first().map_or("", |one| &*one.set);
            (
                format!("one name, `{name}`, is given to metric sets of {samplers}: only those of one of them arrive"),
                format!("remove `instance:` from plugin {schemas}, or write the name of the node into it"),
            )
        }
        Cause::NotFetched { policy } => (
            format!("nobody fetches {schemas} of {samplers}, which {policy} is to store"),
            format!("no updater of {group} is for it. Add {schemas} to the `sets:` of one, or drop the policy"),
        ),
        Cause::NoMemory { aggregator } => {
            let own = copies.iter().find(|(name, _)| *name == aggregator);
            let offered = own.map_or(0, |(_, copies)| copies.sets.len());
            let what = format!(
                "there is no memory left on {aggregator} for metric sets: {} of {offered} {} missing, of {samplers}",
                sets.len(),
                are(sets.len())
            );
            let memory = own.and_then(|(_, copies)| copies.memory).unwrap_or_default();
            #[expect(clippy::cast_precision_loss, reason = "an estimate")]
            let needs_kb = (memory.total_kb - memory.free_kb) * offered as f64 / memory.sets.max(1) as f64;
            let doing = format!(
                "its ldmsd was started with {:.0} kB and needs some {needs_kb:.0} kB. {MORE_MEMORY}",
                memory.total_kb
            );
            (what, doing)
        }
        Cause::NotReady { aggregator } => (
            format!("{count} of {samplers} {verb} not get ready on {aggregator}"),
            "its log says why. If it says that they exist already, restart its service: it holds the names for nobody"
                .to_owned(),
        ),
        Cause::NotFresh { aggregator } => (
            format!(
                "no new samples of {count} of {samplers} arrive on {aggregator}, though they do on the level below"
            ),
            "either it is overloaded, or it holds old copies. `maestro_ctrl status NODE` tells their way".to_owned(),
        ),
        Cause::Plugin { plugin, fault: SamplingFault::Stopped } => (
            format!("plugin {plugin} has stopped on {samplers}"),
            "ldmsd stops a plugin for good when it fails once. maestro starts it again, less and less often; the log of the \
             ldmsd says why it fails"
                .to_owned(),
        ),
        Cause::Plugin { plugin, fault: SamplingFault::Hung } => (
            format!("plugin {plugin} hangs on {samplers}"),
            "it began a sample and has not finished it. Stopping the plugin would block the whole ldmsd, so maestro does \
             not stop it. Check the device or file system that the plugin reads, then restart the ldmsd"
                .to_owned(),
        ),
        Cause::Plugin { plugin, fault: SamplingFault::Blocked } => (
            format!("plugin {plugin} is blocked on {samplers}"),
            "it is running but takes no samples. Either another plugin hangs in the same thread, or this plugin is stuck \
             before it begins a sample. Restart the ldmsd. To isolate a plugin that hangs, set `exclusive_thread: true` \
             (LDMS 4.5 or later)"
                .to_owned(),
        ),
        Cause::Plugin { plugin, fault: SamplingFault::Absent } => (
            format!("plugin {plugin} finds nothing to sample on {samplers}"),
            "it samples on other daemons. All is well if there is no such device, mount or file".to_owned(),
        ),
        Cause::Plugin { plugin, fault: SamplingFault::Silent } => (
            format!("plugin {plugin} samples nothing on {samplers}"),
            "ldmsd has taken its configuration, and it has made no sample: it finds nothing to sample there, or needs more \
             options, as procnetdev needs `ifaces`"
                .to_owned(),
        ),
        Cause::NotStored { aggregator, by: policy, fault } => {
            let one_kind = format!(
                "storage policy {policy} has no `decomposition`, so it stores only sets with the metrics of the first one that \
                 came. Give the others a `schema` of their own, or the policy a `decomposition`"
            );
            let is_not = format!("{schemas} of {samplers} is not stored on {aggregator}");
            match fault {
                StoreFault::Hangs => (
                    format!("no new samples of {schemas} of {samplers} are stored on {aggregator}"),
                    format!(
                        "store {policy} takes no more: its disk is full or hangs, for example. They wait in memory until that \
                         is full"
                    ),
                ),
                StoreFault::HangsOnList => (
                    format!("no new samples of {schemas} of {samplers} are stored on {aggregator}"),
                    format!(
                        "store {policy} takes no more. An empty list may have it write without end, and fill the disk: add a \
                         `decomposition` of the type `as_is` to the policies for sets with lists, and start {aggregator} again"
                    ),
                ),
                StoreFault::Refuses => (
                    is_not,
                    format!(
                        "store {policy} takes no samples: it has refused its configuration, or cannot write. The log of \
                         {aggregator} says why"
                    ),
                ),
                StoreFault::OtherMetrics => (is_not, format!("it has other metrics than the rest. {}", capital(&one_kind))),
                StoreFault::OneKind => (
                    format!("not all of {schemas} is stored on {aggregator}: {samplers} and the others differ in its metrics"),
                    one_kind,
                ),
                StoreFault::NoSuchMetric => {
                    (is_not, format!("storage policy {policy} takes only sets that have all of its `metrics`: they lack one"))
                }
                StoreFault::NoRows => (
                    is_not,
                    format!(
                        "the decomposition of storage policy {policy} makes no rows of it: its file names metrics, schemas or \
                         digests that these sets do not have"
                    ),
                ),
                StoreFault::Lists => (
                    is_not,
                    format!("it has several lists: give storage policy {policy} a `decomposition` of the type `as_is`"),
                ),
            }
        }
    }
}
