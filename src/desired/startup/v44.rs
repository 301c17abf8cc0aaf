//! Translates the commands of a configuration file for LDMS 4.4, which exits if its file has a command, an attribute or
//! an option that it does not know.

use itertools::Itertools;

use crate::ldmsd::{Attribute, Command, Numbering, Verb};

/// The commands of 4.5 that take one parameter, with the 4.4 option that has the same effect.
const OPTION_OF_COMMAND: [(Verb, &str); 6] = [
    (Verb::Banner, "banner"),
    (Verb::DaemonName, "daemon_name"),
    (Verb::LogFile, "log_file"),
    (Verb::Memory, "set_memory"),
    (Verb::PidFile, "pid_file"),
    (Verb::WorkerThreads, "worker_threads"),
];

/// Returns the 4.4 form of a command, or `None` if 4.4 has no equivalent.
pub(super) fn translate(command: &Command) -> Option<Command> {
    // The parameters of a daemon option that was written as a mapping are one text.
    let text = command.get(Attribute::String).unwrap_or_default();
    let mut parameters = text.split_whitespace().filter_map(|word| word.split_once('='));
    if let Some((_, name)) = OPTION_OF_COMMAND.iter().find(|(verb, _)| *verb == command.verb) {
        return parameters.next().map(|(_, value)| option(format!("--{name} {value}")));
    }
    match command.verb {
        Verb::DefaultAuth => {
            let mut words = parameters.map(|(key, value)| match key {
                "plugin" => format!("--default_auth {value}"),
                _ => format!("--default_auth_args {key}={value}"),
            });
            Some(option(words.join(" ")))
        }
        Verb::LogLevel => log_level(&Command::from_words(command.to_string().split_whitespace()).ok()?),
        Verb::Option if text.starts_with("--default_quota") => None,
        // A listener of 4.4 always collects over the advertiser's own connection.
        Verb::PrdcrListenAdd => {
            use Attribute::{AdvertiserAuth, AdvertiserPort, AdvertiserXprt};
            let mut listener = command.supported_by(Numbering::V44).ok()?;
            listener.attributes.retain(|(key, _)| !matches!(key, AdvertiserAuth | AdvertiserPort | AdvertiserXprt));
            Some(listener)
        }
        _ => command.supported_by(Numbering::V44).ok(),
    }
}

/// LDMS 4.4 has a single level for all of its logs, and does not know the command `log_level`.
fn log_level(command: &Command) -> Option<Command> {
    let level = command.get(Attribute::Level)?;
    let is_for_all_logs = command.get(Attribute::Name).is_none() && command.get(Attribute::Regex).is_none();
    let is_single_level = !level.contains(',') && !level.eq_ignore_ascii_case("default");
    (is_for_all_logs && is_single_level).then(|| option(format!("--log_level {level}")))
}

fn option(words: String) -> Command {
    Command::new(Verb::Option).with(Attribute::String, words)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn translated(line: &str) -> Option<String> {
        translate(&Command::from_words(line.split(' ')).unwrap()).as_ref().map(Command::to_string)
    }

    #[test]
    fn settings_become_options() {
        for (verb, parameters, expected) in [
            (Verb::Memory, "size=2G", "option --set_memory 2G"),
            (Verb::LogLevel, "level=INFO", "option --log_level INFO"),
            (Verb::DefaultAuth, "conf=/f plugin=ovis", "option --default_auth_args conf=/f --default_auth ovis"),
        ] {
            let command = Command::new(verb).with(Attribute::String, parameters);
            assert_eq!(translate(&command).unwrap().to_string(), expected);
        }
    }

    #[test]
    fn tuning_attributes_are_dropped() {
        assert_eq!(translated("prdcr_add name=p rail=2 quota=1024 port=1").unwrap(), "prdcr_add name=p port=1");
        assert_eq!(translated("prdcr_listen_add name=l advertiser_port=1").unwrap(), "prdcr_listen_add name=l");
    }

    #[test]
    fn features_of_4_5_have_no_equivalent() {
        for line in [
            "log_level level=DEBUG name=store",
            "log_level level=error,critical",
            "option --default_quota 1024",
            "prdcr_subscribe regex=.* message_tag=jobs",
            "smplrp_start name=jobs",
        ] {
            assert_eq!(translated(line), None, "{line}");
        }
    }
}
