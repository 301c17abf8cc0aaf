//! On a cluster that runs jobs, the status is not OK if and only if rows are missing. The worlds are judged while their
//! faults last.

mod changes;
mod oracle;
mod scenarios;
mod site;

use maestro::controller::Decomposition;
use maestro::ldmsd::LdmsVersion;
use maestro::simulation::daemon::Conditions;

use self::changes::{CHANGES, Change};
use self::site::{Site, YAML};
use crate::harness::clusters::read;
use crate::harness::scenarios::name;
use crate::harness::seeds::{chosen_seeds, run_seeds};

/// The time within which maestro must have noticed a change, in seconds.
const NOTICE_S: u64 = 50;
/// The metric that each `static` decomposition needs.
const DECOMPOSITIONS: [(&str, &str); 2] = [("/paging.json", "metric_4"), ("/mistyped.json", "metric_444")];

#[test]
fn status_agrees_with_the_stored_rows() {
    run_seeds(&chosen_seeds(CHANGES.len(), &[73_498_544]), |seed| {
        let change = CHANGES[seed as usize % CHANGES.len()];
        let version = [LdmsVersion::V45, LdmsVersion::Main, LdmsVersion::V44][seed as usize % 3];
        let mut site = Site::new(seed, version, YAML);
        let mut failed = judge(&mut site, change, seed % 5 == 4).err().unwrap_or_default();
        failed.append(&mut site.world.history.violations);
        failed.into_iter().map(|failure| format!("{change:?} on {version:?}: {failure}")).collect()
    });
}

fn none_of(failures: impl IntoIterator<Item = String>) -> Result<(), Vec<String>> {
    let failures: Vec<String> = failures.into_iter().collect();
    if failures.is_empty() { Ok(()) } else { Err(failures) }
}

fn judge(site: &mut Site, change: Change, has_three_instances: bool) -> Result<(), Vec<String>> {
    let static_decompositions = DECOMPOSITIONS.map(|(path, metric)| (path.to_owned(), vec![metric.to_owned()])).into();
    site.world.network.set_conditions("top", Conditions { static_decompositions, ..Conditions::default() });
    site.world.decompositions = DECOMPOSITIONS
        .map(|(path, metric)| (path.to_owned(), Decomposition::Static([metric.to_owned()].into())))
        .into();
    let is_from_start = matches!(change, Change::Edit(..)) && site.world.random(0..3) == 0;
    if is_from_start {
        site.apply(change);
    }
    if has_three_instances {
        site.world.start_instances(3);
    } else {
        site.world.start_maestro();
    }
    site.run(15);
    draw_background(site);
    site.run(20);

    let changed_us = site.world.now_us();
    if !is_from_start {
        site.apply(change);
    }
    site.run(NOTICE_S);
    for _ in 0..10 {
        site.run(1);
        none_of(site.untruths())?;
    }
    let conditions = site.deciding_conditions();
    if conditions.is_empty() {
        none_of(site.misreported_loss(changed_us, usize::from(matches!(change, Change::Outage(_)))))?;
    }

    restart_maestro(site, has_three_instances);
    site.run(NOTICE_S);
    none_of(site.untruths())?;
    let afresh = site.deciding_conditions();
    none_of((afresh != conditions).then(|| format!("a restart turns {conditions:?} into {afresh:?}")))?;

    if matches!(change, Change::Edit(..)) && !conditions.is_empty() {
        site.world.configure(read(YAML));
        site.run(NOTICE_S);
        none_of(site.untruths())?;
        none_of(site.without_end(conditions.into_iter().map(|(code, _)| code)))?;
    }
    Ok(())
}

/// Draws a state that lasts, and that must switch no check off.
fn draw_background(site: &mut Site) {
    match site.world.random(0..3) {
        0 => {
            for node in ["node-4", "node-5"].map(name) {
                site.world.drain(&node);
                site.world.kill(&node);
            }
        }
        1 => site.world.drain(&name("agg-3")),
        _ => {}
    }
}

fn restart_maestro(site: &mut Site, has_three_instances: bool) {
    if has_three_instances {
        (1..=3).for_each(|instance| site.world.stop_instance(instance, false));
        (1..=3).for_each(|instance| site.world.start_instance(instance));
    } else {
        site.world.start_maestro();
    }
}
