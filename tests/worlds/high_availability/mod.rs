//! Worlds with several maestro instances, which coordinate through a fake etcd.

pub(crate) mod fake_etcd;
pub(crate) mod faults;
pub(crate) mod instance;
mod random_faults;
mod same_knowledge;
mod single_faults;
mod succession;
