//! Identifies the user who runs a command, for the history and for drains and pauses.

use nix::unistd::{Uid, User, getuid};

use crate::util::address::host_name;

/// Returns the current user as `USER@HOST`. Under `sudo`, returns the user who invoked `sudo`.
pub fn operator() -> String {
    let sudo_user = if getuid().is_root() { std::env::var("SUDO_USER").ok() } else { None };
    let name = |user: Uid| User::from_uid(user).ok().flatten().map_or_else(|| user.to_string(), |user| user.name);
    let host = host_name().unwrap_or_default();
    format!("{}@{host}", sudo_user.unwrap_or_else(|| name(getuid())))
}
