//! `diff`: shows what a load would do to the running daemons, and which keys it would change in etcd.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use anstyle::{AnsiColor, Style};
use anyhow::ensure;
use clap::Args;
use serde::Serialize;

use super::Selection;
use super::load::{LARGE_REMOVAL_ADVICE, LARGE_ROLLBACK_ADVICE, large_removal_message};
use super::printing::{Bar, json, print};
use crate::cli;
use crate::cli::output::errln;
use crate::cli::selection::finder::Finder;
use crate::cli::selection::{self, EtcdTarget, FileTarget, Target};
use crate::config::model::{Cluster, DEFAULT_MAX_REMOVED_PERCENT, Removal};
use crate::config::parse::Purpose;
use crate::config_store::{Difference, Tree, layout};
use crate::dry_run::impact::{Change, Loss, predict_changes};
use crate::placement::PlacementInput;
use crate::report::status::Status;
use crate::util::secrets::{HIDDEN, hide, is_secret, is_secret_auth_option};
use crate::util::words::pluralize;
use crate::util::{Name, printable};

/// The exit status with `--exit-code` if anything would change.
const EXIT_WOULD_CHANGE: u8 = 2;

/// How many keys are shown for a change that affects no daemon.
const MAX_EXAMPLE_KEYS: usize = 4;

/// The options of `maestro_ctrl diff`.
#[derive(Debug, Clone, Args)]
pub struct DiffArguments {
    /// Show the change from FILE to this file. Needs neither etcd nor a running maestro
    #[arg(value_name = "NEW", conflicts_with = "live")]
    pub new: Option<PathBuf>,

    /// Query the running daemons, and show what a maestro that starts now without saved state would change on them.
    /// Needs neither etcd nor a running maestro
    #[arg(long, conflicts_with_all = ["verbose", "max_removed", "strict"])]
    pub live: bool,

    #[command(flatten)]
    pub(super) options: DiffOptions,
}

/// The options of a preview.
#[derive(Debug, Clone, Copy, Args)]
pub(super) struct DiffOptions {
    /// Also list every etcd key that would change
    #[arg(long)]
    pub(super) verbose: bool,

    /// Print JSON
    #[arg(long)]
    pub(super) json: bool,

    /// Exit with status 2 if anything would change
    #[arg(long)]
    pub(super) exit_code: bool,

    /// Preview a load with this --max-removed [default: 25]
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(0..=100))]
    pub(super) max_removed: Option<u8>,

    /// Exit with status 1 if the change removes more than --max-removed allows
    #[arg(long)]
    pub(super) strict: bool,
}

impl DiffOptions {
    pub(super) fn exit_status(self, has_changes: bool) -> ExitCode {
        if has_changes && self.exit_code { ExitCode::from(EXIT_WOULD_CHANGE) } else { ExitCode::SUCCESS }
    }
}

/// The configuration that a load would replace.
struct ActiveConfiguration {
    /// The name of the cluster in etcd, or the path of its file.
    cluster: String,
    tree: Arc<Tree>,
    /// The current placement by group. Empty if maestro does not respond, and `None` if no maestro is running.
    running: Option<BTreeMap<Name, PlacementInput>>,
    /// The advice on how to confirm a large removal.
    advice: &'static str,
    /// The largest removal, in percent, that takes effect without a confirmation.
    max_removed: u8,
}

/// The result of a comparison, which `--json` prints.
#[derive(Serialize)]
struct Report {
    cluster: String,
    has_changes: bool,
    /// `None` if the active configuration cannot be read.
    changes: Option<Vec<Change>>,
    /// Set if the safeguard against large removals would stop the change.
    large_removal: Option<Removal>,
    keys: KeyCounts,
    /// Each etcd key that would change. Only with `--verbose`.
    #[serde(skip_serializing_if = "Option::is_none")]
    key_changes: Option<Vec<KeyChange>>,
    /// The first keys that would change, if nothing else in the report says what differs.
    #[serde(skip)]
    example_keys: Vec<KeyChange>,
}

#[derive(Serialize)]
struct KeyCounts {
    changed: usize,
    added: usize,
    removed: usize,
}

/// A change of one etcd key. Its values contain no secrets.
#[derive(Serialize)]
struct KeyChange {
    key: String,
    #[serde(flatten)]
    edit: KeyEdit,
}

#[derive(Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum KeyEdit {
    Added { new: String },
    Changed { old: String, new: String },
    Removed { old: String },
}

/// Prints the effect of loading the YAML file on the daemons to standard output, and remarks to standard error. Changes
/// nothing.
///
/// # Errors
/// - The YAML file cannot be read or is invalid, or its cluster in etcd is ambiguous.
/// - etcd cannot be read, or holds an incomplete configuration.
/// - maestro runs without etcd, and its copy of the configuration cannot be read.
/// - The change removes too much, and `--strict` is given.
pub async fn diff(selection: &Selection, arguments: &DiffArguments) -> anyhow::Result<ExitCode> {
    let options = arguments.options;
    let cluster = cli::read_cluster(selection.yaml()?)?;
    let active = match Bar::new().show_if_slow(selection::for_comparing(selection, &cluster)).await? {
        Target::Etcd(target) => read_active(&target).await?,
        Target::File(FileTarget { name, tree, maestro, .. }) => {
            let running = Some(maestro.query("/placement").await.unwrap_or_default());
            let advice = "wait until maestro reports the change as held back, and then send maestro SIGHUP";
            let max_removed = running_limit(&maestro).await.unwrap_or(DEFAULT_MAX_REMOVED_PERCENT);
            ActiveConfiguration { cluster: name, tree: Arc::new(tree), running, advice, max_removed }
        }
    };
    let active = ActiveConfiguration { max_removed: options.max_removed.unwrap_or(active.max_removed), ..active };
    print_report(&active, &cluster, options)
}

/// Like [`diff`], but as if a running maestro had the selected file, and `new` were loaded.
///
/// # Errors
/// A file cannot be read or is invalid, or `--strict` rejects a removal.
pub fn diff_files(selection: &Selection, new: &Path, arguments: &DiffArguments) -> anyhow::Result<ExitCode> {
    let old = selection.yaml()?;
    let active = ActiveConfiguration {
        cluster: old.display().to_string(),
        tree: Arc::new(layout::write(&cli::read_cluster_file(old, Purpose::Run)?.cluster)),
        running: Some(BTreeMap::new()),
        advice: LARGE_REMOVAL_ADVICE,
        max_removed: arguments.options.max_removed.unwrap_or(DEFAULT_MAX_REMOVED_PERCENT),
    };
    print_report(&active, &cli::read_cluster(new)?, arguments.options)
}

/// Like [`diff`], but for a rollback of `target` to the earlier configuration `cluster`.
///
/// # Errors
/// etcd cannot be read, or holds an incomplete configuration.
pub(super) async fn diff_in_etcd(
    target: &EtcdTarget,
    cluster: &Cluster,
    options: DiffOptions,
) -> anyhow::Result<ExitCode> {
    let (advice, max_removed) = (LARGE_ROLLBACK_ADVICE, options.max_removed.unwrap_or(100));
    let active = ActiveConfiguration { advice, max_removed, ..read_active(target).await? };
    print_report(&active, cluster, options)
}

fn print_report(active: &ActiveConfiguration, cluster: &Cluster, options: DiffOptions) -> anyhow::Result<ExitCode> {
    let report = compare(active, cluster, options.verbose);
    print(&if options.json { json(&report)? } else { styled(report.lines()) })?;
    let name = &report.cluster;
    let KeyCounts { changed, added, removed } = report.keys;
    if options.verbose || !report.example_keys.is_empty() {
        errln!("{name}: {} changed, {added} added, {removed} removed (preview only)", pluralize(changed, "key"));
    } else if report.has_changes {
        errln!("{name}: nothing was changed (preview only)");
    } else {
        errln!("{name}: the configuration is unchanged (preview only)");
    }
    if !report.example_keys.is_empty() {
        errln!("{name}: these are the first keys that differ. `--verbose` lists all");
        for key in &report.example_keys {
            errln!("  {}", printable(&key.line().1));
        }
    }
    if active.running.is_none() && report.has_changes && report.changes.as_ref().is_some_and(Vec::is_empty) {
        errln!("{name}: no maestro is registered, so the daemons may differ from etcd. Check them with `diff --live`");
    }
    if let Some(removal) = &report.large_removal {
        let message = large_removal_message(removal, active.max_removed, active.advice);
        ensure!(!options.strict, "{name}: {message}, and give `diff` the option --max-removed 100");
        errln!("{name}: {message}");
    }
    Ok(options.exit_status(report.has_changes))
}

async fn read_active(target: &EtcdTarget) -> anyhow::Result<ActiveConfiguration> {
    let EtcdTarget { store, prefix, maestro } = target;
    let snapshot = Bar::new().show_if_slow(store.load(prefix)).await?;
    if snapshot.is_none() {
        errln!("cluster `{prefix}` is not in etcd yet, so a load would add everything");
    }
    let tree = snapshot.map_or_default(|snapshot| snapshot.tree);
    let is_running = target.has_instances().await;
    let running = if is_running { Some(maestro.query("/placement").await.unwrap_or_default()) } else { None };
    // A load applies the default limit, and then maestro applies its own.
    let limit = if is_running { running_limit(maestro).await } else { None };
    let max_removed = limit.unwrap_or(u8::MAX).min(DEFAULT_MAX_REMOVED_PERCENT);
    Ok(ActiveConfiguration { cluster: prefix.clone(), tree, running, advice: LARGE_REMOVAL_ADVICE, max_removed })
}

/// Returns the `--max-removed` of the running maestro, if it responds and reports it.
async fn running_limit(maestro: &Finder) -> Option<u8> {
    maestro.query::<Status>("/status").await.ok()?.configuration.max_removed_percent
}

fn compare(active: &ActiveConfiguration, cluster: &Cluster, lists_keys: bool) -> Report {
    let new = layout::write(cluster);
    let difference = Difference::between(&active.tree, &new);
    let mut report = Report {
        cluster: active.cluster.clone(),
        has_changes: !difference.is_empty(),
        changes: Some(Vec::new()),
        large_removal: None,
        keys: KeyCounts {
            changed: difference.changed.len(),
            added: difference.added.len(),
            removed: difference.removed.len(),
        },
        key_changes: lists_keys.then(|| key_changes(&difference)),
        example_keys: Vec::new(),
    };
    if !report.has_changes {
        return report;
    }
    // Parse both configurations from their keys, so that only differences that etcd would store are reported.
    let mut reader = layout::IncrementalReader::default();
    let clusters = (reader.read(&active.tree, None), reader.read(&new, Some(&difference.sections())));
    drop(reader);
    match clusters {
        (Ok(before), Ok(after)) => {
            let removal = Removal::between(&before, cluster);
            report.large_removal = removal.exceeds(active.max_removed).then_some(removal);
            report.changes = Some(predict_changes(
                Arc::unwrap_or_clone(before),
                Arc::unwrap_or_clone(after),
                active.running.as_ref(),
            ));
        }
        (Err(error), _) | (_, Err(error)) => {
            errln!("the effect on the daemons is unknown, because the active configuration cannot be read: {error}");
            report.changes = None;
        }
    }
    if !lists_keys && report.changes.as_ref().is_some_and(Vec::is_empty) {
        report.example_keys = key_changes(&difference).into_iter().take(MAX_EXAMPLE_KEYS).collect();
    }
    report
}

impl Report {
    /// Returns the text output: a line for each change on the daemons, and then for each listed etcd key.
    fn lines(&self) -> Vec<(Style, String)> {
        let changes = self.changes.iter().flatten();
        let mut lines: Vec<_> = changes.map(|change| (style_for_loss(change.loss), change.to_string())).collect();
        if self.has_changes && self.changes.as_ref().is_some_and(Vec::is_empty) {
            lines.push((Style::new(), "the running daemons are not affected".to_owned()));
        }
        lines.extend(self.key_changes.iter().flatten().map(KeyChange::line));
        lines
    }
}

pub(super) fn style_for_loss(loss: Loss) -> Style {
    match loss {
        Loss::Data => AnsiColor::Red.on_default(),
        Loss::Unknown | Loss::Samples(_) | Loss::SamplesAbove(_) | Loss::QueuedRows => AnsiColor::Yellow.on_default(),
        Loss::Nothing => Style::new(),
    }
}

/// Joins the lines, each with the escape codes of its style.
pub(super) fn styled(lines: Vec<(Style, String)>) -> String {
    lines.into_iter().map(|(style, line)| format!("{style}{}{style:#}\n", printable(&line))).collect()
}

/// Returns the etcd keys that differ, in natural sort order.
fn key_changes(difference: &Difference<'_>) -> Vec<KeyChange> {
    let removed = difference.removed.iter().map(|&(key, old)| (key, KeyEdit::Removed { old: display_value(key, old) }));
    let changed = difference.changed.iter().map(|change| {
        (
            change.key,
            KeyEdit::Changed { old: display_value(change.key, change.old), new: display_value(change.key, change.new) },
        )
    });
    let added = difference.added.iter().map(|&(key, new)| (key, KeyEdit::Added { new: display_value(key, new) }));
    let mut keys: Vec<_> = removed.chain(changed).chain(added).collect();
    keys.sort_by_cached_key(|(key, _)| Name::from(*key));
    keys.into_iter().map(|(key, edit)| KeyChange { key: hide(key, is_secret), edit }).collect()
}

impl KeyChange {
    fn line(&self) -> (Style, String) {
        let text = |value: &str| if value.is_empty() { "\"\"".to_owned() } else { value.to_owned() };
        let (colour, sign, values) = match &self.edit {
            KeyEdit::Added { new } => (AnsiColor::Green, '+', text(new)),
            KeyEdit::Changed { old, new } => (AnsiColor::Yellow, '~', format!("{} -> {}", text(old), text(new))),
            KeyEdit::Removed { old } => (AnsiColor::Red, '-', text(old)),
        };
        (colour.on_default(), format!("{sign} {}: {values}", self.key))
    }
}

/// Returns the value of an etcd key for display: on one line, and with secrets hidden.
fn display_value(key: &str, text: &str) -> String {
    if holds_secret(key) && !text.is_empty() {
        HIDDEN.to_owned()
    } else {
        printable(&hide(text, is_secret)).into_owned()
    }
}

fn holds_secret(key: &str) -> bool {
    let steps: Vec<&str> = key.split('/').collect();
    // `auth` must follow a section and an object name. `daemons/auth/addr` is only the address of a daemon that is
    // named `auth`.
    let is_secret_option = match steps[..] {
        [_, _, .., "auth", option] | [_, _, .., "auth", "conf", option] => is_secret_auth_option(option),
        _ => false,
    };
    is_secret_option || steps.last().is_some_and(|step| is_secret(step))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::config::parse;
    use crate::config_store::Tree;

    const YAML: &str = include_str!("../../../tests/fixtures/programs/cluster.yaml");

    fn read(yaml: &str) -> Cluster {
        parse::parse_valid(&yaml.replace("NETWORK", "127.1.1"))
    }

    fn active() -> ActiveConfiguration {
        ActiveConfiguration {
            max_removed: DEFAULT_MAX_REMOVED_PERCENT,
            cluster: "orion".into(),
            tree: Arc::new(layout::write(&read(YAML))),
            running: None,
            advice: LARGE_REMOVAL_ADVICE,
        }
    }

    fn report(active: &ActiveConfiguration, yaml: &str, lists_keys: bool) -> Value {
        serde_json::to_value(compare(active, &read(yaml), lists_keys)).unwrap()
    }

    #[test]
    fn json_of_an_unchanged_configuration_has_no_changes() {
        let expected = json!({
            "cluster": "orion",
            "has_changes": false,
            "changes": [],
            "large_removal": null,
            "keys": { "changed": 0, "added": 0, "removed": 0 },
        });
        assert_eq!(report(&active(), YAML, false), expected);
    }

    #[test]
    fn json_has_typed_changes_and_keys_without_secrets() {
        let yaml = YAML.replace("schema: meminfo } ]", "schema: memory, password: hunter2 } ]");
        let mut report = report(&active(), &yaml, true);
        assert!(!report.to_string().contains("hunter2"), "{report}");
        assert!(report["changes"][0].as_object_mut().unwrap().remove("text").unwrap().is_string());
        let change = json!({
            "kind": "object_changed",
            "daemons": { "count": 8, "names": "sampler-[1-8]" },
            "producers": { "count": 0, "names": "" },
            "groups": [],
            "object": { "kind": "plugin", "name": "meminfo" },
            "options": [{ "name": "schema", "old": "meminfo", "new": "memory" }, { "name": "password" }],
            "moved_producers": 0,
            "loss": { "kind": "samples", "samples": 6 },
            "consequences": [],
        });
        assert_eq!(report["changes"], json!([change]));
        let keys = json!([
            { "kind": "added", "key": "plugins/meminfo/config/000000/password", "new": HIDDEN },
            { "kind": "changed", "key": "plugins/meminfo/config/000000/schema", "old": "meminfo", "new": "memory" },
        ]);
        assert_eq!(report["key_changes"], keys);
    }

    #[test]
    fn json_reports_a_large_removal_only_if_the_safeguard_applies() {
        let mistyped = YAML.replace("[1-8]", "[1]");
        let removal = json!({
            "producers": { "removed": 7, "total": 11 },
            "daemons": { "removed": 7, "total": 12 },
            "plugins": { "removed": 14, "total": 16 },
            "storage_policies": { "removed": 0, "total": 2 },
        });
        assert_eq!(report(&active(), &mistyped, false)["large_removal"], removal);
        let rollback = ActiveConfiguration { max_removed: 100, ..active() };
        assert_eq!(report(&rollback, &mistyped, false)["large_removal"], Value::Null);
    }

    #[test]
    fn key_changes_are_sorted_naturally_and_hide_secrets() {
        let tree = |entries: &[(&str, &str)]| -> Tree {
            entries.iter().map(|(key, text)| ((*key).to_owned(), (*text).to_owned())).collect()
        };
        let secret = "daemons/s-2/endpoints/e/auth/secretword";
        let old = tree(&[("daemons/s-10/addr", "a"), (secret, "hunter2"), ("plugins/a/x", "1"), ("plugins/a/z", "")]);
        let new = tree(&[("daemons/s-10/addr", "b"), (secret, "hunter3"), ("plugins/a/w", ""), ("plugins/a/z", "1")]);
        let lines: Vec<String> = key_changes(&Difference::between(&old, &new)).iter().map(|key| key.line().1).collect();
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
    fn values_hide_secrets_and_stay_on_one_line() {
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
            assert_eq!(display_value(key, text), expected, "{key}");
        }
    }
}
