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
use crate::ldmsd::{Lookup, look_up_host};
use crate::util::{Name, Shared};

/// How long an attempt to connect waits for a survey.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the name of a new daemon may lag behind its ldmsd. A pod gets its name once a probe has found it ready.
const NAME_DELAY: Duration = Duration::from_secs(15);
/// How often a connection to a previous address is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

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
    pub(super) async fn admit(&self, responds_since: Instant) -> Result<(), Objection> {
        let is_settled = responds_since.elapsed() >= NAME_DELAY;
        let wanted_since = if is_settled { responds_since + NAME_DELAY } else { responds_since };
        let survey = timeout(SURVEY_TIMEOUT, self.surveys.since(wanted_since)).await.ok();
        if let Some(objection) = survey.as_ref().and_then(|survey| self.objection(survey)) {
            return Err(objection);
        }
        let is_outage = survey.is_some_and(|survey| !survey.resolves_peers_of(&self.target.daemon));
        if is_outage || is_settled { Ok(()) } else { Err(Objection::Doubt) }
    }

    /// Returns when the connection must be given up. Never returns once the name resolves to the address again.
    pub(super) async fn watch(self) -> Objection {
        loop {
            sleep(CHECK_INTERVAL).await;
            let checked_at = Instant::now();
            match look_up_host(&self.target.host, self.target.port, false).await {
                (found, Lookup::Resolved) if found.iter().any(|address| self.addresses.contains(&address.ip())) => {
                    return std::future::pending().await;
                }
                (_, Lookup::Resolved) => return Objection::Moved,
                (_, Lookup::TimedOut) => {}
                (_, Lookup::Failed) => {
                    let survey = self.surveys.since(checked_at).await;
                    if let Some(objection) = self.objection(&survey) {
                        return objection;
                    }
                }
            }
        }
    }

    fn objection(&self, survey: &Survey) -> Option<Objection> {
        let Target { daemon, port, .. } = &*self.target;
        let other = self.addresses.iter().find_map(|ip| survey.other_owner(SocketAddr::new(*ip, *port), daemon))?;
        Some(Objection::Taken(other.clone()))
    }
}
