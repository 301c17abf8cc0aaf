//! Notices that rows with other columns are appended to a file.
//!
//! The record of SOS tables does not fit: a table keeps its columns and loses rows, which is a lasting condition. A
//! file takes the new rows, so the change is an event, which must preserve the old names.

use std::collections::BTreeMap;

use crate::controller::cluster::views::DaemonViews;
use crate::controller::data_health::Intake;
use crate::controller::state::ClusterState;
use crate::report::ClusterEvent;
use crate::report::catalog::events::daemons::FileColumnsChanged;
use crate::util::Name;

/// The file of each storage policy, by aggregator and policy.
#[derive(Debug, Default)]
pub(super) struct FileColumns(BTreeMap<(Name, Name), File>);

#[derive(Debug)]
struct File {
    path: String,
    metrics: Vec<String>,
    /// Changes with the length of an array, each element of which is a column. `None` if it differs between rows.
    row_bytes: Option<u64>,
}

impl FileColumns {
    #[must_use]
    pub(super) fn update(&mut self, state: &ClusterState, intakes: &[Intake]) -> Vec<ClusterEvent> {
        self.0.retain(|(aggregator, policy), _| {
            state.site.group_of(aggregator).is_some_and(|group| group.stores.contains_key(policy))
        });
        let mut events = Vec::new();
        for intake in intakes {
            let Some(mut file) = file_of(state, intake) else { continue };
            let key = (intake.aggregator.clone(), intake.policy.clone());
            if let Some(old) = self.0.remove(&key).filter(|old| old.path == file.path) {
                if old.metrics != file.metrics || old.row_bytes.zip(file.row_bytes).is_some_and(|(old, new)| old != new)
                {
                    let (aggregator, policy) = key.clone();
                    events
                        .push(FileColumnsChanged { aggregator, policy, path: old.path, previous: old.metrics }.into());
                } else {
                    file.row_bytes = file.row_bytes.or(old.row_bytes);
                }
            }
            self.0.insert(key, file);
        }
        events
    }
}

/// Returns `None` unless the policy is appending rows to one lasting file.
fn file_of(state: &ClusterState, intake: &Intake) -> Option<File> {
    let cluster = &state.site.cluster;
    let policy = state.site.group_of(&intake.aggregator)?.stores.get(&intake.policy)?;
    let plugin = cluster.plugins.get(&policy.plugin).filter(|plugin| plugin.appends_to_one_file())?;
    let observed = state
        .daemons
        .observed(&intake.aggregator)?
        .policies
        .get(&intake.policy)
        .filter(|observed| !observed.metrics.is_empty())?;
    let mut stored = intake.kinds.iter().filter(|kind| !kind.acceptance.is_refused());
    let row_bytes = stored.next()?.shape.row_bytes.filter(|_| stored.next().is_none() && policy.metrics.is_empty());
    let path = [plugin.data_path()?, observed.container.as_deref()?, observed.schema.as_deref()?].join("/");
    Some(File {
        path: cluster.daemons.get(&intake.aggregator)?.expand(&path),
        metrics: observed.metrics.clone(),
        row_bytes,
    })
}
