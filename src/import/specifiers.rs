//! What stands for the specifiers of a systemd unit, such as `%i`: a part of the unit's name. For a template, and for the
//! name of a host, it is what the files are called that the unit reads.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex::{Captures, Regex};

use super::ConfigurationFile;
use crate::notation::shell::expression;

/// A path whose last part is another one for each instance or host.
static OPEN: LazyLock<Regex> = LazyLock::new(|| {
    expression(
        r#"(?m)^\s*(?:Environment|EnvironmentFile|ExecStart)\s*=.*?([^\s"'=:-][^\s"'=]*/[^\s"'/%]*%([iIHl])[^\s"'/]*)"#,
    )
});

static SPECIFIER: LazyLock<Regex> = LazyLock::new(|| expression("%([A-Za-z%])"));

/// The texts that a unit has with these values: one, or one for each instance or host that has a file.
pub(super) fn filled(path: &str, text: &str, find: &dyn Fn(&str) -> Vec<ConfigurationFile>) -> Vec<String> {
    let name = path.rsplit('/').next().unwrap_or_default();
    let Some(stem) = name.strip_suffix(".service") else { return vec![text.to_owned()] };
    let (prefix, instance) = stem.split_once('@').unwrap_or((stem, ""));
    let last = prefix.rsplit('-').next().unwrap_or_default();
    let mut values = BTreeMap::from([("n", name), ("N", stem), ("p", prefix), ("P", prefix), ("j", last), ("J", last)]);
    if !instance.is_empty() {
        values.extend([("i", instance), ("I", instance)]);
    }
    let text = fill(text, &values);
    let instances = OPEN.captures_iter(&text).find_map(|open| {
        let specifier = open.get(2)?.as_str();
        let (before, after) = open[1].split_once(&format!("%{specifier}"))?;
        let (folder, begins) = before.rsplit_once('/').unwrap_or(("", before));
        let fitting = find(&format!("{folder}/{begins}*{after}"));
        let names = fitting.iter().filter_map(|file| {
            let name = file.path.rsplit('/').next()?;
            name.strip_prefix(begins)?.strip_suffix(after)
        });
        let texts: Vec<String> = names.map(|name| fill(&text, &BTreeMap::from([(specifier, name)]))).collect();
        Some(texts).filter(|texts| !texts.is_empty())
    });
    instances.unwrap_or_else(|| vec![text.clone()])
}

fn fill(text: &str, values: &BTreeMap<&str, &str>) -> String {
    let value =
        |found: &Captures<'_>| values.get(&found[1]).map_or_else(|| found[0].to_owned(), |value| (*value).to_owned());
    SPECIFIER.replace_all(text, value).into_owned()
}
