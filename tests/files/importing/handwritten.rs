//! Property test: files as people write them keep their meaning, unless the import says that it is incomplete.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use maestro::import::Remark;
use proptest::prelude::*;
use proptest::sample::select;
use regex::Regex;

use super::{imported, startup_files};
use crate::read;

/// `n1` is a part of `n10`.
const NODES: [&str; 5] = ["n1", "n2", "n10", "gpu1", "gpu2"];
/// The producers of samplers that advertise themselves only after the import.
const LATER: [&str; 3] = ["n19:411", "gpu9:411", "login:411"];

/// How a node listens, with `NODE` for its name, and the address to which its aggregator connects.
const NETWORKS: [(&str, &str); 8] = [
    ("xprt=sock port=411", "host=NODE port=411 xprt=sock"),
    ("xprt=sock port=411 host=NODE", "host=NODE port=411 xprt=sock"),
    ("xprt=sock port=411\nlisten xprt=rdma port=411 host=NODE-ib", "host=NODE port=411 xprt=sock"),
    ("xprt=sock port=411\nlisten xprt=rdma port=411 host=NODE-ib", "host=NODE-ib port=411 xprt=rdma"),
    ("xprt=sock port=412 host=localhost\nlisten xprt=sock port=411", "host=NODE.site port=411 xprt=sock"),
    ("xprt=sock port=411 host=NODE\nlisten xprt=sock port=412 host=NODE-ib", "host=NODE-ib port=412 xprt=sock"),
    ("xprt=sock port=411 host=0.0.0.0\nlisten xprt=sock port=411 host=::", "host=NODE port=411 xprt=sock"),
    ("xprt=sock port=411 host=${HOSTNAME}\nlisten xprt=sock port=411 host=localhost", "host=NODE port=411 xprt=sock"),
];

const MODES: [&str; 7] =
    ["", "", "", " auto_interval=False", " auto_interval=True", " push=Yes", " push=ONCHANGE auto_interval=false"];

#[derive(Debug, Clone)]
struct Site {
    network: (&'static str, &'static str),
    /// An attribute of `listen` that ldmsd ignores.
    ignored: &'static str,
    auth: &'static str,
    /// The aggregators keep their secret elsewhere, which the YAML cannot express.
    has_other_secret: bool,
    accepts_advertisers: bool,
    /// For each node: its aggregator, the `reconnect` of its producer, and the interval of its own updater, if any.
    nodes: [(usize, &'static str, Option<&'static str>); NODES.len()],
    /// For each updater: its interval, its expression, its mode, and how many producers are added before it.
    updaters: Vec<(&'static str, &'static str, &'static str, usize)>,
    policies: Vec<Option<&'static str>>,
}

prop_compose! {
    fn site()(
        network in select(&NETWORKS[..]),
        ignored in select(&["", "name=main "][..]),
        auth in select(&["", "default_auth plugin=munge\n", "default_auth plugin=ovis conf=/etc/secret\n"][..]),
        has_other_secret in prop::bool::weighted(0.1),
        accepts_advertisers: bool,
        nodes in prop::array::uniform5((0..2_usize, select(&["5s", "9s"][..]), select(&[None, Some("2000000"), Some("4000000")][..]))),
        updaters in prop::collection::vec((select(&["2000000", "10000000"][..]), expression(), select(&MODES[..]), 1..8_usize), 0..3),
        policies in prop::collection::vec(prop::option::of(expression()), 0..3),
    ) -> Site {
        Site { network, ignored, auth, has_other_secret, accepts_advertisers, nodes, updaters, policies }
    }
}

fn expression() -> impl Strategy<Value = &'static str> {
    select(&[".*", "^gpu", "^n", "n1", "^n1$", "n[1-2]", "1$", "n|gpu"][..])
}

impl Site {
    fn files(&self) -> BTreeMap<String, String> {
        let samplers = NODES.map(|node| (format!("{node}.conf"), self.sampler().replace("NODE", node)));
        samplers.into_iter().chain([0, 1].map(|index| (format!("agg{index}.conf"), self.aggregator(index)))).collect()
    }

    fn sampler(&self) -> String {
        let Site { auth, ignored, network: (listeners, _), .. } = self;
        format!(
            "{auth}listen {ignored}{listeners}\nload name=meminfo\n\
             config name=meminfo producer=NODE instance=NODE/meminfo\nstart name=meminfo interval=2s offset=0\n"
        )
    }

    fn aggregator(&self, index: usize) -> String {
        let auth = self.auth.replace("/etc", if self.has_other_secret { "/opt" } else { "/etc" });
        let mut text = format!("{auth}listen {}xprt=sock port=500 host=agg{index}\n", self.ignored);
        let mut updaters = self.updaters.clone();
        let mut producers = Vec::new();
        let mut sections: BTreeMap<usize, String> = BTreeMap::new();
        for (node, (_, reconnect, interval)) in NODES.into_iter().zip(self.nodes).filter(|(_, node)| node.0 == index) {
            let address = self.network.1.replace("NODE", node);
            producers.push(format!(
                "prdcr_add name={node} {address} type=active reconnect={reconnect}\nprdcr_start name={node}\n"
            ));
            updaters.extend(interval.map(|interval| (interval, node, "", producers.len())));
        }
        if self.accepts_advertisers {
            // No expression could take later advertisers, and leave out later producers.
            text.extend(producers.drain(..));
            text += "prdcr_listen_add name=all\nprdcr_listen_start name=all\n";
        } else if producers.is_empty() {
            return text;
        }
        for (number, (interval, regex, mode, after)) in updaters.into_iter().enumerate() {
            // An updater without any producer is an omission.
            let is_matched = |added: &[String]| {
                added
                    .iter()
                    .any(|lines| Regex::new(regex).unwrap().is_match(lines.trim_end().rsplit('=').next().unwrap()))
            };
            let place =
                (after..=producers.len()).find(|count| is_matched(&producers[..*count])).unwrap_or(producers.len());
            let lines = format!(
                "updtr_add name=u{number} interval={interval} offset=500000{mode}\n\
                 updtr_prdcr_add name=u{number} regex={regex}\nupdtr_start name=u{number}\n"
            );
            sections.entry(place).or_default().push_str(&lines);
        }
        for place in 0..=producers.len() {
            text.extend(sections.remove(&place).into_iter().chain(producers.get(place).cloned()));
        }
        if !self.policies.is_empty() {
            text += "load name=store_csv\nconfig name=store_csv path=/data\n";
        }
        for (number, regex) in self.policies.iter().enumerate() {
            writeln!(text, "strgp_add name=p{number} plugin=store_csv container=c{number} schema=meminfo").unwrap();
            text.extend(regex.map(|regex| format!("strgp_prdcr_add name=p{number} regex={regex}\n")));
            writeln!(text, "strgp_start name=p{number}").unwrap();
        }
        text
    }
}

type Attributes<'f> = BTreeMap<&'f str, &'f str>;

/// Reads one file as ldmsd does.
struct Daemon<'f>(&'f str);

impl<'f> Daemon<'f> {
    fn commands(&self, verb: &str) -> Vec<Attributes<'f>> {
        let lines = self.0.lines().filter(|line| line.split(' ').next() == Some(verb));
        lines.map(|line| line.split(' ').filter_map(|word| word.split_once('=')).collect()).collect()
    }

    /// Returns the plugin and the secret file of a listener or a producer.
    fn auth_of(&self, command: &Attributes<'f>) -> (&'f str, Option<&'f str>) {
        let named = self.commands("auth_add").into_iter().find(|domain| command.get("auth") == Some(&domain["name"]));
        let domain = named.or_else(|| self.commands("default_auth").pop()).unwrap_or_default();
        (domain.get("plugin").or(domain.get("name")).unwrap_or(&"none"), domain.get("conf").copied())
    }

    /// Returns the settings of the updaters and the containers of the policies that get a producer.
    fn consumers_of(&self, producer: &str) -> BTreeSet<String> {
        let stores = |name: &str| {
            let own: Vec<_> =
                self.commands("strgp_prdcr_add").into_iter().filter(|each| each["name"] == name).collect();
            own.is_empty() || own.iter().any(|each| Regex::new(each["regex"]).unwrap().is_match(producer))
        };
        // An updater takes a listed producer only by a command that follows the producer's.
        let later =
            Daemon(self.0.split_once(&format!("prdcr_add name={producer} ")).map_or(self.0, |(_, later)| later));
        let takes = |name: &str| {
            let mut own = later.commands("updtr_prdcr_add").into_iter().filter(|command| command["name"] == name);
            own.any(|each| Regex::new(each["regex"]).unwrap().is_match(producer))
        };
        let updaters = self.commands("updtr_add").into_iter().filter(|each| takes(each["name"]));
        let policies = self.commands("strgp_add").into_iter().filter(|each| stores(each["name"]));
        let settings = updaters.map(|updater| {
            let has = |key, word: &str| updater.get(key).is_some_and(|value| value.eq_ignore_ascii_case(word));
            let mode =
                [has("auto_interval", "true"), has("push", "onchange"), has("push", "true") || has("push", "yes")];
            format!("{} {} {mode:?}", updater["interval"], updater["offset"])
        });
        settings.chain(policies.map(|policy| policy["container"].to_owned())).collect()
    }
}

/// Returns what happens to the data of each node, whichever aggregator collects it.
fn meaning(files: &BTreeMap<String, String>) -> BTreeSet<String> {
    let mut facts = BTreeSet::new();
    for (path, text) in files {
        let daemon = Daemon(text);
        for listener in daemon.commands("listen") {
            facts.insert(format!("{path} listens on {} with {:?}", listener["port"], daemon.auth_of(&listener)));
        }
        for producer in daemon.commands("prdcr_add") {
            let address = ["xprt", "host", "port"].map(|key| producer[key]);
            facts.insert(format!(
                "{address:?} {:?} {:?}",
                daemon.auth_of(&producer),
                daemon.consumers_of(producer["name"])
            ));
        }
        if !daemon.commands("prdcr_listen_add").is_empty() {
            facts.extend(LATER.map(|name| format!("{name} on {path} {:?}", daemon.consumers_of(name))));
        }
    }
    facts
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn import_keeps_the_meaning_of_handwritten_files(site in site()) {
        let files = site.files();
        let texts: Vec<(&str, &str)> = files.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect();
        let (written, remarks) = imported(&texts);
        let is_inexpressible = site.has_other_secret && site.auth.contains("conf=");
        prop_assert_eq!(remarks.iter().any(Remark::is_missing), is_inexpressible, "{:#?}", remarks);
        if !is_inexpressible {
            prop_assert_eq!(meaning(&startup_files(&read("imported.yaml", &written))), meaning(&files), "{}", written);
        }
    }

    #[test]
    fn aggregators_with_equal_updaters_form_one_group(mut site in site()) {
        site.has_other_secret = false;
        site.nodes.iter_mut().for_each(|node| node.2 = None);
        (site.nodes[0].0, site.nodes[4].0) = (0, 1);
        site.updaters.iter_mut().for_each(|updater| updater.3 = NODES.len());
        let files = site.files();
        let texts: Vec<(&str, &str)> = files.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect();
        let (written, _) = imported(&texts);
        prop_assert_eq!(read("imported.yaml", &written).groups.len(), 1, "{}", written);
    }
}
