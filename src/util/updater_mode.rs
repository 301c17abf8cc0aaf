//! How an updater fetches metric sets: `pull`, `auto`, `push` or `onchange`.

/// How an updater fetches metric sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum UpdaterMode {
    /// Periodically, at the updater's own interval.
    Pull,
    /// Periodically, according to the update hint of each set.
    Auto,
    /// The producer pushes on each update.
    Push,
    /// The producer pushes when a value has changed.
    OnChange,
}

impl UpdaterMode {
    /// Returns the name of the mode in the YAML file.
    pub fn word(self) -> &'static str {
        match self {
            UpdaterMode::Pull => "pull",
            UpdaterMode::Auto => "auto",
            UpdaterMode::Push => "push",
            UpdaterMode::OnChange => "onchange",
        }
    }

    /// Returns the value of ldmsd's `push` attribute for this mode, or `None` if producers do not push.
    pub fn push(self) -> Option<&'static str> {
        match self {
            UpdaterMode::Pull | UpdaterMode::Auto => None,
            UpdaterMode::Push => Some("true"),
            UpdaterMode::OnChange => Some("onchange"),
        }
    }
}
