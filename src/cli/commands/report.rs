//! `report`: tells how complete the data of a period is, from the running maestro or, as a fallback, from etcd.

use std::time::Duration;

use anyhow::ensure;
use clap::Args;
use form_urlencoded::Serializer;

use super::Selection;
use super::printing::{json, print};
use crate::cli::output::errln;
use crate::cli::selection::finder::Finder;
use crate::cli::time::parse_time_ago;
use crate::config::model::UnknownNames;
use crate::config_store::GapStore;
use crate::http::QueryError;
use crate::report::completeness::{Completeness, DEFAULT_PERIOD};
use crate::report::now_ms;
use crate::runtime::{cluster_name, read_from_etcd};
use crate::util::time::millis;

/// A URL can hold about 64 kB.
const MAX_QUERY_BYTES: usize = 60_000;

/// The arguments of `maestro_ctrl report`.
#[derive(Debug, Clone, Args)]
pub struct ReportArguments {
    /// The nodes of one line of the report, such as a rack [default: each entry of `samplers`]
    #[arg(value_name = "HOSTLIST")]
    hostlists: Vec<String>,

    /// The start of the period: a duration such as 12h or 7d, or a time such as yesterday or 08:30. A time without a
    /// zone is in UTC [default: a week before --until]
    #[arg(long, value_name = "TIME", value_parser = parse_time_ago)]
    since: Option<Duration>,

    /// The end of the period, in the format of --since [default: now]
    #[arg(long, value_name = "TIME", value_parser = parse_time_ago)]
    until: Option<Duration>,

    /// Print JSON
    #[arg(long)]
    json: bool,
}

impl ReportArguments {
    /// Returns how long ago the period begins and ends.
    fn period(&self) -> [Duration; 2] {
        let until = self.until.unwrap_or_default();
        [self.since.unwrap_or(until.saturating_add(DEFAULT_PERIOD)), until]
    }
}

/// Prints the report.
///
/// # Errors
/// Neither maestro nor etcd provides the record, a name is unknown, or the period is empty.
pub async fn report(selection: &Selection, arguments: &ReportArguments) -> anyhow::Result<()> {
    let hostlists = &arguments.hostlists;
    let [since_s, until_s] = arguments.period().map(|ago| ago.as_secs());
    ensure!(since_s > until_s, "the period is empty. Give a --since that is earlier than --until");
    let query = Serializer::new(String::new()).extend_pairs(hostlists.iter().map(|list| ("name", list))).finish();
    ensure!(
        query.len() <= MAX_QUERY_BYTES,
        "the hostlists exceed {MAX_QUERY_BYTES} bytes. Use ranges, or several commands"
    );
    let maestro = &selection.finder();
    let report = match maestro.query(&format!("/report?since_s={since_s}&until_s={until_s}&{query}")).await {
        Ok(report) => report,
        Err(error) if matches!(error.downcast_ref(), Some(QueryError::Refused(_))) => return Err(error),
        Err(error) => match from_etcd(maestro, arguments).await {
            Ok(report) => {
                errln!("{error:#}\nShowing what the maestro instances have saved in etcd.");
                report
            }
            Err(unknown) if unknown.is::<UnknownNames>() => return Err(unknown),
            Err(other) => return Err(other.context(format!("{error:#}\ncannot read the record from etcd either"))),
        },
    };
    print(&if arguments.json { json(&report)? } else { report.to_string() })?;
    Ok(())
}

async fn from_etcd(maestro: &Finder, arguments: &ReportArguments) -> anyhow::Result<Completeness> {
    let store = maestro.store()?;
    let prefix = cluster_name(&store, maestro.prefix.clone()).await?;
    let cluster = read_from_etcd(&store, &prefix).await?;
    let [from_ms, until_ms] = arguments.period().map(|ago| now_ms().saturating_sub(millis(ago)));
    let pages = GapStore::Etcd(store, prefix).read(from_ms).await?;
    Ok(Completeness::of(&pages, &cluster, &arguments.hostlists, from_ms..until_ms)?)
}
