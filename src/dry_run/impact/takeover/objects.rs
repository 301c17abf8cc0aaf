//! Describes the edits that a takeover makes to the objects of one daemon, in the words of `diff`.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use super::data::Drops;
use crate::config::model::ProducerKind;
use crate::controller::Intent;
use crate::desired::{
    DaemonConfig, Difference, Edit, IndexedCluster, ProducerWanted, Run, Subject, edits, implemented_by,
    is_made_by_maestro,
};
use crate::dry_run::impact::edits::found_object_change;
use crate::dry_run::impact::objects::{advertiser_to, objects};
use crate::dry_run::impact::offsets::displacement;
use crate::dry_run::impact::producers::settings_change;
use crate::dry_run::impact::skips::NewSkips;
use crate::dry_run::impact::{Change, ChangeKind, Changes, Consequence, Loss, Object, Options};
use crate::util::Name;

pub(super) fn record(
    site: &IndexedCluster,
    daemon: &Name,
    intent: &Intent<'_>,
    drops: Drops,
    skips: &NewSkips<'_>,
    changes: &mut Changes,
) {
    let Intent { config, observed, last_applied, numbering, .. } = intent;
    let desired = LazyCell::new(|| objects(&DaemonConfig { producers: BTreeMap::new(), ..config.clone() }));
    for (subject, edit) in edits(config, observed, last_applied, *numbering) {
        let (object, drops_sets) = match &subject {
            Subject::Producer(name) => {
                if let Some(change) = producer_change(site, daemon, &config.producers[name], &edit) {
                    changes.record_for_producers([name], change);
                }
                continue;
            }
            Subject::Advertiser(name) => {
                let target = &config.advertisers[name].target;
                (advertiser_to(&target.host, target.port), false)
            }
            Subject::Updater(_) => (subject, drops.by_updaters),
            Subject::StoragePolicy(_) => (subject, drops.by_policies),
            _ => (subject, false),
        };
        let options = desired.get(&object).cloned().unwrap_or_default();
        let plain = |kind, loss, predicate: &str| Change {
            object: Object::of(&object),
            ..Change::new(kind, loss, &format!("{object} {predicate}"))
        };
        let sets_offset = match &edit {
            Edit::Change(differences) => differences.iter().any(|difference| difference.option == "offset"),
            other => *other == Edit::Add,
        };
        let displacement = match &object {
            Subject::Updater(name) if sets_offset => config
                .updaters
                .iter()
                .find(|wanted| wanted.name == *name)
                .and_then(|wanted| displacement(wanted, &object.to_string())),
            _ => None,
        };
        let change = match edit {
            Edit::Add => found_object_change(site, daemon, &object, None, options, false, skips),
            Edit::Change(differences) => {
                let (was, is) = before_and_after(options, &differences);
                // Another library samples other metric sets.
                let replaces_sets = is.contains_key("interval") && was.get("plugin") != is.get("plugin");
                found_object_change(site, daemon, &object, Some(&was), is, drops_sets || replaces_sets, skips)
            }
            Edit::Start => Some(plain(ChangeKind::ObjectChanged, Loss::Nothing, "is started")),
            Edit::Remove if drops_sets => {
                Some(plain(ChangeKind::ObjectRemoved, Loss::Data, "is removed").causing([Consequence::CollectionEnds]))
            }
            Edit::Remove => Some(plain(ChangeKind::ObjectRemoved, Loss::Nothing, "is removed")),
        };
        for mut change in change.into_iter().chain(displacement) {
            if let Subject::Updater(configured) = &object
                && let Some(found) = observed.updaters.keys().find(|found| {
                    implemented_by(found, config, last_applied) == Some(configured) && !is_made_by_maestro(found)
                })
            {
                // The operator knows an adopted updater by its name on the daemon.
                change.text =
                    change.text.replacen(&object.to_string(), &Subject::Updater(found.clone()).to_string(), 1);
            }
            changes.record([daemon], change);
        }
    }
}

/// Returns `None` for a producer that is added to be started, which is reported with the moves.
fn producer_change(site: &IndexedCluster, aggregator: &Name, wanted: &ProducerWanted, edit: &Edit) -> Option<Change> {
    let group = site.relations.group_of(aggregator)?;
    if let Edit::Change(differences) = edit {
        let (was, is) = before_and_after(Options::new(), differences);
        // Whether ldmsd can delete a producer depends on how it was started, which ldmsd does not report.
        let change = settings_change(site, group, &wanted.producer.daemon, &was, &is, None);
        return Some(change.causing([Consequence::ProducerMayNeedRestart]));
    }
    let summary = if wanted.producer.kind == ProducerKind::Bridge {
        format!("started in group {group}")
    } else if wanted.run == Run::Started {
        return None;
    } else {
        format!("added to the other aggregators of group {group}, stopped until a failover")
    };
    Some(Change::new(ChangeKind::ProducerAdded, Loss::Nothing, &summary).in_group(group))
}

/// Returns the options that an object has and those that it gets, which agree except for the `differences`.
fn before_and_after(mut is: Options, differences: &[Difference]) -> (Options, Options) {
    is.retain(|option, _| differences.iter().all(|difference| difference.option != option));
    let mut was = is.clone();
    for Difference { option, found, wanted } in differences.iter().cloned() {
        was.extend(found.map(|value| (option.to_owned(), value)));
        is.extend(wanted.map(|value| (option.to_owned(), value)));
    }
    (was, is)
}
