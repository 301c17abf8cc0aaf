//! Rereads the TLS files for each connection, because they are renewed while maestro runs, and finds the certificates
//! that expire soon.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use etcd_client::{Certificate, Identity, TlsOptions};

use super::TlsFiles;
use super::errors::Cause;
use super::tls_requirements::{
    IdentityProblem, Summary, check_authorities, check_identity, client_rejection, summaries,
};
use crate::config_store::StoreError;
use crate::report::ClusterEvent;
use crate::report::catalog::events::service::{TlsFilesInvalid, TlsFilesValid};
use crate::util::input::{self, SizeLimit};

pub(super) struct Certificates {
    pub(super) files: TlsFiles,
    state: Mutex<State>,
}

struct State {
    /// The last valid contents of the TLS files.
    last_valid: PemContents,
    /// The last logged error, while the files are invalid.
    last_error: Option<String>,
}

/// The contents of the TLS files (CA bundle, client certificate and key), in PEM format.
struct PemContents {
    ca: Vec<u8>,
    identity: Option<(Vec<u8>, Vec<u8>)>,
}

impl Certificates {
    pub(super) fn new(files: &TlsFiles) -> Result<Certificates, StoreError> {
        let state = State { last_valid: PemContents::read(files)?, last_error: None };
        Ok(Certificates { files: files.clone(), state: Mutex::new(state) })
    }

    /// Returns the TLS options from the current files, or from their last valid contents if they are invalid.
    pub(super) async fn options(&self) -> TlsOptions {
        let found = self.read_usable().await;
        let mut state = self.state();
        match found {
            Ok(contents) => {
                state.last_valid = contents;
                if state.last_error.take().is_some() {
                    ClusterEvent::from(TlsFilesValid {}).log();
                }
            }
            Err(error) => {
                let last_error = error.to_string();
                if state.last_error.as_ref() != Some(&last_error) {
                    ClusterEvent::from(TlsFilesInvalid { error: last_error.clone() }).log();
                    state.last_error = Some(last_error);
                }
            }
        }
        state.last_valid.options()
    }

    /// Reads the files, and returns those whose certificates expire soon, with the time of the expiry.
    pub(super) async fn expiring(&self) -> Vec<(PathBuf, SystemTime)> {
        self.options().await;
        let state = self.state();
        let client = match (&self.files.identity, &state.last_valid.identity) {
            (Some((path, _)), Some((certificate, _))) => Some((path.as_path(), certificate.as_slice())),
            _ => None,
        };
        expiring((&self.files.ca, &state.last_valid.ca), client, SystemTime::now())
    }

    /// Returns why etcd would reject the client certificate, if the certificate shows a reason.
    pub(super) fn client_rejection(&self) -> Option<String> {
        let (path, _) = self.files.identity.as_ref()?;
        let reason = client_rejection(&self.state().last_valid.identity.as_ref()?.0, SystemTime::now())?;
        Some(format!("the client certificate in {} {reason}", path.display()))
    }

    async fn read_usable(&self) -> Result<PemContents, StoreError> {
        let files = self.files.clone();
        match tokio::task::spawn_blocking(move || PemContents::read(&files)).await {
            Ok(read) => read,
            // The runtime is shutting down.
            Err(_) => std::future::pending().await,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // Poisoning is harmless, because no update can panic halfway.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PemContents {
    /// Reads the files, and checks that the TLS library can use them.
    fn read(files: &TlsFiles) -> Result<PemContents, StoreError> {
        let identity = files.identity.as_ref().map(|(certificate, key)| read_identity(certificate, key)).transpose()?;
        let ca = read_pem(&files.ca, "certificate")?;
        check_authorities(&ca).map_err(|problem| tls_file_error(&files.ca, Cause::Message(problem)))?;
        Ok(PemContents { ca, identity })
    }

    fn options(&self) -> TlsOptions {
        let options = TlsOptions::new().ca_certificate(Certificate::from_pem(&self.ca));
        match &self.identity {
            Some((certificate, key)) => options.identity(Identity::from_pem(certificate, key)),
            None => options,
        }
    }
}

fn read_identity(certificate: &Path, key: &Path) -> Result<(Vec<u8>, Vec<u8>), StoreError> {
    let identity = (read_pem(certificate, "certificate")?, read_pem(key, "private key")?);
    match check_identity(&identity.0, &identity.1) {
        Ok(()) => Ok(identity),
        Err(IdentityProblem::Certificate(problem)) => Err(tls_file_error(certificate, Cause::Message(problem))),
        Err(IdentityProblem::Key(problem)) => Err(tls_file_error(key, Cause::Message(problem))),
    }
}

/// Reads a PEM file that must contain the `expected` item: a `certificate` or a `private key`.
fn read_pem(path: &Path, expected: &str) -> Result<Vec<u8>, StoreError> {
    let pem = input::read_file(path, SizeLimit::SETTINGS).map_err(|error| tls_file_error(path, Cause::Io(error)))?;
    let text = String::from_utf8_lossy(&pem);
    let mut headers = text.lines().filter(|line| line.starts_with("-----BEGIN ")).peekable();
    if headers.peek().is_none() {
        return Err(tls_file_error(path, Cause::Message("the file is not in PEM format".to_owned())));
    }
    // Keys have different headers: `PRIVATE KEY`, `EC PRIVATE KEY`, …
    let label = format!("{}-----", expected.to_uppercase());
    if !headers.any(|header| header.trim_end().ends_with(&label)) {
        return Err(tls_file_error(path, Cause::Message(format!("the file contains no {expected}"))));
    }
    Ok(pem)
}

fn tls_file_error(path: &Path, cause: Cause) -> StoreError {
    StoreError::TlsFile { path: path.to_owned(), cause }
}

/// How long before a certificate expires the warnings start.
const WARNING_PERIOD: Duration = Duration::from_secs(14 * DAY_S);
/// A short-lived client certificate is renewed automatically, usually when a third of its lifetime is left. Its warnings
/// start when the lifetime divided by this is left.
const LIFETIME_DIVISOR: u32 = 4;

const DAY_S: u64 = 24 * 60 * 60;

/// Returns which of the CA bundle and the client certificate expire soon. Each is given as a path and PEM data.
fn expiring(ca: (&Path, &[u8]), client: Option<(&Path, &[u8])>, now: SystemTime) -> Vec<(PathBuf, SystemTime)> {
    let (authorities, chain) = (summaries(ca.1), client.map_or_default(|(_, pem)| summaries(pem)));
    // A bundle may contain unrelated and long-expired certificates, and several for the authority that is in use.
    let signers = authorities.iter().filter(|ca| chain.iter().any(|signed| signed.issuer == ca.subject));
    let authority = signers.map(|ca| ca.expiry).max().or_else(|| authorities.iter().map(|ca| ca.expiry).max());
    let authority = authority.filter(|expiry| *expiry <= now + WARNING_PERIOD).map(|expiry| (ca.0.to_owned(), expiry));
    let is_due = |own: &&Summary| own.expiry <= now + WARNING_PERIOD.min(own.lifetime / LIFETIME_DIVISOR);
    let own = client.map(|(path, _)| path.to_owned()).zip(chain.iter().filter(is_due).map(|own| own.expiry).min());
    authority.into_iter().chain(own).collect()
}

#[cfg(test)]
mod tests {
    use super::super::tls_requirements::expiry_times;
    use super::*;

    const CA: &[u8] = include_bytes!("../../../tests/fixtures/tls/ca.pem");
    const CLIENT: &[u8] = include_bytes!("../../../tests/fixtures/tls/client.pem");

    fn days(days: u64) -> Duration {
        Duration::from_secs(days * DAY_S)
    }

    #[test]
    fn certificate_that_expires_within_two_weeks_is_reported_with_its_file_and_date() {
        let expiry = expiry_times(CLIENT).min().unwrap();
        let reports_own = |now| {
            expiring((Path::new("ca.pem"), CA), Some((Path::new("client.pem"), CLIENT)), now)
                .contains(&("client.pem".into(), expiry))
        };
        assert!(!reports_own(expiry - days(15)));
        assert!(reports_own(expiry - days(13)));
        assert!(reports_own(expiry + days(1)));
    }

    #[test]
    fn ca_bundle_expires_with_its_last_certificate_if_there_is_no_client_certificate() {
        let other: &[u8] = include_bytes!("../../../tests/fixtures/tls/other-ca.pem");
        let (one, two) = (expiry_times(CA).max().unwrap(), expiry_times(other).max().unwrap());
        let both = [CA, other].concat();
        let warning_count = |now| expiring((Path::new("ca.pem"), &both), None, now).len();
        assert_eq!((warning_count(one.max(two) - days(15)), warning_count(one.max(two) - days(13))), (0, 1));
    }
}
