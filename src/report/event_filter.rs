//! Filters events by time, by code, or by the daemons, producers and hosts that an operator names.

use std::cell::LazyCell;
use std::collections::HashSet;
use std::iter::successors;
use std::time::Duration;

use super::catalog::{condition_codes, event_codes};
use super::code::Code;
use super::incidents;
use super::logged_event::{LoggedEvent, now_ms};
use super::way::{Problem, Way};
use crate::config::model::{Cluster, UnknownNames, find_daemons_or};
use crate::config::model::{Relations, Routes, parse_share_name};
use crate::util::time::millis;
use crate::util::{Name, NameSet, excerpt};

impl Code {
    /// Returns the code in the catalog that an operator has typed, in upper or lower case.
    ///
    /// # Errors
    /// The catalog has no such code. The message suggests the most similar code.
    pub(crate) fn lookup(word: &str) -> Result<Code, String> {
        let typed_code = Code::from(word.trim().to_ascii_uppercase());
        let mut known = condition_codes();
        known.extend(event_codes());
        if known.contains(&typed_code) {
            return Ok(typed_code);
        }
        // Unlike an edit distance, shared letter pairs also find the code for an abbreviation such as AGG_DOWN.
        let typed_code = excerpt(typed_code.as_str());
        let scored = known.iter().map(|code| (strsim::sorensen_dice(&typed_code, code.as_str()), code));
        let nearest = scored.filter(|(score, _)| *score > 0.0).max_by(|one, other| one.0.total_cmp(&other.0));
        let hint = nearest.map_or_default(|(_, code)| format!(" (did you mean `{code}`?)"));
        Err(format!("unknown code `{}`{hint}", excerpt(word)))
    }
}

impl LoggedEvent {
    /// Returns whether the event has one of these codes. An empty list selects every event.
    pub(crate) fn matches_codes(&self, codes: &[Code]) -> bool {
        codes.is_empty() || codes.contains(&self.code)
    }

    /// Returns the daemons and producers in the fields of the event.
    fn listed_names(&self) -> impl Iterator<Item = &Name> {
        let samplers = self.gap.iter().flat_map(|gap| &gap.samplers);
        let moves =
            self.moves.iter().flat_map(|moving| [&moving.from, &moving.to].into_iter().chain(&moving.producers));
        self.daemons.iter().chain(&self.uncollected).chain(samplers).chain(moves)
    }
}

/// Selects the events about certain daemons.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventFilter {
    /// The daemons and their producers.
    pub names: NameSet,
    /// The aggregators that may collect from the daemons.
    collectors: Way,
    /// The aggregators of the later levels. The log does not say through which of them a daemon's samples went.
    downstream: Way,
}

impl EventFilter {
    /// Creates a filter for the daemons that the hostlists match. A hostlist may name daemons, producers or hosts,
    /// and retired daemons that an event of the `record` lists.
    ///
    /// # Errors
    /// [`UnknownNames`]
    pub fn of<S: AsRef<str>>(
        cluster: &Cluster,
        hostlists: &[S],
        record: &[LoggedEvent],
    ) -> Result<EventFilter, UnknownNames> {
        let mut names = NameSet::default();
        let listed = LazyCell::new(|| {
            HashSet::<&str>::from_iter(record.iter().flat_map(LoggedEvent::listed_names).map(Name::as_str))
        });
        let daemons = find_daemons_or(
            cluster,
            hostlists,
            |_| false,
            |name| {
                let is_retired = listed.contains(name);
                names.extend(is_retired.then(|| Name::from(name)));
                is_retired
            },
        )?;
        let relations = Relations::of(cluster);
        let routes = Routes::of(cluster, &relations);
        let passages: HashSet<_> = daemons.iter().map(|daemon| routes.passage_of(&daemon.name)).collect();
        for daemon in daemons {
            names.insert(daemon.name.clone());
            for endpoint in &daemon.endpoints {
                names.insert(endpoint.name.clone());
                // Without a running maestro, this is the likely name of the daemon's advertised producer.
                names.insert(Name::from(format!("{}:{}", daemon.host_of(endpoint), endpoint.port)));
            }
        }
        let producers = cluster.groups.values().flat_map(|group| group.producers.values());
        let own: Vec<&Name> =
            producers.filter(|producer| names.contains(&producer.daemon)).map(|producer| &producer.name).collect();
        names.extend(own.into_iter().cloned());
        let above = |daemons: &NameSet| {
            let mut groups: NameSet =
                daemons.iter().flat_map(|daemon| relations.groups_above(daemon)).cloned().collect();
            groups.retain(|group| passages.iter().any(|passage| passage.has(group)));
            let members =
                groups.iter().filter_map(|name| cluster.groups.get(name)).flat_map(|group| &group.aggregators);
            Way { aggregators: members.cloned().collect(), groups }
        };
        let collectors = above(&names);
        let levels = successors(Some(above(&collectors.aggregators)), |level| Some(above(&level.aggregators)));
        let mut downstream = Way::default();
        // The limit ends the iteration if groups collect from each other in a cycle.
        for mut level in levels.take(cluster.groups.len()) {
            downstream.aggregators.append(&mut level.aggregators);
            downstream.groups.append(&mut level.groups);
        }
        Ok(EventFilter { names, collectors, downstream })
    }

    /// Returns whether an event is about any of the selected daemons, or about the path of a selected sampler.
    pub fn concerns(&self, event: &LoggedEvent) -> bool {
        event.listed_names().any(|name| self.contains(name))
            || self.is_incident_on_path(event)
            // Some events have only their log message.
            || event.text.split_whitespace().any(|word| {
                self.contains(&Name::from(word.trim_matches([',', ';', ':', '.', '(', ')'])))
            })
    }

    /// An event that lists its victims, with a counted loss or a failover on the first level, concerns only those.
    fn is_incident_on_path(&self, event: &LoggedEvent) -> bool {
        let LoggedEvent { code, daemons, object, .. } = event;
        let is_on = |way: &Way| way.is_obstructed_by(Problem { code, daemons, object });
        let is_problem = event.is_loss_unknown || (event.is_warning && event.gap.is_none());
        is_problem && (is_on(&self.downstream) || (is_on(&self.collectors) && event.moves.is_empty()))
    }

    /// Returns whether a name is selected, or is that of a share (one part of a split producer) of a selected producer.
    fn contains(&self, name: &Name) -> bool {
        self.names.contains(name) || parse_share_name(name).is_some_and(|(whole, _)| self.names.contains(&whole))
    }
}

/// Returns the events of a `record` that are at most `ago` old. With a filter, returns those that concern its daemons, and
/// the starts and ends of their incidents in that time.
pub fn select(mut record: Vec<LoggedEvent>, ago: Duration, filter: Option<&EventFilter>) -> Vec<LoggedEvent> {
    let Some(filter) = filter else {
        record.retain(is_within(ago));
        return record;
    };
    let period_ms = now_ms().saturating_sub(millis(ago))..u64::MAX;
    incidents::overlapping(&record, |event| filter.concerns(event), &filter.names, &period_ms)
}

pub(super) fn is_within(ago: Duration) -> impl Fn(&LoggedEvent) -> bool {
    let from_ms = now_ms().saturating_sub(millis(ago));
    move |event| event.at_ms >= from_ms
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse;
    use crate::report::Moving;

    fn cluster() -> Cluster {
        let yaml = include_str!("../../tests/fixtures/programs/cluster.yaml").replace("NETWORK", "10.0.0");
        parse::parse_valid(&yaml)
    }

    fn one(name: &str) -> NameSet {
        NameSet::from_iter([Name::from(name)])
    }

    #[test]
    fn codes_are_found_in_any_case() {
        assert_eq!(Code::lookup("sampler_Down").unwrap().as_str(), "SAMPLER_DOWN");
        for code in event_codes() {
            assert_eq!(Code::lookup(code.as_str()), Ok(code));
        }
    }

    #[test]
    fn unknown_code_gets_the_nearest_code_as_a_hint() {
        for (word, hint) in [("SAMPLER_DOWM", "SAMPLER_DOWN"), ("agg_down", "AGGREGATOR_DOWN")] {
            let error = Code::lookup(word).unwrap_err();
            assert!(error.contains(word) && error.contains(hint), "{error}");
        }
        assert!(Code::lookup("").is_err());
    }

    #[test]
    fn daemon_is_found_by_each_of_its_names() {
        let down = LoggedEvent { daemons: one("sampler-4"), ..LoggedEvent::from_text(true, "it is down".into()) };
        let moving = Moving { from: "agg-2".into(), to: "agg-1".into(), producers: one("sampler-4-ep~2") };
        let moved = LoggedEvent { moves: vec![moving], ..LoggedEvent::from_text(false, "it moves".into()) };
        let logged = LoggedEvent::from_text(false, "sampler-4: started again".into());
        for name in ["sampler-4", "sampler-4-ep", "10.0.0.4", "sampler-[3-5]"] {
            let filter = EventFilter::of(&cluster(), &[name], &[]).unwrap();
            assert!([&down, &moved, &logged].into_iter().all(|event| filter.concerns(event)), "{name}");
        }
        let filter = EventFilter::of(&cluster(), &["sampler-5,top"], &[]).unwrap();
        assert!(![&down, &moved, &logged].into_iter().any(|event| filter.concerns(event)));
        assert!(EventFilter::of(&cluster(), &["agg-1"], &[]).unwrap().concerns(&moved));
    }

    #[test]
    fn retired_daemon_is_accepted_only_if_an_event_lists_it() {
        let record = [LoggedEvent { daemons: one("old-1"), text: "old-1 is down".into(), ..LoggedEvent::default() }];
        let filter = EventFilter::of(&cluster(), &["old-1,sampler-1"], &record).unwrap();
        assert!(filter.concerns(&record[0]) && filter.names.contains(&Name::from("sampler-1")));
        for unknown in ["old-[1-2]", "down"] {
            assert!(EventFilter::of(&cluster(), &[unknown], &record).is_err(), "{unknown}");
        }
    }
}
