//! Aggregators and samplers fail and return. The samples that are lost stay within the documented bounds.

mod downstream_evidence;
mod hangs;
mod intervals;
mod loss_estimates;
mod partitions;
mod random_faults;
mod readiness;
mod restarts;
mod single_faults;
mod standby;
