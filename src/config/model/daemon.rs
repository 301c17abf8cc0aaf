//! Daemons and the endpoints that they listen on.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::LazyLock;

use super::Subscription;
use serde::{Deserialize, Serialize};

use crate::config::yaml::kinds::{Bytes, External, Flag, Transport};
use crate::config::yaml::record::record;
use crate::util::{Name, RelativeWeight, hostlist};

record! {
    /// One ldmsd.
    #[derive(Default)]
    pub struct Daemon: "a daemon entry" {
        /// Names of the daemons.
        /// Type: hostlist. Required.
        name: Name as External = "names";
        /// Hosts that the daemons run on, one per daemon. If there are fewer hosts than daemons, each host runs an
        /// equal block of consecutive daemons.
        /// Type: hostlist. Required.
        host: String as External = "hosts", "prdcr_add host=", "listen host=";
        /// The name of the daemon's entry in the YAML. See [`Daemon::group_name`].
        group: Name as External;
        /// Addresses that the daemons listen on.
        /// Type: list. Required.
        endpoints: Vec<Endpoint> as External = "endpoints", "listen";
        /// Environment variables of the daemons, as `NAME: value` or as a list of `NAME=value`. A hostlist such as
        /// `[1-4]` gives each daemon its own value.
        /// Type: mapping or list. Default: None.
        environment: BTreeMap<String, String> as External = "environment", "env NAME=VALUE";
        /// Whether to enable the stream service. By default, maestro enables the service where a subscription or a
        /// plugin needs it. `false` disables the service, also on LDMS 4.4.6.
        /// Type: boolean. Default: Automatic. Requires LDMS 4.5.
        stream_enable: Option<bool> = "stream_enable", "stream_enable";
        /// Whether to enable the message service. By default, maestro enables the service where a subscription, a
        /// plugin or a sampler policy needs it. `false` disables the service.
        /// Type: boolean. Default: Automatic. Requires LDMS 4.5.
        msg_enable: Option<bool> = "msg_enable", "msg_enable";
        /// Load of each aggregator relative to the rest of its group, from 0.01 to 100. `2` is twice the normal load;
        /// `0.5` or `50%` is half.
        /// Type: number. Default: `1`.
        weight: RelativeWeight = "weight";
        /// Aggregators that hand their producers to the rest of their group. `true` drains all daemons of the entry; a
        /// hostlist drains only the listed daemons.
        /// Type: boolean or hostlist. Default: `false`.
        drained: bool as External = "drained";
        /// Additional ldmsd command-line options (`credits`, `quota`, …), as written.
        options: BTreeMap<String, String> as External;
    }
}

/// A hostlist names its entry of `daemons` if it has at most this length, or if its copies fit into the second limit.
const MAX_GROUP_NAME_BYTES: usize = 1_000;
const MAX_COPIED_BYTES: usize = 1 << 20;

impl Daemon {
    /// Returns the name of an entry: its hostlist as written (`sampler-[1-8]`), or `FIRST...LAST` if that is long. Each
    /// generated file and each producer in etcd has a copy.
    pub(crate) fn group_name(hostlist: &Name, daemons: &[Name]) -> Name {
        let is_long = hostlist.len() > MAX_GROUP_NAME_BYTES.max(MAX_COPIED_BYTES / daemons.len().max(1));
        if is_long { hostlist::outline(daemons).into() } else { hostlist.clone() }
    }

    /// Returns whether any endpoint authenticates with munge.
    pub(crate) fn uses_munge(&self) -> bool {
        self.endpoints.iter().any(|endpoint| endpoint.auth.plugin == "munge")
    }

    /// Returns the endpoint over which maestro configures the daemon, which is the first with `maestro_comm`. maestro
    /// does not configure a daemon without such an endpoint.
    pub fn control_endpoint(&self) -> Option<&Endpoint> {
        self.endpoints.iter().find(|endpoint| endpoint.maestro_comm)
    }

    /// Returns the `host:port` of the control endpoint.
    pub(crate) fn control_address(&self) -> Option<String> {
        let endpoint = self.control_endpoint()?;
        Some(format!("{}:{}", self.host_of(endpoint), endpoint.port))
    }

    /// Returns whether the configuration enables the stream or message service, or `None` if it does not specify that.
    pub(crate) fn service_setting(&self, service: MessagingService) -> Option<bool> {
        match service {
            MessagingService::Streams => self.stream_enable,
            MessagingService::Messages => self.msg_enable,
        }
    }

    /// Returns the messaging services that the configuration explicitly disables.
    pub(crate) fn disabled_services(&self) -> impl Iterator<Item = MessagingService> {
        MessagingService::ALL.into_iter().filter(|service| self.service_setting(*service) == Some(false))
    }

    /// Returns whether ldmsd runs a sampler policy, which changes the intervals of plugins while a job runs.
    pub(crate) fn has_sampler_policy(&self) -> bool {
        self.options.contains_key("smplrp_add") || self.options.contains_key("smplrp_start")
    }

    /// Returns the endpoint whose listener accepts the connections to `endpoint`. A port on which the daemon listens on
    /// all addresses cannot have a second listener.
    pub(crate) fn listener_for<'a>(&'a self, endpoint: &'a Endpoint) -> &'a Endpoint {
        let covers = |other: &&Endpoint| other.bind_all && (&other.xprt, other.port) == (&endpoint.xprt, endpoint.port);
        if endpoint.bind_all { endpoint } else { self.endpoints.iter().find(covers).unwrap_or(endpoint) }
    }

    /// Returns the plugin that the `default_auth` option selects.
    pub(crate) fn default_auth_plugin(&self) -> Option<&str> {
        let value = self.options.get("default_auth")?;
        value.split_whitespace().find_map(|word| word.strip_prefix("plugin=")).or(Some(value))
    }

    /// Returns whether the daemon may run with a default authentication. It is taken to have none if maestro connects
    /// to it with an omitted `auth`.
    pub(crate) fn may_have_default_auth(&self) -> bool {
        match self.default_auth_plugin() {
            Some(plugin) => plugin != "none",
            None => self.control_endpoint().is_none_or(|endpoint| !endpoint.auth.is_omitted),
        }
    }

    /// Returns whether the daemon's generated file leaves a port without authentication, although nothing asks for that.
    pub(crate) fn is_open_by_omission(&self) -> bool {
        self.default_auth_plugin().is_none()
            && self.endpoints.iter().any(|endpoint| self.listener_for(endpoint).auth.is_omitted)
    }

    /// Returns whether the configuration shows that a port of the daemon requires no authentication.
    pub(crate) fn is_open_on(&self, port: u16) -> bool {
        let Some(Endpoint { auth, .. }) = self.endpoints.iter().find(|endpoint| endpoint.port == port) else {
            return false;
        };
        if auth.is_omitted { !self.may_have_default_auth() } else { auth.plugin == "none" }
    }

    pub fn host_of<'a>(&'a self, endpoint: &'a Endpoint) -> &'a str {
        endpoint.host.as_deref().unwrap_or(&self.host)
    }
}

/// The stream service or the message service of an ldmsd, which carries published data once it is enabled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MessagingService {
    Streams,
    Messages,
}

impl MessagingService {
    pub const ALL: [MessagingService; 2] = [MessagingService::Streams, MessagingService::Messages];

    /// Returns the keyword that enables the service in ldmsd, in the YAML and in etcd.
    pub fn word(self) -> &'static str {
        match self {
            MessagingService::Streams => "stream_enable",
            MessagingService::Messages => "msg_enable",
        }
    }

    /// Returns whether a subscription needs this service.
    pub fn carries(self, subscription: &Subscription) -> bool {
        (self == MessagingService::Streams) == subscription.stream.is_some()
    }
}

impl fmt::Display for MessagingService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            MessagingService::Streams => "stream service",
            MessagingService::Messages => "message service",
        })
    }
}

/// How much an aggregator collects, relative to the rest of its group.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Workload {
    pub weight: RelativeWeight,
    /// Whether the aggregator should collect nothing, so that it can be taken out of service.
    pub drained: bool,
}

record! {
    /// A transport address on which an ldmsd listens.
    #[derive(Default, PartialOrd, Ord)]
    pub struct Endpoint: "an endpoint entry" {
        /// Names of the endpoints, unique in the cluster. Aggregators use these names as producer names. For transports
        /// other than `sock`, the default is `HOST-PORT/XPRT`.
        /// Type: hostlist. Default: HOST-PORT.
        name: Name as External = "names", "prdcr_add name=";
        /// One port for all daemons of the entry, or one port per daemon.
        /// Type: hostlist. Required.
        port: u16 as External = "ports", "prdcr_add port=", "listen port=";
        /// Host names or addresses of these endpoints, for example on a second network.
        /// Type: hostlist. Default: The daemons' hosts.
        host: Option<String> as External = "hosts", "prdcr_add host=", "listen host=";
        /// LDMS transport.
        /// Type: `sock`, `rdma`, `ugni`, `fabric`. Default: `sock`.
        xprt: String as Transport("sock".into()) = "xprt", "prdcr_add xprt=", "listen xprt=";
        /// `true` marks the endpoint that maestro connects to. The transport must be `sock`, and ldmsd must be started
        /// with this endpoint (`ldmsd -x`). maestro does not configure a daemon that has no such endpoint.
        /// Type: boolean. Default: `false`.
        maestro_comm: bool as Flag = "maestro_comm", "listen";
        /// `true` makes the daemon listen on all addresses of its host.
        /// Type: boolean. Default: `false`.
        bind_all: bool as Flag = "bind_all", "listen";
        /// Maximum bytes of messages in flight to the daemon, per connected peer. On the `maestro_comm` endpoint, this
        /// key takes effect only in a generated configuration file.
        /// Type: size. Default: Set by ldmsd. Requires LDMS 4.5.
        quota: Option<String> as Bytes = "quota", "listen quota=";
        /// Maximum bytes of messages per second that the daemon receives, per connected peer. On the `maestro_comm`
        /// endpoint, this key takes effect only in a generated configuration file.
        /// Type: size. Default: Unlimited. Requires LDMS 4.5.
        rx_rate: Option<String> as Bytes = "rx_rate", "listen rx_rate=";
        /// Authentication that the endpoint requires. If you omit it, each ldmsd uses its default (`ldmsd -a`, or
        /// `default_auth`), and maestro itself connects without authentication.
        /// Type: authentication. Default: See description.
        auth: AuthDomain = "auth", "auth_add", "listen auth=", "prdcr_add auth=";
    }
}

/// An authentication domain: a named configuration of an authentication plugin.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AuthDomain {
    pub name: Name,
    /// `none`, `naive`, `ovis` or `munge`.
    pub plugin: String,
    /// The plugin's options, such as `conf`, the path of the secret file.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub options: BTreeMap<String, String>,
    /// The configuration names no domain. The ldmsds then use their default, and maestro itself connects with `none`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_omitted: bool,
}

impl AuthDomain {
    pub fn new(name: &str, plugin: &str, options: BTreeMap<String, String>) -> AuthDomain {
        AuthDomain { name: name.into(), plugin: plugin.to_owned(), options, is_omitted: false }
    }

    /// Returns the domain of `auth: none`.
    pub(crate) fn none() -> AuthDomain {
        AuthDomain::new("none", "none", BTreeMap::new())
    }

    pub fn omitted() -> AuthDomain {
        AuthDomain { is_omitted: true, ..AuthDomain::none() }
    }

    /// Returns the value of `auth=` in a command. Without that attribute, an ldmsd uses its default authentication.
    pub(crate) fn attribute(&self) -> Option<&Name> {
        (!self.is_omitted).then_some(&self.name)
    }

    /// Returns the domain of a daemon's default authentication.
    pub(crate) fn of_default(plugin: &str, options: BTreeMap<String, String>) -> AuthDomain {
        AuthDomain::new(plugin, plugin, options).in_effect().clone()
    }

    /// Returns the domain of maestro's own connection, for which `auth: none` equals an omitted `auth`.
    pub(crate) fn in_effect(&self) -> &AuthDomain {
        static OMITTED: LazyLock<AuthDomain> = LazyLock::new(AuthDomain::omitted);
        let is_none = self.name.as_str() == "none" && self.plugin == "none" && self.options.is_empty();
        if is_none { &OMITTED } else { self }
    }
}

impl Default for AuthDomain {
    fn default() -> AuthDomain {
        AuthDomain::omitted()
    }
}

/// Options may hold a secret, so only their keys are shown.
impl fmt::Debug for AuthDomain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AuthDomain")
            .field("name", &self.name)
            .field("plugin", &self.plugin)
            .field("options", &self.options.keys())
            .field("is_omitted", &self.is_omitted)
            .finish()
    }
}
