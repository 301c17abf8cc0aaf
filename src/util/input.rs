//! Reads the files and pipes that a user names, up to a size limit.
//!
//! Data that maestro stored itself (etcd, the state directory) is not read here: it must load whatever its size.

use std::borrow::Cow;
use std::fmt;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// The maximum size of an input, in MiB.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SizeLimit(usize);

impl SizeLimit {
    /// A cluster configuration or an input of `import`. This allows more than 1,600 bytes for each of 158,976 samplers.
    pub(crate) const CONFIGURATION: SizeLimit = SizeLimit(256);
    /// etcd.yaml, a certificate, a key or a secret.
    pub(crate) const SETTINGS: SizeLimit = SizeLimit(16);

    pub const fn bytes(self) -> usize {
        self.0 << 20
    }

    /// Checks the size of an input.
    ///
    /// # Errors
    /// [`io::ErrorKind::FileTooLarge`], with a message that states the limit.
    pub fn check(self, bytes: usize) -> io::Result<()> {
        if bytes > self.bytes() {
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, format!("larger than the limit of {self}")));
        }
        Ok(())
    }
}

impl fmt::Display for SizeLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} MiB", self.0)
    }
}

/// Input is read in chunks because a single growing buffer would need twice the limit before the refusal.
const CHUNK_BYTES: u64 = 4 << 20;

/// Reads a file, a device or a named pipe.
///
/// # Errors
/// Those of [`read`], or the file cannot be opened.
pub fn read_file(path: &Path, limit: SizeLimit) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    limit.check(usize::try_from(file.metadata()?.len()).unwrap_or(usize::MAX))?;
    read(file, limit)
}

/// Like [`read_file`], for UTF-8 text.
///
/// # Errors
/// Those of [`read_file`], or the content is not UTF-8.
pub(crate) fn read_text(path: &Path, limit: SizeLimit) -> io::Result<String> {
    String::from_utf8(read_file(path, limit)?).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// Reads to the end of the input.
///
/// # Errors
/// Reading fails, or the input exceeds the limit ([`SizeLimit::check`]).
pub fn read(mut reader: impl Read, limit: SizeLimit) -> io::Result<Vec<u8>> {
    let mut chunks = Vec::new();
    let mut total = 0;
    loop {
        let mut chunk = Vec::new();
        let length = reader.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk)?;
        total += length;
        limit.check(total)?;
        chunk.shrink_to_fit();
        chunks.push(chunk);
        if (length as u64) < CHUNK_BYTES {
            return Ok(chunks.concat());
        }
    }
}

/// Converts CRLF and lone CR line endings to LF.
pub(crate) fn with_line_feeds(text: &str) -> Cow<'_, str> {
    if text.contains('\r') { Cow::Owned(text.replace("\r\n", "\n").replace('\r', "\n")) } else { Cow::Borrowed(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limit_is_inclusive() {
        let limit = SizeLimit::SETTINGS;
        let input = |bytes: usize| io::repeat(b'x').take(bytes as u64);
        assert_eq!(read(input(limit.bytes()), limit).unwrap().len(), limit.bytes());
        assert_eq!(read(input(limit.bytes() + 1), limit).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
    }
}
