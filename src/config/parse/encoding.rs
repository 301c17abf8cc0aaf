//! Reads the bytes of a file as text.

use crate::config::yaml::diagnostic::{Diagnostic, Position, Report};

/// Decodes a YAML file, which is UTF-8, or UTF-16 with a byte order mark.
///
/// # Errors
///
/// Returns a diagnostic with the position of the first byte that is not text. `file_name` is only for the message.
pub fn decode(file_name: &str, bytes: &[u8]) -> Result<String, Box<Diagnostic>> {
    let (text, encoding, has_errors) = encoding_rs::UTF_8.decode(bytes);
    if let Some((before, _)) = text.split_once('\0') {
        let help = "check that the path names the YAML file";
        return Err(error_after(file_name, before, "the file is binary, not text", help));
    }
    if let Some((before, _)) = text.split_once(char::REPLACEMENT_CHARACTER).filter(|_| has_errors) {
        let help = if encoding == encoding_rs::UTF_8 {
            "convert the file to UTF-8, for example with `iconv -f ISO-8859-1 -t UTF-8`"
        } else {
            "save the file as UTF-8"
        };
        return Err(error_after(file_name, before, &format!("invalid {}", encoding.name()), help));
    }
    Ok(text.into_owned())
}

/// Returns an error at the position that follows the valid text in `before`.
fn error_after(file_name: &str, before: &str, message: &str, help: &str) -> Box<Diagnostic> {
    let line_begin = before.rfind('\n').map_or(0, |newline| newline + 1);
    let position =
        Position { line: before.matches('\n').count() + 1, column: before[line_begin..].chars().count() + 1 };
    let report = Report::new(file_name, "");
    report.error(position, message, help);
    Box::new(report.into_diagnostics().swap_remove(0))
}
