//! What a decision may read about any daemon, whichever maestro instance manages it.

use crate::config::model::Producer;
use crate::controller::daemon::Boosts;
use crate::controller::facts::contact::Contact;
use crate::controller::facts::sampler_report::SamplerReport;
use crate::controller::facts::view::{DaemonView, ProducerView};
use crate::ldmsd::Observation;
use crate::placement::Load;
use crate::util::Name;

/// Read access to the views of all daemons.
pub(crate) trait DaemonViews {
    /// Returns the view of a daemon; `None` if no maestro instance manages it, or if its instance has not published it.
    fn of(&self, daemon: &Name) -> Option<&DaemonView>;

    /// Returns everything that a daemon of this maestro instance has reported about itself. That covers the aggregators
    /// of its groups, but only some of their samplers, so use [`DaemonViews::report`] for those.
    fn observed(&self, daemon: &Name) -> Option<&Observation>;

    /// Returns what is known about a daemon's own metric sets, whichever maestro instance manages it.
    fn report(&self, daemon: &Name) -> Option<&SamplerReport>;

    /// Returns whether an aggregator of this maestro instance is assigned a producer, and has not yet reported it as
    /// started.
    fn is_starting(&self, aggregator: &Name, producer: &Name) -> bool;

    /// Returns whether an aggregator of this maestro instance has accepted a start of producers without effect.
    fn has_ignored_start(&self, aggregator: &Name) -> bool;

    /// Returns whether an aggregator of this maestro instance refuses to delete a producer.
    fn is_undeletable(&self, aggregator: &Name, producer: &Name) -> bool;

    /// Returns the temporary updaters of an aggregator of this maestro instance, if it is up.
    fn boosts(&self, aggregator: &Name) -> Option<&Boosts>;

    /// Returns whether the sets of a producer are to get a temporary updater with an aggregator's next batch.
    fn awaits_batch(&self, aggregator: &Name, producer: &Name) -> bool;

    /// Returns whether a daemon responds. One without a view counts as gone, so that nothing waits for it.
    fn contact(&self, daemon: &Name) -> &Contact {
        self.of(daemon).map_or(&Contact::Gone, |view| &view.contact)
    }

    /// Returns the view of a daemon, if the daemon is up.
    fn up(&self, daemon: &Name) -> Option<&DaemonView> {
        self.of(daemon).filter(|view| view.contact.is_up())
    }

    fn is_up(&self, daemon: &Name) -> bool {
        self.up(daemon).is_some()
    }

    /// Returns whether a daemon is up or has no view, as for a daemon that no maestro instance manages.
    fn may_be_up(&self, daemon: &Name) -> bool {
        self.of(daemon).is_none_or(|view| view.contact.is_up())
    }

    /// Returns the load of the metric sets of a producer, which may be one share of a split sampler; `None` if it is
    /// unknown.
    fn load_of(&self, producer: &Producer) -> Option<Load> {
        let sets = self.of(&producer.daemon)?.source.sets.as_ref()?;
        Some(producer.share.as_ref().map_or(sets.load, |share| sets.load_of(&share.sets)))
    }

    /// Returns the view of a producer, if the aggregator is up and has started it.
    fn running(&self, aggregator: &Name, producer: &Name) -> Option<&ProducerView> {
        self.up(aggregator)?.producers.get(producer).filter(|producer| producer.is_started)
    }
}
