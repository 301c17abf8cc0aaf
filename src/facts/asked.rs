//! Which events an operator asks for who names daemons, producers or hosts.

use std::collections::BTreeSet;
use std::time::Duration;

use super::logged_event::{LoggedEvent, in_ms, now_ms};
use crate::cluster::whole_of;
use crate::cluster::{Cluster, UnknownNames, daemons_named};
use crate::notation::Name;

/// The names of the daemons that an operator asks about, and of their producers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Asked(BTreeSet<Name>);

impl Asked {
    /// The daemons of a cluster that these hostlists mean. A hostlist may name daemons, producers or hosts.
    ///
    /// # Errors
    /// [`UnknownNames`]
    pub fn of<S: AsRef<str>>(cluster: &Cluster, hostlists: &[S]) -> Result<Asked, UnknownNames> {
        let mut asked = BTreeSet::new();
        for daemon in daemons_named(cluster, hostlists)? {
            asked.insert(daemon.name.clone());
            for endpoint in &daemon.endpoints {
                asked.insert(endpoint.name.clone());
                // So its producer is called if it advertises itself.
                asked.insert(Name::from(format!("{}:{}", daemon.host_of(endpoint), endpoint.port)));
            }
        }
        Ok(Asked(asked))
    }

    /// Whether an event is about any of them.
    pub fn concerns(&self, event: &LoggedEvent) -> bool {
        let samplers = event.gap.iter().flat_map(|gap| &gap.samplers);
        event.daemons.iter().chain(&event.uncollected).chain(samplers).any(|name| self.has(name))
            || event.moves.iter().any(|moving| {
                self.has(&moving.from) || self.has(&moving.to) || moving.producers.iter().any(|name| self.has(name))
            })
            // Of some events, only the line of the log is known.
            || event.text.split_whitespace().any(|word| {
                self.has(&Name::from(word.trim_matches([',', ';', ':', '.', '(', ')'])))
            })
    }

    fn has(&self, name: &Name) -> bool {
        self.0.contains(name) || whole_of(name).is_some_and(|(whole, _)| self.0.contains(&whole))
    }
}

/// Those of the events that have happened since some time ago, and that concern what is `asked`.
pub fn select(mut events: Vec<LoggedEvent>, ago: Duration, asked: Option<&Asked>) -> Vec<LoggedEvent> {
    events.retain(selected(ago, asked));
    events
}

pub(super) fn selected(ago: Duration, asked: Option<&Asked>) -> impl Fn(&LoggedEvent) -> bool {
    let from_ms = now_ms().saturating_sub(in_ms(ago));
    move |event| event.at_ms >= from_ms && asked.is_none_or(|asked| asked.concerns(event))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::Moving;
    use crate::notation::NameSet;
    use crate::spec;

    fn cluster() -> Cluster {
        let yaml = include_str!("../../tests/fixtures/programs/cluster.yaml").replace("NETWORK", "10.0.0");
        spec::sound(&yaml)
    }

    fn one(name: &str) -> NameSet {
        NameSet::from_iter([Name::from(name)])
    }

    #[test]
    fn a_daemon_is_found_by_each_of_its_names() {
        let down = LoggedEvent { daemons: one("sampler-4"), ..LoggedEvent::told(true, "it is down".into()) };
        let moving = Moving { from: "agg-2".into(), to: "agg-1".into(), producers: one("sampler-4-ep~2") };
        let moved = LoggedEvent { moves: vec![moving], ..LoggedEvent::told(false, "it moves".into()) };
        let logged = LoggedEvent::told(false, "sampler-4: started again".into());
        for name in ["sampler-4", "sampler-4-ep", "10.0.0.4", "sampler-[3-5]"] {
            let asked = Asked::of(&cluster(), &[name]).unwrap();
            assert!([&down, &moved, &logged].into_iter().all(|event| asked.concerns(event)), "{name}");
        }
        let asked = Asked::of(&cluster(), &["sampler-5,top"]).unwrap();
        assert!(![&down, &moved, &logged].into_iter().any(|event| asked.concerns(event)));
        assert!(Asked::of(&cluster(), &["agg-1"]).unwrap().concerns(&moved));
    }
}
