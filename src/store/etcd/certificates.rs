//! Reads the files for TLS anew for each connection, since they are renewed while maestro runs, and warns of
//! certificates that end soon.

use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use etcd_client::{Certificate, Client, ConnectOptions, Identity, TlsOptions};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use tokio::time::Instant;
use x509_cert::der::Decode;

use super::TlsFiles;
use super::errors::Cause;
use crate::facts::ClusterEvent;
use crate::facts::catalog::events::service::{CertificateExpiring, TlsFilesInvalid, TlsFilesValid};
use crate::notation::input::{self, SizeLimit};
use crate::store::StoreError;

/// The shortest time between two warnings that a certificate ends.
const WARNING_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);

pub(super) struct Certificates {
    pub(super) files: TlsFiles,
    state: Mutex<State>,
}

struct State {
    /// The contents of the files when they could last be used.
    good: Contents,
    /// Why they cannot be used now, as the operator was told.
    trouble: Option<String>,
    /// When the operator was last warned that a certificate ends.
    warned_at: Option<Instant>,
}

/// The contents of the files, in PEM format.
#[derive(Clone, PartialEq, Eq)]
struct Contents {
    ca: Vec<u8>,
    identity: Option<(Vec<u8>, Vec<u8>)>,
}

impl Certificates {
    pub(super) fn new(files: &TlsFiles) -> Result<Certificates, StoreError> {
        let state = State { good: Contents::read(files)?, trouble: None, warned_at: None };
        Ok(Certificates { files: files.clone(), state: Mutex::new(state) })
    }

    /// The options to connect with: what the files hold now, or what they held before if they cannot be used.
    pub(super) async fn options(&self) -> TlsOptions {
        let found = self.read_usable().await;
        let mut state = self.state();
        match found {
            Ok(contents) => {
                state.good = contents;
                if state.trouble.take().is_some() {
                    ClusterEvent::from(TlsFilesValid {}).log();
                }
            }
            Err(error) => {
                let trouble = error.to_string();
                if state.trouble.as_ref() != Some(&trouble) {
                    ClusterEvent::from(TlsFilesInvalid { error: trouble.clone() }).log();
                    state.trouble = Some(trouble);
                }
            }
        }
        state.good.options()
    }

    /// Reads the files, and warns if they cannot be used or if a certificate ends soon.
    pub(super) async fn look(&self) {
        self.options().await;
        let mut state = self.state();
        if state.warned_at.is_some_and(|warned_at| warned_at.elapsed() < WARNING_INTERVAL) {
            return;
        }
        let own = match (&self.files.identity, &state.good.identity) {
            (Some((path, _)), Some((certificate, _))) => Some((path.as_path(), certificate.as_slice())),
            _ => None,
        };
        let warnings = warnings((&self.files.ca, &state.good.ca), own, SystemTime::now());
        for warning in &warnings {
            warning.log();
        }
        if !warnings.is_empty() {
            state.warned_at = Some(Instant::now());
        }
    }

    /// That our own certificate has ended, if so: etcd only hangs up then.
    pub(super) fn ended(&self) -> Option<String> {
        let (path, _) = self.files.identity.as_ref()?;
        let state = self.state();
        let end = ends(&state.good.identity.as_ref()?.0).min()?;
        (end < SystemTime::now()).then(|| {
            let date = humantime::format_rfc3339_seconds(end);
            format!("the client certificate in {} expired at {date}. Renew the certificate", path.display())
        })
    }

    async fn read_usable(&self) -> Result<Contents, StoreError> {
        let files = self.files.clone();
        let contents = match tokio::task::spawn_blocking(move || Contents::read(&files)).await {
            Ok(read) => read?,
            // The program is ending.
            Err(_) => std::future::pending().await,
        };
        let is_new = contents != self.state().good;
        if is_new {
            let authorities = Contents { ca: contents.ca.clone(), identity: None };
            authorities.check().await.map_err(|cause| unusable(&self.files.ca, cause))?;
            if let Some((certificate, _)) = &self.files.identity {
                contents.check().await.map_err(|cause| unusable(certificate, cause))?;
            }
        }
        Ok(contents)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // Nothing panics halfway through a change.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Contents {
    fn read(files: &TlsFiles) -> Result<Contents, StoreError> {
        let identity = match &files.identity {
            Some((certificate, key)) => Some((read_pem(certificate, "certificate")?, read_pem(key, "private key")?)),
            None => None,
        };
        Ok(Contents { ca: read_pem(&files.ca, "certificate")?, identity })
    }

    fn options(&self) -> TlsOptions {
        let options = TlsOptions::new().ca_certificate(Certificate::from_pem(&self.ca));
        match &self.identity {
            Some((certificate, key)) => options.identity(Identity::from_pem(certificate, key)),
            None => options,
        }
    }

    /// Whether the library takes them: it does so before it connects, and it connects only with the first request.
    async fn check(&self) -> Result<(), Cause> {
        let options = ConnectOptions::new().with_tls(self.options());
        match Client::connect(["https://localhost"], Some(options)).await {
            Ok(_) => Ok(()),
            Err(error) => Err(Cause::Tls(Box::new(error))),
        }
    }
}

/// Reads a file in PEM format, which has to hold a `certificate` or a `private key`.
fn read_pem(path: &Path, wanted: &str) -> Result<Vec<u8>, StoreError> {
    let pem = input::read_file(path, SizeLimit::SETTINGS).map_err(|error| unusable(path, Cause::Io(error)))?;
    let text = String::from_utf8_lossy(&pem);
    let mut headers = text.lines().filter(|line| line.starts_with("-----BEGIN ")).peekable();
    if headers.peek().is_none() {
        return Err(unusable(path, Cause::Message("the file is not in PEM format".to_owned())));
    }
    // Keys have different headers: `PRIVATE KEY`, `EC PRIVATE KEY`, …
    let label = format!("{}-----", wanted.to_uppercase());
    if !headers.any(|header| header.trim_end().ends_with(&label)) {
        return Err(unusable(path, Cause::Message(format!("the file contains no {wanted}"))));
    }
    Ok(pem)
}

fn unusable(path: &Path, cause: Cause) -> StoreError {
    StoreError::TlsFile { path: path.to_owned(), cause }
}

/// How long before the end of a certificate its owner is warned.
const NOTICE: Duration = Duration::from_secs(14 * DAY_S);

const DAY_S: u64 = 24 * 60 * 60;

/// The warnings about two files in PEM format, each with its path: the authorities, and our own certificate.
pub(super) fn warnings(ca: (&Path, &[u8]), own: Option<(&Path, &[u8])>, now: SystemTime) -> Vec<ClusterEvent> {
    // A file may hold many authorities, of which some have ended long ago: it is of use as long as one of them is. Of
    // our own certificate and those that vouch for it, all are needed.
    let last = (ca.0, ends(ca.1).max());
    let first = own.map(|(path, pem)| (path, ends(pem).min()));
    let ending = std::iter::once(last).chain(first).filter_map(|(path, end)| Some((path, end?)));
    ending.filter_map(|(path, end)| warning(path, end, now)).collect()
}

fn warning(path: &Path, end: SystemTime, now: SystemTime) -> Option<ClusterEvent> {
    (end <= now + NOTICE).then(|| CertificateExpiring { path: path.to_owned(), expiry: end, now }.into())
}

/// When the certificates of a file in PEM format end.
fn ends(pem: &[u8]) -> impl Iterator<Item = SystemTime> {
    let certificates = CertificateDer::pem_slice_iter(pem).filter_map(Result::ok);
    // The TLS library refuses or ignores a certificate that cannot be read here.
    certificates.filter_map(|der| {
        let certificate = x509_cert::Certificate::from_der(&der).ok()?;
        Some(UNIX_EPOCH + certificate.tbs_certificate().validity().not_after.to_unix_duration())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const CA: &[u8] = include_bytes!("../../../tests/fixtures/tls/ca.pem");
    const OWN: &[u8] = include_bytes!("../../../tests/fixtures/tls/client.pem");

    fn days(days: u64) -> Duration {
        Duration::from_secs(days * DAY_S)
    }

    #[test]
    fn certificate_that_expires_within_two_weeks_is_reported_with_its_file_and_date() {
        let end = ends(OWN).min().unwrap();
        let reports_own = |now| {
            let events = warnings((Path::new("ca.pem"), CA), Some((Path::new("client.pem"), OWN)), now);
            let mut entries = events.iter().filter_map(|event| event.details.get::<CertificateExpiring>());
            entries.any(|entry| entry.path == Path::new("client.pem") && entry.expiry == end)
        };
        assert!(!reports_own(end - days(15)));
        assert!(reports_own(end - days(13)));
        assert!(reports_own(end + days(1)));
    }

    #[test]
    fn a_file_of_authorities_is_of_use_as_long_as_one_of_them_is() {
        let other: &[u8] = include_bytes!("../../../tests/fixtures/tls/other-ca.pem");
        let (one, two) = (ends(CA).max().unwrap(), ends(other).max().unwrap());
        let both = [CA, other].concat();
        let said = |now| warnings((Path::new("ca.pem"), &both), None, now).len();
        assert_eq!((said(one.max(two) - days(15)), said(one.max(two) - days(13))), (0, 1));
    }
}
