//! `diff --live`: shows what a maestro that starts now would do to the running daemons.

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anstyle::Style;
use anyhow::bail;
use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use serde::Serialize;
use tokio::time::timeout;

use super::Selection;
use super::diff::{DiffArguments, style_for_loss, styled};
use super::printing::{Bar, json, print};
use crate::agent::snapshot::first_report;
use crate::cli::selection::finder::{Finder, Response};
use crate::cli::{self, output::errln};
use crate::config::model::Cluster;
use crate::controller::Rehearsal;
use crate::dry_run::impact::{Remark, RemarkKind, Takeover, predict_takeover};
use crate::report::status::Node;
use crate::runtime::Clock;
use crate::util::NameSet;
use crate::util::words::pluralize;

/// Well below the usual limit of 1,024 open files.
const MAX_CONNECTIONS: usize = 200;
/// The command usually runs where there is no maestro and no etcd.
const MAESTRO_TIMEOUT: Duration = Duration::from_secs(2);
const ASSUMPTION: &str = "This assumes a maestro that starts without saved state. For one that runs, or has run, use `diff` without `--live`";

/// The output of `--json`.
#[derive(Serialize)]
struct Report {
    cluster: String,
    has_changes: bool,
    #[serde(flatten)]
    takeover: Takeover,
}

/// Queries the daemons of the YAML file, and prints the changes to standard output and a summary to standard error.
///
/// # Errors
/// The YAML file cannot be read or is invalid, or none of its daemons responds.
pub async fn diff_live(selection: &Selection, arguments: &DiffArguments) -> anyhow::Result<ExitCode> {
    let options = arguments.options;
    let path = selection.yaml()?;
    let clock = Clock::new();
    let mut rehearsal = Rehearsal::new(Arc::new(cli::read_cluster(path)?), clock.now());
    let bar = Bar::new();
    let (responding, maestros) =
        tokio::join!(bar.show_if_slow(query_daemons(&mut rehearsal, &clock, &bar)), running_maestros(selection));
    let beside = maestros.iter().find_map(|maestro| beside_maestro(&rehearsal.site().cluster, maestro));
    let daemons = pluralize(rehearsal.site().cluster.daemons.len(), "daemon");
    let mut takeover = predict_takeover(rehearsal);
    takeover.remarks.extend(beside);
    let cluster = path.display().to_string();
    if responding == 0 {
        bail!(
            "{}no daemon of {cluster} could be queried. Check that the daemons run, and that this user and host \
             can connect to them",
            lines(&takeover)
        );
    }
    let summary = format!(
        "{cluster}: compared with {responding} of {daemons}, {} (preview only)",
        pluralize(takeover.changes.len(), "change")
    );
    let has_changes = !takeover.changes.is_empty();
    print(&if options.json { json(&Report { cluster, has_changes, takeover })? } else { lines(&takeover) })?;
    errln!("{summary}");
    errln!("{ASSUMPTION}");
    Ok(options.exit_status(has_changes))
}

/// Returns the samplers of the selected maestro, and of all others on this host.
async fn running_maestros(selection: &Selection) -> Vec<Response<Vec<Node>>> {
    let local = selection.local.iter().map(|local| selection.finder_with(Some(local)));
    let query = async |finder: Finder| timeout(MAESTRO_TIMEOUT, finder.find("/nodes")).await.ok()?.ok();
    join_all(local.chain([selection.finder()]).map(query)).await.into_iter().flatten().collect()
}

/// Returns the remark for the samplers that a running maestro manages, if there are any.
fn beside_maestro(cluster: &Cluster, Response { body: nodes, address, .. }: &Response<Vec<Node>>) -> Option<Remark> {
    let is_in_file = |node: &&Node| cluster.daemons.get(&node.name).is_some_and(|daemon| daemon.host == node.host);
    let daemons: NameSet = nodes.iter().filter(is_in_file).map(|node| node.name.clone()).collect();
    let text = format!(
        "this preview does not apply, because the maestro at {address} manages these daemons. It also removes what the \
         file no longer has. Use `maestro_ctrl diff` without `--live`."
    );
    (!daemons.is_empty()).then_some(Remark { kind: RemarkKind::NotApplicable, daemons, code: None, text })
}

/// Returns the number of daemons that have responded.
async fn query_daemons(rehearsal: &mut Rehearsal, clock: &Clock, bar: &Bar) -> usize {
    let targets = rehearsal.targets();
    let total = targets.len() as u64;
    let queries = targets.iter().map(|target| async { (&target.daemon, first_report(target).await) });
    let mut reports = stream::iter(queries).buffer_unordered(MAX_CONNECTIONS);
    for done in 0.. {
        bar.show_step(format!("queried {done} of {total} daemons"), Some((done, total)));
        let Some((daemon, report)) = reports.next().await else { break };
        rehearsal.record(daemon, report, clock.now());
    }
    targets.len() - rehearsal.unreachable().count() - rehearsal.unreadable().count()
}

fn lines(Takeover { changes, remarks }: &Takeover) -> String {
    let changes = changes.iter().map(|change| (style_for_loss(change.loss), change.to_string()));
    styled(changes.chain(remarks.iter().map(|remark| (Style::new(), remark.to_string()))).collect())
}
