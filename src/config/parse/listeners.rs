//! `prdcr_listen`: reads where aggregators accept daemons that advertise themselves.

use std::collections::BTreeMap;

use super::daemons::Daemons;
use crate::config::model::ProducerListener;
use crate::config::yaml::diagnostic::{Position, Report};
use crate::config::yaml::fields::Fields;
use crate::config::yaml::node::{Node, Value};
use crate::config::yaml::record::Record;
use crate::config::yaml::suggestions::{find_ignoring_case, suggestion};
use crate::util::Name;

/// A parsed `prdcr_listen` entry, before an entry without `name` gets its default name.
pub(super) struct Listener {
    name: Option<Name>,
    position: Position,
    listener: ProducerListener,
}

/// Reads a `prdcr_listen` entry: `name` is the name of the listener; `names` are the endpoints that are expected to
/// advertise themselves.
pub(super) fn read(fields: &Fields<'_>, daemons: &Daemons) -> Option<Listener> {
    let name = fields.text("name").map(Name::from);
    let expected = fields.names("names");
    let listener = ProducerListener::of(fields)?;
    let domain = fields.get("auth").and_then(|node| read_auth(node, fields.report));
    check_type(fields);
    let endpoints = expected.map_or_default(|names| daemons.resolve_endpoints(&names, fields.report));
    let advertiser_auth = listener.advertiser_auth.or(domain);
    Some(Listener {
        name,
        position: fields.position,
        listener: ProducerListener { endpoints, advertiser_auth, ..listener },
    })
}

/// Reads the name of the authentication domain for connecting to active producers. Their endpoints define the domain.
fn read_auth(node: &Node, report: &Report) -> Option<String> {
    if let Value::Text(name) = node.value() {
        return Some(name.clone());
    }
    let fields = Fields::of(node, "an authentication domain", report)?;
    let name = fields.text("name").or(fields.text("plugin"));
    if name.is_none() {
        report.error(
            fields.position,
            "missing key `name` in an authentication domain",
            "add the name that the domain has in the `auth` of the endpoints",
        );
    }
    name.map(str::to_owned)
}

/// Reports an unknown `type`, and an active listener that does not specify how to connect to its producers.
fn check_type(fields: &Fields<'_>) {
    match fields.text("type").map(|word| find_ignoring_case(word, &["active", "passive"]).unwrap_or(word)) {
        None | Some("passive") => {}
        Some("active") => {
            for key in ["advertiser_xprt", "advertiser_port", "reconnect"] {
                if fields.get(key).is_none() {
                    let message = format!("missing key `{key}` in a prdcr_listen entry with `type: active`");
                    fields.report.error(fields.position, message, format!("add `{key}: …`"));
                }
            }
        }
        Some(word) => {
            let help = suggestion(word, ["active", "passive"], "write `active` or `passive`");
            fields.report.error(
                fields.value_position("type"),
                format!("unknown type `{word}` in a prdcr_listen entry"),
                help,
            );
        }
    }
}

/// Adds the listeners of one entry to those of a group. A listener without a name becomes `listen_0`, `listen_1`, …
pub(super) fn add(group: &mut BTreeMap<Name, ProducerListener>, listeners: Vec<Listener>, report: &Report) {
    let named: Vec<Name> = listeners.iter().filter_map(|listener| listener.name.clone()).collect();
    for Listener { name, position, listener } in listeners {
        let name = name.unwrap_or_else(|| {
            let free = (0_u64..).map(|number| Name::from(format!("listen_{number}")));
            free.into_iter()
                .find(|name| !group.contains_key(name) && !named.contains(name))
                .unwrap_or_else(|| Name::from("listen"))
        });
        let listener = ProducerListener { name: name.clone(), ..listener };
        if group.insert(name.clone(), listener).is_some() {
            let message = format!("this group already has a prdcr_listen entry named `{name}`");
            report.error(position, message, "give each prdcr_listen entry of the group a unique name");
        }
    }
}
