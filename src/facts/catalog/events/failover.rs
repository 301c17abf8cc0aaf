//! Events about aggregators that fail and return.

use crate::facts::catalog::declare::events;

events! {}
