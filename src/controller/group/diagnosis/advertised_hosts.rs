//! Finds the advertiser that has taken the host name of another.

use std::collections::HashMap;

use crate::config::model::{Daemon, Producer};
use crate::controller::group::identification::endpoint_aliases;
use crate::util::{Name, address};

/// ldmsd cuts the name `HOST:PORT` of an advertised producer to this many bytes.
const MAX_NAME_BYTES: usize = 31;

/// The host names under which daemons have advertised themselves, each with its daemon.
#[derive(Default)]
pub(super) struct AdvertisedHosts<'p> {
    by_lowercase_name: HashMap<String, (&'p Name, &'p str)>,
    localhost: Option<(&'p Name, &'p str)>,
    /// The producers whose names may have been cut, by lowercase name.
    cut: HashMap<String, &'p Producer>,
}

impl<'p> AdvertisedHosts<'p> {
    pub(super) fn of(advertised: impl Iterator<Item = &'p Producer>) -> AdvertisedHosts<'p> {
        let mut hosts = AdvertisedHosts::default();
        for producer in advertised {
            if producer.name.len() == MAX_NAME_BYTES {
                hosts.cut.insert(producer.name.to_ascii_lowercase(), producer);
            }
            let Some((host, _)) = producer.name.rsplit_once(':') else { continue };
            hosts.by_lowercase_name.entry(host.to_ascii_lowercase()).or_insert((&producer.daemon, host));
            if address::is_localhost(host) {
                hosts.localhost.get_or_insert((&producer.daemon, host));
            }
        }
        hosts
    }

    /// Returns another daemon that has advertised itself under the host name of `daemon`, or as `localhost`, together
    /// with that host name. An aggregator rejects the second advertiser of a name.
    pub(super) fn find_conflict(&self, daemon: &Daemon) -> Option<(&'p Name, &'p str)> {
        endpoint_aliases(daemon).find_map(|alias| self.by_lowercase_name.get(&alias).copied()).or(self.localhost)
    }

    /// Returns the producer of another daemon whose name equals that of `daemon` once both are cut.
    pub(super) fn find_cut(&self, daemon: &Daemon) -> Option<&'p Producer> {
        endpoint_aliases(daemon).find_map(|alias| self.cut.get(alias.get(..MAX_NAME_BYTES)?).copied())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::model::Endpoint;

    #[test]
    fn advertiser_with_the_same_host_name_is_a_conflict() {
        let endpoints = vec![Endpoint { port: 411, ..Endpoint::default() }];
        let daemon = Daemon { host: "node-2.example.org".into(), endpoints, ..Daemon::default() };
        let other = Name::from("node-1");
        for (producer, expected) in
            [("Node-2:411", Some("Node-2")), ("localhost:411", Some("localhost")), ("node-1:411", None)]
        {
            let advertised = Producer::advertised(&producer.into(), &other);
            let conflict = AdvertisedHosts::of([&advertised].into_iter()).find_conflict(&daemon);
            assert_eq!(conflict, expected.map(|host| (&other, host)), "{producer}");
        }
    }
}
