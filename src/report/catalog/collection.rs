//! Conditions about whether the producers of a group are being collected.

use std::time::Duration;

use strum::IntoStaticStr;

use super::daemons::resume_command;
use super::declare::conditions;
use super::instances::missing_leader;
use super::wording::list;
use crate::report::StatusReason;
use crate::report::{Cases, Condition, Impact, MessageTemplate};
use crate::util::words::{are, pluralize};
use crate::util::{Name, NameSet};

/// Why producers are not being collected.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum CollectionObstacle {
    /// maestro has just started, and is querying the aggregators.
    Discovering,
    /// The aggregators have just been told to connect.
    Connecting,
    NotAssigned,
    /// The aggregator is down, and no maestro instance may start a failover.
    NoLeader {
        has_quorum: bool,
    },
    /// No maestro instance that responds manages the group.
    Unmanaged,
    NoAggregator {
        is_only_aggregator: bool,
    },
    AggregatorUnresponsive,
    AggregatorUnreadable,
    DaemonDown {
        reason: StatusReason,
    },
    NotConnected,
    /// The daemon has failed to open the port of the producer.
    ListenerFailed,
    /// The aggregator accepts no change from maestro's user, so it lacks the producers.
    UserDenied,
    /// The producers are passive, and their daemons have not connected.
    AwaitsBridge,
    NotReady,
    NoSets,
    Stale,
    /// The updaters wait for the sampler to send its sets.
    NeverPushed,
    /// The samplers are in the `names` of a listener, and the configuration gives them no `advertise`.
    NoAdvertiser,
    /// The daemon is paused, so maestro does not configure its plugins.
    DaemonPaused,
    /// All daemons are paused, and the aggregator is down.
    FailoverPaused,
    /// All daemons are paused, and the aggregator is not responding.
    UnresponsiveWhilePaused,
    /// All daemons were paused when maestro started.
    DiscoveryPaused,
    /// The samplers advertise only to aggregators that are down.
    NotAdvertisedToLiveAggregator,
    MustAdvertiseAgain,
    /// The aggregator cannot resolve the host name under which a sampler has advertised itself.
    HostNameNotResolved,
    KeepsRestarting,
    /// `filters` are the `regex` and `ip` settings of the group's listeners.
    NoAdvertisement {
        group: Name,
        filters: Vec<String>,
    },
    /// `other` has advertised itself with the same host name.
    HostNameConflict {
        group: Name,
        other: Name,
        host: String,
    },
    /// `other` has advertised itself with a host name that differs only after the producer's `name`.
    HostNameCut {
        other: Name,
        name: Name,
    },
    /// Another producer already delivers the same metric sets.
    DuplicateSets,
    /// maestro can connect to the daemons, but their aggregator cannot.
    AggregatorCannotConnect {
        uses_munge: bool,
    },
    /// maestro can connect to the daemons, but aggregators that collect others cannot.
    SourceUnreachable,
    /// All aggregators that are up are paused.
    OnlyPausedAggregators {
        paused: NameSet,
    },
    /// The producer has an old address, and ldmsd refuses to delete it.
    ProducerUndeletable,
    /// maestro's observations are too old to show the cause.
    MaestroOverloaded,
    /// The explanation of an obstacle that was read from a status.
    Published(String),
}

impl CollectionObstacle {
    /// The obstacles that also appear if a sampler plugin takes no samples.
    pub(crate) const PLUGIN_SYMPTOMS: [CollectionObstacle; 4] = [
        CollectionObstacle::Connecting,
        CollectionObstacle::NoSets,
        CollectionObstacle::Stale,
        CollectionObstacle::DaemonPaused,
    ];

    /// Returns the `cause_key` of the status.
    pub fn name(&self) -> &'static str {
        self.into()
    }

    /// Returns the cause and the action, as sentences.
    pub(crate) fn explain(&self) -> String {
        let text = match self {
            CollectionObstacle::Discovering => "maestro is querying the aggregators. Existing collection continues.",
            CollectionObstacle::Connecting => {
                "The aggregators are still connecting, which usually takes a few seconds."
            }
            CollectionObstacle::NotAssigned => {
                "maestro cannot assign producers until it knows the state of the group's aggregators. Check that \
                 they are reachable."
            }
            CollectionObstacle::NoLeader { has_quorum } => {
                let (cause, remedy) = missing_leader(*has_quorum);
                return format!("The aggregator is down, and there is no failover because {cause}. {remedy}.");
            }
            CollectionObstacle::ListenerFailed => {
                "The ldmsd could not open the port of the producer. Fix the cause that COMMAND_REJECTED gives, and then \
                 restart that ldmsd."
            }
            CollectionObstacle::AggregatorUnreadable => {
                "maestro cannot read the responses of an aggregator, which may be collecting them. See \
                 RESPONSE_UNREADABLE."
            }
            CollectionObstacle::Unmanaged => {
                "The maestro instance that manages this group is not responding. The daemons keep running unchanged."
            }
            CollectionObstacle::NoAggregator { .. } => {
                "No aggregator of the group is up. Start one to resume collection."
            }
            CollectionObstacle::AggregatorUnresponsive => {
                "An aggregator is not responding, but may still be collecting. If it stays unresponsive, the rest \
                 of the group will take over."
            }
            CollectionObstacle::DaemonDown { reason } => {
                return format!("The daemon behind each producer is down ({reason}). Restart its ldmsd.");
            }
            CollectionObstacle::AwaitsBridge => {
                "The producers are passive, so the aggregator is waiting for the daemons to connect. Check that each \
                 daemon has a `bridge` to this aggregator, and connects from the address in its `hosts`."
            }
            CollectionObstacle::NotConnected => {
                "The aggregator cannot connect, and keeps retrying. Check that the ldmsd on each node is running and \
                 reachable from the aggregator."
            }
            CollectionObstacle::UserDenied => {
                "The aggregator accepts no changes from maestro's user. See COMMAND_REJECTED for the fix."
            }
            CollectionObstacle::NotReady => {
                "The aggregator is connected, but has not finished looking up the metric sets. Check its ldmsd log."
            }
            CollectionObstacle::NoSets => {
                "The aggregator is connected, but finds no metric sets. Check the ldmsd log on each node for sampler \
                 plugins that failed to start, and check that the sets' `perm` lets the aggregator read them."
            }
            CollectionObstacle::Stale => {
                "The aggregator is connected, but receives no new samples. Check for hung sampler plugins or an \
                 overloaded aggregator."
            }
            CollectionObstacle::NeverPushed => {
                "The updater has `mode: push`, and the sampler plugins of LDMS never push their metric sets. Write \
                 `mode: onchange`, or remove `mode`."
            }
            CollectionObstacle::NoAdvertiser => {
                "`prdcr_listen.names` expects an advertisement from these daemons, and they have no `advertise`. Add \
                 one, or remove their endpoints from `names` and list them under `peers`."
            }
            CollectionObstacle::DaemonPaused => {
                "The sampler is paused, so maestro cannot start its plugins and it takes no samples. To end all \
                 pauses, run `maestro_ctrl resume`."
            }
            CollectionObstacle::FailoverPaused => {
                "The aggregator is down, and failover is disabled while all daemons are paused. Run \
                 `maestro_ctrl resume`."
            }
            CollectionObstacle::UnresponsiveWhilePaused => {
                "The aggregator is not responding, and failover is disabled while all daemons are paused. Run \
                 `maestro_ctrl resume`."
            }
            CollectionObstacle::DiscoveryPaused => {
                "maestro started while all daemons were paused, so it has not assigned any producers. Existing \
                 collection continues."
            }
            CollectionObstacle::NotAdvertisedToLiveAggregator => {
                "The samplers advertise only to aggregators that are down. List every aggregator of the group under \
                 `advertise`."
            }
            CollectionObstacle::MustAdvertiseAgain => {
                "The samplers must advertise again. maestro triggers that as soon as they respond."
            }
            CollectionObstacle::HostNameNotResolved => {
                "The aggregator has received the advertisement, but does not start the producer. It cannot resolve \
                 the host name in the producer's name. Add that name to DNS or to /etc/hosts on the aggregators."
            }
            CollectionObstacle::KeepsRestarting => {
                "The ldmsd keeps restarting before it delivers a sample. A plugin may be crashing it: check the ldmsd \
                 log on each node."
            }
            CollectionObstacle::NoAdvertisement { group, filters } => {
                let mut text = format!("{group} has not received an advertisement. ");
                if !filters.is_empty() {
                    text += &format!("Check that the samplers match {} in `prdcr_listen`. ", filters.join(" and "));
                }
                return text
                    + "Check with `hostname` that no two nodes have the same host name, and that each aggregator's \
                       limit on open files exceeds the number of samplers in the group.";
            }
            CollectionObstacle::HostNameConflict { group, other, host } => {
                return format!(
                    "{other} already advertises with the host name `{host}`, and {group} accepts each name only \
                     once. Give the nodes unique host names with `hostnamectl`."
                );
            }
            CollectionObstacle::HostNameCut { other, name } => {
                return format!(
                    "ldmsd cuts the name of an advertiser to 31 characters, and {other} already advertises as `{name}`. \
                     Give the nodes host names that differ earlier, or list them under `peers`."
                );
            }
            CollectionObstacle::DuplicateSets => {
                "Another producer already delivers the same metric sets, and an aggregator accepts each set only \
                 once. Remove the duplicate from `peers`."
            }
            CollectionObstacle::OnlyPausedAggregators { paused } => {
                let verb = are(paused.len());
                let command = resume_command(paused);
                return format!("No aggregator can take over while {} {verb} paused. Run {command}.", list(paused));
            }
            CollectionObstacle::AggregatorCannotConnect { uses_munge: true } => {
                "maestro can reach the daemons, but their aggregator cannot. Check that munged is running on the \
                 aggregator's host, and check its network."
            }
            CollectionObstacle::AggregatorCannotConnect { uses_munge: false } => {
                "maestro can reach the daemons, but their aggregator cannot. Check the aggregator's network, and run \
                 `getent ahosts HOST` there: ldmsd tries only the first address."
            }
            CollectionObstacle::SourceUnreachable => {
                "maestro can reach the daemons, but aggregators that collect other nodes cannot. Check the data link \
                 and the firewall of each named node. Then check the route from the aggregators, and run \
                 `getent ahosts HOST` there: ldmsd tries only the first address."
            }
            CollectionObstacle::ProducerUndeletable => {
                "The address of each producer has changed, but the aggregator refuses to delete the old producer. \
                 Restart the aggregator's ldmsd."
            }
            CollectionObstacle::MaestroOverloaded => {
                "maestro is overloaded, so it cannot determine the cause yet. See MAESTRO_OVERLOADED."
            }
            CollectionObstacle::Published(text) => text,
        };
        text.to_owned()
    }
}

conditions! {
    /// Other members deliver the producers of an aggregator that responds to maestro, but cannot reach its neighbors.
    DATA_PATH_BLOCKED = DataPathBlocked { group: Name, aggregator: Name, peers: NameSet, is_stalled: bool } => {
        let (what, remedy) = if *is_stalled {
            ("responds, but has stopped fetching samples".to_owned(), format!("Restart the ldmsd of {aggregator}"))
        } else {
            (
                format!("cannot exchange data with {}", list(peers)),
                format!("Check the data network between these hosts, and munged and the ldmsd log on {aggregator}"),
            )
        };
        Condition::warning(format!("aggregator {aggregator} {what}"))
            .advice(format!(
                "Other aggregators stand in for it if they can. {remedy}. maestro tries it again every few minutes, and \
                 at once after `undrain`."
            ))
            .resolution(format!("aggregator {aggregator} is no longer bypassed for a blocked path"))
            .in_group(group)
            .on_aggregator(aggregator)
            .object(aggregator)
    }

    /// Producers of a group are not being collected, for the same reason.
    PRODUCERS_NOT_COLLECTED = ProducersNotCollected {
        group: Name,
        producers: Cases,
        obstacle: CollectionObstacle,
        impact: Impact,
        now_ms: u64,
    } => {
        let phrase = MessageTemplate::new("producer", "{are} not being collected", "{are} being collected again");
        Condition::per_daemon(*impact, MessageTemplate { of: format!(" of {group}"), ..phrase }, producers, *now_ms)
            .advice(obstacle.explain())
            .in_group(group)
            .object(group)
    }

    /// Daemons advertise themselves to aggregators of an LDMS version that cannot accept them.
    ADVERTISING_INCOMPATIBLE = AdvertisingIncompatible { daemons: NameSet, aggregators: NameSet, is_v44: bool } => {
        let (own, other) = if *is_v44 { ("4.4", "4.5") } else { ("4.5", "4.4") };
        Condition::warning(format!("{} cannot advertise to {}", list(daemons), list(aggregators)))
            .advice(format!(
                "Aggregators of LDMS {other} do not accept advertisements from LDMS {own}, so they cannot collect these \
                 daemons. Run the same version on both sides, or list the daemons under `peers` during the upgrade."
            ))
            .resolution("the daemons and their aggregators run LDMS versions that can advertise to each other")
            .affecting(daemons)
            .object(format!("LDMS {own}"))
    }

    /// maestro cannot determine whether producers are being collected.
    COLLECTION_UNKNOWN = CollectionUnknown {
        group: Name,
        producers: NameSet,
        obstacle: CollectionObstacle,
        impact: Impact,
        age: Duration,
    } => {
        Condition::lasting(*impact, *age, format!("maestro cannot confirm that {group} is collecting its producers"))
            .advice(obstacle.explain())
            .resolution(format!("maestro knows the state of {group} again"))
            .affecting(producers)
            .in_group(group)
            .object(group)
    }

    /// A group has just been configured, and has not received samples from these producers yet.
    WAITING_FOR_SAMPLES = WaitingForSamples { group: Name, producers: NameSet } => {
        let count = pluralize(producers.len(), "producer");
        Condition::new(Impact::Starting, format!("{group} is waiting for the first samples from {count}"))
            .advice("They should arrive within a few seconds or one sampling interval.")
            .affecting(producers)
            .in_group(group)
            .object(group)
    }

    /// Producers are moving between aggregators in a planned move.
    HANDOVER_IN_PROGRESS = HandoverInProgress {
        group: Name,
        producers: NameSet,
        /// The old and the new aggregator, if all producers take the same route.
        route: Option<(Name, Name)>,
    } => {
        let route = match route {
            Some((from, to)) => format!("from {from} to {to}"),
            None => format!("within {group}"),
        };
        let count = producers.len();
        Condition::new(Impact::Routine, format!("{} {} being handed over {route}", pluralize(count, "producer"), are(count)))
            .advice("Collection continues during the handover.")
            .affecting(producers)
            .in_group(group)
            .object(group)
    }
}
