//! Keeps root from starting an ldmsd that obeys anyone, unless the configuration asks for that.

use nix::unistd::geteuid;

use crate::config::model::Daemon;
use crate::util::NameSet;

/// Returns whether a daemon must not start from its generated file.
pub(crate) fn is_refused_with_file(daemon: &Daemon) -> bool {
    daemon.is_open_by_omission() && geteuid().is_root()
}

/// Returns whether a daemon must not start with only its control endpoint, whose `auth` becomes the default of the
/// others. `default_auth` is not passed on, because maestro could not connect without an `auth`.
pub(super) fn is_refused_without_file(daemon: &Daemon) -> bool {
    let is_omitted = daemon.control_endpoint().is_some_and(|endpoint| endpoint.auth.is_omitted);
    is_omitted && daemon.default_auth_plugin() != Some("none") && geteuid().is_root()
}

/// Says why these daemons are not started, and what to do. The text has no final period.
pub(crate) fn refusal(daemons: &NameSet) -> String {
    format!(
        "an endpoint of {} has no `auth`, so any user could control an ldmsd that runs as root. Add `auth: munge` to \
         the endpoint, or accept that with `default_auth: none` in the `daemons` entry",
        daemons.excerpt()
    )
}

/// Returns whether root would undo the authentication of the `current` generated file by starting an `earlier` one.
pub(super) fn would_reopen(earlier: &str, current: &str) -> bool {
    geteuid().is_root() && has_open_listener(earlier) && !has_open_listener(current)
}

fn has_open_listener(conf: &str) -> bool {
    let is_none = |line: &str| line.split([' ', '=']).any(|word| word == "none");
    let is_default = |line: &&str| line.starts_with("default_auth ") || line.starts_with("option --default_auth ");
    let is_open_by_default = conf.lines().find(is_default).is_none_or(is_none);
    let mut listens = conf.lines().filter(|line| line.starts_with("listen "));
    listens.any(|line| if line.contains(" auth=") { is_none(line) } else { is_open_by_default })
}
