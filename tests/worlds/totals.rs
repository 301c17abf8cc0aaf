//! Compares the cost of all fixed seeds with the stored totals. No single world fails for its efficiency.

use maestro::simulation::testbed::golden;

use crate::harness::scenario_text::{from_text, to_text};
use crate::harness::seeds::has_fixed_seeds;
use crate::harness::totals::{LAST_TOTALS, Measure, Totals};
use crate::{busy, configuration, dry_run, failover, high_availability, reporting};

/// Every test that calls `run_random_worlds`. Their worlds run only once in a process.
const RANDOM_TESTS: &[fn()] = &[
    busy::moves::random_moves_in_a_busy_cluster_keep_the_loss_table,
    busy::slow_daemons::random_slow_aggregators_are_started_and_replaced_without_overload,
    busy::starts::random_starts_beside_a_healthy_cluster_do_no_harm,
    configuration::generated_files::daemons_start_from_files_in_the_state_that_maestro_wants,
    configuration::initial_states::daemons_of_the_development_branch_converge,
    configuration::initial_states::daemons_of_4_5_converge,
    configuration::initial_states::daemons_of_4_4_converge,
    configuration::initial_states::daemons_configured_only_by_maestro_converge_completely,
    dry_run::diff::combined_changes_lose_what_is_predicted,
    dry_run::plan::producers_of_a_failed_aggregator_move_as_predicted,
    dry_run::takeover::takeover_of_two_levels_is_predicted,
    dry_run::takeover::takeover_with_any_settings_is_predicted,
    failover::blocked_paths::rows_resume_during_random_cuts_of_the_data_network,
    failover::hangs::random_worlds_with_unresponsive_hosts_converge_with_bounded_loss,
    failover::intervals::exactly_once::drains_failures_and_returns_cost_what_the_manual_promises,
    failover::intervals::random::two_faults_cost_no_more_than_the_manual_promises,
    failover::random_faults::random_worlds_converge_without_loss,
    failover::random_faults::random_worlds_balanced_by_sets_converge_with_one_owner_per_set,
    failover::restarts::random_worlds_with_restarting_levels_converge,
    failover::standby::random_worlds_with_standbys_converge_without_loss,
    high_availability::random_faults::random_worlds_with_three_instances_converge_without_loss,
    reporting::loads::result_of_a_load_agrees_with_the_rows_of_a_small_cluster,
    reporting::loads::result_of_a_load_agrees_with_the_rows_of_20000_sets,
    reporting::status::uncollected_producers_are_reported_and_no_others,
    reporting::truth::status_agrees_with_the_stored_rows,
    reporting::truth::steady_losses::steady_losses_are_reported_as_the_rows_show_them,
];

#[test]
fn fixed_seeds_cost_what_is_stored() {
    assert!(has_fixed_seeds(), "the totals hold only for the fixed seeds and variants: add `-- --skip totals`");
    let mut totals = Totals::default();
    for test in RANDOM_TESTS {
        // A test states its variants for its thread.
        let thread = std::thread::spawn(|| {
            test();
            LAST_TOTALS.take().unwrap()
        });
        totals += thread.join().unwrap_or_else(|_| panic!("a random test fails"));
    }
    println!("{}", to_text(&totals));
    let stored = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/worlds/totals.txt"));
    if std::env::var_os("GOLDEN").is_some() || !totals.deviations(&from_text(&stored.unwrap())).is_empty() {
        golden::compare("worlds/totals.txt", &to_text(&totals));
    }
}

#[test]
fn each_total_may_deviate_by_five_percent() {
    let stored = from_text("{ lost: 100, doubled: 100, stops: 100, commands: 100 }");
    let totals: Totals = from_text("{ lost: 105, doubled: 106, stops: 95, commands: 94 }");
    assert_eq!(totals.deviations(&stored), [Measure::Doubled, Measure::Commands]);
}
