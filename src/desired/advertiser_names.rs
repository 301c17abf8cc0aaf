//! The names under which a configured advertiser or producer listener can run.

use crate::ldmsd::Observation;
use crate::ldmsd::observation::{ObservedListener, ProducerState};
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

/// The stand-ins of a listener are numbered from 1.
pub(super) fn stand_in_name(listener: &Name, number: usize) -> Name {
    format!("{listener}.stand-in-{number}").into()
}

/// Returns the listener with a configured name, and then its stand-ins.
pub(super) fn listeners_for<'a>(
    configured: &'a Name,
    observed: &'a Observation,
) -> impl Iterator<Item = &'a ObservedListener> {
    let stand_ins = (1..).map(|number| stand_in_name(configured, number));
    std::iter::once(configured.clone()).chain(stand_ins).map_while(|name| observed.listeners.get(&name))
}
