//! Regular expressions as ldmsd compiles and matches them: with `regcomp` and `regexec` of the C library.
//!
//! The simulator does not use [`crate::util::regex`], so that an error there fails a test. Neither ldmsd nor this
//! process calls `setlocale`, so both match bytes in the C locale.

#![expect(unsafe_code, reason = "calls the C library")]

use std::ffi::{CStr, CString};
use std::fmt;

/// A compiled POSIX extended expression.
pub struct PosixRegex {
    text: String,
    compiled: Box<libc::regex_t>,
}

/// The result code of `regcomp`, with the text of `regerror`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegcompError {
    pub code: i32,
    pub text: String,
}

// SAFETY: the value owns its compiled form, and POSIX requires `regexec` to be thread-safe.
unsafe impl Send for PosixRegex {}
// SAFETY: as above.
unsafe impl Sync for PosixRegex {}

impl PosixRegex {
    /// Compiles with `REG_EXTENDED | REG_NOSUB`, as ldmsd does for every command that it receives over a connection.
    ///
    /// # Errors
    /// Fails if `regcomp` rejects the expression.
    pub fn new(text: &str) -> Result<PosixRegex, RegcompError> {
        // SAFETY: `regex_t` consists of integers and raw pointers, for which zero is valid.
        let mut compiled: Box<libc::regex_t> = Box::new(unsafe { std::mem::zeroed() });
        let expression = c_string(text);
        // SAFETY: both pointers are valid during the call, and `expression` ends with a NUL.
        let code = unsafe { libc::regcomp(&mut *compiled, expression.as_ptr(), libc::REG_EXTENDED | libc::REG_NOSUB) };
        if code == 0 {
            return Ok(PosixRegex { text: text.to_owned(), compiled });
        }
        let mut message = [0_u8; 256];
        // SAFETY: `regerror` writes at most `message.len()` bytes.
        unsafe { libc::regerror(code, &*compiled, message.as_mut_ptr().cast(), message.len()) };
        let text = CStr::from_bytes_until_nul(&message).unwrap_or_default().to_string_lossy().into_owned();
        Err(RegcompError { code, text })
    }

    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns whether the expression matches any part of `name`.
    pub fn is_match(&self, name: &str) -> bool {
        let name = c_string(name);
        // SAFETY: `regcomp` has initialized `compiled`, `name` ends with a NUL, and no submatch is requested.
        unsafe { libc::regexec(&*self.compiled, name.as_ptr(), 0, std::ptr::null_mut(), 0) == 0 }
    }
}

impl Drop for PosixRegex {
    fn drop(&mut self) {
        // SAFETY: `regcomp` has initialized `compiled`, which is not used again.
        unsafe { libc::regfree(&mut *self.compiled) }
    }
}

impl fmt::Debug for PosixRegex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PosixRegex").field(&self.text).finish()
    }
}

/// Returns the text up to its first NUL, which is all that a C program sees.
fn c_string(text: &str) -> CString {
    CString::new(text.split('\0').next().unwrap_or_default()).unwrap_or_default()
}
