//! Writes commands as the lines of a configuration file, in the form that one LDMS version accepts.

use super::{Omission, StartupError, StartupFile, v44};
use crate::ldmsd::csv_options::{USE_STDOUT, value_in};
use crate::ldmsd::{Attribute, Command, Numbering, Verb};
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
                Numbering::V45 => {
                    if needs_development_branch(&command) {
                        self.comment("The next line requires the development branch of LDMS. LDMS 4.5.4 exits at it");
                    }
                    self.append(&command)?;
                }
                Numbering::V44 => match v44::translate(&command) {
                    Some(translated) => self.append(&translated)?,
                    None => self.omit(Omission {
                        what: format!("`{}`", command.without_secrets()),
                        reason: if needs_development_branch(&command) {
                            "it requires the development branch of LDMS".to_owned()
                        } else {
                            "it requires LDMS 4.5".to_owned()
                        },
                    }),
                },
            }
        }
        Ok(())
    }

    pub(super) fn finish(self) -> StartupFile {
        self.file
    }

    fn append(&mut self, command: &Command) -> Result<(), StartupError> {
        let appended = command.append_line(&mut self.file.text);
        appended.map_err(|error| StartupError::Line { of: self.of.clone(), verb: command.verb, error })
    }

    pub(super) fn omit(&mut self, omission: Omission) {
        self.comment(&format!("Omitted, because {}: {}", omission.reason, omission.what.trim_matches('`')));
        self.file.omitted.push(omission);
    }
}

fn needs_development_branch(command: &Command) -> bool {
    let options = command.get(Attribute::String).filter(|_| command.verb == Verb::Config);
    command.verb.needs_development_branch() || options.is_some_and(|options| value_in(options, USE_STDOUT).is_some())
}
