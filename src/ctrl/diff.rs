//! `--diff`: shows what a load would do to the running daemons, and which keys it would change in etcd.

use std::collections::BTreeMap;

use anstyle::{AnsiColor, Style};

use super::Selection;
use super::load::{LOAD_ALL, objection};
use super::printing::{Bar, print};
use super::target::{self, EtcdTarget, FileTarget, Target};
use crate::cli;
use crate::cli::output::errln;
use crate::cluster::{Cluster, DEFAULT_MAX_REMOVED};
use crate::forecast::consequences::{Loss, consequences};
use crate::notation::secrets::{HIDDEN, hide, is_secret, is_secret_of_auth};
use crate::notation::{Name, printable};
use crate::placement::Situation;
use crate::store::{Difference, Tree, layout};

/// How detailed the output is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    /// The consequences that an operator notices.
    Consequences,
    /// Also each key.
    EveryKey,
}

/// The configuration that a load would replace.
struct InForce {
    /// The name of the cluster in etcd, or the path of its file.
    cluster: String,
    tree: Tree,
    /// Who collects what now, as far as the running maestro tells; `None` if none runs.
    running: Option<BTreeMap<Name, Situation>>,
    /// The way out if much is to be removed; `None` where nobody objects to that.
    cure: Option<&'static str>,
}

/// Prints on standard output what loading the YAML would do to the daemons of the cluster that it is for, and on
/// standard error how many keys it would change. Writes nothing. Gives whether something would change.
///
/// # Errors
/// The YAML cannot be read or has errors; it is not clear which cluster in etcd it is for; etcd cannot be read, or
/// holds half a configuration; a maestro without etcd runs, and the configuration that it keeps cannot be read.
pub async fn diff(selection: &Selection, detail: Detail) -> anyhow::Result<bool> {
    let cluster = cli::read_cluster(selection.yaml()?)?;
    let in_force = match Bar::new().shown_if_it_lasts(target::for_comparing(selection, &cluster)).await? {
        Target::Etcd(target) => in_etcd(&target).await?,
        Target::File(FileTarget { name, tree, maestro, .. }) => {
            let running = Some(maestro.ask("/placement").await.unwrap_or_default());
            InForce { cluster: name, tree, running, cure: Some("send SIGHUP to maestro once it has read it") }
        }
    };
    tell(in_force, &cluster, detail)
}

/// Prints the same of a former configuration that takes the place of what etcd holds as `prefix`.
///
/// # Errors
/// etcd cannot be read, or holds half a configuration.
pub(super) async fn diff_in_etcd(target: &EtcdTarget, cluster: &Cluster) -> anyhow::Result<bool> {
    let in_force = InForce { cure: None, ..in_etcd(target).await? };
    tell(in_force, cluster, Detail::Consequences)
}

fn tell(in_force: InForce, cluster: &Cluster, detail: Detail) -> anyhow::Result<bool> {
    let InForce { cluster: name, tree: old, running, cure } = in_force;
    let new = layout::write(cluster);
    let difference = Difference::between(&old, &new);
    if !difference.is_empty() {
        print(&styled(foreseen(&old, &new, running.as_ref())))?;
    }
    if detail == Detail::EveryKey {
        print(&styled(lines(&difference)))?;
    }
    let (changed, added, removed) = (difference.changed.len(), difference.added.len(), difference.removed.len());
    errln!("{name}: {changed} changed, {added} added, {removed} removed; nothing was written");
    let objection = |old: Cluster| objection(&old, cluster, DEFAULT_MAX_REMOVED, cure?);
    if let Some(objection) = layout::read(&old).ok().and_then(objection) {
        errln!("{name}: {objection}");
    }
    Ok(!difference.is_empty())
}

async fn in_etcd(EtcdTarget { store, prefix, maestro }: &EtcdTarget) -> anyhow::Result<InForce> {
    let snapshot = Bar::new().shown_if_it_lasts(store.load(prefix)).await?;
    if snapshot.is_none() {
        errln!("etcd holds no cluster `{prefix}`: all of it would be added");
    }
    let tree = snapshot.map(|snapshot| Tree::clone(&snapshot.tree)).unwrap_or_default();
    let is_running = store.instances(prefix).await.is_ok_and(|instances| !instances.is_empty());
    let running = if is_running { Some(maestro.ask("/placement").await.unwrap_or_default()) } else { None };
    Ok(InForce { cluster: prefix.clone(), tree, running, cure: Some(LOAD_ALL) })
}

/// The lines that tell what happens to the daemons.
fn foreseen(old: &Tree, new: &Tree, running: Option<&BTreeMap<Name, Situation>>) -> Vec<(Style, String)> {
    // Both are read from their keys, so that they differ in nothing that the keys do not tell.
    let (before, after) = match (layout::read(old), layout::read(new)) {
        (Ok(before), Ok(after)) => (before, after),
        (Err(error), _) | (_, Err(error)) => {
            let text = format!("what etcd holds is no cluster, so nothing can be said of the daemons: {error}");
            return vec![(Style::new(), text)];
        }
    };
    let consequences = consequences(before, after, running);
    if consequences.is_empty() {
        return vec![(Style::new(), "nothing changes on the daemons".to_owned())];
    }
    consequences.into_iter().map(|(loss, line)| (style(loss), line)).collect()
}

fn style(loss: Loss) -> Style {
    match loss {
        Loss::Data => AnsiColor::Red.on_default(),
        Loss::Samples(_) | Loss::SamplesAbove(_) => AnsiColor::Yellow.on_default(),
        Loss::Nothing => Style::new(),
    }
}

/// The lines, each in its style.
fn styled(lines: Vec<(Style, String)>) -> String {
    lines.into_iter().map(|(style, line)| format!("{style}{}{style:#}\n", printable(&line))).collect()
}

/// The keys that differ, each in the colour of its change, in counting order.
fn lines(difference: &Difference<'_>) -> Vec<(Style, String)> {
    let text = |key: &str, text: &str| if text.is_empty() { "\"\"".to_owned() } else { shown(key, text) };
    let removed = difference.removed.iter().map(|&(key, old)| (key, AnsiColor::Red, '-', text(key, old)));
    let changed = difference.changed.iter().map(|change| {
        let (old, new) = (text(change.key, change.old), text(change.key, change.new));
        (change.key, AnsiColor::Yellow, '~', format!("{old} -> {new}"))
    });
    let added = difference.added.iter().map(|&(key, new)| (key, AnsiColor::Green, '+', text(key, new)));
    let mut keys: Vec<_> = removed.chain(changed).chain(added).collect();
    keys.sort_by_cached_key(|(key, ..)| Name::from(*key));
    let line = |(key, colour, sign, text): (&str, AnsiColor, _, _)| {
        (colour.on_default(), format!("{sign} {}: {text}", printable(key)))
    };
    keys.into_iter().map(line).collect()
}

/// The text of a key as it may be shown: on one line, without secrets.
fn shown(key: &str, text: &str) -> String {
    if holds_secret(key) { HIDDEN.to_owned() } else { printable(&hide(text, is_secret)).into_owned() }
}

fn holds_secret(key: &str) -> bool {
    let steps: Vec<&str> = key.split('/').collect();
    // A section and an object come before the step `auth`: `daemons/auth/addr` is the address of a daemon with an odd
    // name.
    let is_secret_option = match steps[..] {
        [_, _, .., "auth", option] | [_, _, .., "auth", "conf", option] => is_secret_of_auth(option),
        _ => false,
    };
    is_secret_option || steps.last().is_some_and(|step| is_secret(step))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Tree;

    #[test]
    fn each_key_is_a_line_in_counting_order_without_secrets() {
        let tree = |entries: &[(&str, &str)]| -> Tree {
            entries.iter().map(|(key, text)| ((*key).to_owned(), (*text).to_owned())).collect()
        };
        let secret = "daemons/s-2/endpoints/e/auth/secretword";
        let old = tree(&[("daemons/s-10/addr", "a"), (secret, "hunter2"), ("plugins/a/x", "1"), ("plugins/a/z", "")]);
        let new = tree(&[("daemons/s-10/addr", "b"), (secret, "hunter3"), ("plugins/a/w", ""), ("plugins/a/z", "1")]);
        let lines: Vec<String> = lines(&Difference::between(&old, &new)).into_iter().map(|(_, line)| line).collect();
        assert_eq!(
            lines,
            [
                "~ daemons/s-2/endpoints/e/auth/secretword: (hidden) -> (hidden)",
                "~ daemons/s-10/addr: a -> b",
                "+ plugins/a/w: \"\"",
                "- plugins/a/x: 1",
                "~ plugins/a/z: \"\" -> 1",
            ]
        );
    }

    #[test]
    fn secrets_are_hidden_and_a_text_stays_on_its_line() {
        for (key, text, expected) in [
            ("daemons/a/endpoints/e/auth/name", "munge", "munge"),
            ("daemons/a/endpoints/e/auth/plugin", "ovis", "ovis"),
            ("daemons/a/endpoints/e/auth/conf", "/etc/ldms/secret", "/etc/ldms/secret"),
            ("daemons/a/endpoints/e/auth/conf/conf", "/etc/ldms/secret", "/etc/ldms/secret"),
            ("daemons/a/endpoints/e/auth/secretword", "hunter2", HIDDEN),
            ("daemons/a/endpoints/e/auth/conf/uid", "0", HIDDEN),
            ("samplers/s/advertise/to/000000/auth/uid", "0", HIDDEN),
            ("advertisers/s/auth/uid", "0", HIDDEN),
            ("daemons/auth/addr", "node-1", "node-1"),
            ("daemons/a/environment/DB_PASSWORD", "hunter2", HIDDEN),
            ("plugins/influx/config/000000/Password", "hunter2", HIDDEN),
            ("plugins/influx/config/000000", "a=b\tpassword='hunter 2' c=d", "a=b\\tpassword=(hidden) c=d"),
            ("plugins/p/config/000000", "a\nb\u{1b}[31m", "a\\nb\\u{1b}[31m"),
            ("plugins/mém/name", "mém  info", "mém  info"),
        ] {
            assert_eq!(shown(key, text), expected, "{key}");
        }
    }
}
