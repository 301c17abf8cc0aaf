//! Runs etcd for tests. Each member is a process with its own ports and directory.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use etcd_client::{
    AlarmAction, AlarmType, Certificate, Client, ConnectOptions, GetOptions, Identity, Permission, PermissionType,
    TlsOptions,
};
use tempfile::TempDir;

use super::{FreePort, Process, TIMEOUT, eventually};
use crate::config_store::{EtcdStore, Progress, SaveOptions, SaveReport, StoreError, Tree};

/// One member of an etcd cluster, which can be stopped and started again with its ports and data.
pub struct Etcd {
    name: String,
    client_port: FreePort,
    peer_port: FreePort,
    directory: TempDir,
    scheme: &'static str,
    arguments: Vec<String>,
    process: Option<Process>,
}

impl Etcd {
    /// Starts a single-member cluster and waits until it is ready.
    pub async fn start() -> Etcd {
        Etcd::start_with(&[]).await
    }

    async fn start_with(arguments: &[String]) -> Etcd {
        let mut member = Etcd::prepare("alone");
        // The low bcrypt cost speeds up logins.
        member.arguments.extend([format!("--initial-cluster={}", member.peer()), "--bcrypt-cost=4".to_owned()]);
        member.arguments.extend_from_slice(arguments);
        member.spawn();
        member.wait_until_ready().await;
        member
    }

    /// Starts a single-member cluster that requires TLS with client certificates, and waits until it is ready.
    pub async fn start_with_tls() -> Etcd {
        let mut member = Etcd::prepare("alone");
        member.scheme = "https";
        member.arguments.extend([
            format!("--initial-cluster={}", member.peer()),
            format!("--cert-file={}", tls_file("server.pem").display()),
            format!("--key-file={}", tls_file("server.key").display()),
            format!("--trusted-ca-file={}", tls_file("ca.pem").display()),
            "--client-cert-auth".to_owned(),
        ]);
        member.spawn();
        member.wait_until_ready().await;
        member
    }

    /// Starts a single-member cluster with authentication. The user `maestro`, with the password `opensesame`, can
    /// access only the keys of the LDMS cluster `orion`.
    pub async fn start_with_authentication() -> Etcd {
        let etcd = Etcd::start().await;
        etcd.enable_authentication().await;
        etcd
    }

    /// Like [`Etcd::start_with_authentication`], but with JWT tokens. Any change to a user invalidates all tokens.
    pub async fn start_with_jwt() -> Etcd {
        let (public, private) = (tls_file("server.pem"), tls_file("server.key"));
        let keys = format!("pub-key={},priv-key={}", public.display(), private.display());
        let etcd = Etcd::start_with(&[format!("--auth-token=jwt,{keys},sign-method=ES256")]).await;
        etcd.enable_authentication().await;
        etcd
    }

    /// Creates the users for [`Etcd::start_with_authentication`] and enables authentication.
    pub async fn enable_authentication(&self) {
        let mut client = self.client().await;
        client.user_add("root", "of all evil", None).await.unwrap();
        client.role_add("root").await.unwrap();
        client.user_grant_role("root", "root").await.unwrap();
        client.user_add("maestro", "opensesame", None).await.unwrap();
        client.role_add("orion").await.unwrap();
        client.user_grant_role("maestro", "orion").await.unwrap();
        for prefix in ["/orion/", "/maestro/orion/"] {
            let all = Permission::new(PermissionType::Readwrite, prefix).with_prefix();
            client.role_grant_permission("orion", all).await.unwrap();
        }
        client.auth_enable().await.unwrap();
    }

    /// Returns a client that is logged in as root. Authentication must be enabled.
    pub async fn administrator(&self) -> Client {
        let options = ConnectOptions::new().with_user("root", "of all evil").with_auto_token_refresh(true);
        Client::connect([self.endpoint()], Some(options)).await.unwrap()
    }

    pub async fn start_cluster() -> [Etcd; 3] {
        let mut members = ["first", "second", "third"].map(Etcd::prepare);
        let peers = members.each_ref().map(Etcd::peer).join(",");
        for member in &mut members {
            member.arguments.push(format!("--initial-cluster={peers}"));
            member.spawn();
        }
        for member in &mut members {
            member.wait_until_ready().await;
        }
        members
    }

    /// Returns the client endpoint as `host:port`.
    pub fn endpoint(&self) -> String {
        self.client_port.endpoint()
    }

    /// Returns a client for this member only, for direct access that bypasses [`EtcdStore`].
    pub async fn client(&self) -> Client {
        self.connect().await.expect("a client for etcd")
    }

    /// Kills the member without a clean shutdown.
    pub fn stop(&mut self) {
        self.process = None;
    }

    /// Sends a signal, such as `STOP`, to the member.
    pub fn signal(&self, name: &str) {
        self.process.as_ref().expect("it runs").signal(name);
    }

    /// Raises or clears the NOSPACE alarm, which makes the cluster behave as if it were full.
    pub async fn set_out_of_space(&self, is_full: bool) {
        let action = if is_full { AlarmAction::Activate } else { AlarmAction::Deactivate };
        self.client().await.alarm(action, AlarmType::Nospace, None).await.unwrap();
    }

    /// Starts a stopped member with its ports and data, without waiting until it is ready.
    pub fn start_again(&mut self) {
        self.spawn();
    }

    /// Restarts the member with its ports and data, and waits until it is ready.
    pub async fn restart(&mut self) {
        self.stop();
        self.spawn();
        self.wait_until_ready().await;
    }

    /// Restarts the member without its data, and waits until it is ready.
    pub async fn restart_empty(&mut self) {
        self.erase();
        self.restart().await;
    }

    /// Saves a snapshot for [`Etcd::restore_snapshot`].
    pub fn save_snapshot(&self) {
        self.etcdctl(&format!("--endpoints {} snapshot save snapshot", self.endpoint()));
    }

    /// Restarts a single member from its snapshot, and waits until it is ready.
    pub async fn restore_snapshot(&mut self) {
        self.erase();
        self.etcdctl(&format!(
            "snapshot restore snapshot --data-dir data --name {} --initial-cluster {} --initial-advertise-peer-urls {}",
            self.name,
            self.peer(),
            self.peer_url()
        ));
        self.restart().await;
    }

    /// Replaces the member by a new one at the same address. `other` is another member of its cluster.
    pub async fn replace(&mut self, other: &Etcd) {
        let id = self.client().await.status().await.unwrap().header().unwrap().member_id();
        // etcd refuses these changes until its members have been connected for some seconds, and drops them during an
        // election.
        let options = ConnectOptions::new().with_timeout(Duration::from_secs(5));
        let mut client = Client::connect([other.endpoint()], Some(options)).await.unwrap();
        self.erase();
        eventually("the member is removed", TIMEOUT, async || client.member_remove(id).await.ok()).await;
        let urls = [self.peer_url()];
        eventually("a member is added", TIMEOUT, async || client.member_add(&urls[..], None).await.ok()).await;
        self.arguments.push("--initial-cluster-state=existing".to_owned());
        self.restart().await;
    }

    fn erase(&mut self) {
        self.stop();
        std::fs::remove_dir_all(self.directory.path().join("data")).expect("the data of etcd");
    }

    fn etcdctl(&self, line: &str) {
        let output = Command::new("etcdctl").current_dir(self.directory.path()).args(line.split(' ')).output();
        assert!(output.as_ref().is_ok_and(|output| output.status.success()), "etcdctl {line}: {output:?}");
    }

    fn prepare(name: &str) -> Etcd {
        Etcd {
            name: name.to_owned(),
            client_port: FreePort::reserve(),
            peer_port: FreePort::reserve(),
            directory: tempfile::tempdir().expect("a directory for etcd"),
            scheme: "http",
            arguments: Vec::new(),
            process: None,
        }
    }

    async fn connect(&self) -> Result<Client, etcd_client::Error> {
        let read = |name| std::fs::read(tls_file(name)).expect("a fixture");
        let mut options = ConnectOptions::new();
        if self.scheme == "https" {
            let ca = Certificate::from_pem(read("ca.pem"));
            let identity = Identity::from_pem(read("client.pem"), read("client.key"));
            options = options.with_tls(TlsOptions::new().ca_certificate(ca).identity(identity));
        }
        Client::connect([self.endpoint()], Some(options)).await
    }

    fn peer(&self) -> String {
        format!("{}={}", self.name, self.peer_url())
    }

    fn peer_url(&self) -> String {
        format!("http://{}", self.peer_port.endpoint())
    }

    fn spawn(&mut self) {
        let log = File::create(self.directory.path().join("log")).expect("a log for etcd");
        let client_url = format!("{}://{}", self.scheme, self.client_port.endpoint());
        let peer_url = self.peer_url();
        let mut command = Command::new("etcd");
        command
            .args(["--name", &self.name, "--data-dir"])
            .arg(self.directory.path().join("data"))
            .args(["--listen-client-urls", &client_url, "--advertise-client-urls", &client_url])
            .args(["--listen-peer-urls", &peer_url, "--initial-advertise-peer-urls", &peer_url])
            .args(&self.arguments)
            // On a busy disk, a sync stalls etcd for seconds. Only a crash of the host loses data that is not synced.
            // Optimized builds keep the syncs, because the benchmarks measure them.
            .env("ETCD_UNSAFE_NO_FSYNC", cfg!(debug_assertions).to_string())
            .stdout(log.try_clone().expect("a second handle of the log"))
            .stderr(log);
        self.process = Some(Process::start(&mut command, "install etcd (on Debian: apt-get install etcd-server)"));
    }

    async fn wait_until_ready(&mut self) {
        let mut process = self.process.take().expect("etcd was started");
        eventually("etcd is ready", TIMEOUT, async || {
            let log = self.directory.path().join("log");
            assert!(process.is_running(), "etcd ended: {}", std::fs::read_to_string(log).unwrap_or_default());
            let mut client = self.connect().await.ok()?;
            let probe = client.get("/", Some(GetOptions::new().with_count_only()));
            tokio::time::timeout(Duration::from_secs(2), probe).await.ok()?.ok()
        })
        .await;
        self.process = Some(process);
    }
}

/// Returns the path of a TLS test fixture.
pub fn tls_file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/tls").join(name)
}

impl EtcdStore {
    /// Saves a configuration unconditionally and without cancellation.
    ///
    /// # Errors
    /// See [`EtcdStore::save_with_options`].
    pub async fn save(
        &self,
        prefix: &str,
        tree: &Tree,
        on_progress: impl FnMut(Progress) + Send,
    ) -> Result<SaveReport, StoreError> {
        self.save_with_options(prefix, tree, SaveOptions::default(), on_progress, std::future::pending()).await
    }
}
