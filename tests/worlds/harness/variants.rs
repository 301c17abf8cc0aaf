//! Runs every scenario with each kind of producer.
//!
//! A scenario is written for samplers under `peers`, and [`World`] rewrites its clusters for one variant. A test states its
//! variant with [`use_variants`]. `MAESTRO_SIMULATION_VARIANT=advertise` runs all scenarios in one, and
//! `tests/long_run.sh` does that for each.
//!
//! [`World`]: super::world::World

use std::cell::RefCell;
use std::collections::BTreeSet;

use maestro::config::model::{
    Advertiser, AdvertiserTarget, AggregatorGroup, Cluster, PluginConfig, ProducerKind, ProducerListener, Relations,
};
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;
use serde::{Deserialize, Serialize};

use super::clusters::read;

const VARIANT: &str = "MAESTRO_SIMULATION_VARIANT";
/// In [`Variant::Sets`], the metric sets of the first sampler seem to be this many times as large.
pub(crate) const HEAVY_FACTOR: u32 = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Variant {
    /// The cluster as the scenario writes it.
    Peers,
    /// The samplers advertise themselves.
    Advertise,
    /// They do so under host names that the YAML does not have.
    Aliased,
    /// Groups are balanced by metric sets, and the first sampler is so heavy that it is split.
    Sets,
}

impl Variant {
    pub(crate) const ALL: [Variant; 4] = [Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets];
    pub(crate) const ADVERTISING: [Variant; 2] = [Variant::Advertise, Variant::Aliased];

    /// Returns the variant for a world of the current test.
    pub(crate) fn choose(seed: u64) -> Variant {
        let test = CurrentTest::get();
        let variant = match (&test.applicable[..], Variant::forced()) {
            ([only], _) => *only,
            (applicable, Some(wanted)) if applicable.contains(&wanted) => wanted,
            (applicable, Some(_)) => applicable[0],
            (_, None) => {
                assert!(!test.variants.is_empty(), "begin this test with `use_variants`");
                // The millions vary the choice among the seeds whose low bits select the same settings.
                test.variants[(seed + seed / 1_000_000) as usize % test.variants.len()]
            }
        };
        assert!(test.applicable.contains(&variant), "the scenario excludes {variant:?}");
        variant
    }

    /// Returns the variant that the environment chooses for all tests.
    pub(crate) fn forced() -> Option<Variant> {
        let word = std::env::var(VARIANT).ok()?;
        let is_named = |variant: &Variant| format!("{variant:?}").eq_ignore_ascii_case(&word);
        Some(Variant::ALL.into_iter().find(is_named).unwrap_or_else(|| panic!("{VARIANT}={word}")))
    }

    /// Rewrites a cluster. A cluster that has been rewritten before stays as it is.
    pub(crate) fn rewrite(self, mut cluster: Cluster) -> Cluster {
        if Variant::ADVERTISING.contains(&self) {
            let relations = Relations::of(&cluster);
            let groups = cluster.groups.iter().filter(|(_, group)| can_advertise(&cluster, &relations, group));
            for name in groups.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
                make_samplers_advertise(&mut cluster, &name);
            }
        }
        // The sets of the heavy sampler only seem larger. Without this option, maestro would take that for longer arrays.
        let stores = cluster.plugins.values_mut().filter(|plugin| plugin.plugin == "store_csv");
        for plugin in stores.filter(|plugin| self == Variant::Sets && plugin.option("expand_array").is_none()) {
            match plugin.config.first_mut() {
                Some(PluginConfig::Line(line)) => line.push_str(" expand_array=true"),
                Some(PluginConfig::Attributes(all)) => drop(all.insert("expand_array".into(), vec!["true".into()])),
                None => {}
            }
        }
        cluster
    }

    /// Returns the name that a host gives itself.
    pub(crate) fn host_name(self, host: &str) -> String {
        if self == Variant::Aliased { format!("{host}-ib") } else { host.to_owned() }
    }
}

/// The test that the current thread runs.
#[derive(Debug, Clone)]
pub(crate) struct CurrentTest {
    /// The variants in which the scenario makes sense.
    applicable: Vec<Variant>,
    variants: &'static [Variant],
    versions: &'static [LdmsVersion],
}

thread_local! {
    static CURRENT_TEST: RefCell<CurrentTest> = RefCell::new(CurrentTest {
        applicable: Variant::ALL.into(),
        variants: &[],
        versions: &[],
    });
}

impl CurrentTest {
    pub(crate) fn get() -> CurrentTest {
        CURRENT_TEST.with_borrow(CurrentTest::clone)
    }

    /// Continues the test on the current thread.
    pub(crate) fn enter(&self) {
        CURRENT_TEST.set(self.clone());
    }
}

/// States the variant of the current test's worlds. Several variants take turns by seed, beginning at seed 0.
pub(crate) fn use_variants(variants: &'static [Variant]) {
    CURRENT_TEST.with_borrow_mut(|test| test.variants = variants);
}

/// States the LDMS version of the current test's worlds, unless they name their own. Several versions take turns by seed.
pub(crate) fn use_versions(versions: &'static [LdmsVersion]) {
    CURRENT_TEST.with_borrow_mut(|test| test.versions = versions);
}

/// Returns the stated version. Two forced variants swap 4.5 and the development branch, so that the long run meets both.
pub(super) fn choose_version(seed: u64) -> LdmsVersion {
    let versions = CurrentTest::get().versions;
    assert!(!versions.is_empty(), "begin this test with `use_versions`");
    let is_swapped = matches!(Variant::forced(), Some(Variant::Advertise | Variant::Sets));
    match versions[seed as usize % versions.len()] {
        LdmsVersion::V45 if is_swapped => LdmsVersion::Main,
        LdmsVersion::Main if is_swapped => LdmsVersion::V45,
        stated => stated,
    }
}

/// Returns whether this is a long run, in which scenarios try all their cases instead of a few.
pub(crate) fn is_exhaustive() -> bool {
    std::env::var_os(VARIANT).is_some()
}

/// Runs a scenario once in each of these variants.
pub(crate) fn in_each(variants: &[Variant], run: impl Fn()) {
    for variant in variants {
        println!("variant {variant:?}");
        CURRENT_TEST.with_borrow_mut(|test| test.applicable = vec![*variant]);
        run();
    }
}

/// States that the current scenario does not apply to some variants, and why.
pub(crate) fn not_in(excluded: &[Variant], _reason: &str) {
    CURRENT_TEST.with_borrow_mut(|test| test.applicable.retain(|variant| !excluded.contains(variant)));
}

/// States that the current scenario applies only to the clusters as it writes them, and why.
pub(crate) fn as_written(reason: &str) {
    not_in(&Variant::ALL[1..], reason);
}

/// Returns whether a group collects only managed samplers, and does not depend on the names of their producers.
fn can_advertise(cluster: &Cluster, relations: &Relations, group: &AggregatorGroup) -> bool {
    let is_sampler = |daemon: &Name| {
        let is_listed = cluster.samplers.values().any(|entry| entry.daemons.contains(daemon));
        is_listed && relations.group_of(daemon).is_none() && cluster.daemons[daemon].control_endpoint().is_some()
    };
    let updaters: BTreeSet<_> =
        group.producers.values().map(|each| &each.updaters).filter(|own| !own.is_empty()).collect();
    !group.producers.is_empty()
        && group.listeners.is_empty()
        && group.producers.values().all(|each| each.kind == ProducerKind::Active && is_sampler(&each.daemon))
        && updaters.len() <= 1
        && group.updaters.iter().all(|updater| updater.producers == [".*"])
        && group.stores.values().all(|policy| policy.producers.is_empty())
}

fn make_samplers_advertise(cluster: &mut Cluster, name: &Name) {
    let (listener, advertiser) = templates();
    let group = cluster.groups.get_mut(name).unwrap();
    let producers = std::mem::take(&mut group.producers);
    group.listeners.insert(listener.name.clone(), listener);
    let target = |aggregator: &Name| {
        let daemon = &cluster.daemons[aggregator];
        let endpoint = &daemon.endpoints[0];
        let (xprt, auth) = (endpoint.xprt.clone(), endpoint.auth.clone());
        AdvertiserTarget { host: daemon.host.clone(), port: endpoint.port, xprt, auth }
    };
    let targets: Vec<AdvertiserTarget> = group.aggregators.iter().map(target).collect();
    for entry in cluster.samplers.values_mut() {
        let own: Vec<_> = producers.values().filter(|producer| entry.daemons.contains(&producer.daemon)).collect();
        let Some(first) = own.first() else { continue };
        let daemons: BTreeSet<Name> = own.iter().map(|producer| producer.daemon.clone()).collect();
        entry.advertisers.push(Advertiser {
            names: String::new(),
            daemons: daemons.into_iter().collect(),
            targets: targets.clone(),
            reconnect: Some(first.reconnect.clone()),
            ..advertiser.clone()
        });
    }
}

/// Returns a listener and an advertiser with default settings.
fn templates() -> (ProducerListener, Advertiser) {
    let cluster = read(
        "daemons: [ { names: 'a,s', hosts: 'a,s', endpoints: [ { names: 'a-ep,s-ep', ports: 1, maestro_comm: true } ] } ]
aggregators: [ { daemons: a, prdcr_listen: [ { name: nodes, updaters: [ { interval: 1s } ] } ] } ]
samplers: [ { daemons: s, plugins: [ { name: meminfo, interval: 1s } ], advertise: [ { to: a-ep } ] } ]",
    );
    let listener = cluster.groups.values().flat_map(|group| group.listeners.values()).next().unwrap();
    (listener.clone(), cluster.samplers.values().flat_map(|entry| &entry.advertisers).next().unwrap().clone())
}
