//! The names under which a configured advertiser can run.

use crate::ldmsd::Observation;
use crate::ldmsd::observation::ProducerState;
use crate::util::Name;

/// An advertiser can be neither changed nor deleted, so the other authentication needs a second advertiser.
pub(super) fn second_name(advertiser: &Name) -> Name {
    format!("{advertiser}.auth").into()
}

/// Returns the name under which a configured advertiser runs on its daemon.
pub(crate) fn advertiser_in_use<'a>(configured: &'a Name, observed: &'a Observation) -> &'a Name {
    if observed.producers.get(configured).is_some_and(|found| found.state == ProducerState::Stopped)
        && let Some((second, _)) = observed.producers.get_key_value(&second_name(configured))
    {
        return second;
    }
    configured
}
