//! Calls the authentication service of this host. The calls may block, so they run on threads where that does no harm.

use tokio::net::TcpStream;

use super::threads::MUNGED;
use crate::ldmsd::auth::{AuthError, AuthMethod, Credential, Credentials, MungeError};

/// The credential for a new connection, where the method needs one.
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
    MUNGED.call(is_urgent, move || method.credential(local)).await.unwrap_or_else(|_| Err(cut_short()))
}

/// Checks a credential, and returns who made it.
pub(super) async fn check(
    method: AuthMethod,
    is_urgent: bool,
    credential: Credential,
) -> Result<Credentials, AuthError> {
    MUNGED.call(is_urgent, move || method.check(&credential)).await.unwrap_or_else(|_| Err(cut_short()))
}

/// The error of a call that did not finish because the program is ending.
fn cut_short() -> AuthError {
    AuthError::Munge(MungeError::Service("the request was interrupted".to_owned()))
}
