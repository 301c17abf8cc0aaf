//! Opens and writes files that only their owner may read or lock, even in a directory that other users can write to.

use std::fs::{self, File, Metadata, OpenOptions, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{FileTypeExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

use nix::unistd::geteuid;

/// Opens a file that the current user owns, creating it if `options` specify that. Removes the permissions of group and
/// others from a regular file.
///
/// # Errors
/// Fails if the file cannot be opened, or if the path holds something that another user may have planted, such as a
/// link or that user's file. Such a file is left untouched, and the message suggests a fix.
pub(super) fn open(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    // Without O_NONBLOCK, opening a FIFO would block until its other end is opened.
    let opened = options.mode(0o600).custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(path);
    let file = match opened {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(error),
        Err(error) => {
            // The check explains an unexpected file type or owner better than the OS error does.
            if let Ok(metadata) = fs::symlink_metadata(path) {
                check_owned(&metadata)?;
            }
            return Err(error);
        }
    };
    let metadata = file.metadata()?;
    check_owned(&metadata)?;
    if metadata.is_file() && metadata.mode() & 0o077 != 0 {
        file.set_permissions(Permissions::from_mode(0o600))?;
    }
    Ok(file)
}

fn check_owned(metadata: &Metadata) -> io::Result<()> {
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

/// Atomically writes a file that only its owner can read, and returns whether it was written. A file of the current
/// user that already contains `text` is not rewritten.
///
/// # Errors
/// Fails if the file cannot be written.
pub(crate) fn replace_private_file(path: &Path, text: &str) -> io::Result<bool> {
    if open(path, OpenOptions::new().read(true)).and_then(|file| has_content(&file, text)).unwrap_or(false) {
        return Ok(false);
    }
    // `create_new` follows no symlink, and the file has these permissions from the start.
    let make = |new: &Path| OpenOptions::new().write(true).create_new(true).mode(0o600).open(new);
    let mut new = tempfile::Builder::new().make_in(path.parent().unwrap_or(path), make)?;
    new.as_file_mut().write_all(text.as_bytes())?;
    new.persist(path)?;
    Ok(true)
}

fn has_content(mut file: &File, text: &str) -> io::Result<bool> {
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
    fn file_is_replaced_atomically_and_readable_only_by_its_owner() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.conf");
        fs::write(&path, "old").unwrap();
        assert!(replace_private_file(&path, "new").unwrap());
        assert_eq!((fs::read_to_string(&path).unwrap().as_str(), mode(&path)), ("new", 0o600));
        let inode = fs::metadata(&path).unwrap().ino();
        fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
        assert!(!replace_private_file(&path, "new").unwrap());
        assert_eq!((fs::metadata(&path).unwrap().ino(), mode(&path)), (inode, 0o600));
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    #[test]
    fn failed_replacement_changes_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.conf");
        fs::create_dir(&path).unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o755)).unwrap();
        replace_private_file(&path, "new").unwrap_err();
        assert_eq!(mode(&path), 0o755);
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    #[test]
    fn link_is_replaced_and_its_target_stays() {
        let directory = tempfile::tempdir().unwrap();
        let [path, target] = ["a.conf", "target"].map(|name| directory.path().join(name));
        fs::write(&target, "new").unwrap();
        symlink(&target, &path).unwrap();
        assert!(replace_private_file(&path, "new").unwrap(), "whoever owns the link could change it later");
        assert!(fs::symlink_metadata(&path).unwrap().is_file());
        assert_eq!(fs::read_to_string(&target).unwrap(), "new");
    }

    #[test]
    fn planted_file_is_rejected_and_left_untouched() {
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
        // Only root can change the owner of a file.
        let other = geteuid().as_raw() + 1;
        if std::os::unix::fs::chown(&path, Some(other), None).is_ok() {
            let error = append(&path).unwrap_err().to_string();
            assert!(error.contains(&format!("(uid {other})")), "{error}");
        }
    }

    #[test]
    fn permissions_of_other_users_are_removed() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.log");
        append(&path).unwrap();
        assert_eq!(mode(&path), 0o600);
        fs::set_permissions(&path, Permissions::from_mode(0o664)).unwrap();
        append(&path).unwrap();
        assert_eq!(mode(&path), 0o600);
    }
}
