//! Decides whether a daemon whose name does not resolve may be managed at its previous address.
//!
//! During an outage of the name service, it must be. In a cloud, the name may be gone and the address in use by another
//! daemon. Only the names of the other daemons tell the two apart.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::Target;
use super::address_survey::{AddressSurveys, Survey};
use super::process_mark::ProcessMark;
use crate::ldmsd::{Client, ConnectOptions, Lookup, look_up_host};
use crate::util::{ExponentialBackoff, Name, Shared};

/// How long an attempt to connect waits for a survey.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the name of a new daemon may lag behind its ldmsd. A pod gets its name once a probe has found it ready.
const NAME_DELAY: Duration = Duration::from_secs(15);
/// How often a connection to a previous address is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Spaces the surveys for one connection. Each looks up all hosts, and a doubt can last as long as the connection.
const SURVEY_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: CHECK_INTERVAL, max: Duration::from_hours(1) };

/// Why the ldmsd at a previous address is left alone.
#[derive(Debug, thiserror::Error)]
pub(super) enum Objection {
    #[error("its previous address now belongs to {0}")]
    Taken(Name),
    #[error("it has a new address")]
    Moved,
    #[error("the ldmsd at its previous address may be another one")]
    Doubt,
}

/// A connection to the previous addresses of a daemon.
pub(super) struct Fallback {
    pub(super) target: Shared<Target>,
    pub(super) addresses: Vec<IpAddr>,
    pub(super) surveys: Arc<AddressSurveys>,
}

impl Fallback {
    /// Checks a new connection. An ldmsd has been responding at the address since `responds_since`.
    ///
    /// A process that looks like the known one need not wait for the name of a new daemon. It still needs a survey,
    /// because it can be a new daemon that is already configured under its own name.
    pub(super) async fn admit(&self, responds_since: Instant, looks_known: bool) -> Result<(), Objection> {
        let is_settled = responds_since.elapsed() >= NAME_DELAY;
        let wanted_since = if is_settled { responds_since + NAME_DELAY } else { responds_since };
        let daemon = &self.target.daemon;
        let is_cleared = match timeout(SURVEY_TIMEOUT, self.surveys.since(wanted_since)).await {
            Ok(survey) => {
                if let Some(objection) = self.objection(&survey) {
                    return Err(objection);
                }
                looks_known || !survey.resolves_peers_of(daemon)
            }
            // A sampler loses nothing by waiting, but an aggregator that counts as down stores its rows twice.
            Err(_) if looks_known && self.target.sections.aggregates => true,
            // A failing name service can take minutes for all hosts of a large cluster.
            Err(_) => self.surveys.witnesses_see_outage(daemon).await,
        };
        if is_cleared || is_settled { Ok(()) } else { Err(Objection::Doubt) }
    }

    /// Returns when the connection must be given up. Never returns once the name resolves to the address again.
    pub(super) async fn watch(self) -> Objection {
        let mut is_same_process = false;
        let mut schedule = SurveySchedule::new(Instant::now());
        loop {
            sleep(CHECK_INTERVAL).await;
            match look_up_host(&self.target.host, self.target.port, false).await {
                (found, Lookup::Resolved) if found.iter().any(|address| self.addresses.contains(&address.ip())) => {
                    return std::future::pending().await;
                }
                (found, Lookup::Resolved) if !is_same_process => {
                    match self.has_same_process(found.iter().map(SocketAddr::ip)).await {
                        // Two daemons that have swapped their addresses can look like one process.
                        Some(true) => {
                            is_same_process = true;
                            schedule = SurveySchedule::new(Instant::now());
                        }
                        Some(false) => return Objection::Moved,
                        None => {}
                    }
                }
                (_, Lookup::TimedOut) => continue,
                (_, Lookup::Resolved | Lookup::Failed) => {}
            }
            if let Some(since) = schedule.take_due(Instant::now())
                && let Some(objection) = self.objection(&*self.surveys.since(since).await)
            {
                return objection;
            }
        }
    }

    /// Returns whether the previous and the new addresses lead to one ldmsd, or `None` unless both respond.
    async fn has_same_process(&self, new: impl Iterator<Item = IpAddr>) -> Option<bool> {
        let earlier = self.process_at(self.addresses.iter().copied()).await?;
        Some(self.process_at(new).await?.looks_like(earlier))
    }

    async fn process_at(&self, addresses: impl Iterator<Item = IpAddr>) -> Option<ProcessMark> {
        for address in addresses {
            let options = ConnectOptions { host: address.to_string(), ..self.target.connect_options().ok()? };
            if let Ok(mut client) = Client::connect(options).await {
                return ProcessMark::read(&mut client).await.ok();
            }
        }
        None
    }

    fn objection(&self, survey: &Survey) -> Option<Objection> {
        let Target { daemon, port, .. } = &*self.target;
        let other = self.addresses.iter().find_map(|ip| survey.other_owner(SocketAddr::new(*ip, *port), daemon))?;
        Some(Objection::Taken(other.clone()))
    }
}

/// When a connection needs another survey.
struct SurveySchedule {
    surveys: u32,
    due_at: Instant,
}

impl SurveySchedule {
    fn new(now: Instant) -> SurveySchedule {
        SurveySchedule { surveys: 0, due_at: now }
    }

    /// If a survey is due, returns when it must have begun. A recent one will do, so that connections share them.
    fn take_due(&mut self, now: Instant) -> Option<Instant> {
        if now < self.due_at {
            return None;
        }
        self.surveys += 1;
        let pause = SURVEY_BACKOFF.delay(self.surveys);
        self.due_at = now + pause;
        Some(now - pause / 4)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn surveys_find_a_late_name_soon_and_then_become_rare() {
        let start = Instant::now();
        let mut schedule = SurveySchedule::new(start);
        let checks = (1..).map(|count| CHECK_INTERVAL * count).take_while(|age| *age <= Duration::from_hours(24));
        let surveys: Vec<Duration> = checks.filter_map(|age| Some(schedule.take_due(start + age)? - start)).collect();
        assert!(surveys.iter().any(|age| (NAME_DELAY..=NAME_DELAY + CHECK_INTERVAL).contains(age)), "{surveys:?}");
        assert!(surveys.len() < 40, "{surveys:?}");
        assert!(surveys.last() > Some(&Duration::from_hours(22)), "{surveys:?}");
    }
}
