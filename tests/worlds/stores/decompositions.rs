//! A storage policy is judged by the decomposition that its ldmsd has loaded, even if ldmsd does not show the result.

use maestro::ldmsd::Command;
use maestro::report::catalog::metric_sets::NotVerified;
use maestro::report::catalog::storage::{DecompositionChanged, DecompositionNoRows};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;

use super::rows_in;
use crate::harness::clusters::{read, with_store};
use crate::harness::problems::codes;
use crate::harness::scenarios::name;
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

const RIGHT: [(&str, &str); 1] = [("/rows.json", "metric_4")];
const MISTYPED: [(&str, &str); 1] = [("/rows.json", "metric_444")];

fn started_with(files: &[(&str, &str)]) -> World {
    let yaml = with_store("name: store_csv, config: { path: /data }", ", decomposition: /rows.json");
    let mut world = World::new(1, LdmsVersion::V45, read(&yaml));
    world.history.expected_findings = [DecompositionChanged::CODE].into();
    world.write_decompositions(files);
    world.start_maestro();
    world.run_for(40 * SECOND_US);
    world.skip_convergence_check();
    world
}

#[test]
fn corrected_file_ends_the_alarm_only_when_ldmsd_has_loaded_it() {
    use_variants(&[Variant::Peers]);
    let mut world = started_with(&MISTYPED);
    assert_eq!(codes(&world), [DecompositionNoRows::CODE.as_str()]);

    world.write_decompositions(&RIGHT);
    for _ in ["edited", "maestro restarted"] {
        assert_eq!(rows_in(&mut world, 40, "memory"), 0);
        assert_eq!(codes(&world), ["DECOMPOSITION_CHANGED", "DECOMPOSITION_NO_ROWS"]);
        assert_eq!(world.verdict().0, Verdict::Critical);
        world.start_maestro();
    }

    world.kill(&name("top"));
    world.restart(&name("top"));
    assert!(rows_in(&mut world, 40, "memory") > 0);
    assert!(codes(&world).is_empty());
}

#[test]
fn file_that_is_edited_in_advance_raises_no_alarm() {
    use_variants(&[Variant::Sets]);
    let mut world = started_with(&RIGHT);
    world.write_decompositions(&MISTYPED);
    assert_eq!(rows_in(&mut world, 40, "memory"), 6 * 40);
    assert_eq!(codes(&world), ["DECOMPOSITION_CHANGED"]);
    assert_eq!(world.verdict().0, Verdict::Ok);
}

#[test]
fn policy_that_maestro_has_not_seen_created_is_not_verified() {
    use_variants(&[Variant::Sets]);
    let mut world = started_with(&MISTYPED);
    world.stop_maestro();
    world.write_decompositions(&RIGHT);
    world.entries = Default::default();
    world.start_maestro();
    assert_eq!(rows_in(&mut world, 40, "memory"), 0);
    assert!(codes(&world).contains(&NotVerified::CODE.to_string()), "{:?}", codes(&world));
}

#[test]
fn policy_that_an_operator_has_re_created_is_not_verified() {
    use_variants(&[Variant::Aliased]);
    let mut world = started_with(&MISTYPED);
    world.write_decompositions(&RIGHT);
    let add = "strgp_add name=memory plugin=store container=all schema=meminfo decomposition=/rows.json";
    for line in ["strgp_stop name=memory", "strgp_del name=memory", add, "strgp_start name=memory"] {
        world.meddle(&name("top"), &Command::from_words(line.split(' ')).unwrap());
    }
    assert!(rows_in(&mut world, 40, "memory") > 0);
    assert_eq!((codes(&world), world.verdict().0), (vec![NotVerified::CODE.to_string()], Verdict::Ok));
}
