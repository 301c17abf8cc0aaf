//! One command to an ldmsd: a verb with its attributes.
//!
//! The same value prints as a line of an ldmsd v4 configuration file ([`Command`]'s `Display`) and encodes as a request
//! on the wire, so that what maestro sends and what it writes into a configuration file cannot differ.

use std::fmt;

use super::attribute::Attribute;
use super::verb::Verb;
use crate::util::secrets;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Command {
    pub verb: Verb,
    /// The attributes in the order in which they are printed and sent. All values are text on the wire.
    pub attributes: Vec<(Attribute, String)>,
}

impl Command {
    pub fn new(verb: Verb) -> Command {
        Command { verb, attributes: Vec::new() }
    }

    pub fn with(mut self, attribute: Attribute, value: impl ToString) -> Command {
        self.attributes.push((attribute, value.to_string()));
        self
    }

    pub fn with_some(self, attribute: Attribute, value: Option<impl ToString>) -> Command {
        match value {
            Some(value) => self.with(attribute, value),
            None => self,
        }
    }

    /// Returns the value of an attribute. If the attribute is repeated, the first value is used, as in ldmsd.
    pub fn get(&self, attribute: Attribute) -> Option<&str> {
        self.attributes.iter().find(|(key, _)| *key == attribute).map(|(_, value)| value.as_str())
    }

    /// Returns whether the command loads or configures a plugin, which may then wait for a device or a service.
    pub(crate) fn sets_up_plugin(&self) -> bool {
        matches!(self.verb, Verb::Load | Verb::Config)
    }

    /// Returns the verb, followed by the name of the plugin that it sets up.
    pub(crate) fn label(&self) -> String {
        match self.get(Attribute::Name).filter(|_| self.sets_up_plugin()) {
            Some(plugin) => format!("{} name={plugin}", self.verb),
            None => self.verb.to_string(),
        }
    }

    /// Returns whether ldmsd expands this variable in the command.
    pub(crate) fn uses_variable(&self, variable: &str) -> bool {
        let reference = format!("${{{variable}}}");
        self.attributes.iter().any(|(_, value)| value.contains(&reference))
    }

    /// Returns the line that [`Command`]'s `Display` prints, with passwords and other secrets redacted for logging.
    pub(crate) fn without_secrets(&self) -> String {
        let line = self.to_string();
        match self.secret_variable() {
            Some(value) => format!("{}{}", &line[..line.len() - value.len()], secrets::HIDDEN),
            None if matches!(self.verb, Verb::AuthAdd | Verb::DefaultAuth) => {
                secrets::hide(&line, secrets::is_secret_auth_option)
            }
            None => secrets::hide(&line, secrets::is_secret),
        }
    }

    /// Redacts the secrets of this command in a reply, which may quote them without their names.
    pub(crate) fn hide_secrets_in(&self, reply: &str) -> String {
        let line = self.to_string();
        secrets::hide_values(reply, secrets::values_in(&line, secrets::is_secret).chain(self.secret_variable()))
    }

    /// Returns the value of the secret variable that the command sets. Unlike an option, it can have spaces.
    fn secret_variable(&self) -> Option<&str> {
        let (Verb::Env, [(Attribute::String, assignment)]) = (self.verb, &self.attributes[..]) else { return None };
        assignment.split_once('=').filter(|(name, _)| secrets::is_secret(name)).map(|(_, value)| value)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    /// There are no words.
    #[error("expected an ldmsd command, such as `prdcr_status`")]
    Empty,
    /// The first word is not a known verb.
    #[error("unknown ldmsd command `{0}`")]
    Verb(String),
    /// A word is not a known attribute.
    #[error("unknown attribute `{word}` in `{verb}`")]
    Attribute { verb: Verb, word: String },
}

impl Command {
    /// Parses the words of a configuration file line: a verb, then `attribute=value` words.
    ///
    /// As in ldmsd, some verbs pass unknown words through: as plugin options (`config`, `auth_add`), as variables
    /// (`env`), or as command-line options (`option`). Advertisers and bridges get a default `type` if the words
    /// specify none.
    ///
    /// # Errors
    /// Fails if a word is not a known verb or attribute.
    pub fn from_words<'a>(words: impl IntoIterator<Item = &'a str>) -> Result<Command, CommandError> {
        let mut words = words.into_iter();
        let word = words.next().ok_or(CommandError::Empty)?;
        let verb = Verb::from_word(word).ok_or_else(|| CommandError::Verb(word.to_owned()))?;
        let mut command = Command::new(verb);
        let mut options = Vec::new();
        for word in words {
            let (key, value) = word.split_once('=').unwrap_or((word, ""));
            match (Attribute::from_word(key), own_attributes(verb)) {
                (Some(attribute), None) => command = command.with(attribute, value),
                (Some(attribute), Some(own)) if own.contains(&attribute) => command = command.with(attribute, value),
                (_, Some(_)) => options.push(word),
                (None, None) => return Err(CommandError::Attribute { verb, word: key.to_owned() }),
            }
        }
        if !options.is_empty() {
            command = command.with(Attribute::String, options.join(" "));
        }
        let kind = match verb {
            Verb::AdvertiserAdd | Verb::AdvertiserStart => Some("advertiser"),
            Verb::BridgeAdd => Some("bridge"),
            _ => None,
        };
        if command.get(Attribute::Type).is_none() {
            command = command.with_some(Attribute::Type, kind);
        }
        Ok(command)
    }
}

/// Returns the attributes of a verb that passes all other words through as one `string`. Returns `None` for other
/// verbs.
fn own_attributes(verb: Verb) -> Option<&'static [Attribute]> {
    use Attribute::{Auth, Host, Name, Plugin, Port, Quota, RxRate, Xprt};
    match verb {
        Verb::Config => Some(&[Name]),
        Verb::AuthAdd => Some(&[Name, Plugin]),
        Verb::DefaultAuth => Some(&[Plugin]),
        Verb::Listen => Some(&[Xprt, Port, Host, Auth, Quota, RxRate]),
        Verb::Env | Verb::Option => Some(&[]),
        _ => None,
    }
}

/// Prints a line of an ldmsd v4 configuration file. The `string` attribute carries free-form options
/// (`schema=meminfo perm=0777`), which are written without the word `string`.
impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.verb)?;
        for (attribute, value) in &self.attributes {
            match attribute {
                Attribute::String if value.is_empty() => {}
                Attribute::String => write!(f, " {value}")?,
                _ => write!(f, " {attribute}={value}")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn assert_parses(line: &str, attributes: &[(Attribute, &str)]) {
        let command = Command::from_words(line.split(' ')).unwrap();
        let found: Vec<_> = command.attributes.iter().map(|(key, value)| (*key, value.as_str())).collect();
        assert_eq!(found, attributes, "{line}");
        assert_eq!(Command::from_words(command.to_string().split(' ')), Ok(command), "{line}, printed and read again");
    }

    #[test]
    fn words_are_read_as_ldmsd_reads_a_line() {
        use Attribute::{AutoInterval, Interval, Name, Plugin, Port, Regex, String, Test, Type, Xprt};
        assert_parses(
            "updtr_start name=u interval=1s auto_interval=true",
            &[(Name, "u"), (Interval, "1s"), (AutoInterval, "true")],
        );
        assert_parses("prdcr_start_regex regex=^(a|b=c)$", &[(Regex, "^(a|b=c)$")]);
        assert_parses("greeting test", &[(Test, "")]);
        assert_parses(
            "config name=m producer=n1 instance=n1/m schema=m quiet",
            &[(Name, "m"), (String, "producer=n1 instance=n1/m schema=m quiet")],
        );
        assert_parses("auth_add name=d plugin=ovis conf=/f", &[(Name, "d"), (Plugin, "ovis"), (String, "conf=/f")]);
        assert_parses("env HOME=/root TEST=", &[(String, "HOME=/root TEST=")]);
        assert_parses("listen xprt=sock port=411 conf=/f", &[(Xprt, "sock"), (Port, "411"), (String, "conf=/f")]);
        assert_parses("advertiser_start name=a", &[(Name, "a"), (Type, "advertiser")]);
        assert_parses("advertiser_add name=a type=advertiser", &[(Name, "a"), (Type, "advertiser")]);
    }

    #[test]
    fn logged_line_has_no_secrets() {
        let shown = |line: &str| Command::from_words(line.split(' ')).unwrap().without_secrets();
        assert_eq!(shown("config name=influx password=hunter2 db=d"), "config name=influx password=(hidden) db=d");
        assert_eq!(shown("env DB_PASSWORD=hunter2 with=spaces"), "env DB_PASSWORD=(hidden)");
        assert_eq!(shown("auth_add name=d plugin=x conf=/f word=w"), "auth_add name=d plugin=x conf=/f word=(hidden)");
        assert_eq!(shown("prdcr_add name=p host=h"), "prdcr_add name=p host=h");
    }
}
