//! Writes commands as lines of an ldmsd v4 configuration file, and rejects values that such a line cannot represent.
//!
//! On the wire, an attribute carries any text. In a file, spaces separate the attributes and nothing can be escaped.
//! ldmsd exits if it cannot parse a line of its startup file, so a value that ldmsd would read differently must never
//! be written. This was observed on 4.4, 4.5 and the development branch (4.5.1), with one difference: the development
//! branch removes quotes, and the releases keep them.

use super::attribute::Attribute;
use super::command::Command;
use super::verb::Verb;
use crate::util::secrets::{HIDDEN, hide, is_secret};

/// ldmsd drops the last byte of a line whose length is a multiple of this many bytes.
const TRUNCATED_LENGTH_BYTES: usize = 8192;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LineError {
    /// Spaces separate attributes.
    #[error("`{}` contains whitespace", shown(.0))]
    Blank(String),
    /// A newline ends the line. ldmsd's handling of other control characters is undefined.
    #[error("{:?} contains a control character", shown(.0))]
    ControlCharacter(String),
    /// Some versions of ldmsd remove quotes, others do not.
    #[error("the value in `{}` begins with a quote, which some ldmsd versions remove", shown(.0))]
    Quote(String),
    /// A word that begins with `#` makes the rest of the line a comment.
    #[error("`{}` begins with `#`, which ldmsd reads as the start of a comment", shown(.0))]
    Comment(String),
    /// A backslash at the end joins the next line to this one.
    #[error("`{}` ends with a backslash, which ldmsd reads as a line continuation", shown(.0))]
    Backslash(String),
    /// ldmsd treats every plugin option that begins with `name` as the name of the instance.
    #[error("`{}` begins with `name`, so ldmsd would mistake the option for the name of the plugin instance", shown(.0))]
    LikeName(String),
}

/// Returns `name=value` for a message. The value may have spaces.
fn shown(word: &str) -> String {
    match word.split_once('=') {
        Some((name, _)) if is_secret(name) => format!("{name}={HIDDEN}"),
        _ => hide(word, is_secret),
    }
}

impl Command {
    /// Appends the command to a configuration file, with the newline. After an error, `file` ends in an unfinished line
    /// and must not be used.
    ///
    /// # Errors
    /// Fails if ldmsd would misread a value.
    pub(crate) fn append_line(&self, file: &mut String) -> Result<(), LineError> {
        let begin = file.len();
        file.push_str(self.verb.word());
        let words = file.len();
        for (attribute, value) in &self.attributes {
            match attribute {
                Attribute::String => self.append_options(value, file)?,
                _ => append_attribute(*attribute, value, file)?,
            }
        }
        let line = &file[begin..];
        if line.ends_with('\\') {
            let last = line.rsplit(' ').next().unwrap_or_default();
            return Err(LineError::Backslash(last.to_owned()));
        }
        if line.len().is_multiple_of(TRUNCATED_LENGTH_BYTES) {
            file.insert(words, ' ');
        }
        file.push('\n');
        Ok(())
    }

    /// Appends free-form options. Newlines and tabs separate options like spaces, both here and on the wire.
    fn append_options(&self, options: &str, file: &mut String) -> Result<(), LineError> {
        for word in options.split([' ', '\t', '\n']).filter(|word| !word.is_empty()) {
            check_value(word.split_once('=').map_or("", |(_, value)| value), word)?;
            if word.starts_with('#') {
                return Err(LineError::Comment(word.to_owned()));
            }
            if self.verb == Verb::Config && word.starts_with("name") {
                return Err(LineError::LikeName(word.to_owned()));
            }
            file.push(' ');
            file.push_str(word);
        }
        Ok(())
    }
}

fn append_attribute(attribute: Attribute, value: &str, file: &mut String) -> Result<(), LineError> {
    let begin = file.len() + 1;
    file.push(' ');
    file.push_str(attribute.word());
    file.push('=');
    file.push_str(value);
    let word = &file[begin..];
    if value.contains(' ') {
        return Err(LineError::Blank(word.to_owned()));
    }
    check_value(value, word)
}

fn check_value(value: &str, word: &str) -> Result<(), LineError> {
    if word.contains(char::is_control) {
        return Err(LineError::ControlCharacter(word.to_owned()));
    }
    if value.starts_with('"') {
        return Err(LineError::Quote(word.to_owned()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn line(command: &Command) -> Result<String, LineError> {
        let mut file = String::new();
        command.append_line(&mut file).map(|()| file)
    }

    fn config(options: &str) -> Command {
        Command::new(Verb::Config).with(Attribute::Name, "m").with(Attribute::String, options)
    }

    #[test]
    fn options_may_be_separated_by_any_white_space() {
        assert_eq!(line(&config("schema=m  perm=0777\n\tproducer=${HOSTNAME}\n")).unwrap(), {
            "config name=m schema=m perm=0777 producer=${HOSTNAME}\n"
        });
    }

    #[test]
    fn values_that_a_file_cannot_represent_are_rejected() {
        let regex = |value: &str| line(&Command::new(Verb::UpdtrMatchAdd).with(Attribute::Regex, value));
        assert_eq!(regex("a b"), Err(LineError::Blank("regex=a b".into())));
        assert_eq!(regex("a\tb"), Err(LineError::ControlCharacter("regex=a\tb".into())));
        assert_eq!(regex("\"a\""), Err(LineError::Quote("regex=\"a\"".into())));
        assert_eq!(regex("a\\"), Err(LineError::Backslash("regex=a\\".into())));
        assert_eq!(regex("#a\"\\.").unwrap(), "updtr_match_add regex=#a\"\\.\n");
        assert_eq!(line(&config("path=\"/a\"")), Err(LineError::Quote("path=\"/a\"".into())));
        assert_eq!(line(&config("path=/a # there")), Err(LineError::Comment("#".into())));
        assert_eq!(line(&config("namespace=a")), Err(LineError::LikeName("namespace=a".into())));
        assert_eq!(line(&config("path=a\rb")), Err(LineError::ControlCharacter("path=a\rb".into())));
    }

    #[test]
    fn no_line_has_the_length_at_which_ldmsd_drops_a_byte() {
        for length in TRUNCATED_LENGTH_BYTES - 2..TRUNCATED_LENGTH_BYTES + 2 {
            let name = "x".repeat(length - "strgp_start name=".len());
            let line = line(&Command::new(Verb::StrgpStart).with(Attribute::Name, &name)).unwrap();
            let words: Vec<&str> = line.split_whitespace().collect();
            assert_eq!(words, ["strgp_start", &format!("name={name}")]);
            assert_ne!(line.trim_end_matches('\n').len(), TRUNCATED_LENGTH_BYTES);
        }
    }

    proptest! {
        #[test]
        fn accepted_values_round_trip(value in "[a-b=#\"\\\\ \t\n$é]{0,6}") {
            let command = Command::new(Verb::PrdcrAdd).with(Attribute::Name, "p").with(Attribute::Host, &value);
            if let Ok(line) = line(&command) {
                // ldmsd reads up to the newline, treats a `#` after whitespace as a comment, and splits words at spaces
                // and tabs.
                prop_assert_eq!(line.find('\n'), Some(line.len() - 1));
                prop_assert!(!line.contains(" #") && !line.ends_with("\\\n"));
                let words: Vec<&str> = line.trim_end().split([' ', '\t']).collect();
                prop_assert_eq!(words, ["prdcr_add".to_owned(), "name=p".into(), format!("host={value}")]);
                prop_assert!(!value.starts_with('"'));
            }
        }
    }
}
