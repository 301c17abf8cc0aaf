//! Asks the other instances what they know, for a status of the whole cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::de::DeserializeOwned;
use tokio::task::{JoinSet, spawn_blocking};

use super::client;
use super::question::{Overview, Unanswered};
use crate::notation::Name;
use crate::placement::Situation;
use crate::status::{Answer, Status};

/// The query with which an instance tells only what it knows itself, so that two do not ask each other for ever.
pub(super) const OWN: &str = "own";

/// How long each of the others may take.
const PATIENCE: Duration = Duration::from_secs(3);

/// The status of the cluster, put together from what this instance and the others know.
pub(super) async fn joined(overview: Arc<Overview>) -> Result<Arc<Status>, Unanswered> {
    let answers = ask_all(&overview, "/status").await;
    let answers = answers.into_iter().map(|(maestro, status)| Answer { maestro, status }).collect();
    // With the names of 30 000 daemons, this takes a while.
    let joined = spawn_blocking(move || Arc::new(overview.status.clone().join(answers, &overview.cluster)));
    joined.await.map_err(|_| Unanswered)
}

/// The situation of each group of the cluster. This instance knows its `own` groups, and asks the others for theirs.
///
/// # Errors
/// No instance that answers plans some of the groups; the text says which, and why.
pub(super) async fn all_groups(
    overview: &Overview,
    own: BTreeMap<Name, Situation>,
) -> Result<BTreeMap<Name, Situation>, String> {
    let mut groups = own;
    let mut reasons = Vec::new();
    for (maestro, answer) in ask_all::<BTreeMap<Name, Situation>>(overview, "/placement").await {
        match answer {
            Ok(others) => groups.extend(others),
            Err(reason) => reasons.push(format!("; {maestro}: {reason}")),
        }
    }
    let missing: Vec<&Name> = overview.cluster.groups.keys().filter(|name| !groups.contains_key(*name)).collect();
    if missing.is_empty() {
        return Ok(groups);
    }
    let missing = missing.into_iter().map(Name::as_str).collect::<Vec<_>>().join(" and ");
    Err(format!("no responding maestro instance manages {missing}{}. Check `maestro_ctrl status`", reasons.concat()))
}

/// Asks each of the other instances for what it knows itself.
async fn ask_all<T: DeserializeOwned + Send + 'static>(
    overview: &Overview,
    path: &str,
) -> Vec<(Name, Result<T, String>)> {
    let mut asking = JoinSet::new();
    for (maestro, address) in overview.others.iter().cloned() {
        let (cluster, path) = (overview.status.cluster.clone(), format!("{path}?{OWN}"));
        asking.spawn(async move {
            let answer = match address {
                Some(address) => client::ask(&address, &path, Some(&cluster), PATIENCE).await,
                None => {
                    return (
                        maestro,
                        Err("other instances cannot query this instance; check its --listen option".to_owned()),
                    );
                }
            };
            (maestro, answer.map_err(|error| error.to_string()))
        });
    }
    asking.join_all().await
}
