//! Tests the store against an etcd that requires TLS or authentication.

use std::assert_matches;

use maestro::config_store::{Login, Presence, StateKey, StateKind, TlsFiles};
use maestro::simulation::testbed::{EtcdProxy, tls_file};

use super::*;

fn node(host: &str) -> Tree {
    tree(&[("daemons/sampler-1/addr", host)])
}

fn login(user: &str, password: &str) -> Option<Login> {
    Some(Login { user: user.to_owned(), password: password.to_owned() })
}

/// The TLS files of a client that trusts this CA.
fn certificates(ca: &str) -> Option<TlsFiles> {
    Some(TlsFiles { ca: tls_file(ca), identity: Some((tls_file("client.pem"), tls_file("client.key"))) })
}

fn store_with(endpoint: String, tls: Option<TlsFiles>, login: Option<Login>) -> EtcdStore {
    EtcdStore::new(&EtcdOptions { endpoints: vec![endpoint], tls, login, file: None }).unwrap()
}

/// A store that logs in as the user `maestro`.
fn as_maestro(endpoint: String) -> EtcdStore {
    store_with(endpoint, None, login("maestro", "opensesame"))
}

#[tokio::test]
async fn tls_member_is_reached_with_certificates() {
    let etcd = Etcd::start_with_tls().await;
    let store = store_with(etcd.endpoint(), certificates("ca.pem"), None);
    save(&store, "orion", &node("node-1")).await;
    assert_eq!(*load(&store, "orion").await.tree, node("node-1"));
}

#[tokio::test]
async fn member_with_unknown_ca_is_not_trusted() {
    let etcd = Etcd::start_with_tls().await;
    let store = store_with(etcd.endpoint(), certificates("other-ca.pem"), None);
    let error = store.load("orion").await.unwrap_err().to_string();
    assert!(error.contains("certificate"), "{error}");
}

#[tokio::test]
async fn member_requiring_client_certificate_rejects_client_without_one() {
    let etcd = Etcd::start_with_tls().await;
    let store = store_with(etcd.endpoint(), Some(TlsFiles { ca: tls_file("ca.pem"), identity: None }), None);
    assert!(store.load("orion").await.is_err());
    let store = store_with(etcd.endpoint(), None, None);
    assert!(store.load("orion").await.is_err());
}

#[tokio::test]
async fn unusable_tls_file_is_named() {
    for (name, expected) in [("missing.pem", "No such file"), ("README.md", "PEM")] {
        let tls = Some(TlsFiles { ca: tls_file(name), identity: None });
        let error =
            EtcdStore::new(&EtcdOptions { endpoints: vec!["127.0.0.1:1".to_owned()], tls, login: None, file: None });
        let error = error.unwrap_err().to_string();
        assert!(error.contains(name) && error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn tls_files_are_reread_for_each_connection() {
    let etcd = Etcd::start_with_tls().await;
    let files = tempfile::tempdir().unwrap();
    let put = |file: &str, name: &str| std::fs::copy(tls_file(file), files.path().join(name)).unwrap();
    put("other-ca.pem", "ca.pem");
    put("client.pem", "own.pem");
    put("client.key", "own.key");
    let identity = Some((files.path().join("own.pem"), files.path().join("own.key")));
    let store = store_with(etcd.endpoint(), Some(TlsFiles { ca: files.path().join("ca.pem"), identity }), None);
    store.load("orion").await.unwrap_err();
    put("ca.pem", "ca.pem");
    assert_eq!(store.load("orion").await.unwrap(), None);

    // If a file is invalid, the store keeps using the last valid contents.
    for (file, name) in [("README.md", "ca.pem"), ("server.key", "own.key"), ("README.md", "own.pem")] {
        put(file, name);
        assert_eq!(store.load("orion").await.unwrap(), None, "{file} as {name}");
    }
}

#[tokio::test]
async fn new_options_apply_to_all_clones_and_open_sessions() {
    let (mut plain, tls) = (Etcd::start().await, Etcd::start_with_tls().await);
    let store = store_with(plain.endpoint(), None, None);
    let clone = store.clone();
    let mut state = store.state("orion").unwrap();
    state.read(StateKind::Daemons).await.unwrap();
    let mut options =
        EtcdOptions { endpoints: vec![tls.endpoint()], tls: certificates("ca.pem"), login: None, file: None };
    store.reconfigure(&options).unwrap();
    plain.stop();
    save(&clone, "orion", &node("node-1")).await;
    state.read(StateKind::Daemons).await.unwrap();

    // Invalid options leave the current options in effect.
    options.tls = Some(TlsFiles { ca: tls_file("missing.pem"), identity: None });
    store.reconfigure(&options).unwrap_err();
    assert_eq!(*load(&clone, "orion").await.tree, node("node-1"));
}

#[tokio::test]
async fn authenticated_user_can_save_load_and_watch() {
    let etcd = Etcd::start_with_authentication().await;
    let store = as_maestro(etcd.endpoint());
    let saved = save(&store, "orion", &node("node-1")).await;
    let snapshot = load(&store, "orion").await;
    assert_eq!((&*snapshot.tree, snapshot.revision), (&node("node-1"), saved.revision));
    let mut events = store.watch("orion", None).unwrap();
    assert_matches!(events.recv().await, Some(WatchEvent::Changed { snapshot: received, .. }) if received == snapshot);
}

#[tokio::test]
async fn denied_access_is_reported() {
    let etcd = Etcd::start_with_authentication().await;
    for (login, expected) in [
        (None, "user name is empty"),
        (login("maestro", "wrong"), "invalid user ID or password"),
        (login("nobody", "opensesame"), "invalid user ID or password"),
    ] {
        let error = store_with(etcd.endpoint(), None, login).load("orion").await.unwrap_err();
        assert_matches!(error, StoreError::Denied { .. });
        assert!(error.to_string().contains(expected), "{error}");
    }
    let error = as_maestro(etcd.endpoint()).load("orion2").await.unwrap_err();
    assert_matches!(error, StoreError::Denied { .. });
    assert!(error.to_string().contains("permission denied"), "{error}");
}

#[tokio::test]
async fn unneeded_login_is_harmless() {
    let etcd = Etcd::start().await;
    let store = as_maestro(etcd.endpoint());
    assert_eq!(store.load("orion").await.unwrap(), None);
}

/// Asserts that open sessions and watches keep working after `invalidate_tokens` invalidates their auth tokens.
async fn assert_logs_in_again(etcd: &Etcd, invalidate_tokens: impl AsyncFn()) {
    let store = as_maestro(etcd.endpoint());
    save(&store, "orion", &node("node-1")).await;
    let mut events = store.watch("orion", None).unwrap();
    assert_matches!(events.recv().await, Some(WatchEvent::Changed { .. }));
    let mut state = store.state("orion").unwrap();
    state.read(StateKind::Daemons).await.unwrap();
    let mut drained = maestro::config_store::ExemptionKeys::new(&store, "orion", StateKind::Drained, None).unwrap();
    drained.next().await;
    for host in ["node-2", "node-3"] {
        invalidate_tokens().await;
        state.read(StateKind::Daemons).await.unwrap();
        invalidate_tokens().await;
        state.write(&[(drain(host), Some("0".to_owned()))].into(), None).await.unwrap();
        assert!(drained.next().await.contains_key(&maestro::util::Name::from(host)));
        let changed = node(host);
        save(&store, "orion", &changed).await;
        let received = events.recv().await;
        assert_matches!(&received, Some(WatchEvent::Changed { snapshot, .. }) if *snapshot.tree == changed);
    }
}

fn drain(aggregator: &str) -> StateKey {
    StateKey { kind: StateKind::Drained, name: aggregator.to_owned(), part: None }
}

#[tokio::test]
async fn jwt_logins_expire_on_any_user_change() {
    let etcd = Etcd::start_with_jwt().await;
    assert_logs_in_again(&etcd, async || change_users(&etcd).await).await;
}

#[tokio::test]
async fn simple_token_logins_expire_on_password_change() {
    let etcd = Etcd::start_with_authentication().await;
    let set_password = async || {
        etcd.administrator().await.user_change_password("maestro", "opensesame").await.unwrap();
    };
    assert_logs_in_again(&etcd, set_password).await;
}

/// Changes the password of a user that maestro does not use.
async fn change_users(etcd: &Etcd) {
    etcd.administrator().await.user_change_password("root", "of all evil").await.unwrap();
}

#[tokio::test]
async fn open_session_uses_new_password() {
    let etcd = Etcd::start_with_authentication().await;
    let store = as_maestro(etcd.endpoint());
    let mut state = store.state("orion").unwrap();
    state.read(StateKind::Daemons).await.unwrap();
    etcd.administrator().await.user_change_password("maestro", "open barley").await.unwrap();
    let error = state.read(StateKind::Daemons).await.unwrap_err();
    assert_matches!(error, StoreError::Denied { .. });
    let login = login("maestro", "open barley");
    store.reconfigure(&EtcdOptions { endpoints: vec![etcd.endpoint()], tls: None, login, file: None }).unwrap();
    state.read(StateKind::Daemons).await.unwrap();
}

#[tokio::test]
async fn authentication_may_be_enabled_while_maestro_runs() {
    let etcd = Etcd::start().await;
    let mut state = as_maestro(etcd.endpoint()).state("orion").unwrap();
    state.read(StateKind::Daemons).await.unwrap();
    etcd.enable_authentication().await;
    state.read(StateKind::Daemons).await.unwrap();
}

#[tokio::test]
async fn authentication_may_be_enabled_while_etcd_asks_for_certificates() {
    let etcd = Etcd::start_with_tls().await;
    let store = store_with(etcd.endpoint(), certificates("ca.pem"), login("maestro", "opensesame"));
    let mut state = store.state("orion").unwrap();
    state.read(StateKind::Daemons).await.unwrap();
    etcd.enable_authentication().await;
    state.read(StateKind::Daemons).await.unwrap();
}

const LOGIN: &str = "Auth/Authenticate";

#[tokio::test]
async fn all_operations_share_one_login_even_if_it_is_slow() {
    let etcd = Etcd::start_with_authentication().await;
    let proxy = EtcdProxy::of(etcd.endpoint()).await;
    proxy.delay(LOGIN, Duration::from_secs(3));
    let store = as_maestro(proxy.endpoint());
    for _ in 0..3 {
        let (loaded, space) = tokio::join!(store.load("orion"), store.space());
        assert!(loaded.is_ok() && space.is_ok(), "{loaded:?} {space:?}");
    }
    assert_eq!(proxy.calls(LOGIN), 1);
}

#[tokio::test]
async fn wrong_password_is_tried_with_a_backoff() {
    let etcd = Etcd::start_with_authentication().await;
    let proxy = EtcdProxy::of(etcd.endpoint()).await;
    let store = store_with(proxy.endpoint(), None, login("maestro", "open barley"));
    let began = Instant::now();
    for _ in 0..40 {
        let error = store.load("orion").await.unwrap_err();
        assert_matches!(error, StoreError::Denied { .. });
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert!(proxy.calls(LOGIN) as u64 <= 2 + began.elapsed().as_secs(), "{}", proxy.calls(LOGIN));
    etcd.administrator().await.user_change_password("maestro", "open barley").await.unwrap();
    eventually("the pause ends", TIMEOUT, async || store.load("orion").await.ok()).await;
}

#[tokio::test]
async fn lease_does_not_wait_for_the_login_of_another_request() {
    let etcd = Etcd::start_with_authentication().await;
    let proxy = EtcdProxy::of(etcd.endpoint()).await;
    let store = as_maestro(proxy.endpoint());
    proxy.delay(LOGIN, Duration::from_mins(10));
    let other = store.clone();
    let waiting = tokio::spawn(async move { other.load("orion").await });
    eventually("the login has begun", TIMEOUT, async || (proxy.calls(LOGIN) > 0).then_some(())).await;
    proxy.delay(LOGIN, Duration::ZERO);
    let key = store.claim("orion", Duration::from_secs(8)).unwrap();
    key.presence().wait_for(Presence::is_valid).await.unwrap();
    assert!(!waiting.is_finished());
}

#[tokio::test]
async fn shared_login_outlives_a_restart_of_etcd() {
    let mut etcd = Etcd::start_with_authentication().await;
    let store = as_maestro(etcd.endpoint());
    assert_eq!(store.load("orion").await.unwrap(), None);
    etcd.stop();
    let error = store.load("orion").await.unwrap_err();
    assert_matches!(error, StoreError::Unreachable { .. });
    etcd.start_again();
    eventually("etcd is back", TIMEOUT, async || store.load("orion").await.ok()).await;
}

#[tokio::test]
async fn denied_instance_gives_up_its_lease_and_joins_again_with_the_new_password() {
    let etcd = Etcd::start_with_authentication().await;
    let store = as_maestro(etcd.endpoint());
    let membership = store.join("orion", &"node-1:4411".into(), Duration::from_secs(8)).unwrap();
    let presence = membership.live.presence();
    let is_alive = async || presence.borrow().is_valid().then_some(());
    eventually("it is alive", TIMEOUT, is_alive).await;
    let mut administrator = etcd.administrator().await;
    administrator.user_change_password("maestro", "open barley").await.unwrap();
    let has_no_lease = async || administrator.clone().leases().await.unwrap().leases().is_empty().then_some(());
    eventually("its lease has expired", TIMEOUT, has_no_lease).await;
    let login = login("maestro", "open barley");
    store.reconfigure(&EtcdOptions { endpoints: vec![etcd.endpoint()], tls: None, login, file: None }).unwrap();
    eventually("it is alive again", TIMEOUT, is_alive).await;
}

#[tokio::test]
async fn instance_stays_alive_while_users_change() {
    let etcd = Etcd::start_with_jwt().await;
    // Each change of the users forces a new login, which hashes the password. That takes seconds on a busy machine.
    let lease = Duration::from_secs(8);
    let membership = as_maestro(etcd.endpoint()).join("orion", &"node-1:4411".into(), lease).unwrap();
    let presence = membership.live.presence();
    let since = || match &*presence.borrow() {
        alive @ Presence::Present { since_revision, .. } if alive.is_valid() => Some(*since_revision),
        _ => None,
    };
    let alive = eventually("it is alive", TIMEOUT, async || since()).await;
    // Run for two lease durations.
    for changes in 1..=16 {
        change_users(&etcd).await;
        tokio::time::sleep(lease / 8).await;
        assert_eq!(since(), Some(alive), "after {changes} changes");
    }
}

#[tokio::test]
async fn user_without_status_permission_can_work() {
    let etcd = Etcd::start_with_authentication().await;
    let proxy = EtcdProxy::of(etcd.endpoint()).await;
    // As etcd 3.5.28 and 3.6.0 do.
    proxy.refuse("Maintenance/Status", 7, "etcdserver: permission denied");
    let store = as_maestro(proxy.endpoint());
    save(&store, "orion", &node("node-1")).await;
    assert_eq!(*load(&store, "orion").await.tree, node("node-1"));
    assert_eq!(store.space().await.unwrap(), None);
    assert!(!store.is_out_of_space().await);
}

#[tokio::test]
async fn out_of_space_is_detected_without_status() {
    let etcd = Etcd::start().await;
    let proxy = EtcdProxy::of(etcd.endpoint()).await;
    proxy.refuse("Maintenance/Status", 7, "etcdserver: permission denied");
    let store = as_maestro(proxy.endpoint());
    for is_full in [true, false] {
        etcd.set_out_of_space(is_full).await;
        assert_eq!(store.is_out_of_space().await, is_full);
    }
}

#[tokio::test]
async fn too_many_requests_error_is_retried() {
    let etcd = Etcd::start().await;
    let proxy = EtcdProxy::of(etcd.endpoint()).await;
    proxy.refuse("Lease/LeaseGrant", 8, "etcdserver: too many requests");
    let store = as_maestro(proxy.endpoint());
    let later = async {
        for (next, now) in [("KV/Txn", "Lease/LeaseGrant"), ("KV/Range", "KV/Txn"), ("", "KV/Range")] {
            tokio::time::sleep(Duration::from_millis(700)).await;
            proxy.refuse(next, 8, "etcdserver: too many requests");
            proxy.accept(now);
        }
    };
    let tree = node("node-1");
    let (saved, ()) = tokio::join!(store.save("orion", &tree, |_| {}), later);
    saved.unwrap();
}

#[test]
fn password_is_not_shown() {
    let login = login("maestro", "opensesame");
    let options = EtcdOptions { endpoints: vec!["127.0.0.1:1".to_owned()], tls: None, login, file: None };
    let store = EtcdStore::new(&options).unwrap();
    assert!(!format!("{store:?}{options:?}").contains("opensesame"));
}
