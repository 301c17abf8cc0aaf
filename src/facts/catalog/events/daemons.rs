//! Events about single daemons.

use crate::facts::ClusterEvent;
use crate::facts::catalog::declare::events;
use crate::notation::Name;

events! {
    /// A plugin that was not sampling has been removed or changed, so it will not recover.
    SAMPLES_LOST = PluginSamplesLost { plugin: Name } => {
        ClusterEvent::info(format!("plugin {plugin} was not sampling"))
    }
}
