//! Conditions about etcd.

use super::declare::conditions;

conditions! {}
