//! Explains why a daemon is down.
//!
//! maestro instances publish the reason as a string, compare it with each other's, and use it in condition keys. That
//! string is therefore fixed across releases, and is translated here for operators.

/// Returns a published reason as a short phrase in lower case, such as `connection refused`. A phrase that is already
/// translated, or not recognized, is returned as it is.
pub(crate) fn explain_down_reason(published: &str) -> String {
    if let Some(detail) = published.strip_prefix("connection lost: ") {
        return match detail.strip_prefix("the connection broke: ") {
            Some(error) => shorten_os_error(error),
            None if detail == "the daemon closed the connection" => "connection closed".to_owned(),
            None if detail.starts_with("connection ") => detail.to_owned(),
            None => format!("connection lost, {detail}"),
        };
    }
    let prefixes = ["cannot be reached: ", "does not answer: "];
    let Some(detail) = prefixes.iter().find_map(|prefix| published.strip_prefix(prefix)) else {
        return published.to_owned();
    };
    if let Some(error) = detail.strip_prefix("cannot connect: ") {
        shorten_os_error(error)
    } else if detail.starts_with("cannot resolve the host: ") {
        "host name lookup failed".to_owned()
    } else if detail.starts_with("its ldmsd takes connections") {
        "ldmsd accepts connections but is not responding".to_owned()
    } else if let Some(timeout) = extract_timeout(detail, "no answer") {
        format!("no response within {timeout}")
    } else if let Some(timeout) = extract_timeout(detail, "not connected") {
        let step = if detail.contains("looking up") { "host name lookup" } else { "connection" };
        format!("{step} timed out after {timeout}")
    } else if detail.contains("did not prove that it knows the secret") {
        "authentication failed because the daemon has a different secret".to_owned()
    } else if let Some(rest) = detail.strip_prefix("the daemon refused the connection: Auth mismatch") {
        let method = rest.rsplit_once(" plugin ").map_or("", |(_, plugin)| plugin.trim_end_matches(')'));
        format!("authentication failed because ldmsd was not started with the configured method, `-a {method}`")
    } else {
        detail.to_owned()
    }
}

/// Turns `Connection refused (os error 111)` into `connection refused`.
fn shorten_os_error(error: &str) -> String {
    error.split_once(" (os error").map_or(error, |(description, _)| description).to_lowercase()
}

/// Returns the duration in a reason of the form `START … within DURATION …`.
fn extract_timeout<'a>(detail: &'a str, start: &str) -> Option<&'a str> {
    let (_, rest) = detail.strip_prefix(start)?.split_once(" within ")?;
    let rest = rest.split_once(" while ").map_or(rest, |(timeout, _)| timeout);
    rest.split(',').next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn published_reasons_are_translated_once() {
        for (published, expected) in [
            ("cannot be reached: cannot connect: Connection refused (os error 111)", "connection refused"),
            ("connection lost: the daemon closed the connection", "connection closed"),
            ("connection lost: the connection broke: Broken pipe (os error 32)", "broken pipe"),
            ("connection lost: bad frame", "connection lost, bad frame"),
            ("does not answer: no answer to daemon_status within 1s 500ms", "no response within 1s 500ms"),
            ("does not answer: no answer within 1s, and the level above gets no samples", "no response within 1s"),
            ("cannot be reached: not connected within 5s while waiting for the host", "connection timed out after 5s"),
            (
                "cannot be reached: the daemon refused the connection: Auth mismatch (domain site, plugin munge)",
                "authentication failed because ldmsd was not started with the configured method, `-a munge`",
            ),
            ("cannot be reached: munged is not running", "munged is not running"),
        ] {
            assert_eq!(explain_down_reason(published), expected);
            assert_eq!(explain_down_reason(expected), expected);
        }
    }
}
