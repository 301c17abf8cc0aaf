//! Raises a condition for each certificate for etcd that expires soon.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use tokio::time::sleep;

use crate::config_store::EtcdStore;
use crate::report::catalog::etcd::CertificateExpiring;
use crate::report::{Condition, EventRecorder};
use crate::util::Name;

/// Short enough that an operator sees the condition clear after a renewal.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

pub(crate) async fn report_expiring_certificates(store: EtcdStore, host: Name, recorder: EventRecorder) {
    let mut raised = BTreeSet::new();
    loop {
        let previous = std::mem::take(&mut raised);
        for (path, expiry) in store.expiring_certificates().await {
            let condition =
                Condition::from(CertificateExpiring { host: host.clone(), path, expiry, now: SystemTime::now() });
            raised.insert(condition.id());
            recorder.raise(condition);
        }
        for renewed in previous.difference(&raised) {
            recorder.clear(renewed.clone());
        }
        sleep(CHECK_INTERVAL).await;
    }
}
