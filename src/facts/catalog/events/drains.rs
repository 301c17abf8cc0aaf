//! Events about drains and pauses.

use crate::facts::catalog::declare::events;

events! {}
