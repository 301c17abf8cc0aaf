//! Replaces the addresses and paths of one run with placeholders, and back.

use maestro::ldmsd::Command;

/// The addresses that a sequence can name: the daemon under test, its peer, and two ports without a listener.
pub(super) const ADDRESSES: [&str; 4] = ["<self>", "<peer>", "<unused>", "<spare>"];
/// An empty directory, except for [`DECOMPOSITION`].
const DIRECTORY: &str = "<dir>";
pub(super) const DECOMPOSITION: &str = "as_is.json";

pub(super) struct Placeholders {
    /// The host and port of each of [`ADDRESSES`].
    pub(super) addresses: [(String, u16); 4],
    /// The host name under which the peer advertises itself.
    pub(super) advertised_host: String,
    pub(super) directory: String,
}

impl Placeholders {
    /// Parses a command, in which an address stands for `host=… port=…`.
    pub(super) fn command(&self, line: &str) -> Command {
        let mut line = line.replace(DIRECTORY, &self.directory);
        for (placeholder, (host, port)) in ADDRESSES.iter().zip(&self.addresses) {
            line = line.replace(placeholder, &format!("host={host} port={port}"));
        }
        Command::from_words(line.split_whitespace()).unwrap_or_else(|error| panic!("{line}: {error}"))
    }

    pub(super) fn is_host(&self, name: &str) -> bool {
        name == self.advertised_host || self.addresses.iter().any(|(host, _)| host == name)
    }

    pub(super) fn placeholder_of(&self, port: u64) -> Option<&'static str> {
        self.addresses.iter().position(|(_, own)| u64::from(*own) == port).map(|index| ADDRESSES[index])
    }

    pub(super) fn with_placeholders(&self, text: &str) -> String {
        let mut text = text.replace(&self.directory, DIRECTORY);
        for (placeholder, (_, port)) in ADDRESSES.iter().zip(&self.addresses) {
            text = text.replace(&format!("{}:{port}", self.advertised_host), &format!("<host>:{placeholder}"));
            text = text.replace(&format!("sock:{port}"), &format!("sock:{placeholder}"));
            text = text.replace(&format!("ugni:{port}"), &format!("ugni:{placeholder}"));
        }
        text
    }
}
