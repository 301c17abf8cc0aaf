//! The containers that maestro has derived from a configured one.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::util::{Name, NameSet, serde_hostlist};

/// A container for the nodes whose metrics differ from those in the configured container of a storage policy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DerivedContainer {
    /// The configured policy.
    pub policy: Name,
    pub schema: String,
    pub container: String,
    /// Whether each array takes one column, because the arrays differ in length.
    pub packs_arrays: bool,
    /// The plugin of its rows, if another one has the configured container.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plugin: Option<Name>,
    /// That other plugin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub configured_plugin: Option<Name>,
    /// The nodes whose rows it gets now.
    #[serde(with = "serde_hostlist")]
    pub nodes: NameSet,
}

impl DerivedContainer {
    /// Returns the remark that two plugins share the schema, or nothing.
    pub(super) fn plugins(&self) -> String {
        let plugins = self.plugin.as_ref().zip(self.configured_plugin.as_ref());
        plugins.map_or_default(|(own, other)| format!(" (plugin {own}; plugin {other} has the configured container)"))
    }
}

impl fmt::Display for DerivedContainer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} in container {}{}", self.schema, self.nodes.excerpt(), self.container, self.plugins())
    }
}
