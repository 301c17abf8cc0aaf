//! Writes commands as the lines of a configuration file, in the form that one LDMS version accepts.

use std::collections::BTreeSet;

use super::{StartupError, StartupFile, v44};
use crate::desired::DaemonConfig;
use crate::ldmsd::{Command, Numbering};
use crate::util::{Name, printable};

/// A configuration file under construction.
pub(super) struct FileWriter<'d> {
    /// The daemon that the file belongs to.
    of: &'d Name,
    version: Numbering,
    file: StartupFile,
}

impl<'d> FileWriter<'d> {
    pub(super) fn new(of: &'d Name, version: Numbering, header: String) -> FileWriter<'d> {
        FileWriter { of, version, file: StartupFile { text: header, omitted: Vec::new() } }
    }

    pub(super) fn comment(&mut self, text: &str) {
        self.file.text.push_str(&format!("# {}\n", printable(text)));
    }

    /// Writes commands under a heading. Writes nothing if there are no commands.
    pub(super) fn section(
        &mut self,
        heading: &str,
        commands: impl IntoIterator<Item = Command>,
    ) -> Result<(), StartupError> {
        for (index, command) in commands.into_iter().enumerate() {
            if index == 0 {
                self.file.text.push_str(&format!("\n# {heading}\n"));
            }
            match self.version {
                Numbering::V45 => self.append(&command)?,
                Numbering::V44 => match v44::translate(&command) {
                    Some(translated) => self.append(&translated)?,
                    None => self.omit(command.without_secrets()),
                },
            }
        }
        Ok(())
    }

    /// Removes all but the first instance of each plugin library from `config`, because 4.4 loads a library only once.
    pub(super) fn omit_second_instances(&mut self, config: &mut DaemonConfig) {
        let mut libraries = BTreeSet::new();
        for (instance, wanted) in config.plugins.extract_if(.., |_, wanted| !libraries.insert(wanted.plugin.clone())) {
            self.omit(format!("load name={instance} plugin={}", wanted.plugin));
        }
    }

    pub(super) fn finish(self) -> StartupFile {
        self.file
    }

    fn append(&mut self, command: &Command) -> Result<(), StartupError> {
        let appended = command.append_line(&mut self.file.text);
        appended.map_err(|error| StartupError::Line { of: self.of.clone(), verb: command.verb, error })
    }

    fn omit(&mut self, line: String) {
        self.comment(&format!("Omitted, because it requires LDMS 4.5: {line}"));
        self.file.omitted.push(line);
    }
}
