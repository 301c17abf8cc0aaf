//! `diff --live`: shows what a maestro that starts now would do to the running daemons.

use std::process::ExitCode;
use std::sync::Arc;

use anstyle::Style;
use anyhow::bail;
use futures_util::{StreamExt, stream};
use serde::Serialize;

use super::Selection;
use super::diff::{DiffArguments, style_for_loss, styled};
use super::printing::{Bar, json, print};
use crate::agent::snapshot::first_report;
use crate::cli::{self, output::errln};
use crate::controller::Rehearsal;
use crate::dry_run::impact::{Takeover, predict_takeover};
use crate::runtime::Clock;
use crate::util::words::pluralize;

/// Well below the usual limit of 1,024 open files.
const MAX_CONNECTIONS: usize = 200;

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
    let responding = bar.show_if_slow(query_daemons(&mut rehearsal, &clock, &bar)).await;
    let daemons = pluralize(rehearsal.site().cluster.daemons.len(), "daemon");
    let takeover = predict_takeover(rehearsal);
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
    Ok(options.exit_status(has_changes))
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
    targets.len() - rehearsal.unreachable().count()
}

fn lines(Takeover { changes, remarks }: &Takeover) -> String {
    let changes = changes.iter().map(|change| (style_for_loss(change.loss), change.to_string()));
    styled(changes.chain(remarks.iter().map(|remark| (Style::new(), remark.to_string()))).collect())
}
