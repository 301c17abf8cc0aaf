//! Expands the specifiers of a systemd unit, such as `%i`. Most are parts of the unit's name. The instances of a
//! template and the host names are inferred from the names of the files that the unit reads.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex::{Captures, Regex};

use crate::import::ConfigurationFile;
use crate::util::regex::expression;

/// Matches a path whose file name depends on the systemd unit instance (`%i`) or the host (`%H`).
static VARIABLE_PATH: LazyLock<Regex> = LazyLock::new(|| {
    expression(
        r#"(?m)^\s*(?:Environment|EnvironmentFile|ExecStart)\s*=.*?([^\s"'=:-][^\s"'=]*/[^\s"'/%]*%([iIHl])[^\s"'/]*)"#,
    )
});

static SPECIFIER: LazyLock<Regex> = LazyLock::new(|| expression("%([A-Za-z%])"));

/// Returns the unit with its specifiers expanded: one text, or one for each instance or host that has a file.
pub(super) fn expand(path: &str, text: &str, find: &dyn Fn(&str) -> Vec<ConfigurationFile>) -> Vec<String> {
    let name = path.rsplit('/').next().unwrap_or_default();
    let Some(stem) = name.strip_suffix(".service") else { return vec![text.to_owned()] };
    let (prefix, instance) = stem.split_once('@').unwrap_or((stem, ""));
    let last = prefix.rsplit('-').next().unwrap_or_default();
    let mut values = BTreeMap::from([("n", name), ("N", stem), ("p", prefix), ("P", prefix), ("j", last), ("J", last)]);
    if !instance.is_empty() {
        values.extend([("i", instance), ("I", instance)]);
    }
    let text = fill(text, &values);
    let instances = VARIABLE_PATH.captures_iter(&text).find_map(|open| {
        let specifier = open.get(2)?.as_str();
        let (before, after) = open[1].split_once(&format!("%{specifier}"))?;
        let (directory, name_prefix) = before.rsplit_once('/').unwrap_or(("", before));
        let matching = find(&format!("{directory}/{name_prefix}*{after}"));
        let names = matching.iter().filter_map(|file| {
            let name = file.path.rsplit('/').next()?;
            name.strip_circumfix(name_prefix, after)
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
