//! Several maestro instances in one world, and the etcd through which they cooperate.

pub(crate) mod fake_etcd;
pub(crate) mod faults;
pub(crate) mod instance;
pub(crate) mod succession;
