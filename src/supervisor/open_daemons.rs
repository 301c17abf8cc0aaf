//! Keeps root from starting an ldmsd that obeys anyone, unless the configuration asks for that.

use anyhow::ensure;
use nix::unistd::geteuid;

use crate::config::model::Daemon;

/// Checks a daemon that starts from its generated file.
///
/// # Errors
/// This process runs as root, and an endpoint has neither `auth` nor a `default_auth`.
pub(crate) fn check_daemon_with_file(daemon: &Daemon) -> anyhow::Result<()> {
    refuse_if(daemon.is_open_by_omission(), daemon)
}

/// Checks a daemon that starts with only its control endpoint, whose `auth` becomes the default of the others.
/// `default_auth` is not passed on, because maestro could not connect without an `auth`.
///
/// # Errors
/// This process runs as root, the control endpoint has no `auth`, and `default_auth` is not `none`.
pub(super) fn check_bare_daemon(daemon: &Daemon) -> anyhow::Result<()> {
    let is_omitted = daemon.control_endpoint().is_some_and(|endpoint| endpoint.auth.is_omitted);
    refuse_if(is_omitted && daemon.default_auth_plugin() != Some("none"), daemon)
}

fn refuse_if(is_open: bool, daemon: &Daemon) -> anyhow::Result<()> {
    ensure!(
        !(is_open && geteuid().is_root()),
        "an endpoint of {} has no `auth`, so any user could control an ldmsd that runs as root. Add `auth: munge` to \
         the endpoint, or accept that with `default_auth: none` in the `daemons` entry",
        daemon.name
    );
    Ok(())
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
