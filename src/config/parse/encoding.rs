//! Reads the bytes of a file as text.

use crate::config::yaml::diagnostic::{Diagnostic, Position, Report};

/// Decodes a YAML file, which is UTF-8, or UTF-16 with a byte order mark.
///
/// # Errors
///
/// Returns a diagnostic with the position of the first byte that is not text. `file_name` is only for the message.
pub fn decode(file_name: &str, bytes: Vec<u8>) -> Result<String, Box<Diagnostic>> {
    let order: Option<fn([u8; 2]) -> u16> = match bytes.get(..2) {
        Some(b"\xff\xfe") => Some(u16::from_le_bytes),
        Some(b"\xfe\xff") => Some(u16::from_be_bytes),
        _ => None,
    };
    if let Some(order) = order {
        let units: Vec<u16> =
            bytes[2..].chunks(2).map(|pair| order([pair[0], pair.get(1).copied().unwrap_or(0)])).collect();
        return String::from_utf16(&units).map_err(|_| {
            error_after_valid_bytes(
                file_name,
                b"",
                "the file has a UTF-16 byte order mark, but is not valid UTF-16",
                "save the file as UTF-8",
            )
        });
    }
    if let Some(zero) = bytes.iter().position(|byte| *byte == 0) {
        let message = "the file is binary, not text";
        return Err(error_after_valid_bytes(
            file_name,
            &bytes[..zero],
            message,
            "check that the path names the YAML file",
        ));
    }
    String::from_utf8(bytes).map_err(|error| {
        let valid = error.utf8_error().valid_up_to();
        let help = "convert the file to UTF-8, for example with `iconv -f ISO-8859-1 -t UTF-8`";
        error_after_valid_bytes(file_name, &error.as_bytes()[..valid], "invalid UTF-8", help)
    })
}

/// Returns an error at the position that follows the valid bytes in `before`.
fn error_after_valid_bytes(file_name: &str, before: &[u8], message: &str, help: &str) -> Box<Diagnostic> {
    let before = String::from_utf8_lossy(before);
    let line_begin = before.rfind('\n').map_or(0, |newline| newline + 1);
    let position =
        Position { line: before.matches('\n').count() + 1, column: before[line_begin..].chars().count() + 1 };
    let report = Report::new(file_name, "");
    report.error(position, message, help);
    Box::new(report.into_diagnostics().swap_remove(0))
}
