//! What a code means to the status, `report`, `load --wait` and the notifications. [`super::meanings`] has the values.

#[derive(Debug, Clone, Copy)]
pub(crate) struct Meaning {
    pub(crate) affects: Affects,
    pub(crate) detection: Detection,
    pub(crate) family: Family,
    pub(crate) gap: Gap,
    pub(crate) alarm: Alarm,
}

/// Whose samples a problem keeps from the stores.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Affects {
    /// Those of the daemons that it names, if any.
    Named,
    /// The same, although its group receives nothing of these daemons. That is the problem.
    Unrouted,
    /// The same, and each of these nodes has a fault of its own, from which it recovers independently.
    EachNode,
    /// The same, and a plugin takes no samples there. Its metric sets then cause no second notification.
    Sampling,
    /// All of the samplers that it names, whatever is wrong on their way.
    Sampler,
    /// Those that pass the aggregators that it names, while their group does not collect them.
    Producers,
    /// Those that pass the aggregators that it names.
    Carried,
    /// The same, but only if it stops data, and is not about a sampler plugin.
    CarriedAtTimes,
    /// Those that pass the aggregator in its `object`, unless it names their nodes.
    CarriedByObject,
    /// Those that one store plugin writes on the aggregators that it names.
    Store,
    /// The same, because the disk refuses writes. Another member should then take over.
    Disk,
    /// None. A newer configuration is not applied.
    NewConfig,
}

/// How maestro finds a condition, and so when it can see its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detection {
    /// maestro has no connection to the daemon that it names.
    Connection,
    /// It follows directly from other state that maestro has.
    State,
    /// By following the file or etcd.
    Source,
    /// An attempt to reach the daemon has not shown its state. The next result, up or down, ends the condition.
    Attempt,
    /// In the counters of a daemon, so only while that is up.
    Counters,
    /// By the poll of a local disk.
    DiskPoll,
    /// By any other periodic check.
    Periodic,
}

/// A problem can change its code while it lasts. Such codes form a family, whose name replaces the code in the `key`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Family {
    Own,
    /// The status shows at most one of these.
    Configuration,
    Collection,
    Storage,
}

/// Whether a condition explains missing rows even if it is no warning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Gap {
    Expected,
    Unexpected,
}

/// How a warning counts in the result of the status, in the notifications, and in `load --wait`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Alarm {
    /// It counts in all three.
    Ordinary,
    /// The same, and its usual cause is the file. Loading that file again does not excuse it.
    Mistake,
    /// Producers are not collected yet, or not known to be. The status tolerates a share of them.
    Pending,
    /// Nodes are missing. The status tolerates a share of them, and a load excuses those that are merely off.
    Absence,
    /// Samplers respond, but have a fault. The status tolerates a share of them.
    Sickness,
    /// It is not notified, because it is planned, or is about the notifier.
    Unnotified,
    /// It fails no load, because it loses no row, and a rollback would not end it.
    Lossless,
}

impl Meaning {
    /// Also stands for the codes of a later release.
    pub(super) const OF_EVENT: Meaning = Meaning {
        affects: Affects::Named,
        detection: Detection::Periodic,
        family: Family::Own,
        gap: Gap::Unexpected,
        alarm: Alarm::Ordinary,
    };

    /// Returns whether each daemon of the condition recovers independently.
    pub(crate) fn is_per_node(self) -> bool {
        matches!(
            (self.affects, self.alarm),
            (Affects::EachNode | Affects::Sampling, _) | (Affects::Producers, Alarm::Absence)
        )
    }
}

impl Affects {
    /// Returns whether the problem affects the samples that pass the daemons that it names.
    pub(crate) fn is_of_carriers(self) -> bool {
        use Affects::*;
        match self {
            Producers | Carried | CarriedAtTimes | Store | Disk => true,
            Named | Unrouted | EachNode | Sampling | Sampler | CarriedByObject | NewConfig => false,
        }
    }

    pub(crate) fn is_fault_of_sampler(self) -> bool {
        matches!(self, Affects::Sampler | Affects::Sampling)
    }

    /// Returns whether the condition repeats what the groups say about their producers.
    pub(crate) fn is_of_producers(self) -> bool {
        matches!(self, Affects::Sampler | Affects::Producers)
    }
}

impl Detection {
    /// Returns whether the condition may be absent for a while although it lasts.
    pub(crate) fn is_periodic(self) -> bool {
        use Detection::*;
        match self {
            Connection | State | Source => false,
            Attempt | Counters | DiskPoll | Periodic => true,
        }
    }
}
