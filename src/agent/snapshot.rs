//! Reads the state of a daemon once, without an agent. Sends only queries.

use std::time::Duration;

use super::connect_failure::ConnectFailure;
use super::query::{StatusQuery, Unreadable, full_scope};
use super::{AgentSettings, Observed, Report, Sections, Target};
use crate::ldmsd::{Client, ClientError, ConnectOptions};

/// The timeout for the status queries to a daemon, and for its set directory.
const QUERY_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug, thiserror::Error)]
pub(crate) enum SnapshotError {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
}

/// Queries everything about a daemon with these roles.
pub(crate) async fn observe(client: &mut Client, sections: Sections) -> Result<Observed, SnapshotError> {
    let query = StatusQuery::new(full_scope(sections), sections, client.numbering(), true);
    let answers = client.request_all(query.commands(), QUERY_TIMEOUT).await?;
    let directory = if query.needs_directory() { client.directory(QUERY_TIMEOUT).await? } else { Vec::new() };
    Ok(query.parse(&answers, directory)?.0)
}

/// Returns what an agent for this daemon would report first: that it is up, or why it is not.
pub(crate) async fn first_report(target: &Target) -> Report {
    let up = async {
        let options =
            ConnectOptions { reach_timeout: AgentSettings::default().reach_timeout, ..target.connect_options()? };
        let mut client = Client::connect(options).await?;
        let cause = match observe(&mut client, target.sections).await {
            Ok(observed) => {
                let (pid, numbering, observed) = (client.peer_pid(), client.numbering(), Box::new(observed));
                return Ok(Report::Up { session: 1, pid, addresses: Vec::new(), numbering, observed });
            }
            Err(SnapshotError::Client(error)) => Unreadable::directory(&error).ok_or(error)?,
            Err(SnapshotError::Unreadable(cause)) => cause,
        };
        Ok(Report::Unreadable { outcomes: Vec::new(), cause: Box::new(cause) })
    };
    up.await.unwrap_or_else(|failure: ConnectFailure| failure.to_report())
}
