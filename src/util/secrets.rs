//! Identifies secret options and redacts their values. All code that shows a configuration uses this module, such as
//! `maestro_ctrl --diff` and the log.

pub(crate) const HIDDEN: &str = "(hidden)";

/// The options of an authentication domain that are not secret; `conf` is the path of a file.
const PUBLIC_AUTH_OPTIONS: [&str; 3] = ["name", "plugin", "conf"];

/// The name of a secret contains one of these words.
const SECRET_WORDS: [&str; 6] = ["password", "passwd", "secret", "token", "credential", "private_key"];

/// Returns whether an option, an attribute or a variable of this name holds a secret.
pub(crate) fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    SECRET_WORDS.iter().any(|word| name.contains(word))
}

/// Returns whether an option of an authentication domain holds a secret.
pub(crate) fn is_secret_auth_option(option: &str) -> bool {
    !PUBLIC_AUTH_OPTIONS.contains(&option)
}

/// Replaces the value of each secret `name=value` word with [`HIDDEN`]. `is_secret` identifies secrets by name.
pub fn hide(line: &str, is_secret: fn(&str) -> bool) -> String {
    let mut shown = String::with_capacity(line.len());
    // The closing quote, while the rest of a quoted secret is being skipped.
    let mut closing_quote = None;
    for word in line.split_inclusive(char::is_whitespace) {
        let (bare, space) = word.split_at(word.trim_end().len());
        if let Some(quote) = closing_quote {
            closing_quote = Some(quote).filter(|quote| !bare.ends_with(*quote));
            continue;
        }
        match bare.split_once('=') {
            Some((name, value)) if is_secret(name) && !value.is_empty() => {
                shown.extend([name, "=", HIDDEN, space]);
                let quote = value.chars().next().filter(|first| ['"', '\''].contains(first));
                closing_quote = quote.filter(|quote| value.len() == 1 || !value.ends_with(*quote));
            }
            _ => shown.push_str(word),
        }
    }
    shown
}

/// Returns whether a YAML text assigns a value to a secret, as `password: …` or `password=…`.
pub(crate) fn appear_in(yaml: &str) -> bool {
    let has_secret = |line: &str| {
        line.match_indices([':', '=']).any(|(at, _)| {
            let before = line[..at].trim_end_matches(['"', '\'', ' ']);
            let name = before.rsplit(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default();
            is_secret(name) && !line[at + 1..].trim().is_empty()
        })
    };
    yaml.lines().filter(|line| !line.trim_start().starts_with('#')).any(has_secret)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_secret_values_are_hidden() {
        for (line, expected) in [
            ("host=h password=hunter2 db=d", "host=h password=(hidden) db=d"),
            ("a=b\tPassword='hunter 2' c=d", "a=b\tPassword=(hidden) c=d"),
            ("token=\"a b", "token=(hidden) "),
            ("path=/a/b=c perm=0777", "path=/a/b=c perm=0777"),
        ] {
            assert_eq!(hide(line, is_secret), expected);
        }
        assert_eq!(
            hide("name=d plugin=naive conf=/f uid=0", is_secret_auth_option),
            "name=d plugin=naive conf=/f uid=(hidden)"
        );
    }

    #[test]
    fn secrets_in_yaml_are_detected() {
        for yaml in ["a: 1\n  password: hunter2", "config: [ { \"db_password\" : x } ]", "config: host=h token=x"] {
            assert!(appear_in(yaml), "{yaml}");
        }
        for yaml in ["conf: /etc/ldms/secret.conf", "# password: hunter2", "names: secretary-[1-8]", "password:"] {
            assert!(!appear_in(yaml), "{yaml}");
        }
    }
}
