//! A `flex` decomposition that lacks the digest of a metric set is reported, even if ldmsd does not show it.

use std::collections::BTreeSet;

use maestro::controller::{Decomposition, Decompositions, Event};
use maestro::report::catalog::storage::DecompositionNoRows;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::with_store;
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::running_world;
use crate::harness::world::SECOND_US;

/// The digest of a simulated set is its number of metrics.
const MEMINFO_DIGEST: u64 = 57;

fn listing(digest: u64) -> Event {
    Event::DecompositionsRead(Decompositions::from([(
        "/rows.json".to_owned(),
        Decomposition::ByDigest { needs: [(digest, BTreeSet::new())].into(), has_fallback: false },
    )]))
}

#[test]
fn set_whose_digest_is_not_listed_is_critical() {
    let yaml = with_store("name: store_csv, config: { path: /data }", ", decomposition: /rows.json");
    let mut world = running_world(LdmsVersion::V45, &yaml);
    world.deliver_event(listing(MEMINFO_DIGEST + 1));
    world.run_for(30 * SECOND_US);
    assert_eq!(problems(&world), [problem(DecompositionNoRows::CODE, "memory on top", "node-[1-6]")]);
    assert_eq!(world.verdict().0, Verdict::Critical);

    world.deliver_event(listing(MEMINFO_DIGEST));
    world.run_for(30 * SECOND_US);
    assert_eq!(problems(&world), []);
    world.skip_convergence_check();
}
