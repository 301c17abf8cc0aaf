//! One effect of a new configuration on the running daemons, as typed fields and as text.
//!
//! `diff --json` prints these types, so their field and variant names are a stable interface.

use std::fmt;

use serde::Serialize;

use super::losses::Loss;
use crate::desired::Subject;
use crate::ldmsd::LdmsVersion;
use crate::util::{Name, NameSet, serde_hostlist};

/// A change that has the same effect on several daemons or producers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Change {
    pub kind: ChangeKind,
    /// Empty if the change is about producers.
    #[serde(with = "serde_hostlist")]
    pub daemons: NameSet,
    /// Empty if the change is about daemons.
    #[serde(with = "serde_hostlist")]
    pub producers: NameSet,
    /// The aggregator groups in which the change happens, or that will collect an added daemon.
    pub groups: Vec<Name>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub object: Option<Object>,
    /// The new names of renamed daemons, producers or objects.
    #[serde(with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub new_names: NameSet,
    pub options: Vec<OptionChange>,
    /// How many producers move to another aggregator.
    pub moved_producers: usize,
    pub loss: Loss,
    pub consequences: Vec<Consequence>,
    /// The human-readable description, without the names of the daemons or producers.
    pub text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ChangeKind {
    /// A daemon other than an aggregator is added.
    DaemonAdded,
    /// A daemon other than an aggregator is removed.
    DaemonRemoved,
    /// A daemon gets a new name and keeps its address.
    DaemonRenamed,
    /// The address or the authentication that maestro uses for a daemon changes.
    AddressChanged,
    /// An option changes that ldmsd reads only when it starts.
    StartupOptionChanged,
    ManagementStarted,
    ManagementEnded,
    GroupAdded,
    /// Aggregators are removed from the configuration together with their group.
    GroupRemoved,
    /// Aggregators lose their group, but stay in the configuration.
    AggregationEnded,
    AggregatorAdded,
    AggregatorRemoved,
    AggregatorDrained,
    ProducersRebalanced,
    /// No aggregator of the group can collect the producers.
    ProducersUncollected,
    ProducerAdded,
    ProducerRemoved,
    ProducerRenamed,
    ProducerChanged,
    ObjectAdded,
    ObjectRemoved,
    ObjectRenamed,
    ObjectChanged,
    /// An updater gets another offset than the written one.
    OffsetReplaced,
    /// Metric sets that arrive in a group now would no longer arrive there.
    SetsUncollected,
    /// Metric sets that a group stores now would no longer be stored there.
    SetsUnstored,
    /// A group would fetch a metric set less often than it is sampled.
    SetsThinned,
}

/// What follows from a change, besides lost samples.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Consequence {
    CollectionEnds,
    ProducerMayNeedRestart,
    StorageEnds,
    SamplingEnds,
    SamplesSkipped,
    NoTakeover,
    MessagesDuplicated,
    KeepsRunning,
    StopAfterHandover,
    OldAddressInUse,
    OldNamesInData,
    RestartRequired,
    NewStartupFileRequired,
    PluginRestartRequired,
    ConnectionsKept,
    ConnectionCloses,
    ProducersReconnect,
    SetsRenamed,
    ProducerNameChanges,
    ComponentIdChanges,
    PathMustBeCreatable,
    PathMustExist,
    ColumnsKept,
    ColumnsChange,
    HeaderRewritten,
    MetricsMayChange,
    StopBlocks,
    ServiceDisabled,
    #[serde(rename = "applied_on_4_4")]
    AppliedOnLdms44,
    #[serde(rename = "restart_required_on_4_4")]
    RestartRequiredOnLdms44,
    PluginStaysLoaded,
    JobSetRecreated,
    Withheld,
    #[serde(rename = "withheld_on_4_4")]
    WithheldOnLdms44,
    #[serde(rename = "withheld_on_4_5")]
    WithheldOnLdms45,
    NeverPushed,
    PushNotVerified,
    DecompositionNotVerified,
    MetricsNotVerified,
    OptionsNotVerified,
    SelectionNotVerified,
    AccessNotVerified,
    TimersMayBeLate,
    HostNamesMustResolve,
}

/// An object in the configuration of a daemon, such as a plugin.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Object {
    pub kind: ObjectKind,
    pub name: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ObjectKind {
    Advertiser,
    AuthDomain,
    EnvironmentVariable,
    Listener,
    Plugin,
    ProducerListener,
    Schema,
    Service,
    Setting,
    StoragePolicy,
    Subscription,
    Updater,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct OptionChange {
    pub name: String,
    /// `None` if the values are secret, or may differ between the daemons.
    #[serde(flatten)]
    pub values: Option<OptionValues>,
}

/// A value is `None` where the option is not set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct OptionValues {
    pub old: Option<String>,
    pub new: Option<String>,
}

impl Change {
    /// Creates a change that affects no daemon or producer yet. `summary` has no final period.
    pub(super) fn new(kind: ChangeKind, loss: Loss, summary: &str) -> Change {
        Change {
            kind,
            daemons: NameSet::default(),
            producers: NameSet::default(),
            groups: Vec::new(),
            object: None,
            new_names: NameSet::default(),
            options: Vec::new(),
            moved_producers: 0,
            loss,
            consequences: Vec::new(),
            text: format!("{summary}."),
        }
    }

    /// Returns whether the change takes effect only when a daemon of this version restarts.
    pub fn needs_restart(&self, version: LdmsVersion) -> bool {
        let has = |consequence| self.consequences.contains(&consequence);
        if version == LdmsVersion::V44
            && (has(Consequence::AppliedOnLdms44) || has(Consequence::RestartRequiredOnLdms44))
        {
            return has(Consequence::RestartRequiredOnLdms44);
        }
        has(Consequence::RestartRequired)
    }

    pub(super) fn in_group(mut self, group: &Name) -> Change {
        self.groups.push(group.clone());
        self
    }

    /// Adds the expected loss to the text.
    pub(super) fn stating_loss(mut self) -> Change {
        self.text = format!("{} {}", self.text, self.loss);
        self
    }

    /// Adds consequences to the fields and to the text.
    pub(super) fn causing(mut self, consequences: impl IntoIterator<Item = Consequence>) -> Change {
        for consequence in consequences {
            self.text = format!("{} {}", self.text, consequence.sentence());
            self.consequences.push(consequence);
        }
        self
    }
}

/// `agg-3: added to group agg-[1-2], taking over 90 of 300 producers. No samples are lost.`
impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = if self.daemons.is_empty() { &self.producers } else { &self.daemons };
        write!(f, "{}: {}", names.excerpt(), self.text)
    }
}

impl Consequence {
    fn sentence(self) -> &'static str {
        match self {
            Self::CollectionEnds => "Collection of the affected metric sets stops.",
            Self::ProducerMayNeedRestart => {
                "If ldmsd refuses to re-create a producer, restart the aggregator. Until then, the producer keeps its \
                 settings, or stays stopped if its old address may be another daemon's."
            }
            Self::StorageEnds => "Storing stops for the previous schemas, unless another storage policy covers them.",
            Self::SamplingEnds => "Its metric sets are no longer sampled.",
            Self::SamplesSkipped => "Samples that are taken between two updates are not collected.",
            Self::NeverPushed => {
                "Collection from the samplers stops, because the plugins of LDMS never push. Use `mode: onchange`."
            }
            Self::PushNotVerified => "The updater gets only the metric sets that a plugin pushes itself.",
            Self::DecompositionNotVerified => "Rows stop unless the aggregator has the file, and it fits the metrics.",
            Self::MetricsNotVerified => "Rows stop for the metric sets that lack one of the metrics.",
            Self::OptionsNotVerified => "Rows stop if the store plugin rejects the change.",
            Self::SelectionNotVerified => "Only ldmsd can tell which metric sets are still selected.",
            Self::AccessNotVerified => "Collection stops unless the aggregator's user may still read the metric sets.",
            Self::TimersMayBeLate => {
                "With this many host names for each aggregator, the default `reconnect` can cost samples while other \
                 nodes are down. Add an aggregator, or write the previous value if all names resolve."
            }
            Self::HostNamesMustResolve => "A short `reconnect` costs samples if hundreds of host names do not resolve.",
            Self::NoTakeover => "No other aggregator takes over the producers.",
            Self::MessagesDuplicated => "Streams and messages are delivered twice for a few seconds during a handover.",
            Self::KeepsRunning => "ldmsd keeps running with its current configuration until you stop it.",
            Self::StopAfterHandover => "Stop ldmsd after maestro logs that the daemon was removed (DAEMON_REMOVED).",
            Self::OldAddressInUse => {
                "maestro uses the old settings until the new ones work. After that, stop any ldmsd that is still at the \
                 old address."
            }
            Self::OldNamesInData => "The data keeps the old daemon names until ldmsd restarts.",
            Self::RestartRequired => "The old setting stays active until ldmsd restarts.",
            Self::NewStartupFileRequired => "To apply it, regenerate the ldmsd configuration file and restart ldmsd.",
            Self::PluginRestartRequired => "Running plugins see the value only after ldmsd restarts.",
            Self::ConnectionsKept => "Existing connections are not affected.",
            Self::ConnectionCloses => "The loss occurs only if the daemon is being collected through this advertiser.",
            Self::ProducersReconnect => "The aggregators reconnect to their producers.",
            Self::SetsRenamed => "The names of the metric sets change.",
            Self::ProducerNameChanges => "ProducerName changes in the data.",
            Self::ComponentIdChanges => "component_id changes in the data.",
            Self::PathMustExist => "The new path must exist on the aggregator. Otherwise no rows are stored.",
            Self::ColumnsKept => {
                "The SOS container keeps its columns, so rows are dropped or misaligned. Also change `container`."
            }
            Self::ColumnsChange => "The columns of the existing CSV file change. Also change `container`.",
            Self::HeaderRewritten => "The HEADER file is rewritten.",
            Self::MetricsMayChange => {
                "If this changes the metrics, `store_csv` and `store_sos` can write the rows to a derived container. Other \
                 stores drop the sets."
            }
            Self::StopBlocks => {
                "If the broker is unreachable, ldmsd stops responding until `message.timeout.ms` has passed."
            }
            Self::ServiceDisabled => "The daemon no longer accepts or forwards the data of this service.",
            Self::AppliedOnLdms44 => "Only LDMS 4.4 applies the change without a restart, by reloading the plugin.",
            Self::RestartRequiredOnLdms44 => "On LDMS 4.4, the change waits for a restart of ldmsd.",
            Self::PluginStaysLoaded => "On LDMS versions that cannot unload it, the plugin stays until ldmsd restarts.",
            Self::JobSetRecreated => "The plugin would otherwise keep reading the job set that is deleted.",
            Self::Withheld => "maestro withholds this change. `maestro_ctrl check` gives the reason.",
            Self::WithheldOnLdms44 => "On LDMS 4.4, maestro withholds this change.",
            Self::WithheldOnLdms45 => {
                "On LDMS 4.5, maestro withholds this change. `maestro_ctrl check` gives the reason."
            }
            Self::PathMustBeCreatable => {
                "Make sure that the aggregator can create the new path. Otherwise ldmsd can crash and lose samples."
            }
        }
    }
}

impl Object {
    /// Returns `None` for subjects that are not reported as objects: producers have their own kinds of change, and the
    /// log file, temporary updaters and the write meter do not affect the data.
    pub(super) fn of(subject: &Subject) -> Option<Object> {
        let (kind, name) = match subject {
            Subject::Advertiser(name) => (ObjectKind::Advertiser, name.to_string()),
            Subject::AuthDomain(name) => (ObjectKind::AuthDomain, name.to_string()),
            Subject::Environment(name) => (ObjectKind::EnvironmentVariable, name.clone()),
            Subject::Listener(address) => (ObjectKind::Listener, address.clone()),
            Subject::LogLevel(log) => (ObjectKind::Setting, format!("log_level of {log}")),
            Subject::Plugin(name) => (ObjectKind::Plugin, name.to_string()),
            Subject::ProducerListener(name) => (ObjectKind::ProducerListener, name.to_string()),
            Subject::Service(service) => (ObjectKind::Service, service.word().to_owned()),
            Subject::Setting(name) => (ObjectKind::Setting, name.clone()),
            Subject::StoragePolicy(name) => (ObjectKind::StoragePolicy, name.to_string()),
            Subject::Subscription(source) => (ObjectKind::Subscription, source.clone()),
            Subject::Updater(name) => (ObjectKind::Updater, name.to_string()),
            Subject::LogFile
            | Subject::Producer(_)
            | Subject::ProducersStarted(_)
            | Subject::ProducerTimers(_)
            | Subject::ProducerStopped(_)
            | Subject::Boost(_)
            | Subject::WriteMeter => return None,
        };
        Some(Object { kind, name })
    }
}
