//! Tests that an unusable certificate is refused with its requirement, and that the suggested command fixes it.

use std::process::Stdio;

use maestro::simulation::testbed::{FreePort, Process, eventually, tls_file};

use crate::site::{Site, TIMEOUT, WITH_ETCD, WITH_FILE, has_line_with};

const P256: &str = "ec -pkeyopt ec_paramgen_curve:P-256";
const P521: &str = "ec -pkeyopt ec_paramgen_curve:P-521";
const NAME: &str = "subjectAltName=IP:127.0.0.1";

/// An etcd that requires client certificates. It rereads `server.pem` and `server.key` for each connection.
struct SecuredEtcd {
    site: Site,
    _process: Process,
    _ports: [FreePort; 2],
}

impl SecuredEtcd {
    async fn start() -> SecuredEtcd {
        let site = Site::without_daemons();
        bash(&site, &format!("openssl req -x509 -newkey {P256} -nodes -subj /CN=CA -keyout CA.key -out CA.pem"));
        bash(&site, "cp CA.pem trusted.pem");
        bash(&site, &issue("server", P256, NAME, ""));
        bash(&site, &issue("client", P256, NAME, ""));
        let ports = [(); 2].map(|()| FreePort::reserve());
        let [client, peer] = ports.each_ref().map(FreePort::endpoint);
        let arguments = format!(
            "--data-dir=data --listen-client-urls=https://{client} --advertise-client-urls=https://{client} \
             --listen-peer-urls=http://{peer} --cert-file=server.pem --key-file=server.key --trusted-ca-file=CA.pem \
             --client-cert-auth"
        );
        let process =
            Process::start(site.command("etcd").args(arguments.split(' ')).stderr(Stdio::null()), "install etcd");
        site.write_etcd_yaml("etcd.yaml", &[client], "ca: trusted.pem\ncert: client.pem\nkey: client.key\n");
        let etcd = SecuredEtcd { site, _process: process, _ports: ports };
        eventually("etcd is ready", TIMEOUT, async || etcd.load().ok()).await;
        etcd
    }

    fn load(&self) -> Result<(), String> {
        let load = self.site.maestro_ctrl(&[&WITH_ETCD[..], &WITH_FILE].concat());
        if load.code == Some(0) { Ok(()) } else { Err(load.stderr) }
    }

    /// Asserts that the files of `role`, as `setup` creates them, are refused with the `requirement`, and are accepted
    /// after they are replaced with the results of the command in the message.
    fn assert_refused_until_fixed(&self, role: &str, setup: &str, requirement: &str) {
        bash(&self.site, setup);
        let message = self.load().expect_err(setup);
        assert!(has_line_with(&message, &[role, requirement]), "{setup}: {message}");
        let command = message.split('`').find(|part| part.contains("-out new.")).expect(&message);
        bash(&self.site, &format!("{command} && mv new.key {role}.key && mv new.pem {role}.pem"));
        if command.contains("-signkey") {
            bash(&self.site, &format!("cat CA.pem {role}.pem > trusted.pem"));
        }
        assert_eq!(self.load(), Ok(()), "after {command}");
    }
}

fn bash(site: &Site, script: &str) {
    let output = site.command("bash").args(["-c", script]).output().unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
}

/// Returns the command that creates `ROLE.pem` and `ROLE.key`. `extensions` are separated by spaces.
fn issue(role: &str, key: &str, extensions: &str, options: &str) -> String {
    format!(
        "openssl req -newkey {key} -nodes -subj /CN={role} -keyout {role}.key | openssl x509 -req -CA CA.pem \
         -CAkey CA.key -CAcreateserial -extfile <(printf '%s\\n' {extensions}) -out {role}.pem {options}"
    )
}

fn version_1(role: &str) -> String {
    format!(
        "cp '{}' {role}.pem && cp '{}' {role}.key",
        tls_file("version-1.pem").display(),
        tls_file("client.key").display()
    )
}

#[tokio::test]
async fn unusable_client_certificate_is_refused_with_a_command_that_fixes_it() {
    let etcd = SecuredEtcd::start().await;
    for (setup, requirement) in [
        (version_1("client"), "version 3"),
        (issue("client", P521, NAME, ""), "P-384"),
        (issue("client", "rsa:1024", NAME, ""), "2048 to 4096"),
        (issue("client", P256, "certificatePolicies=critical,1.2.3.4", ""), "critical"),
        (issue("client", P256, "extendedKeyUsage=serverAuth", ""), "usage clientAuth"),
    ] {
        etcd.assert_refused_until_fixed("client", &setup, requirement);
    }

    bash(&etcd.site, "openssl pkey -in client.key -aes256 -passout pass:secret -out new.key && mv new.key client.key");
    let message = etcd.load().unwrap_err();
    assert!(has_line_with(&message, &["client.key", "encrypted", "openssl pkey"]), "{message}");
    bash(&etcd.site, &issue("client", "ed25519", NAME, ""));
    assert_eq!(etcd.load(), Ok(()));
}

#[tokio::test]
async fn unusable_server_certificate_is_refused_with_a_command_that_fixes_it() {
    let etcd = SecuredEtcd::start().await;
    for (setup, requirement) in [
        (version_1("server"), "version 3"),
        (issue("server", P521, NAME, ""), "P-384"),
        (issue("server", "rsa:1024", NAME, ""), "bits"),
        (issue("server", P256, NAME, "-sha512"), "SHA-256"),
        (issue("server", P256, "subjectAltName=DNS:etcd-1", ""), "127.0.0.1 in its subjectAltName"),
        (issue("server", P256, "basicConstraints=CA:FALSE", ""), "127.0.0.1 in its subjectAltName"),
        (issue("server", P256, &format!("{NAME} basicConstraints=CA:TRUE"), ""), "CA:TRUE"),
        (issue("server", P256, &format!("{NAME} extendedKeyUsage=clientAuth"), ""), "serverAuth"),
    ] {
        etcd.assert_refused_until_fixed("server", &setup, requirement);
    }
}

#[tokio::test]
async fn expiring_certificate_is_a_harmless_warning_until_it_is_renewed() {
    let etcd = SecuredEtcd::start().await;
    bash(&etcd.site, &issue("client", P256, NAME, "-days 1"));
    let sign_authority = |days: u32| {
        let own = format!("openssl req -x509 -key CA.key -subj /CN=CA -days {days}");
        let other = format!("openssl req -x509 -newkey {P256} -nodes -subj /CN=other -keyout other.key -days 900");
        bash(&etcd.site, &format!("({own} && {other}) > new.pem && mv new.pem trusted.pem"));
    };
    sign_authority(3);
    let mut maestro = etcd.site.maestro(&WITH_ETCD);
    let warning = maestro.until_condition("ETCD_CERTIFICATE_EXPIRING").await;
    assert!(warning.is_warning() && warning.is_harmless && warning.what.contains("trusted.pem"), "{warning:?}");
    // The client certificate is new, although it expires within a day.
    sign_authority(30);
    maestro.until_cleared("ETCD_CERTIFICATE_EXPIRING").await;
}
