//! Events about balancing and handovers.

use crate::facts::catalog::declare::events;

events! {}
