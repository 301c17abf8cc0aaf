//! Reads a hostlist, or a sequence of hostlists, as a list of names.

use super::diagnostic::{Position, Report};
use super::field::{items_of, parse_port, report_within, text_of};
use super::node::{Node, Value};
use crate::util::Name;
use crate::util::hostlist::Hostlist;
use crate::util::typography::Artifact;

pub(crate) struct Names {
    pub(crate) written: Name,
    pub(crate) list: Vec<Name>,
    pub(crate) position: Position,
}

pub(crate) fn names_of(node: &Node, what: &str, report: &Report) -> Option<Names> {
    let mut written = String::new();
    let mut list = Vec::new();
    let mut is_valid = true;
    for item in items_of(node) {
        let Some(text) = text_of(item, what, report) else {
            is_valid = false;
            continue;
        };
        if report.is_exhausted() {
            return None;
        }
        if what == "ports" && matches!(node.value(), Value::List(_)) && is_bare_range(text) {
            let message = format!("`{text}` is not a port, because YAML reads unquoted brackets as a list");
            report.error(node.position, message, format!("put the range in quotes: \"[{text}]\""));
            return None;
        }
        match Hostlist::parse(text) {
            Ok(names) if report.try_reserve(1, names.bytes(), item.position) => {
                list.extend(report.hostlists.expand(text, &names));
            }
            Ok(_) => is_valid = false,
            Err(error) => {
                report_within(item, text, error, &format!("hostlist `{text}`"), report);
                is_valid = false;
            }
        }
        if !written.is_empty() {
            written.push(',');
        }
        written.push_str(text.trim());
    }
    if is_valid && list.is_empty() {
        report.error(node.position, format!("`{what}` is an empty list"), "write a hostlist, such as `node-[1-8]`");
    }
    (is_valid && !list.is_empty()).then(|| Names { written: written.into(), list, position: node.position })
}

/// Returns whether a text is two port numbers joined by a hyphen.
fn is_bare_range(text: &str) -> bool {
    text.split_once('-').is_some_and(|(first, last)| parse_port(first).is_some() && parse_port(last).is_some())
}

/// The fix for ClusterShell's `!`, `&` and `^` in a hostlist.
pub(crate) const SET_OPERATION_HELP: &str =
    "ClusterShell set operations are not supported; list the remaining nodes, as in `node-[1-2,4]`";

/// Warns about characters that no host name contains. They indicate the list syntax of another tool, an address with
/// more than the host, or a variable.
pub(super) fn warn_about_invalid_hosts(hosts: &Names, report: &Report) {
    // Typographic characters get their own warning.
    let is_invalid =
        |c: &char| !c.is_alphanumeric() && !c.is_whitespace() && !"-._:%[],".contains(*c) && Artifact::of(*c).is_none();
    let Some(odd) = hosts.written.chars().find(is_invalid) else { return };
    let help = match odd {
        '$' => "write the host name; maestro does not expand variables in `hosts`",
        '{' | '}' => "write a range as `node-[1-8]`",
        '!' | '^' => SET_OPERATION_HELP,
        ';' | '|' | '&' | '+' => "separate hosts with commas: `node-1,node-2`",
        _ => "write only the host name or IP address",
    };
    report.warning(hosts.position, format!("host `{}` contains the invalid character `{odd}`", hosts.written), help);
}
