//! Aggregators and samplers fail and return. The samples that are lost stay within the documented bounds.

pub(crate) mod downstream_evidence;
pub(crate) mod hangs;
pub(crate) mod loss_estimates;
pub(crate) mod partitions;
pub(crate) mod random_faults;
pub(crate) mod readiness;
pub(crate) mod restarts;
pub(crate) mod single_faults;
pub(crate) mod sites;
pub(crate) mod standby;
