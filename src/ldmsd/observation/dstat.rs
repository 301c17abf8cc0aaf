//! The plugin `dstat` of a daemon, whose metric set shows how many bytes the daemon has written.
//!
//! maestro loads it into CSV stores as its *write meter*. The meter is taken out of the reported plugins and sets, so
//! nothing else can mistake it for an object of the site.

use super::{ObservedPlugin, PluginSets};
use crate::ldmsd::status::SetInfo;
use crate::util::Name;

/// The only instance of `dstat` that an ldmsd can have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Dstat {
    /// The name by which commands address the instance.
    pub name: Name,
    /// `None` until the plugin has accepted a configuration.
    pub set: Option<String>,
}

impl Dstat {
    pub const LIBRARY: &str = "dstat";
    /// The write meter's schema, the end of the name of its set, and the name of its instance from LDMS 4.5 on.
    pub const METER: &str = "maestro_dstat";
    /// The metric with the bytes that the daemon has written to files. It includes the log, but no transport.
    pub const WRITTEN_BYTES: &str = "wchar";

    pub(crate) fn among(plugins: &[ObservedPlugin], sets: &[PluginSets]) -> Option<Dstat> {
        let name = &plugins.iter().find(|found| found.plugin.as_deref().unwrap_or(&found.name) == Dstat::LIBRARY)?.name;
        let set = sets.iter().find(|own| own.plugin == *name).and_then(|own| own.sets.first()).cloned();
        Some(Dstat { name: name.clone(), set })
    }

    /// Returns whether maestro has loaded the instance as its write meter.
    pub(crate) fn is_meter(&self) -> bool {
        self.name == Dstat::METER || self.set.as_ref().is_some_and(|set| set.rsplit('/').next() == Some(Dstat::METER))
    }

    /// Removes the write meter from the responses of its daemon.
    pub(crate) fn hide(&self, plugins: &mut Vec<ObservedPlugin>, sets: &mut Vec<PluginSets>, all: &mut Vec<SetInfo>) {
        if self.is_meter() {
            plugins.retain(|found| found.name != self.name);
            sets.retain(|own| own.plugin != self.name);
            all.retain(|set| Some(&set.name) != self.set.as_ref());
        }
    }
}
