//! Files that only their owner may read or lock, also in a directory where other users may write.

use std::fs::{self, File, Metadata, OpenOptions, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{FileTypeExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

use nix::unistd::geteuid;

/// Opens a file of ours, and makes it if `options` say so. Rights of others at it are removed.
///
/// # Errors
/// The file cannot be opened. Or something else is in its place that another user may have put there: a link, a file of
/// that user. It stays untouched, and the text says what to do.
pub(super) fn open(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    // Opening a pipe would wait for its other end.
    let opened = options.mode(0o600).custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(path);
    let file = match opened {
        Ok(file) => file,
        Err(error) => {
            // A link or a directory in the place of the file tells more than the system's error.
            if let Ok(metadata) = fs::symlink_metadata(path) {
                check_ours(&metadata)?;
            }
            return Err(error);
        }
    };
    let metadata = file.metadata()?;
    check_ours(&metadata)?;
    if metadata.mode() & 0o077 != 0 {
        file.set_permissions(Permissions::from_mode(0o600))?;
    }
    Ok(file)
}

fn check_ours(metadata: &Metadata) -> io::Result<()> {
    let kind = metadata.file_type();
    let fault = if kind.is_symlink() {
        "it is a symbolic link, which is not followed".to_owned()
    } else if kind.is_fifo() || kind.is_socket() || kind.is_char_device() || kind.is_block_device() {
        "it is not a regular file".to_owned()
    } else if metadata.uid() != geteuid().as_raw() {
        format!("it belongs to another user (uid {})", metadata.uid())
    } else if kind.is_file() && metadata.nlink() > 1 {
        "it is a hard link to another file".to_owned()
    } else {
        return Ok(());
    };
    Err(io::Error::other(format!("{fault}. Remove the file, or use a directory that other users cannot write to")))
}

/// Writes a file that only its owner can read, whole or not at all, and returns whether it did. A file of ours that
/// already has the text stays as it is.
///
/// # Errors
/// The file cannot be written.
pub fn replace_private(path: &Path, text: &str) -> io::Result<bool> {
    if open(path, OpenOptions::new().read(true)).and_then(|file| holds(&file, text)).unwrap_or(false) {
        return Ok(false);
    }
    // A new file follows no link, and has these rights from its first moment.
    let make = |new: &Path| OpenOptions::new().write(true).create_new(true).mode(0o600).open(new);
    let mut new = tempfile::Builder::new().make_in(path.parent().unwrap_or(path), make)?;
    new.as_file_mut().write_all(text.as_bytes())?;
    new.persist(path)?;
    Ok(true)
}

fn holds(mut file: &File, text: &str) -> io::Result<bool> {
    if file.metadata()?.len() != text.len() as u64 {
        return Ok(false);
    }
    let mut found = Vec::with_capacity(text.len());
    file.read_to_end(&mut found)?;
    Ok(found == text.as_bytes())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().mode() & 0o777
    }

    fn append(path: &Path) -> io::Result<File> {
        open(path, OpenOptions::new().append(true).create(true))
    }

    #[test]
    fn a_file_is_replaced_whole_and_readable_by_its_owner_only() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.conf");
        fs::write(&path, "old").unwrap();
        assert!(replace_private(&path, "new").unwrap());
        assert_eq!((fs::read_to_string(&path).unwrap().as_str(), mode(&path)), ("new", 0o600));
        let inode = fs::metadata(&path).unwrap().ino();
        fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
        assert!(!replace_private(&path, "new").unwrap());
        assert_eq!((fs::metadata(&path).unwrap().ino(), mode(&path)), (inode, 0o600));
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_file_that_cannot_be_replaced_leaves_nothing_behind() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.conf");
        fs::create_dir(&path).unwrap();
        replace_private(&path, "new").unwrap_err();
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_link_is_replaced_and_its_target_stays() {
        let directory = tempfile::tempdir().unwrap();
        let [path, target] = ["a.conf", "target"].map(|name| directory.path().join(name));
        fs::write(&target, "new").unwrap();
        symlink(&target, &path).unwrap();
        assert!(replace_private(&path, "new").unwrap(), "whoever owns the link could change it later");
        assert!(fs::symlink_metadata(&path).unwrap().is_file());
        assert_eq!(fs::read_to_string(&target).unwrap(), "new");
    }

    #[test]
    fn what_another_user_may_have_put_there_is_refused_untouched() {
        let directory = tempfile::tempdir().unwrap();
        let [path, target, pipe] = ["a.log", "target", "pipe"].map(|name| directory.path().join(name));
        fs::write(&target, "precious").unwrap();
        symlink(&target, &path).unwrap();
        assert!(append(&path).unwrap_err().to_string().starts_with("it is a symbolic link"));
        fs::remove_file(&path).unwrap();
        fs::hard_link(&target, &path).unwrap();
        assert!(append(&path).unwrap_err().to_string().starts_with("it is a hard link"));
        let made = std::process::Command::new("mkfifo").arg(&pipe).status().unwrap();
        assert!(made.success());
        assert!(append(&pipe).unwrap_err().to_string().starts_with("it is not a regular file"));
        assert_eq!(fs::read_to_string(&target).unwrap(), "precious");

        fs::remove_file(&path).unwrap();
        fs::write(&path, "").unwrap();
        // Only root can give a file away.
        if std::os::unix::fs::chown(&path, Some(65534), None).is_ok() {
            let error = append(&path).unwrap_err().to_string();
            assert!(error.contains("uid 65534"), "{error}");
        }
    }

    #[test]
    fn rights_of_others_are_taken_away() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.log");
        append(&path).unwrap();
        assert_eq!(mode(&path), 0o600);
        fs::set_permissions(&path, Permissions::from_mode(0o664)).unwrap();
        append(&path).unwrap();
        assert_eq!(mode(&path), 0o600);
    }
}
