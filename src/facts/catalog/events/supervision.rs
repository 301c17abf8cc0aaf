//! Events about the ldmsds that maestro starts.

use crate::facts::catalog::declare::events;

events! {}
