//! The shared secret of the plugin `ovis` and the file that holds it ([`crate::ldmsd::protocol::authentication`]).

use std::fmt;
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use itertools::Itertools;

use crate::util::input::{self, SizeLimit};
use crate::util::printable::shell_quoted;

const MIN_BYTES: usize = 8;
const MAX_BYTES: usize = 513;

/// A shared secret. It is never printed: `Debug` redacts it, and there is no `Display`.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(Vec<u8>);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// The reason why a file's content has no usable secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SecretError {
    /// No line begins with `secretword=`.
    #[error("no line begins with `secretword=`")]
    Missing,
    /// Nothing follows `secretword=`.
    #[error("the word after `secretword=` is missing")]
    Empty,
    /// The word is too short or too long.
    #[error("the secret word has {0} bytes; LDMS requires between {MIN_BYTES} and {MAX_BYTES}")]
    Length(usize),
}

#[derive(Debug, thiserror::Error)]
pub enum SecretFileError {
    /// The file cannot be read.
    #[error("cannot read the secret file {}: {source}", path.display())]
    Read { path: PathBuf, source: io::Error },
    /// The path is not absolute. LDMS refuses such a path.
    #[error("the secret file {} must be given as an absolute path", path.display())]
    Relative { path: PathBuf },
    /// Other users have access to the file. LDMS refuses such a file.
    #[error(
        "the secret file {} is accessible to other users (mode {mode:03o}). Run: chmod 600 {}",
        path.display(),
        shell_quoted(path.display())
    )]
    Mode { path: PathBuf, mode: u32 },
    /// The file holds no usable secret.
    #[error("the secret file {} is invalid: {source}", path.display())]
    Content { path: PathBuf, source: SecretError },
    /// No file was specified, and none exists at the default locations of LDMS.
    #[error(
        "no secret file was found at the default locations ({}). Set `conf` in the authentication domain",
        list(.0)
    )]
    NoneFound(Vec<PathBuf>),
}

impl Secret {
    /// Finds the secret in the contents of a secret file: the first word of the first line that begins with
    /// `secretword=`. What follows the word is a comment.
    ///
    /// # Errors
    /// Fails if there is no secret, or if LDMS would not accept its length.
    pub fn parse(contents: &[u8]) -> Result<Secret, SecretError> {
        let line = contents
            .split(|byte| *byte == b'\n')
            .find_map(|line| line.strip_prefix(b"secretword="))
            .ok_or(SecretError::Missing)?;
        let word = line
            .split(|byte| matches!(byte, b'#' | b' ' | b'\t'))
            .find(|word| !word.is_empty())
            .ok_or(SecretError::Empty)?;
        if !(MIN_BYTES..=MAX_BYTES).contains(&word.len()) {
            return Err(SecretError::Length(word.len()));
        }
        Ok(Secret(word.to_vec()))
    }

    /// Reads a secret file.
    ///
    /// # Errors
    /// Fails if the path is not absolute, the file cannot be read, other users have access to it, or it has no secret.
    pub fn read(path: &Path) -> Result<Secret, SecretFileError> {
        if !path.is_absolute() {
            return Err(SecretFileError::Relative { path: path.to_owned() });
        }
        let cannot_read = |source| SecretFileError::Read { path: path.to_owned(), source };
        let file = File::open(path).map_err(cannot_read)?;
        let mode = file.metadata().map_err(cannot_read)?.mode() & 0o777;
        if mode & 0o077 != 0 {
            return Err(SecretFileError::Mode { path: path.to_owned(), mode });
        }
        let contents = input::read(file, SizeLimit::SETTINGS).map_err(cannot_read)?;
        Secret::parse(&contents).map_err(|source| SecretFileError::Content { path: path.to_owned(), source })
    }

    /// Reads the secret file from the locations that ldmsd searches if no file is specified.
    ///
    /// If the environment variable `LDMS_AUTH_FILE` is set, only the file that it names is tried. Otherwise the first
    /// existing file in the home directory or in `/etc` is read. ldmsd also searches its installation directory, which
    /// maestro does not know.
    ///
    /// # Errors
    /// Fails like [`Secret::read`], or if no file exists.
    pub(crate) fn read_default() -> Result<Secret, SecretFileError> {
        if let Some(path) = std::env::var_os("LDMS_AUTH_FILE") {
            return Secret::read(path.as_ref());
        }
        let mut candidates = Vec::new();
        candidates.extend(std::env::home_dir().map(|home| home.join(".ldmsauth.conf")));
        candidates.extend(["/etc/ldmsd/ldmsauth.conf", "/etc/ldmsauth.conf"].map(PathBuf::from));
        match candidates.iter().find(|path| path.exists()) {
            Some(path) => Secret::read(path),
            None => Err(SecretFileError::NoneFound(candidates)),
        }
    }

    /// Returns the bytes of the secret, for computing a proof.
    pub(super) fn expose(&self) -> &[u8] {
        &self.0
    }
}

fn list(paths: &[PathBuf]) -> String {
    paths.iter().map(|path| path.display().to_string()).join(", ")
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn first_word_of_the_first_secretword_line_counts() {
        let word = |text: &str| Secret::parse(text.as_bytes()).map(|secret| String::from_utf8(secret.0).unwrap());
        assert_eq!(
            word("# secretword=commented\n\nsecretword=first-one\nsecretword=second-one\n").unwrap(),
            "first-one"
        );
        assert_eq!(word("secretword= \t #leading-skipped rest\n").unwrap(), "leading-skipped");
        assert_eq!(word("secretword=a-secret#and a comment").unwrap(), "a-secret");
        assert_eq!(word(" secretword=indented\n"), Err(SecretError::Missing));
        assert_eq!(word("secretword=#\n"), Err(SecretError::Empty));
        assert_eq!(word("secretword=seven77\n"), Err(SecretError::Length(7)));
        assert_eq!(word("secretword=eight888\n").unwrap(), "eight888");
        assert!(word(&format!("secretword={}", "x".repeat(513))).is_ok());
        assert_eq!(word(&format!("secretword={}", "x".repeat(514))), Err(SecretError::Length(514)));
    }

    #[test]
    fn secret_is_redacted_in_debug_output() {
        let secret = Secret::parse(b"secretword=correct-horse").unwrap();
        let method = super::super::AuthMethod::Ovis(secret);
        let handshake = method.handshake(super::super::Role::Client, 1);
        for shown in [format!("{method:?}"), format!("{handshake:?}")] {
            assert!(!shown.contains("correct-horse") && !shown.contains("99, 111"), "{shown}");
        }
    }

    #[test]
    fn file_that_others_may_read_is_refused_as_ldms_does() {
        let path = std::env::temp_dir().join(format!("maestro-secret-{}", std::process::id()));
        fs::write(&path, "secretword=correct-horse\n").unwrap();
        let read_with_mode = |mode| {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
            Secret::read(&path)
        };
        let open = read_with_mode(0o640);
        let closed = read_with_mode(0o600);
        fs::remove_file(&path).unwrap();
        assert_matches!(open, Err(SecretFileError::Mode { mode: 0o640, .. }));
        assert_eq!(closed.unwrap(), Secret::parse(b"secretword=correct-horse").unwrap());
        assert_matches!(Secret::read(&path), Err(SecretFileError::Read { .. }));
        assert_matches!(Secret::read("secret.conf".as_ref()), Err(SecretFileError::Relative { .. }));
    }
}
