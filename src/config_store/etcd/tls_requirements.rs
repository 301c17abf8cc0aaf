//! Explains which requirement a certificate or key for etcd does not meet, and how to meet it.
//!
//! rustls accepts fewer certificates than the TLS library of etcd and etcdctl, and its own messages name no fix. The
//! explanations follow from its typed errors, or from the certificate itself.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustls::crypto::ring::sign::any_supported_type;
use rustls::sign::CertifiedKey;
use rustls::{AlertDescription, CertificateError, RootCertStore};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::der::oid::db::{rfc5280, rfc5912};
use x509_cert::ext::pkix::ExtendedKeyUsage;

use crate::util::address::{host_and_port, ip};

/// The options of `openssl x509` that sign with the site's CA.
const SIGNED_BY_CA: &str = "-CA CA.pem -CAkey CA.key -CAcreateserial";
/// The option of `openssl x509` that signs with the new key itself.
const SELF_SIGNED: &str = "-signkey new.key";

const DAMAGED: &str = "the file contains no readable certificate. Check the file with `openssl x509 -noout -in FILE`";

/// The reason why the client certificate and its key are unusable, by the file that has to change.
pub(super) enum IdentityProblem {
    Certificate(String),
    Key(String),
}

/// Checks that the PEM data has a certificate that can serve as a CA.
pub(super) fn check_authorities(pem: &[u8]) -> Result<(), String> {
    let (usable, _) = RootCertStore::empty().add_parsable_certificates(chain(pem)?);
    if usable == 0 { Err(DAMAGED.to_owned()) } else { Ok(()) }
}

/// Checks that rustls can authenticate with this client certificate and key, both in PEM format.
pub(super) fn check_identity(certificate: &[u8], key: &[u8]) -> Result<(), IdentityProblem> {
    let chain = chain(certificate).map_err(IdentityProblem::Certificate)?;
    // Both `BEGIN ENCRYPTED PRIVATE KEY` and the older header `Proc-Type: 4,ENCRYPTED` contain the word.
    let is_encrypted = String::from_utf8_lossy(key).contains("ENCRYPTED");
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| {
        IdentityProblem::Key(if is_encrypted {
            "the private key must not be encrypted. Decrypt the key with `openssl pkey -in FILE -out new.key`"
                .to_owned()
        } else {
            "the private key is unreadable. Check the key with `openssl pkey -noout -in FILE`".to_owned()
        })
    })?;
    let key = any_supported_type(&key).map_err(|_| {
        let requirement = "the private key must be RSA with 2048 to 4096 bits, P-256, P-384 or Ed25519";
        IdentityProblem::Key(format!("{requirement}. {}", reissue_client()))
    })?;
    CertifiedKey::new(chain, key).keys_match().map_err(|error| {
        IdentityProblem::Certificate(match error {
            rustls::Error::InvalidCertificate(error) => {
                format!("the client certificate {}. {}", format_requirement(&error), reissue_client())
            }
            _ => "the first certificate in the file does not belong to the private key. Set `cert` and `key` in \
                  etcd.yaml to a matching pair"
                .to_owned(),
        })
    })
}

/// Returns why etcd would reject this client certificate, if the PEM data shows a reason. etcd itself gives none. The
/// text continues a sentence about the certificate.
pub(super) fn client_rejection(pem: &[u8], now: SystemTime) -> Option<String> {
    if let Some(expiry) = expiry_times(pem).min().filter(|expiry| *expiry < now) {
        return Some(expired(expiry));
    }
    let certificate = parse(pem).next()?;
    let contents = certificate.tbs_certificate();
    let start = UNIX_EPOCH + contents.validity().not_before.to_unix_duration();
    let usages = contents.get_extension::<ExtendedKeyUsage>().ok().flatten();
    let client_usages = [rfc5280::ID_KP_CLIENT_AUTH, rfc5280::ANY_EXTENDED_KEY_USAGE];
    // 1.2.840.10045.4.1 is ecdsa-with-SHA1, for which the OID database has no constant.
    let signature = certificate.signature_algorithm().oid;
    let is_sha1 = signature == rfc5912::SHA_1_WITH_RSA_ENCRYPTION || signature.to_string() == "1.2.840.10045.4.1";
    if now < start {
        Some(not_yet_valid(start))
    } else if usages.is_some_and(|(_, usages)| !usages.0.iter().any(|usage| client_usages.contains(usage))) {
        Some(format!("must have the extended key usage clientAuth. {}", reissue_client()))
    } else {
        is_sha1.then(|| format!("must not be signed with SHA-1. {}", reissue_client()))
    }
}

/// Explains a TLS error that the certificate of an etcd member has caused. Returns `None` for other errors.
/// `endpoints` has the `HOST:PORT` of all members.
pub(super) fn server_problem(error: &rustls::Error, endpoints: &[String]) -> Option<String> {
    let with_ca = format!("Create a certificate for etcd with `{}`", server_command(endpoints, SIGNED_BY_CA));
    // For the cases in which the site may have no usable CA.
    let without_ca = format!(
        "Create a self-signed certificate with `{}`, start etcd with it, and add it to the `ca` file",
        server_command(endpoints, SELF_SIGNED)
    );
    let error = match error {
        rustls::Error::InvalidCertificate(error) => error,
        // etcd ends the handshake if its key cannot sign with any algorithm that rustls offers.
        rustls::Error::AlertReceived(AlertDescription::HandshakeFailure) => {
            return Some(format!(
                "etcd and maestro have no TLS algorithm in common. The server key must be RSA with at least 2048 \
                 bits, P-256, P-384 or Ed25519, but not P-521, which `etcd --auto-tls` uses. {without_ca}"
            ));
        }
        _ => return None,
    };
    let time = |time: &rustls_pki_types::UnixTime| UNIX_EPOCH + Duration::from_secs(time.as_secs());
    let problem = match error {
        CertificateError::ExpiredContext { not_after, .. } => expired(time(not_after)),
        CertificateError::Expired => "has expired. Renew the certificate".to_owned(),
        CertificateError::NotValidYetContext { not_before, .. } => not_yet_valid(time(not_before)),
        CertificateError::UnknownIssuer => {
            "is not signed by any authority in the `ca` file of etcd.yaml. Add the certificate of its CA to that file"
                .to_owned()
        }
        CertificateError::NotValidForNameContext { expected, .. } => format!(
            "must list {} in its subjectAltName. Set `host` in etcd.yaml to a name that the certificate lists, or \
             replace the certificate. {with_ca}",
            expected.to_str()
        ),
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            format!("must have the extended key usage serverAuth, or none. {with_ca}")
        }
        // rustls reports a short RSA key in the same way as a wrong signature.
        CertificateError::BadSignature => format!(
            "cannot be verified. The `ca` file of etcd.yaml must contain the CA that signed it, and RSA keys of the \
             server and the CA must have 2048 to 8192 bits. {without_ca}"
        ),
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => format!(
            "uses an unsupported algorithm. The keys of the server and the CA must be RSA, P-256, P-384 or Ed25519, \
             and signatures must use SHA-256 or SHA-384. {without_ca}"
        ),
        _ if webpki_error(error) == Some(&webpki::Error::CaUsedAsEndEntity) => {
            format!("must not be a CA certificate (CA:TRUE), which `openssl req -x509` creates. {without_ca}")
        }
        _ => format!("{}. {with_ca}", format_requirement(error)),
    };
    Some(format!("the etcd server certificate {problem}"))
}

/// Returns the requirement on the format of any certificate that `error` reports, as the rest of a sentence.
fn format_requirement(error: &CertificateError) -> String {
    match webpki_error(error) {
        Some(webpki::Error::UnsupportedCertVersion) => {
            "must be X.509 version 3, but `openssl x509 -req` without extensions may create version 1".to_owned()
        }
        Some(webpki::Error::UnsupportedCriticalExtension) => {
            "must not mark an extension as critical, except basicConstraints, keyUsage, extendedKeyUsage and \
             subjectAltName"
                .to_owned()
        }
        Some(error) => format!("must conform to RFC 5280 ({error})"),
        None => format!("must conform to RFC 5280 ({error})"),
    }
}

/// Returns the error of the certificate verifier, for the cases that rustls has no variant for.
fn webpki_error(error: &CertificateError) -> Option<&webpki::Error> {
    let CertificateError::Other(other) = error else { return None };
    other.0.downcast_ref()
}

fn expired(expiry: SystemTime) -> String {
    format!("expired at {}. Renew the certificate", humantime::format_rfc3339_seconds(expiry))
}

fn not_yet_valid(start: SystemTime) -> String {
    format!("is not valid before {}. Check the clock of this host", humantime::format_rfc3339_seconds(start))
}

fn reissue_client() -> String {
    let command = openssl_command("USER", SIGNED_BY_CA, "extendedKeyUsage=clientAuth");
    format!("Create a client certificate and key with `{command}`")
}

/// Returns the command for a certificate that is valid for all `endpoints`, so that the members share one message.
fn server_command(endpoints: &[String], signer: &str) -> String {
    let hosts = endpoints.iter().filter_map(|endpoint| Some(host_and_port(endpoint)?.0));
    let names: Vec<String> =
        hosts.map(|host| ip(host).map_or_else(|| format!("DNS:{host}"), |ip| format!("IP:{ip}"))).collect();
    openssl_command("etcd", signer, &format!("subjectAltName={}", names.join(",")))
}

/// Returns a bash command that writes `new.pem` and `new.key`. It avoids the options that OpenSSL 1.1.1 lacks.
fn openssl_command(name: &str, signer: &str, extension: &str) -> String {
    format!(
        "openssl req -newkey rsa:2048 -nodes -subj /CN={name} -keyout new.key -out new.csr && \
         openssl x509 -req -in new.csr {signer} -days 365 -extfile <(echo {extension}) -out new.pem"
    )
}

fn chain(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let chain = CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>();
    chain.ok().filter(|chain| !chain.is_empty()).ok_or_else(|| DAMAGED.to_owned())
}

/// Returns the certificates in the PEM data. rustls refuses or ignores those that cannot be read here.
fn parse(pem: &[u8]) -> impl Iterator<Item = Certificate> {
    CertificateDer::pem_slice_iter(pem).filter_map(|der| Certificate::from_der(&der.ok()?).ok())
}

/// Who has signed a certificate, and for how long it is valid.
pub(super) struct Summary {
    pub(super) subject: String,
    pub(super) issuer: String,
    pub(super) expiry: SystemTime,
    pub(super) lifetime: Duration,
}

pub(super) fn summaries(pem: &[u8]) -> Vec<Summary> {
    let summarize = |certificate: Certificate| {
        let fields = certificate.tbs_certificate();
        let [start, end] =
            [fields.validity().not_before, fields.validity().not_after].map(|time| time.to_unix_duration());
        let (subject, issuer) = (fields.subject().to_string(), fields.issuer().to_string());
        Summary { subject, issuer, expiry: UNIX_EPOCH + end, lifetime: end.saturating_sub(start) }
    };
    parse(pem).map(summarize).collect()
}

/// Returns the expiry time of each certificate in the PEM data.
pub(super) fn expiry_times(pem: &[u8]) -> impl Iterator<Item = SystemTime> {
    summaries(pem).into_iter().map(|certificate| certificate.expiry)
}

#[cfg(test)]
mod tests {
    use rustls_pki_types::UnixTime;

    use super::*;

    #[test]
    fn expired_server_certificate_is_reported_with_its_date() {
        let at = |seconds| UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        let error = CertificateError::ExpiredContext { time: at(1_798_056_076), not_after: at(1_798_052_325) };
        assert!(server_problem(&error.into(), &[]).unwrap().contains("2026-12-23T18:58:45Z"));
    }

    #[test]
    fn client_certificate_is_rejected_only_outside_its_validity_period() {
        let pem = include_bytes!("../../../tests/fixtures/tls/client.pem");
        let (expiry, second) = (expiry_times(pem).min().unwrap(), Duration::from_secs(1));
        let is_rejected =
            [UNIX_EPOCH, expiry - second, expiry + second].map(|now| client_rejection(pem, now).is_some());
        assert_eq!(is_rejected, [true, false, true]);
    }

    #[test]
    fn server_command_lists_every_member() {
        let command = server_command(&["etcd-1:2379", "10.0.0.2:2379", "[::1]:2379"].map(str::to_owned), SELF_SIGNED);
        assert!(command.contains("subjectAltName=DNS:etcd-1,IP:10.0.0.2,IP:::1)"), "{command}");
    }
}
