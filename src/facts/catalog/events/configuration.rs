//! Events about the cluster configuration.

use crate::facts::catalog::declare::events;

events! {}
