//! Events about the maestro instances and their leader.

use crate::facts::catalog::declare::events;

events! {}
