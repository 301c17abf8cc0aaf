//! Finds the directory in which maestro keeps files from one run to the next.

use std::env;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

/// Returns the state directory: `named` if given, otherwise that of the systemd service, otherwise that of the user.
/// Returns `None` if none is set and the user has no home directory.
pub(crate) fn state_directory(named: Option<PathBuf>) -> Option<PathBuf> {
    let service_paths = env::var_os("STATE_DIRECTORY");
    let xdg_state_home = env::var_os("XDG_STATE_HOME");
    named.or_else(|| choose(service_paths.as_deref(), xdg_state_home.as_deref(), env::home_dir().as_deref()))
}

fn choose(service_paths: Option<&OsStr>, xdg_state_home: Option<&OsStr>, home: Option<&Path>) -> Option<PathBuf> {
    // A service may have several directories, separated by colons.
    let first = service_paths.and_then(|paths| env::split_paths(paths).next());
    // Relative paths in these variables are ignored.
    let usable = |path: &PathBuf| path.is_absolute();
    first.filter(usable).or_else(|| {
        let xdg_state_home = xdg_state_home.map(PathBuf::from).filter(usable);
        Some(xdg_state_home.or_else(|| Some(home?.join(".local/state")))?.join("maestro"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_directory_takes_precedence_over_user_directory() {
        let chosen = |service: Option<&str>, user: Option<&str>, home: Option<&str>| {
            choose(service.map(OsStr::new), user.map(OsStr::new), home.map(Path::new))
                .map(|path| path.display().to_string())
        };
        let expected = |path: &str| Some(path.to_owned());
        assert_eq!(chosen(Some("/var/lib/a:/var/lib/b"), Some("/s"), Some("/h")), expected("/var/lib/a"));
        assert_eq!(chosen(None, Some("/s"), Some("/h")), expected("/s/maestro"));
        assert_eq!(chosen(Some(""), Some("s"), Some("/h")), expected("/h/.local/state/maestro"));
        assert_eq!(chosen(None, None, None), None);
    }
}
