//! How an updater fetches metric sets: `pull`, `auto`, `push` or `onchange`.

/// How an updater fetches metric sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum UpdaterMode {
    /// Periodically, by the updater's own interval.
    Pull,
    /// Periodically, by the hint of each set.
    Auto,
    /// The producer pushes on each update.
    Push,
    /// The producer pushes when a value has changed.
    OnChange,
}

impl UpdaterMode {
    /// The word of the YAML.
    pub fn word(self) -> &'static str {
        match self {
            UpdaterMode::Pull => "pull",
            UpdaterMode::Auto => "auto",
            UpdaterMode::Push => "push",
            UpdaterMode::OnChange => "onchange",
        }
    }

    /// The value of the attribute `push` with which an ldmsd is told to fetch so; `None` where producers do not push.
    pub fn push(self) -> Option<&'static str> {
        match self {
            UpdaterMode::Pull | UpdaterMode::Auto => None,
            UpdaterMode::Push => Some("true"),
            UpdaterMode::OnChange => Some("onchange"),
        }
    }
}
