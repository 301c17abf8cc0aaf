//! Calls munged, the local authentication service. The calls may block, so they run on the blocking thread pool.

use tokio::net::TcpStream;

use super::threads::MUNGED;
use crate::ldmsd::auth::{AuthError, AuthMethod, Credential, Credentials, MungeError};

/// Returns the credential for a new connection, or `None` if the method needs none.
pub(super) async fn credential(
    method: &AuthMethod,
    is_urgent: bool,
    stream: &TcpStream,
) -> Result<Option<Credential>, AuthError> {
    if !method.needs_service() {
        return Ok(None);
    }
    let local = stream.local_addr().map_err(|error| MungeError::Service(error.to_string()))?;
    let method = method.clone();
    MUNGED.call(is_urgent, move || method.credential(local)).await.unwrap_or_else(|_| Err(interrupted()))
}

/// Verifies a credential, and returns the user and group that created it.
pub(super) async fn check(
    method: AuthMethod,
    is_urgent: bool,
    credential: Credential,
) -> Result<Credentials, AuthError> {
    MUNGED.call(is_urgent, move || method.check(&credential)).await.unwrap_or_else(|_| Err(interrupted()))
}

/// Returns the error for a call that was cancelled because the program is shutting down.
fn interrupted() -> AuthError {
    AuthError::Munge(MungeError::Service("the request was interrupted".to_owned()))
}
