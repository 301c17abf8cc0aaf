//! Renders the observed state of a running daemon as a configuration file, so that it can be imported like one.
//!
//! A daemon does not report its plugin configuration, options, subscriptions or permissions. For a sampler with one
//! metric set, the most important plugin options are derived from the name and schema of the set.

use std::collections::BTreeSet;
use std::fmt::Display;

use super::ConfigurationFile;
use crate::config::model::AuthDomain;
use crate::ldmsd::Observation;
use crate::ldmsd::observation::{ObservedPlugin, ObservedPolicy, ObservedProducer, ObservedUpdater};
use crate::util::{Name, UpdaterMode, regex};

/// The authentication domain that a daemon reports if none was configured.
const DEFAULT_DOMAIN: &str = "DEFAULT";

/// The producer type of a connection through which a daemon advertises itself.
const ADVERTISER: &str = "advertiser";

/// Returns the configuration file for the daemon that was queried at this address with this authentication.
pub(crate) fn render_running_daemon(
    (host, port): (&str, u16),
    auth: &AuthDomain,
    observed: &Observation,
) -> ConfigurationFile {
    let AuthDomain { plugin, options, .. } = auth;
    let options: String = options.iter().map(|(option, value)| format!(" {option}={value}")).collect();
    // A daemon does not report the plugin of a domain. Most sites use the same plugin for all domains.
    let domains: BTreeSet<&String> = observed.producers.values().filter_map(|producer| auth_domain(producer)).collect();
    let domains = domains.into_iter().map(|domain| format!("auth_add name={domain} plugin={plugin}{options}\n"));
    let listeners = observed.listeners.iter().map(|(name, listener)| {
        let (regex, ip) =
            (optional_attribute("regex", listener.regex.as_ref()), optional_attribute("ip", listener.ip.as_ref()));
        format!("prdcr_listen_add name={name}{regex}{ip}\n")
    });
    let own = observed.producers.iter().filter(|(name, _)| is_in_use(name, observed));
    // That a daemon is open does not show that its site wants it to be.
    let default_auth = if auth.is_omitted { String::new() } else { format!("default_auth plugin={plugin}{options}\n") };
    let text = [format!("daemon_name name={host}\n{default_auth}listen xprt=sock port={port} host={host}\n")];
    let text = text
        .into_iter()
        .chain(domains)
        .chain(observed.plugins.iter().map(|(name, plugin)| plugin_commands(name, plugin, observed)))
        .chain(own.map(|(name, producer)| producer_commands(name, producer)))
        .chain(listeners)
        .chain(observed.updaters.iter().map(|(name, updater)| updater_commands(name, updater, observed)))
        .chain(observed.policies.iter().map(|(name, policy)| policy_commands(name, policy, observed)));
    ConfigurationFile { path: format!("{host}:{port}"), text: text.collect() }
}

/// Formats ` attribute=value`, or returns an empty string if there is no value.
fn optional_attribute(attribute: &str, value: Option<impl Display>) -> String {
    value.map_or_default(|value| format!(" {attribute}={value}"))
}

/// Returns whether the daemon collects from a producer or advertises itself through it. Aggregators that maestro
/// manages also have producers that are stopped, or on standby without an updater.
fn is_in_use(name: &Name, observed: &Observation) -> bool {
    let fetched = || observed.updaters.values().any(|updater| updater.producers.contains(name));
    observed.producers.get(name).is_some_and(|producer| match producer.kind.as_str() {
        ADVERTISER => true,
        _ if producer.is_advertised() => false,
        _ => producer.state.is_started() && (observed.updaters.is_empty() || fetched()),
    })
}

fn auth_domain(producer: &ObservedProducer) -> Option<&String> {
    producer.auth.as_ref().filter(|domain| *domain != DEFAULT_DOMAIN)
}

fn plugin_commands(name: &Name, plugin: &ObservedPlugin, observed: &Observation) -> String {
    let mut text = format!("load name={name}{}\n", optional_attribute("plugin", plugin.plugin.as_ref()));
    if let [set] = plugin.sets.as_slice() {
        let producer = optional_attribute("producer", set.instance.split_once('/').map(|(producer, _)| producer));
        let schema =
            optional_attribute("schema", observed.published.get(&set.instance).map(|published| &published.schema));
        text += &format!("config name={name}{producer} instance={}{schema}\n", set.instance);
    }
    if let Some(hint) = plugin.sets.iter().find_map(|set| set.hint) {
        text += &format!(
            "start name={name} interval={}{}\n",
            hint.interval_us,
            optional_attribute("offset", hint.offset_us)
        );
    }
    text
}

fn producer_commands(name: &Name, producer: &ObservedProducer) -> String {
    let ObservedProducer { kind, host, port, xprt, .. } = producer;
    let limit = |limit: &'static str, size: &Option<String>| {
        optional_attribute(limit, size.as_ref().filter(|size| *size != "-1"))
    };
    let options = [
        optional_attribute("reconnect", producer.reconnect_us),
        optional_attribute("auth", auth_domain(producer)),
        optional_attribute("rail", producer.rail.filter(|rail| *rail > 1)),
        limit("quota", &producer.quota),
        limit("rx_rate", &producer.rx_rate),
    ];
    let all = format!("name={name} type={kind} host={host} port={port} xprt={xprt}{}\n", options.concat());
    if kind == ADVERTISER {
        format!("advertiser_add {all}")
    } else {
        format!("prdcr_add {all}prdcr_start name={name}\n")
    }
}

fn updater_commands(name: &Name, updater: &ObservedUpdater, observed: &Observation) -> String {
    // A daemon also reports zero if no offset was configured.
    let offset = optional_attribute("offset", updater.offset_us.filter(|us| *us != 0));
    let push = optional_attribute("push", updater.mode.push());
    let auto = optional_attribute("auto_interval", (updater.mode == UpdaterMode::Auto).then_some(true));
    let mut text = format!("updtr_add name={name} interval={}{offset}{push}{auto}\n", updater.interval_us);
    let is_fetched = |producer: &Name| observed.updaters.values().any(|updater| updater.producers.contains(producer));
    // maestro starts an advertised producer only on the aggregator that fetches it.
    let own = observed.producers.iter().filter(|(name, producer)| {
        is_in_use(name, observed) || (producer.is_advertised() && (producer.state.is_started() || is_fetched(name)))
    });
    let mut own = own.map(|(name, _)| name);
    if own.all(|producer| updater.producers.contains(producer)) {
        text += &format!("updtr_prdcr_add name={name} regex=.*\n");
    } else {
        let only = |producer| format!("updtr_prdcr_add name={name} regex=^{}$\n", regex::escape(producer));
        text.extend(updater.producers.iter().map(|producer| only(producer)));
    }
    let matches = updater.matches.iter();
    text.extend(matches.map(|(field, regex)| format!("updtr_match_add name={name} match={field} regex={regex}\n")));
    if updater.running { text + &format!("updtr_start name={name}\n") } else { text }
}

fn policy_commands(name: &Name, policy: &ObservedPolicy, observed: &Observation) -> String {
    // A policy reports its plugin library, not the plugin instance.
    let mut instances = observed.plugins.iter().filter(|(_, plugin)| plugin.plugin.as_ref() == Some(&policy.plugin));
    let instance = instances.next().map_or(policy.plugin.as_str(), |(instance, _)| instance);
    let options = [
        optional_attribute("container", policy.container.as_ref()),
        optional_attribute("schema", policy.schema.as_ref()),
        optional_attribute("regex", policy.regex.as_ref()),
        optional_attribute("decomposition", policy.decomposition.as_ref()),
        optional_attribute("flush", policy.flush_us.filter(|us| *us > 0)),
    ];
    let mut text = format!("strgp_add name={name} plugin={instance}{}\n", options.concat());
    text.extend(policy.producers.iter().map(|regex| format!("strgp_prdcr_add name={name} regex={regex}\n")));
    if policy.running { text + &format!("strgp_start name={name}\n") } else { text }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::ldmsd::status::{SetInfo, parse};

    const UPDATERS: &str = r#"[
        {"name":"all","interval":"1000000","offset":"200000","sync":"true","mode":"Pull","auto":"false","state":"STOPPED",
         "producers":[{"name":"n1"},{"name":"n2"}]},
        {"name":"u","interval":"1000000","offset":"0","sync":"false","mode":"Push on change","auto":"false","state":"RUNNING",
         "producers":[{"name":"n1"}]}
    ]"#;
    const POLICIES: &str = r#"[
        {"name":"p","plugin":"store_csv","container":"c","schema":"mem","flush":"0","state":"RUNNING","producers":[".*"],
         "regex":"-","decomp":"-","metrics":[]}
    ]"#;
    const DIRECTORY: &[u8] = br#"{"directory":[
        {"name":"n0/meminfo","schema":"mem","flags":"CL ","meta_size":8,"data_size":8,"heap_size":0,"uid":0,"gid":0,
         "perm":"-r--r-----","card":1,"array_card":1,"digest":"00","timestamp":{"sec":1,"usec":0},"duration":{"sec":0,"usec":1},
         "info":[{"key":"updt_hint_us","value":"1000000:0"}]}
    ]}"#;

    #[test]
    fn observation_is_rendered_as_commands() {
        let producer = |(name, state)| {
            let address =
                format!(r#""name":"{name}","host":"{name}","port":411,"transport":"sock","auth":"site","sets":[]"#);
            format!(r#"{{{address},"rail":1,"quota":"-1","reconnect_us":"2000000","type":"active","state":"{state}"}}"#)
        };
        let producers = [("n1", "CONNECTED"), ("n2", "DISCONNECTED"), ("standby", "CONNECTED"), ("stopped", "STOPPED")];
        let producers = format!("[{}]", producers.map(producer).join(","));
        let matches = r#"[{"name":"u","match":[{"regex":"mem","selector":"schema"}]}]"#;
        let plugins = r#"[{"name":"csv","plugin":"store_csv","type":"store"},
            {"name":"meminfo","plugin":"meminfo","type":"sampler"}]"#;
        let sets = r#"[{"plugin":"meminfo","sets":["n0/meminfo"]}]"#;
        let directory = SetInfo::from_directory(&[DIRECTORY.to_vec()]).unwrap();
        let observed = Observation {
            producers: Observation::producers_from(parse(&producers).unwrap()),
            updaters: Observation::updaters_from(parse(UPDATERS).unwrap(), parse(matches).unwrap()),
            policies: Observation::policies_from(parse(POLICIES).unwrap()),
            published: Observation::published_from(&directory),
            plugins: Observation::plugins_from(parse(plugins).unwrap(), parse(sets).unwrap(), directory),
            ..Observation::default()
        };
        let options = BTreeMap::from([("conf".to_owned(), "/s".to_owned())]);
        let auth = AuthDomain::new("ovis", "ovis", options);
        let shown = render_running_daemon(("n0", 412), &auth, &observed);
        assert_eq!(shown.path, "n0:412");
        let expected = "daemon_name name=n0
default_auth plugin=ovis conf=/s
listen xprt=sock port=412 host=n0
auth_add name=site plugin=ovis conf=/s
load name=csv plugin=store_csv
load name=meminfo plugin=meminfo
config name=meminfo producer=n0 instance=n0/meminfo schema=mem
start name=meminfo interval=1000000 offset=0
prdcr_add name=n1 type=active host=n1 port=411 xprt=sock reconnect=2000000 auth=site
prdcr_start name=n1
prdcr_add name=n2 type=active host=n2 port=411 xprt=sock reconnect=2000000 auth=site
prdcr_start name=n2
updtr_add name=all interval=1000000 offset=200000
updtr_prdcr_add name=all regex=.*
updtr_add name=u interval=1000000 push=onchange
updtr_prdcr_add name=u regex=^n1$
updtr_match_add name=u match=schema regex=mem
updtr_start name=u
strgp_add name=p plugin=csv container=c schema=mem
strgp_prdcr_add name=p regex=.*
strgp_start name=p
";
        assert_eq!(shown.text, expected);
    }

    #[test]
    fn updater_selects_all_advertisers_only_if_it_fetches_each_started_one() {
        for (state, regex) in [("STOPPED", "regex=.*"), ("CONNECTED", "regex=^n1$")] {
            let producer = |(name, state)| {
                format!(
                    r#"{{"name":"{name}","host":"{name}","port":411,"transport":"sock","reconnect_us":"1","sets":[],
                    "type":"advertised, passive","state":"{state}"}}"#
                )
            };
            let producers = format!("[{}]", [("n1", "CONNECTED"), ("n3", state)].map(producer).join(","));
            let observed = Observation {
                producers: Observation::producers_from(parse(&producers).unwrap()),
                updaters: Observation::updaters_from(parse(UPDATERS).unwrap(), parse("[]").unwrap()),
                ..Observation::default()
            };
            let text = render_running_daemon(("agg", 411), &AuthDomain::default(), &observed).text;
            assert!(text.contains(&format!("updtr_prdcr_add name=u {regex}\n")), "{text}");
        }
    }
}
