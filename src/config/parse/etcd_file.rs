//! Reads etcd.yaml: where etcd is, and which maestro instances share the work.

use std::fmt;

use crate::config::yaml::diagnostic::{Diagnostic, Report, nearest};
use crate::config::yaml::field::{Field, items_of};
use crate::config::yaml::fields::Fields;
use crate::config::yaml::node::{Entry, Node, Value};
use crate::config::yaml::tree;

#[derive(Clone, Default, PartialEq, Eq)]
pub struct EtcdConfig {
    /// The name of the cluster, under which its configuration is stored.
    pub cluster: Option<String>,
    /// The members of etcd; at least one.
    pub members: Vec<Member>,
    /// The maestro instances that share the work; empty if maestro runs as a single instance.
    pub maestro_members: Vec<Member>,
    /// The path of the certificate of the authority that signs etcd's certificates.
    pub ca: Option<String>,
    /// The path of maestro's client certificate.
    pub cert: Option<String>,
    /// The path of the private key of the client certificate.
    pub key: Option<String>,
    pub user: Option<String>,
    pub password: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Member {
    pub host: String,
    pub port: u16,
}

/// Formats the member as `host:port`, with an IPv6 address in brackets.
impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// Omits the fields that may be secret.
impl fmt::Debug for EtcdConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EtcdConfig")
            .field("cluster", &self.cluster)
            .field("members", &self.members)
            .finish_non_exhaustive()
    }
}

/// Reads etcd.yaml. Returns the configuration unless a diagnostic is an error.
///
/// `members` and `maestro_members` may be repeated, each time with further members.
pub fn read(file_name: &str, text: &str) -> (Option<EtcdConfig>, Vec<Diagnostic>) {
    let mut report = Report::new(file_name, text);
    report.safe_prefix = Some(safe_prefix);
    let config = tree::parse(text, &report).and_then(|root| read_document(&root, &report));
    let config = if report.has_errors() { None } else { config };
    (config, report.into_diagnostics())
}

fn read_document(root: &Node, report: &Report) -> Option<EtcdConfig> {
    let joined = join_members(root);
    let fields = Fields::of(&joined, "an etcd configuration", report)?;
    let members = fields.require("members").map_or_default(items_of);
    let either = |key, other| fields.text_or_alias(key, other).map(str::to_owned);
    let config = EtcdConfig {
        cluster: fields.owned_text("cluster"),
        members: read_members(members, 2379, report),
        maestro_members: read_members(fields.items("maestro_members"), 4411, report),
        ca: either("ca", "ca_cert"),
        cert: either("cert", "cert_cert"),
        key: either("key", "cert_key"),
        user: fields.owned_text("user"),
        password: fields.owned_text("password"),
    };
    fields.report_unknown_keys();
    if config.members.is_empty() && !report.has_errors() {
        let help = "add `- host: …` for each etcd member";
        report.error(fields.value_position("members"), "`members` is an empty list", help);
    }
    for (one, other, set) in [
        ("cert", "key", (config.cert.is_some(), config.key.is_some())),
        ("user", "password", (config.user.is_some(), config.password.is_some())),
    ] {
        if set.0 != set.1 {
            let message = format!("`{one}` and `{other}` must be set together");
            report.error(root.position, message, format!("write both `{one}` and `{other}`, or neither"));
        }
    }
    if config.cert.is_some() && config.key.is_some() && config.ca.is_none() {
        let message = "`cert` and `key` require `ca`";
        report.error(
            root.position,
            message,
            "set `ca` to the certificate file of the authority that signed etcd's certificates",
        );
    }
    Some(config)
}

fn join_members(root: &Node) -> Node {
    let Value::Map(entries) = root.value() else { return root.clone() };
    let mut joined: Vec<Entry> = Vec::new();
    for entry in entries {
        let earlier = joined
            .iter_mut()
            .find(|other| other.key == entry.key && ["members", "maestro_members"].contains(&&*entry.key));
        match earlier {
            Some(earlier) => {
                let items = [items_of(&earlier.value), items_of(&entry.value)].concat();
                earlier.value = Node::new(earlier.value.position, Value::List(items));
            }
            None => joined.push(entry.clone()),
        }
    }
    Node::new(root.position, Value::Map(joined))
}

fn read_members(nodes: &[Node], default_port: u16, report: &Report) -> Vec<Member> {
    let mut members: Vec<Member> = Vec::new();
    for node in nodes {
        let Some(fields) = Fields::of(node, "a member", report) else { continue };
        let host = fields.require("host").and_then(|_| fields.owned_text("host"));
        let port = fields.field("port").map_or(Some(default_port), Field::port);
        fields.report_unknown_keys();
        let (Some(host), Some(port)) = (host, port) else { continue };
        let member = Member { host, port };
        if members.contains(&member) {
            let message = format!("member {member} is listed twice");
            report.error(fields.position, message, "list each member once");
        } else {
            members.push(member);
        }
    }
    members
}

/// Returns the part of a line before the first key whose value may be a secret, which is any key that does not resemble
/// one of [`NON_SECRET_KEYS`]. A line without a key is hidden completely, since it may continue the previous value.
fn safe_prefix(line: &str) -> &str {
    let mut shown = 0;
    for (colon, _) in line.match_indices(':') {
        let before = line[..colon].trim_end();
        let word_begin = before.rfind(|c: char| !c.is_alphanumeric() && c != '_');
        let word_begin = word_begin.map_or(0, |at| at + before[at..].chars().next().map_or(0, char::len_utf8));
        let word = line[word_begin..colon].trim_end().trim_matches(['"', '\'']);
        if nearest(word, NON_SECRET_KEYS).is_some() {
            shown = line.len();
        } else if !may_be_address_part(word) || shown == 0 {
            return line[..word_begin].trim_end();
        }
    }
    &line[..shown]
}

/// The YAML keys of etcd.yaml whose values may be shown in diagnostics.
const NON_SECRET_KEYS: [&str; 11] =
    ["cluster", "members", "maestro_members", "host", "port", "ca", "ca_cert", "cert", "cert_key", "key", "user"];

/// Returns whether a word can be part of an address, such as `::1` or `[fe80::2]:2379`.
fn may_be_address_part(word: &str) -> bool {
    word.chars().all(|c| c.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first_error(text: &str) -> String {
        let (config, diagnostics) = read("etcd.yaml", text);
        assert_eq!(config, None, "{text}");
        diagnostics[0].to_string()
    }

    #[test]
    fn reads_the_users_example_with_its_repeated_members() {
        let text = include_str!("../../../tests/fixtures/user-example/etcd.yaml");
        let (config, diagnostics) = read("etcd.yaml", text);
        assert_eq!(diagnostics, []);
        let config = config.unwrap();
        assert_eq!(config.cluster.as_deref(), Some("voltrino"));
        let hosts: Vec<(&str, u16)> = config.members.iter().map(|member| (member.host.as_str(), member.port)).collect();
        assert_eq!(hosts, [("10.128.0.7", 2379), ("10.128.0.8", 2379), ("10.128.0.9", 2379)]);
        assert_eq!(config.maestro_members.len(), 3);
        assert_eq!(config.maestro_members[0].port, 4411);
    }

    #[test]
    fn reads_one_member_and_default_ports() {
        let (config, _) = read("f", "members: { host: a }\nmaestro_members: [ { host: b } ]");
        let config = config.unwrap();
        assert_eq!(config.members, [Member { host: "a".into(), port: 2379 }]);
        assert_eq!(config.maestro_members, [Member { host: "b".into(), port: 4411 }]);
    }

    #[test]
    fn never_shows_the_password() {
        let text = "members: [ { host: a } ]\nuser: root\npassword: hunter2\n";
        let (config, _) = read("f", text);
        assert!(!format!("{config:?}").contains("hunter2"));
        let repeated = first_error(&format!("{text}password: hunter3\n"));
        assert!(repeated.starts_with("etcd.yaml:4:1: error: ") && repeated.contains("`password`"), "{repeated}");
        assert!(!repeated.contains("hunter"), "{repeated}");
    }

    #[test]
    fn shows_no_value_that_may_be_a_secret() {
        for line in [
            "pasword: hunter2",
            "password hunter2",
            "password:\thunter2",
            "password: *hunter2",
            "  hunter2",
            "  'hunter2",
            "secret: hunter2: x",
            "members: [ { host: a, pwd: hunter2 } ]",
            "\u{fffd}:hunter2",
        ] {
            let (_, diagnostics) = read("f", &format!("user: root\n{line}\npassword: hunter2\npassword: hunter2\n"));
            assert!(!diagnostics.is_empty(), "{line}");
            for diagnostic in diagnostics {
                assert!(!diagnostic.to_string().contains("hunter2"), "{line}: {diagnostic}");
            }
        }
    }

    #[test]
    fn line_without_secrets_is_shown() {
        assert!(first_error("members:\n  - host: ::1\n    prot: 2379\n").contains("3 |     prot: 2379"));
    }
}
