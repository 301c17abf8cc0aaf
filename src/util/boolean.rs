//! Parses and formats booleans as operators, YAML and the Python maestro write them.

/// Parses a boolean, ignoring case.
///
/// # Errors
/// Returns a message if the text is not a boolean.
pub(crate) fn parse(text: &str) -> Result<bool, String> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "1" => Ok(true),
        "false" | "no" | "off" | "0" => Ok(false),
        _ => Err(format!("`{text}` is neither true nor false")),
    }
}

/// Formats a boolean as Python does.
pub(crate) fn text(value: bool) -> &'static str {
    if value { "True" } else { "False" }
}
