//! Worlds with several maestro instances, which coordinate through a fake etcd.

mod large_reports;
pub(crate) mod random_faults;
mod same_knowledge;
mod single_faults;
