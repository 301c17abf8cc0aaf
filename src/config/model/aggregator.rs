//! Defines aggregator groups: what they collect, how often, and where they store it. A heavy producer may be split into
//! shares, each with some of its metric sets.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use crate::config::yaml::kinds::{
    Bytes, Expression, External, Plain, Producers, ProducersOrAll, Shorthand, Size, Tag, WordList, words,
};
use crate::config::yaml::record::record;
use crate::util::{Interval, Name, Permission, Shared, UpdaterMode};

/// Aggregators among which one set of producers is distributed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AggregatorGroup {
    /// Daemon names, ordered.
    pub aggregators: Vec<Name>,
    pub producers: Shared<BTreeMap<Name, Producer>>,
    /// The updaters, in the order of the YAML.
    pub updaters: Vec<Updater>,
    pub stores: BTreeMap<Name, StoragePolicy>,
    pub listeners: BTreeMap<Name, ProducerListener>,
    /// The subscriptions, in the order of the YAML.
    pub subscriptions: Vec<Subscription>,
    /// Sampler plugins that run on the aggregators themselves (keys of [`super::Cluster::plugins`]).
    pub plugins: Vec<Name>,
}

impl AggregatorGroup {
    /// Returns whether the group's members only open bridges ([`ProducerKind::Bridge`]) and collect nothing. Such
    /// members are samplers in every other respect.
    pub(crate) fn has_only_bridges(&self) -> bool {
        !self.producers.is_empty() && self.collected_producers().next().is_none() && self.listeners.is_empty()
    }

    /// Returns whether an updater of the group has `mode: push` or `onchange`.
    pub(crate) fn has_push_updater(&self) -> bool {
        self.updaters.iter().any(|updater| updater.mode.push().is_some())
    }

    /// Returns the names of the producers that are distributed over the group, which are all except the bridges.
    pub fn collected_producers(&self) -> impl Iterator<Item = &Name> {
        self.producers.iter().filter(|(_, producer)| producer.kind != ProducerKind::Bridge).map(|(name, _)| name)
    }

    /// Returns the producers that have advertised themselves. Only the cluster in effect of a running maestro has any.
    pub fn advertised(&self) -> impl Iterator<Item = &Producer> {
        self.producers.values().filter(|producer| producer.is_advertised())
    }

    /// Returns the connections that every member of the group opens, so that other daemons can collect from it.
    pub(crate) fn bridges(&self) -> impl Iterator<Item = &Producer> {
        self.producers.values().filter(|producer| producer.kind == ProducerKind::Bridge)
    }
}

record! {
    /// A daemon that a group of aggregators collects from, by one of its endpoints.
    pub struct Producer: "a peers entry" {
        /// The producer name: that of the endpoint, with a suffix for a share.
        name: Name as External;
        /// The daemon that has the endpoint.
        daemon: Name as External;
        /// The name of the daemon's entry in the YAML.
        daemon_group: Name as External;
        /// The endpoint over which the daemon is collected.
        endpoint: Name as External;
        /// Time that an aggregator waits before it retries a lost connection. The default is half of the shortest
        /// `interval` of the group's updaters, between 500 ms and 2 s. It is 2 s in a group with more than 300 host
        /// names for each aggregator. The default also replaces a longer value that could delay the updaters, once the
        /// host name has resolved. A new value applies when the producer is next unconnected.
        /// Type: duration. Default: Automatic.
        reconnect: Interval as Plain(Interval::from_us(MAX_DEFAULT_RECONNECT_US)) = "reconnect", "prdcr_add reconnect=";
        /// Whether maestro has replaced the written `reconnect`. Always `false` in the YAML.
        has_shortened_reconnect: bool as External;
        /// The written `reconnect`, which a running maestro keeps until the host name is known to resolve. Always `None`
        /// in the YAML.
        unresolved_reconnect: Option<Interval> as External;
        /// With `active`, the aggregator connects to the daemon. With `advertised`, the daemon advertises itself to the
        /// group's `prdcr_listen`. With `passive`, the aggregator waits for the daemon to connect. With `bridge`
        /// (requires LDMS 4.5), every aggregator of the group connects but collects nothing, so that the daemon can
        /// collect from the aggregators.
        /// Type: `active`, `advertised`, `passive`, `bridge`. Default: `active`.
        kind: ProducerKind = "type", "prdcr_add type=";
        /// Access permissions of the producers in ldmsd.
        /// Type: permissions. Default: 0770 (ldmsd).
        perm: Option<Permission> = "perm", "prdcr_add perm=";
        /// Number of connections per producer.
        /// Type: integer (unchecked). Default: 1 (ldmsd). Requires LDMS 4.5.
        rail: Option<String> = "rail", "prdcr_add rail=";
        /// Maximum bytes of messages in flight from each producer to the aggregator.
        /// Type: size. Default: Set by ldmsd. Requires LDMS 4.5.
        quota: Option<String> as Size = "quota" | "credits", "prdcr_add quota=";
        /// Maximum bytes of messages per second that the aggregator receives from each producer.
        /// Type: size. Default: Unlimited. Requires LDMS 4.5.
        rx_rate: Option<String> as Size = "rx_rate", "prdcr_add rx_rate=";
        /// `false` makes the aggregator resolve the host name for every connection attempt, which blocks the aggregator
        /// while name servers time out. With `true`, maestro re-creates the producer if the address of its host
        /// changes.
        /// Type: boolean. Default: `true` (ldmsd).
        cache_ip: Option<bool> = "cache_ip", "prdcr_add cache_ip=";
        /// The names of the updaters of the producer's `peers` entry.
        updaters: Vec<Name> as External;
        /// The metric sets that this producer covers, or `None` for all of them. Always `None` in the YAML.
        share: Option<Share> as External;
    }
}

/// The longest default reconnect interval, so that a restarted sampler is collected again soon.
pub(super) const MAX_DEFAULT_RECONNECT_US: i64 = 2_000_000;

impl Producer {
    /// Returns the producer that an aggregator has created for a daemon's advertisement.
    pub(crate) fn advertised(name: &Name, daemon: &Name) -> Producer {
        Producer {
            name: name.clone(),
            daemon: daemon.clone(),
            daemon_group: daemon.clone(),
            endpoint: name.clone(),
            // Unused: the advertising daemon reconnects, not the aggregator.
            reconnect: Interval::from_us(0),
            has_shortened_reconnect: false,
            unresolved_reconnect: None,
            kind: ProducerKind::Advertised,
            perm: None,
            rail: None,
            quota: None,
            rx_rate: None,
            cache_ip: None,
            updaters: Vec::new(),
            share: None,
        }
    }

    /// Returns the producer that collects one [`Share`], a subset of this producer's metric sets. `number` counts from
    /// 1.
    pub(crate) fn to_share(&self, number: usize, share: Share) -> Producer {
        Producer { name: share_name(&self.name, number), share: Some(share), ..self.clone() }
    }
}

/// Which side connects to the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ProducerKind {
    /// The aggregator connects to the producer.
    Active,
    /// The producer connects to the aggregator.
    Passive,
    /// The aggregator connects, but does not collect: a bridge for the other direction.
    Bridge,
    /// The daemon has connected to the aggregator, which has created the producer.
    Advertised,
}

impl ProducerKind {
    /// Returns the keyword that ldmsd and the YAML use.
    pub fn word(self) -> &'static str {
        match self {
            ProducerKind::Active => "active",
            ProducerKind::Passive => "passive",
            ProducerKind::Bridge => "bridge",
            ProducerKind::Advertised => "advertised",
        }
    }
}

// Aggregators do not connect to `advertised` producers. The reader of `peers` handles that type separately.
words! { ProducerKind, "unknown producer type `{}`",
"active" => Active, "passive" => Passive, "bridge" => Bridge, "advertised" => Active }

record! {
    /// A periodic task of an aggregator that fetches metric sets.
    pub struct Updater: "an updater" {
        /// The name `updtr_N`, where N counts the updaters of the whole YAML.
        name: Name as External;
        /// `pull` fetches at every `interval`. `auto` fetches each metric set on the schedule that its producer hints.
        /// With `onchange`, the producer sends each new sample. With `push`, it sends only what its owner pushes:
        /// aggregators do that, and the sampler plugins of LDMS do not. On the LDMS development branch, maestro
        /// replaces these two modes with `pull`.
        /// Type: `pull`, `auto`, `push`, `onchange`. Default: `pull`.
        mode: UpdaterMode = "mode", "updtr_add auto_interval=", "updtr_add push=";
        /// Time between two fetches, at least 1 ms. With `onchange` and `push`, the time between two requests for new
        /// metric sets.
        /// Type: duration. Required.
        interval: Interval = "interval", "updtr_add interval=";
        /// Delay of each fetch from the start of the interval, at most half of the interval. By default, a `pull`
        /// updater fetches a tenth of the interval after its producers have new samples, and at least 150 ms if that fits.
        /// An `auto` updater uses the offset only for metric sets without a hint, and by default fetches them with the others.
        /// An offset that would lose samples counts as omitted.
        /// Type: duration. Default: Automatic.
        offset: Option<Interval> = "offset", "updtr_add offset=";
        /// Whether maestro has filled `offset` in. Always `false` in the YAML.
        has_default_offset: bool as External;
        /// The written offset, if maestro has replaced it. Always `None` in the YAML.
        displaced_offset: Option<Interval> as External;
        /// Access permissions of the updater in ldmsd.
        /// Type: permissions. Default: 0770 (ldmsd).
        perm: Option<Permission> = "perm", "updtr_add perm=";
        /// Limits the updater to these producers. Each item is a hostlist of producer names or a regular expression.
        /// Type: list. Default: All producers of the entry.
        producers: Vec<String> as ProducersOrAll = "producers", "updtr_prdcr_add regex=";
        /// Limits the updater to these metric sets. Each item is a regular expression for the instance name, or a
        /// mapping with `regex` and `field`.
        /// Type: list. Default: All metric sets.
        sets: Vec<SetMatch> as Shorthand = "sets", "updtr_match_add regex= match=";
    }
}

record! {
    /// A filter for metric sets, with an unanchored POSIX extended regular expression.
    #[derive(Hash)]
    pub struct SetMatch: "an entry of `sets`" {
        /// Selects the metric sets.
        /// Type: regex. Required.
        regex: String as Expression = "regex", "updtr_match_add regex=";
        /// Whether `regex` is matched against the instance name (`inst`) or the schema name (`schema`) of a metric set.
        /// Type: `inst`, `schema`. Default: `inst`.
        field: MatchField = "field", "updtr_match_add match=";
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum MatchField {
    Instance,
    Schema,
}

impl MatchField {
    /// Returns the keyword that ldmsd and the YAML use.
    pub fn word(self) -> &'static str {
        match self {
            MatchField::Instance => "inst",
            MatchField::Schema => "schema",
        }
    }
}

words! { MatchField, "unknown metric set field `{}`", "inst" | "instance" => Instance, "schema" => Schema }

record! {
    /// Specifies which metric sets go to which store plugin.
    #[derive(Default)]
    pub struct StoragePolicy: "a store" {
        /// Name of the storage policy. If `stores` is a mapping, the default is the key of the entry.
        /// Type: string. Required in a list.
        name: Name as External = "name", "strgp_add name=";
        /// Store plugin that writes the data.
        /// Type: plugin. Required.
        plugin: Name as External = "plugin", "load", "config", "strgp_add plugin=";
        /// Container to write to. For `store_csv`, this is a directory below the plugin's `path`. Most store plugins
        /// need a container.
        /// Type: string. Default: None.
        container: Option<String> = "container", "strgp_add container=";
        /// Schema of the metric sets to store.
        /// Type: string. Required unless `regex` is set.
        schema: Option<String> = "schema", "strgp_add schema=";
        /// Stores all schemas that match. Cannot be combined with `schema`.
        /// Type: regex. Required unless `schema` is set.
        regex: Option<String> as Expression = "regex", "strgp_add regex=";
        /// Path of the decomposition file, which maps metric sets to rows.
        /// Type: string. Required with `regex`.
        decomposition: Option<String> = "decomposition" | "decomp", "strgp_add decomposition=";
        /// Time between two flushes of the store. LDMS 4.5 ignores it with a `decomposition`.
        /// Type: duration. Default: No periodic flush.
        flush: Option<Interval> = "flush", "strgp_add flush=";
        /// Access permissions of the storage policy in ldmsd.
        /// Type: permissions. Default: 0770 (ldmsd).
        perm: Option<Permission> = "perm", "strgp_add perm=";
        /// Stores only the data of these producers. Each item is a hostlist of producer or daemon names, or a regular
        /// expression.
        /// Type: list. Default: All producers.
        producers: Vec<String> as Producers = "producers", "strgp_prdcr_add regex=";
        /// Stores only these metrics. You can also write the names as one comma-separated string. Cannot be combined
        /// with `decomposition`, which selects the metrics itself.
        /// Type: list. Default: All metrics.
        metrics: Vec<String> as WordList = "metrics", "strgp_metric_add metric=";
    }
}

record! {
    /// Accepts daemons that advertise themselves.
    pub struct ProducerListener: "a prdcr_listen entry" {
        /// Name of the listener, unique in the group.
        /// Type: string. Default: `listen_0`, `listen_1`, …
        name: Name as External = "name", "prdcr_listen_add name=";
        /// Endpoints that are expected to advertise themselves. The group does not connect to these endpoints, even if
        /// `peers` lists them, and reports a daemon that does not advertise as not collected.
        /// Type: hostlist. Default: None.
        endpoints: Vec<Name> as External = "names";
        /// Time that an aggregator waits before it retries a lost connection to an advertised daemon.
        /// Type: duration. Required with `type: active`. Requires LDMS 4.5.
        reconnect: Option<Interval> = "reconnect", "prdcr_listen_add reconnect=";
        /// Accepts only daemons whose host name matches.
        /// Type: regex. Default: All hosts.
        regex: Option<String> as Expression = "regex", "prdcr_listen_add regex=";
        /// Accepts only daemons with this IP address or in this network, such as `10.0.0.0/8`.
        /// Type: string. Default: All addresses.
        ip: Option<String> = "ip", "prdcr_listen_add ip=";
        /// With `type: active`, the name of the authentication domain that the advertised daemons use.
        /// Type: string. Default: Set by ldmsd. Requires LDMS 4.5.
        advertiser_auth: Option<String> = "advertiser_auth", "prdcr_listen_add advertiser_auth=";
        /// Port on which the advertised daemons listen.
        /// Type: port (unchecked). Required with `type: active`. Requires LDMS 4.5.
        advertiser_port: Option<String> = "advertiser_port", "prdcr_listen_add advertiser_port=";
        /// Transport on which the advertised daemons listen.
        /// Type: string. Required with `type: active`. Requires LDMS 4.5.
        advertiser_xprt: Option<String> = "advertiser_xprt", "prdcr_listen_add advertiser_xprt=";
        /// In a generated configuration file, `true` keeps ldmsd from starting the producers that the listener accepts.
        /// A running maestro always sets this attribute, because maestro chooses the aggregator for each producer.
        /// Type: boolean (unchecked). Default: `false` (ldmsd).
        disable_start: Option<String> = "disable_start", "prdcr_listen_add disable_start=";
        /// Access permissions of the listener in ldmsd.
        /// Type: permissions. Default: 0770 (ldmsd). Requires LDMS 4.5.
        perm: Option<Permission> = "perm", "prdcr_listen_add perm=";
        /// Maximum bytes of messages in flight from each advertised daemon to the aggregator.
        /// Type: size (unchecked). Default: Unlimited. Requires LDMS 4.5.
        quota: Option<String> = "quota" | "credits", "prdcr_listen_add quota=";
        /// Number of connections per advertised daemon.
        /// Type: integer (unchecked). Default: 1 (ldmsd). Requires LDMS 4.5.
        rail: Option<String> = "rail", "prdcr_listen_add rail=";
        /// Maximum bytes of messages per second that the aggregator receives from each advertised daemon.
        /// Type: size (unchecked). Default: Unlimited. Requires LDMS 4.5.
        rx_rate: Option<String> = "rx_rate", "prdcr_listen_add rx_rate=";
        /// With `passive`, the aggregator collects over the connection that the daemon opened. With `active`, the
        /// aggregator opens its own connection to the daemon.
        /// Type: `passive`, `active`. Default: `passive` (ldmsd). Requires LDMS 4.5.
        kind: Option<String> = "type", "prdcr_listen_add type=";
    }
}

impl ProducerListener {
    /// Returns `ip` in CIDR notation, which ldmsd requires even for a single address.
    pub fn network(&self) -> Option<String> {
        let ip = self.ip.as_ref()?;
        Some(match ip.parse() {
            Ok(IpAddr::V4(_)) => format!("{ip}/32"),
            Ok(IpAddr::V6(_)) => format!("{ip}/128"),
            Err(_) => ip.clone(),
        })
    }
}

record! {
    /// A subscription of a group's aggregators to their producers' data. Exactly one of `stream`, `message_tag` and
    /// `message_channel` is set.
    #[derive(Default, Hash)]
    pub struct Subscription: "a subscription" {
        /// Name of the stream to subscribe to.
        /// Type: string. Required unless `message_tag` is set.
        stream: Option<String> = "stream", "prdcr_subscribe stream=";
        /// Tag of the messages to subscribe to, or a regular expression for tags. Cannot be combined with `stream`.
        /// Type: string. Required unless `stream` is set. Requires LDMS 4.5.
        message_tag: Option<String> as Tag = "message_tag" | "msg_tag", "prdcr_subscribe message_tag=";
        /// Alias of `message_tag`.
        /// Type: string. Requires LDMS 4.5.
        message_channel: Option<String> as Tag = "message_channel", "prdcr_subscribe message_tag=";
        /// Subscribes only to the producers whose name matches.
        /// Type: regex. Default: `.*`.
        regex: String as Expression(".*".into()) = "regex", "prdcr_subscribe regex=";
        /// Maximum bytes per second that the aggregator receives through this subscription. It limits only a
        /// `message_tag`: ldmsd ignores it for a `stream`.
        /// Type: size. Default: Unlimited. Requires LDMS 4.5.
        rx_rate: Option<String> as Bytes = "rx_rate", "prdcr_subscribe rx_rate=";
    }
}

impl Subscription {
    /// Returns the stream or message tag. A valid subscription has exactly one.
    pub fn sources(&self) -> impl Iterator<Item = &str> {
        [&self.stream, &self.message_tag, &self.message_channel].into_iter().flatten().map(String::as_str)
    }
}

/// Some of the metric sets of a daemon that is too heavy for one aggregator. Each share is a producer of its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Share {
    /// The configured producer that was split into shares.
    pub of: Name,
    /// The schema of each metric set, by set name. An unknown schema is empty.
    pub sets: Arc<BTreeMap<String, String>>,
}

/// Separates the producer name from the number in the name of a [`Share`], such as `node-1~2`.
const SHARE_MARK: char = '~';

/// Returns the name of a [`Share`] (one part of a split producer), such as `node-1~2`. `number` counts from 1.
pub(crate) fn share_name(of: &Name, number: usize) -> Name {
    Name::from(format!("{of}{SHARE_MARK}{number}"))
}

/// Parses the name of a [`Share`], such as `node-1~2`, into the producer name and the share's number. Returns `None`
/// for any other name.
pub fn parse_share_name(share: &Name) -> Option<(Name, usize)> {
    let (of, number) = share.rsplit_once(SHARE_MARK)?;
    let is_number = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit()) && !number.starts_with('0');
    if !is_number {
        return None;
    }
    Some((Name::from(of), number.parse().ok()?))
}
