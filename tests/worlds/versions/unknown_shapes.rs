//! A response of an unknown shape means "unknown". It causes no alarm about lost data, no move and no deletion.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use maestro::ldmsd::status::parse;
use maestro::report::Severity;
use maestro::report::catalog::ldms_versions::StateUnreadable;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;
use maestro::simulation::testbed::recordings::{self, EACH};
use serde_json::{Value, json};

use crate::harness::clusters::{TREE, edited, read};
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::{converged, name, running_world};
use crate::harness::seeds::{Dice, run_seeds};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{Rewording, SECOND_US, World};

#[derive(Debug, Clone, Copy)]
enum Change {
    Rename,
    Remove,
    Nest,
}

#[derive(Debug, Clone)]
struct ChangedField {
    query: String,
    path: Vec<String>,
    change: Change,
}

impl Change {
    /// Changes the field at `path`. Returns whether the response has it.
    fn apply(self, value: &mut Value, path: &[String]) -> bool {
        match (self, value, path) {
            (Change::Nest, value, []) => *value = json!({ "value": value.take() }),
            (_, _, []) => return false,
            (Change::Rename | Change::Remove, Value::Object(fields), [key]) if key != EACH => {
                let Some(field) = fields.shift_remove(key) else { return false };
                fields.extend(matches!(self, Change::Rename).then(|| (format!("new_{key}"), field)));
            }
            (_, value, [step, rest @ ..]) => {
                let children: Vec<&mut Value> = match value {
                    Value::Array(items) if step == EACH => items.iter_mut().collect(),
                    Value::Object(fields) if step == EACH => fields.values_mut().collect(),
                    other => other.get_mut(step).into_iter().collect(),
                };
                return children.into_iter().filter_map(|child| self.apply(child, rest).then_some(())).count() > 0;
            }
        }
        true
    }
}

impl ChangedField {
    fn rewording(self) -> Rewording {
        Arc::new(move |query, text| {
            if query == self.query
                && let Ok(mut response) = parse::<Value>(text)
                && self.change.apply(&mut response, &self.path)
            {
                *text = response.to_string();
            }
        })
    }
}

/// Returns the tree with every kind of object that maestro reads.
fn site() -> String {
    edited(
        TREE,
        &[
            ("offset: 400ms } ] } ]", "offset: 400ms, sets: [ { regex: 'meminfo|loadavg', field: schema } ] } ] } ]"),
            ("{ daemons: top, peers", "{ daemons: top, subscribe: [ { stream: jobs, regex: '.*' } ], peers"),
            ("schema: meminfo }\n", "schema: meminfo, flush: 5s, producers: [ { regex: agg } ] }\n"),
        ],
    )
}

fn reword_all(world: &mut World, rewording: &Rewording) {
    world.rewordings = world.cluster.daemons.keys().map(|daemon| (daemon.clone(), Arc::clone(rewording))).collect();
}

/// Returns the different responses that maestro gets from the simulated site, by query.
fn simulated_responses(version: LdmsVersion) -> Vec<(String, Value)> {
    let texts = Arc::new(Mutex::new(BTreeSet::new()));
    for variant in [Variant::Advertise, Variant::Sets] {
        let (mut world, texts) = (World::in_variant(0, version, variant, read(&site())), Arc::clone(&texts));
        let record: Rewording =
            Arc::new(move |query, text| _ = texts.lock().unwrap().insert((query.to_owned(), text.clone())));
        reword_all(&mut world, &record);
        converged(world, 90 * SECOND_US).skip_convergence_check();
    }
    texts.lock().unwrap().iter().filter_map(|(query, text)| Some((query.clone(), parse(text).ok()?))).collect()
}

/// Returns each change of each field of the recorded responses and of the directory. A field that the simulator lacks is
/// left out, because all other tests run without it.
fn changed_fields(version: LdmsVersion) -> Vec<ChangedField> {
    let simulated = simulated_responses(version);
    let recorded = recordings::responses(&recordings::of_line("responses", version));
    let recorded = recorded.iter().map(|line| (line.query.split(' ').next().unwrap(), &line.response));
    let directories = simulated.iter().filter(|(query, _)| query == "dir").map(|(_, response)| ("dir", response));
    let fields: BTreeSet<(&str, Vec<&str>)> = recorded
        .chain(directories)
        .flat_map(|(query, response)| recordings::fields(response).into_keys().map(move |path| (query, path)))
        .collect();
    let mut cases = Vec::new();
    for (query, path) in fields {
        let path: Vec<String> = path.into_iter().map(str::to_owned).collect();
        for change in [Change::Rename, Change::Remove, Change::Nest] {
            if simulated.iter().any(|(other, response)| other == query && change.apply(&mut response.clone(), &path)) {
                cases.push(ChangedField { query: query.to_owned(), path: path.clone(), change });
            }
        }
    }
    cases
}

fn assert_every_change_is_harmless(version: LdmsVersion) {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    let cases = changed_fields(version);
    assert!(cases.len() > 300, "{}", cases.len());
    run_seeds(&Vec::from_iter(0..cases.len() as u64), |seed| harm_of(&cases[seed as usize], version, seed));
}

/// Changes the field on a healthy cluster, first under a running maestro and then under a restarted one.
fn harm_of(case: &ChangedField, version: LdmsVersion, seed: u64) -> Vec<String> {
    let mut world = converged(World::new(seed, version, read(&site())), 20 * SECOND_US);
    world.skip_convergence_check();
    world.history.expected_findings = vec![StateUnreadable::CODE];
    reword_all(&mut world, &case.clone().rewording());
    let spared = Dice::new(seed).pick(&["", "", "agg-2 agg-3", "agg-1"]);
    world.rewordings.retain(|daemon, _| !spared.contains(daemon.as_str()));

    let (begin_us, mut harm) = (world.now_us(), BTreeSet::new());
    // Some decisions wait for a minute after the start.
    for second in (0..110).step_by(5) {
        if second == 35 {
            world.stop_maestro();
            world.start_maestro();
        }
        world.run_for(5 * SECOND_US);
        let conditions = world.joined_status().assessment.conditions;
        harm.extend(
            conditions.iter().filter(|each| each.severity == Severity::Critical).map(|each| each.code.to_string()),
        );
    }
    harm.extend(world.sent_since(begin_us).into_iter().filter(|sent| !is_repetition(sent)).take(3));
    harm.extend(world.lost_samples(begin_us).into_iter().take(1));
    harm.into_iter().map(|harm| format!("{case:?} in {:?}: {harm}", world.variant)).collect()
}

/// Returns whether a restarted maestro sends this command to any daemon, because no response shows its effect.
fn is_repetition(sent: &str) -> bool {
    ["stream_enable", "prdcr_subscribe"].iter().any(|verb| sent.contains(verb))
}

#[test]
fn no_changed_field_does_harm_on_4_4() {
    assert_every_change_is_harmless(LdmsVersion::V44);
}

#[test]
fn no_changed_field_does_harm_on_4_5() {
    assert_every_change_is_harmless(LdmsVersion::V45);
}

#[test]
fn no_changed_field_does_harm_on_the_development_branch() {
    assert_every_change_is_harmless(LdmsVersion::Main);
}

#[test]
fn status_names_what_it_cannot_read_until_it_can() {
    use_variants(&[Variant::Peers]);
    for (query, daemon, verdict) in [
        ("prdcr_status", "agg-1", Verdict::Warning),
        ("strgp_status", "top", Verdict::Warning),
        ("plugn_status", "node-1", Verdict::Warning),
        ("dir", "node-1", Verdict::Warning),
        ("prdcr_set_status", "top", Verdict::Warning),
        ("store_time_stats", "top", Verdict::Ok),
    ] {
        let mut world = running_world(LdmsVersion::Main, TREE);
        world.history.expected_findings = vec![StateUnreadable::CODE];
        let rewording = ChangedField { query: query.to_owned(), path: Vec::new(), change: Change::Nest }.rewording();
        world.rewordings.insert(name(daemon), rewording);
        world.stop_maestro();
        world.start_maestro();
        world.run_for(60 * SECOND_US);
        assert_eq!(problems(&world), [problem(StateUnreadable::CODE, query, daemon)]);
        assert_eq!(world.verdict().0, verdict, "{query}");

        world.rewordings.clear();
        world.run_for(60 * SECOND_US);
        assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok), "{query}");
        world.assert_converges();
    }
}

#[test]
fn unreadable_aggregator_that_dies_is_replaced() {
    use_variants(&[Variant::Peers]);
    let mut world = running_world(LdmsVersion::V45, TREE);
    world.history.expected_findings = vec![StateUnreadable::CODE];
    let field = ChangedField { query: "prdcr_status".to_owned(), path: Vec::new(), change: Change::Nest };
    world.rewordings.insert(name("agg-1"), field.rewording());
    world.stop_maestro();
    world.start_maestro();
    world.run_for(60 * SECOND_US);

    world.kill(&name("agg-1"));
    world.run_for(30 * SECOND_US);

    world.assert_spread("agg-[1-3]", &[6; 2]);
    world.skip_convergence_check();
}
