//! `plan`: shows what would move if aggregators were drained or lost, or if another configuration were loaded.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;
use std::process::ExitCode;

use anyhow::bail;
use clap::Args;

use super::Selection;
use super::printing::{json, print};
use crate::cli;
use crate::cli::output::errln;
use crate::cli::selection::name_query::query_by_names;
use crate::config::model::{Cluster, find_daemons};
use crate::dry_run::{
    AggregatorForecast, Collected, Forecast, Move, MoveLosses, MoveReason, Scenario, State, configured,
};
use crate::placement::PlacementInput;
use crate::report::status::Node;
use crate::util::printable::printable_lines;
use crate::util::words::pluralize;
use crate::util::{Name, NameSet, hostlist};

/// The exit status if something would move.
const EXIT_WOULD_MOVE: u8 = 2;

/// The arguments of `maestro_ctrl plan`.
#[derive(Debug, Clone, Args)]
pub struct PlanArguments {
    /// Assume that these aggregators are drained (a name or a hostlist)
    #[arg(long, value_name = "AGGREGATOR")]
    drain: Vec<String>,

    /// Assume that these aggregators have failed (a name or a hostlist)
    #[arg(long, alias = "lost", value_name = "AGGREGATOR")]
    down: Vec<String>,

    /// Print JSON
    #[arg(long)]
    json: bool,
}

/// Shows which producers would move, from where to where, and why. Nothing is changed. The exit status is 0 if no
/// producer would move, and 2 if one would move or would have no aggregator. Groups without a plan are left out.
///
/// # Errors
/// No maestro responds, no group has a plan yet, the YAML file is invalid, or an aggregator is unknown.
pub async fn plan(selection: &Selection, yaml: Option<&Path>, arguments: &PlanArguments) -> anyhow::Result<ExitCode> {
    let cluster = yaml.map(cli::read_cluster).transpose()?;
    let now: BTreeMap<Name, PlacementInput> = selection.finder().query("/placement").await?;
    if now.is_empty() {
        bail!("maestro reports no aggregator groups, so there is nothing to plan. Check `maestro_ctrl status`");
    }
    let waiting = now.values().filter(|situation| !situation.is_placed).flat_map(|situation| &situation.candidates);
    let waiting: BTreeSet<Name> = waiting.map(|each| each.name.clone()).collect();
    let mut groups: BTreeMap<Name, Scenario> = match &cluster {
        Some(cluster) => configured(&now, cluster),
        None => now.into_iter().map(|(name, situation)| (name, situation.into())).collect(),
    };
    let candidates = groups.values().flat_map(|group| &group.situation.candidates);
    let known: BTreeSet<Name> = candidates.map(|each| each.name.clone()).collect();
    let drained = aggregators_among(find(selection, cluster.as_ref(), &arguments.drain).await?, &known)?;
    let lost = aggregators_among(find(selection, cluster.as_ref(), &arguments.down).await?, &known)?;
    for aggregator in &drained {
        groups.values_mut().for_each(|group| group.drain(aggregator));
    }
    groups.values_mut().for_each(|group| group.lost.extend(lost.iter().cloned()));
    let is_waiting = |group: &Scenario| group.situation.candidates.iter().any(|each| waiting.contains(&each.name));
    let (unplanned, planned): (BTreeMap<_, _>, BTreeMap<_, _>) =
        groups.into_iter().partition(|(_, group)| is_waiting(group));
    for name in unplanned.keys() {
        let reason = "maestro has just started, or no aggregator of the group has been up since the start";
        errln!("skipping group {name}, whose producers are not assigned yet: {reason}");
    }
    if planned.is_empty() {
        bail!("maestro has not assigned the producers of any group yet. Try again when the aggregators are up");
    }
    let forecasts: BTreeMap<Name, Forecast> =
        planned.iter().map(|(name, group)| (name.clone(), group.forecast())).collect();
    if arguments.json {
        print(&json(&forecasts)?)?;
    } else {
        print(&printable_lines(&PlanText(&forecasts).to_string()))?;
    }
    let has_no_effect = |forecast: &Forecast| forecast.moving() == 0 && forecast.uncollected.is_empty();
    Ok(if forecasts.values().all(has_no_effect) { ExitCode::SUCCESS } else { ExitCode::from(EXIT_WOULD_MOVE) })
}

/// Formats the forecasts of all groups. Producers without an aggregator come first, and groups with moves last.
pub(super) struct PlanText<'a>(pub(super) &'a BTreeMap<Name, Forecast>);

impl fmt::Display for PlanText<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, forecast) in self.0.iter().filter(|(_, forecast)| !forecast.uncollected.is_empty()) {
            let producers = pluralize(forecast.uncollected.len(), "producer");
            let names = forecast.uncollected.excerpt();
            writeln!(f, "NOT COLLECTED: {producers} ({names}), because group {name} would have no aggregator left")?;
        }
        for forecast in self.0.values().filter(|forecast| !forecast.unstored.is_empty()) {
            writeln!(f, "NOT STORED: {}", describe_unstored(&forecast.unstored))?;
        }
        let (unchanged, moving): (Vec<_>, Vec<_>) = self.0.iter().partition(|(_, forecast)| is_unchanged(forecast));
        for (name, forecast) in unchanged {
            writeln!(f, "{name}: {}", Summary(forecast))?;
        }
        moving.into_iter().try_for_each(|(name, forecast)| write_group(f, name, forecast))
    }
}

/// Describes the producers of [`Forecast::unstored`].
pub(super) fn describe_unstored(producers: &NameSet) -> String {
    format!(
        "rows of {} ({}) are lost after the move, because no store selects their metric sets on the new aggregator",
        pluralize(producers.len(), "producer"),
        producers.excerpt()
    )
}

fn is_unchanged(forecast: &Forecast) -> bool {
    forecast.moves.is_empty() && forecast.uncollected.is_empty() && forecast.dropped.is_empty()
}

fn write_group(f: &mut fmt::Formatter<'_>, name: &Name, forecast: &Forecast) -> fmt::Result {
    writeln!(f, "{name}:")?;
    write_aggregators(f, forecast)?;
    let mut by_reason: Vec<(String, Vec<&Move>)> = Vec::new();
    for moved in &forecast.moves {
        let reason = describe_move_reason(moved, forecast);
        match by_reason.iter_mut().find(|(known, _)| *known == reason) {
            Some((_, moves)) => moves.push(moved),
            None => by_reason.push((reason, vec![moved])),
        }
    }
    for (reason, moves) in by_reason {
        writeln!(f, "  {reason}:")?;
        for Move { from, to, producers, .. } in moves {
            let from = from.as_ref().map_or_default(|from| format!("{from} → "));
            writeln!(f, "    {from}{to}: {} ({})", producers.len(), producers.excerpt())?;
        }
    }
    if !forecast.dropped.is_empty() {
        writeln!(f, "  producers removed from the group: {} ({})", forecast.dropped.len(), forecast.dropped.excerpt())?;
    }
    writeln!(f, "  {}", Summary(forecast))
}

/// Writes a table of the load on each aggregator. Aggregators with identical values share a row.
fn write_aggregators(f: &mut fmt::Formatter<'_>, forecast: &Forecast) -> fmt::Result {
    let load = |load: Collected| if forecast.is_weighed { load.weight.to_string() } else { load.producers.to_string() };
    let mut rows: Vec<([String; 3], Vec<&Name>)> = Vec::new();
    for AggregatorForecast { name, state, before, after } in &forecast.aggregators {
        let row = [load(*before), load(*after), state_remark(*state, *after).to_owned()];
        match rows.iter_mut().find(|(known, _)| *known == row) {
            Some((_, names)) => names.push(name),
            None => rows.push((row, vec![name])),
        }
    }
    let rows = rows.into_iter().map(|(row, names)| (hostlist::fold(&names), row));
    let titles = ["now", "after", ""].map(str::to_owned);
    let rows: Vec<(String, [String; 3])> = std::iter::once((String::new(), titles)).chain(rows).collect();
    let names = rows.iter().map(|(names, _)| names.chars().count()).max().unwrap_or(0);
    let width = |column: usize| rows.iter().map(|(_, row)| row[column].len()).max().unwrap_or(0);
    let before = width(0);
    let after = width(1);
    for (name, [now, then, remark]) in &rows {
        let line = format!("  {name:names$}  {now:>before$}  {then:>after$}  {remark}");
        writeln!(f, "{}", line.trim_end())?;
    }
    Ok(())
}

fn state_remark(state: State, after: Collected) -> &'static str {
    match state {
        State::Up => "",
        State::Returning => "recovered; its producers return in a few seconds",
        State::New => "new; assumed to be up",
        State::Drained if after.producers > 0 => "drained, but no other aggregator can take over",
        State::Drained => "drained",
        State::Paused => "paused, so it neither takes nor hands over producers",
        State::Down => "down",
        State::Gone => "removed from the group",
    }
}

fn describe_move_reason(moved: &Move, forecast: &Forecast) -> String {
    let from = moved.from.as_ref().map_or("", Name::as_str);
    let loss = if moved.producers.iter().any(|producer| forecast.unstored.contains(producer)) {
        " (rows are lost)".to_owned()
    } else {
        forecast.losses.map_or_default(|losses| format!(" ({})", describe_loss(moved.why, losses)))
    };
    match moved.why {
        MoveReason::Down => format!("failover from {from}, which is down{loss}"),
        MoveReason::Drained => format!("handover from {from}, which is drained{loss}"),
        MoveReason::Gone => format!("{from} is removed from the group"),
        MoveReason::Home => format!("return to the preferred aggregator{loss}"),
        MoveReason::Balance => format!("rebalancing{loss}"),
        MoveReason::New => "producers that have no aggregator yet".to_owned(),
    }
}

fn describe_loss(why: MoveReason, losses: MoveLosses) -> String {
    let samples = |count: u64| pluralize(usize::try_from(count).unwrap_or(usize::MAX), "sample");
    match (why, losses) {
        (MoveReason::Down, MoveLosses { crash: 0, hang: hang @ 1.., .. }) => {
            format!("a crash loses no samples, a hang up to {hang} per metric set")
        }
        (MoveReason::Down, MoveLosses { crash: crash @ 1.., hang, .. }) => {
            format!("a crash loses up to {} per metric set, a hang up to {hang}", samples(crash))
        }
        (_, MoveLosses { handover, buffered: 1.., .. }) => {
            format!("each metric set with `set_array_card` can lose up to {}", samples(handover))
        }
        (_, MoveLosses { handover: count @ 1.., .. }) => format!("each metric set loses about {}", samples(count)),
        _ => "no samples are lost".to_owned(),
    }
}

/// Formats the number of producers that would move, and the quality of the resulting placement.
struct Summary<'a>(&'a Forecast);

impl fmt::Display for Summary<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Forecast { producers, uncollected, above_best_percent, .. } = self.0;
        write!(f, "{} of {} would move", self.0.moving(), pluralize(*producers, "producer"))?;
        match uncollected.len() {
            0 => write!(f, "; the highest aggregator load would be {above_best_percent}% above the optimum"),
            count => write!(f, "; {count} would not be collected"),
        }
    }
}

/// Returns the daemons that hostlists name, each with its host. Without `cluster`, the running maestro looks them up.
async fn find(
    selection: &Selection,
    cluster: Option<&Cluster>,
    hostlists: &[String],
) -> anyhow::Result<BTreeMap<Name, String>> {
    if hostlists.is_empty() {
        return Ok(BTreeMap::new());
    }
    if let Some(cluster) = cluster {
        let daemons = find_daemons(cluster, hostlists)?;
        return Ok(daemons.into_iter().map(|daemon| (daemon.name.clone(), daemon.host.clone())).collect());
    }
    let nodes: Vec<Node> = query_by_names(&selection.finder(), "/nodes?", hostlists).await?;
    Ok(nodes.into_iter().map(|node| (node.name, node.host)).collect())
}

/// Returns the `known` aggregators among the `hosts` of some daemons. A host name also finds the samplers of that host.
///
/// # Errors
/// A daemon is no aggregator, and shares its host with none.
fn aggregators_among(hosts: BTreeMap<Name, String>, known: &BTreeSet<Name>) -> anyhow::Result<BTreeSet<Name>> {
    let (aggregators, others): (BTreeMap<_, _>, BTreeMap<_, _>) =
        hosts.into_iter().partition(|(name, _)| known.contains(name));
    if let Some((name, _)) = others.iter().find(|(_, host)| !aggregators.values().any(|other| other == *host)) {
        bail!("`{name}` is not an aggregator. The aggregators are {}", hostlist::fold(known));
    }
    Ok(aggregators.into_keys().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dry_run::Scenario;
    use crate::placement::{Candidate, PlacementInput, Reach, Unit, Weight};
    use crate::simulation::testbed::golden;

    /// Returns a group whose aggregators have four producers each.
    fn group(aggregators: u16) -> Scenario {
        let candidate = |number| Candidate {
            is_up: true,
            is_schedulable: true,
            ..Candidate::named(&Name::from(format!("a-{number}")))
        };
        let unit = |number| Unit { weight: Weight::unit(), home: Some(number), owner: Some(number), standby: None };
        Scenario::from(PlacementInput {
            candidates: (1..=aggregators).map(candidate).collect(),
            producers: (1..=4 * aggregators).map(|number| Name::from(format!("node-{number}"))).collect(),
            units: (0..4 * aggregators).map(|number| unit(number / 4)).collect(),
            is_placed: true,
            pace: Some(crate::config::model::Pace {
                interval_us: 1_000_000,
                has_downstream: true,
                buffered_samples: 0,
            }),
            ..PlacementInput::default()
        })
    }

    fn text(groups: &[(&str, &Scenario)]) -> String {
        PlanText(&groups.iter().map(|(name, group)| (Name::from(*name), group.forecast())).collect()).to_string()
    }

    #[test]
    fn producers_that_advertise_themselves_move_too() {
        let mut group = group(2);
        for (name, aggregators) in [("host-1:411", &[0, 1][..]), ("host-2:411", &[1])] {
            let targets: BTreeSet<u16> = aggregators.iter().copied().collect();
            let situation = &mut group.situation;
            situation.producers.push(name.into());
            situation.units.push(Unit { weight: Weight::unit(), home: Some(1), owner: Some(1), standby: None });
            situation.advertised.insert(name.into(), Reach::new(targets.clone(), targets));
        }
        group.drain(&Name::from("a-2"));
        golden::compare("ctrl/plan-advertised.txt", &text(&[("a-[1-2]", &group)]));
    }

    #[test]
    fn uncollected_producers_come_first() {
        let healthy = group(2);
        let mut lost = group(1);
        lost.lost.insert(Name::from("a-1"));
        golden::compare("ctrl/plan-uncollected.txt", &text(&[("a", &healthy), ("b", &lost)]));
    }

    #[test]
    fn only_the_aggregator_of_a_host_is_planned_for() {
        let known = ["a-1", "a-2", "top"].map(Name::from).into();
        let found = |sampler_host: &str| [("a-1".into(), "h".into()), ("s".into(), sampler_host.into())].into();
        assert_eq!(aggregators_among(found("h"), &known).unwrap(), ["a-1".into()].into());
        let error = aggregators_among(found("other"), &known).unwrap_err();
        assert_eq!(error.to_string(), "`s` is not an aggregator. The aggregators are a-[1-2],top");
    }
}
