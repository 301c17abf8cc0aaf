//! The version of both programs. It is not in the library, because each change of the git index recompiles the crate
//! that names the commit.

/// The version and, where the programs are built from a clone, the commit.
pub(crate) const VERSION: &str = git_version::git_version!(
    args = ["--always", "--abbrev=9", "--exclude=*"],
    prefix = concat!(env!("CARGO_PKG_VERSION"), " ("),
    suffix = ")",
    fallback = env!("CARGO_PKG_VERSION")
);
