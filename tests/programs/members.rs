//! Tests three maestro instances with a three-member etcd cluster while processes and connections fail.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use maestro::report::status::Status;
use maestro::simulation::site::{Etcd, FreePort, Proxy, eventually};

use crate::http::get;
use crate::notifying::NOTED;
use crate::site::{Counters, HOME, Maestro, PATIENCE, Site, WITHOUT_SECOND, list, numbers_in};

/// Three of each, of which the first maestro, which leads, reaches etcd through proxies.
struct Members {
    site: Site,
    etcd: [Etcd; 3],
    proxies: Vec<Proxy>,
    ports: [FreePort; 3],
    /// The running ones, by their place.
    maestros: BTreeMap<usize, Maestro>,
    arguments: &'static [&'static str],
}

impl Members {
    /// All at work, with these arguments besides, and the cluster as configured.
    async fn at_work(yaml: &[(&str, &str)], arguments: &'static [&'static str]) -> Members {
        let site = Site::of(yaml).await;
        let etcd = Etcd::start_cluster().await;
        let mut proxies = Vec::new();
        for member in &etcd {
            proxies.push(Proxy::to(member.endpoint()).await);
        }
        let mut ports = [(); 3].map(|()| FreePort::reserve());
        // The first in counting order leads, in whatever order they are listed.
        ports.sort_by_key(FreePort::number);
        let listed: Vec<String> = ports.iter().rev().map(FreePort::endpoint).collect();
        let maestros = format!("maestro_members: [ {} ]\n", list(&listed));
        site.write_etcd_yaml("etcd.yaml", &etcd.each_ref().map(Etcd::endpoint), &maestros);
        let by_proxies: Vec<String> = proxies.iter().map(Proxy::endpoint).collect();
        site.write_etcd_yaml("by-proxies.yaml", &by_proxies, &maestros);
        site.load();
        site.write_command(NOTED);
        let mut members = Members { site, etcd, proxies, ports, maestros: BTreeMap::new(), arguments };
        members.start(0);
        // The one that has been alive for longest leads.
        let first = members.ports[0].endpoint();
        let is_alive = |status: &Status| status.maestros.iter().any(|one| *one.name == *first && one.is_alive);
        members.maestros.get_mut(&0).unwrap().until("the first is alive", is_alive).await;
        members.start(1);
        members.until_leads(0).await;
        members.start(2);
        members.until_leads(0).await;
        members.site.until_placed(HOME).await;
        members
    }

    fn start(&mut self, place: usize) {
        let (file, member) = (["by-proxies.yaml", "etcd.yaml", "etcd.yaml"][place], self.ports[place].endpoint());
        let arguments = [&["--cluster", file, "--member", &member], self.arguments].concat();
        self.maestros.insert(place, self.site.maestro(&arguments));
    }

    /// Waits until all that run say that this one leads.
    async fn until_leads(&mut self, place: usize) {
        let (leader, running) = (self.ports[place].endpoint(), self.maestros.len());
        let agree = |status: &Status| {
            let mut leaders = status.maestros.iter().filter(|maestro| maestro.leads);
            leaders.next().is_some_and(|found| *found.name == *leader)
                && leaders.next().is_none()
                && status.maestros.iter().filter(|maestro| maestro.is_alive).count() == running
        };
        for maestro in self.maestros.values_mut() {
            maestro.until(&format!("{leader} leads"), agree).await;
        }
    }

    /// Waits until one does nothing, and says why.
    async fn until_suspended(&mut self, place: usize) -> String {
        let name = self.ports[place].endpoint();
        let reason = |status: &Status| status.maestros.iter().find(|one| *one.name == *name)?.suspended.clone();
        let maestro = self.maestros.get_mut(&place).unwrap();
        reason(&maestro.until("it is suspended", |status| reason(status).is_some()).await).unwrap()
    }

    /// Checks that a lost aggregator is replaced, and gets its work back; gives the counters of the cluster at rest.
    async fn lose_and_restart_aggregator(&self) -> Counters {
        self.site.order("kill", &["agg-2"]);
        self.site.until_placed(WITHOUT_SECOND).await;
        self.site.order("start", &["agg-2"]);
        self.site.until_placed(HOME).await;
        self.site.at_rest().await
    }
}

#[tokio::test]
async fn killed_leader_is_replaced_without_sample_loss() {
    // Slow enough that no sample is late on a busy machine.
    let slow = [
        ("mode: pull, interval: 200ms", "mode: pull, interval: 2s, offset: 1s"),
        ("name: meminfo, interval: 200ms", "name: meminfo, interval: 2s"),
        ("name: loadavg, interval: 1s", "name: loadavg, interval: 2s"),
    ];
    let mut members = Members::at_work(&slow, &["--member-lease", "3s"]).await;
    members.site.until_samples(16).await;
    let before = SystemTime::now();
    members.maestros.remove(&0);
    members.until_leads(1).await;
    members.site.until_samples(48).await;
    for set in members.site.gaps_since(before) {
        assert!(set.samples > 2 && set.missed == 0 && set.collectors.len() == 1, "{set:?}");
    }
    members.lose_and_restart_aggregator().await;
    members.start(0);
    members.until_leads(1).await;
}

#[tokio::test]
async fn suspended_leader_changes_nothing_on_resume() {
    let mut members = Members::at_work(&[], &["--member-lease", "5s"]).await;
    let sleeping = members.maestros.remove(&0).unwrap();
    sleeping.process.signal("STOP");
    // It would replace this aggregator when it wakes.
    let counters = members.lose_and_restart_aggregator().await;
    members.until_leads(1).await;
    sleeping.process.signal("CONT");
    members.maestros.insert(0, sleeping);
    members.until_leads(1).await;
    assert_eq!(members.site.at_rest().await, counters);
}

#[tokio::test]
async fn leader_that_is_cut_off_from_etcd_is_replaced() {
    let mut members = Members::at_work(&[], &["--member-lease", "5s"]).await;
    for proxy in &mut members.proxies {
        proxy.cut().await;
    }
    members.until_suspended(0).await;
    let cut_off = members.maestros.remove(&0).unwrap();
    members.until_leads(1).await;
    let counters = members.lose_and_restart_aggregator().await;
    for proxy in &mut members.proxies {
        proxy.restore().await;
    }
    members.maestros.insert(0, cut_off);
    members.until_leads(1).await;
    assert_eq!(members.site.at_rest().await, counters);
}

#[tokio::test]
async fn nothing_changes_without_etcd_quorum() {
    let mut members = Members::at_work(&[], &["--member-lease", "5s"]).await;
    let mut counters = members.site.at_rest().await;
    members.etcd[0].stop();
    members.etcd[1].stop();
    for place in 0..3 {
        members.until_suspended(place).await;
    }
    members.site.order("kill", &["agg-2"]);
    counters.remove("agg-2");
    // As long as a takeover would need, several times.
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(members.site.counters().await, counters);
    members.etcd[0].restart().await;
    members.site.until_placed(WITHOUT_SECOND).await;
}

#[tokio::test]
async fn members_report_shared_status_and_release_lease_on_exit() {
    // No step here waits so long.
    let notify = &["--member-lease", "5m", "--notify", "./notify.sh", "--notify-after", "1s"];
    let mut members = Members::at_work(&[], notify).await;
    for maestro in members.maestros.values_mut() {
        // The last instance may still be connecting to its samplers when all data arrives.
        let is_complete = |status: &Status| status.groups.len() == 2 && status.samplers.up.len() == 8;
        maestro.until("it knows all groups and samplers", is_complete).await;
        maestro.until_well().await;
    }
    let follower = members.ports[1].endpoint();
    let says_ok = async || get(&follower, "/", "").1.starts_with("OK: All 8 producers are collected\n").then_some(());
    eventually("a follower reports the whole cluster as OK", PATIENCE, says_ok).await;

    // The leader alone tells the operator's command what is not OK, and the next one knows what has been told.
    members.maestros[&0].until_event("NOTIFICATIONS_ENABLED").await;
    members.site.order("kill", &["agg-2"]);
    members.site.until_told_of_loss(&["begins"]).await;
    assert_eq!(members.maestros.remove(&0).unwrap().end("TERM").await, Some(0));
    members.until_leads(1).await;
    members.maestros[&1].until_event("NOTIFICATIONS_ENABLED").await;
    members.site.order("start", &["agg-2"]);
    members.site.until_told_of_loss(&["begins", "ends"]).await;
    assert_eq!(members.maestros.remove(&2).unwrap().end("TERM").await, Some(0));
    let reason = members.until_suspended(1).await;
    assert_eq!(numbers_in(&reason), [1, 3, 2], "instances that are up, configured and required: {reason}");
}
