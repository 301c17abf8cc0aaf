//! The programs as an operator runs them: real processes, a real etcd, and a simulated cluster on loopback.

#![expect(clippy::unwrap_used, clippy::expect_used, reason = "what fails in a test fails the test")]

mod any_arguments;
mod closed_pipes;
mod cluster_selection;
mod command_costs;
mod concurrent_commands;
mod configuring;
mod diff_json;
mod drain_retention;
mod draining;
mod etcd_access;
mod etcd_certificates;
mod etcd_outage;
mod etcd_restores;
mod failing_daemons;
mod filters;
mod following_events;
mod full_disk;
mod generating;
mod golden;
mod host_names;
mod http;
mod interrupted_loading;
mod large_removals;
mod log;
mod manual;
mod members;
mod monitoring;
mod notifying;
mod other_users;
mod page;
mod real_plugins;
mod refused_files;
mod reloading;
mod restarting;
mod secret_leaks;
mod secrets;
mod site;
mod status_check;
mod systemd;
mod two_clusters;
mod two_maestros;
mod unapplied_changes;
