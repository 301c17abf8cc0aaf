//! Splits a configuration file into commands as ldmsd does, and resolves its includes.

use std::sync::Arc;

use super::limits::{LimitExceeded, SizeBudget};
use super::remark::Remarks;
use super::{ConfigurationFile, IncludeResolver, Location};
use crate::import::shell::{without_comment, words};
use crate::ldmsd::Verb;

/// The maximum nesting depth of includes.
const MAX_INCLUDE_DEPTH: usize = 8;

/// The words of one command, without comments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) location: Location,
    pub(super) words: Vec<String>,
    /// Whether a script sends the command to the running daemon.
    pub(super) is_sent: bool,
}

/// Returns whether a line is a command that identifies its file as an ldmsd configuration.
pub(super) fn is_ldmsd_command(line: &Line) -> bool {
    let verb = line.words.first().map_or("", String::as_str);
    verb == "include" || Verb::from_word(verb).is_some_and(|verb| verb != Verb::Env)
}

/// Returns whether all commands in a text are queries.
pub(super) fn has_only_queries(text: &str) -> bool {
    let verbs = text.lines().filter_map(|line| line.split_whitespace().next());
    verbs.map(Verb::from_word).all(|verb| verb.is_some_and(Verb::is_query))
}

/// Collects the commands of one daemon from its files.
pub(super) struct LineReader<'r> {
    pub(super) lines: Vec<Line>,
    pub(super) included: IncludeResolver<'r>,
    pub(super) budget: &'r mut SizeBudget,
    pub(super) remarks: &'r mut Remarks,
}

impl LineReader<'_> {
    /// Adds the commands of a file that is referenced at `location`. Each `include` is replaced by the included
    /// commands.
    pub(super) fn read(&mut self, file: &ConfigurationFile, location: &Location) -> Result<(), LimitExceeded> {
        self.read_nested(file, location, 0)
    }

    fn read_nested(
        &mut self,
        file: &ConfigurationFile,
        location: &Location,
        depth: usize,
    ) -> Result<(), LimitExceeded> {
        self.budget.add_file(file, location)?;
        let (lines, unfinished) = split_into_commands(file);
        if let Some(location) = unfinished {
            self.remarks.omit(&location, "the last line ends in a backslash, so ldmsd ignores this command");
        }
        for line in lines {
            let path = match line.words.as_slice() {
                [verb, path] if verb == "include" => path.trim_prefix("path="),
                _ => {
                    self.lines.push(line);
                    continue;
                }
            };
            match (self.included)(path, &file.path) {
                Ok(files) if depth < MAX_INCLUDE_DEPTH => {
                    files.iter().try_for_each(|file| self.read_nested(file, &line.location, depth + 1))?;
                }
                Ok(files) if files.iter().all(|file| self.budget.has_seen(file)) => {
                    files.iter().try_for_each(|file| self.budget.add_file(file, &line.location))?;
                    self.remarks.add(
                        &line.location,
                        "this `include` is recursive or nested too deeply, so the file is not read again",
                    );
                }
                Ok(_) => {
                    self.remarks
                        .omit(&line.location, format!("includes are nested more than {MAX_INCLUDE_DEPTH} levels deep"));
                }
                Err(error) => self.remarks.omit(&line.location, format!("cannot import the included file ({error})")),
            }
        }
        Ok(())
    }
}

/// Returns the commands of a file, and the location of the last command if it is continued past the end of the file.
pub(super) fn split_into_commands(file: &ConfigurationFile) -> (Vec<Line>, Option<Location>) {
    let path: Arc<str> = file.path.as_str().into();
    let mut lines = Vec::new();
    // The first line number and the text so far of a command that continues on the next line.
    let mut pending: Option<(usize, String)> = None;
    for (index, text) in file.text.lines().enumerate() {
        let text = without_comment(text).trim();
        let (first, mut command) = pending.take().unwrap_or((index + 1, String::new()));
        match text.strip_suffix('\\') {
            Some(text) => {
                command.extend([text, " "]);
                pending = Some((first, command));
            }
            None => {
                command.push_str(text);
                let words = words(&command);
                if !words.is_empty() {
                    lines.push(Line {
                        location: Location { file: Arc::clone(&path), line: first },
                        words,
                        is_sent: false,
                    });
                }
            }
        }
    }
    let unfinished = pending.filter(|(_, command)| !command.trim().is_empty());
    (lines, unfinished.map(|(line, _)| Location { file: path, line }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::import::{Remark, RemarkKind};

    fn read_text(text: &str) -> (Vec<(usize, String)>, Vec<Remark>) {
        let file = |path: &str, text: &str| ConfigurationFile { path: path.into(), text: text.into() };
        let included = |path: &str, from: &str| match path {
            "more" => Ok(vec![file("more", "load name=a"), file("more-2", "load name=b # c")]),
            "self" => Ok(vec![file("self", "include self")]),
            _ => Err(format!("no {path} beside {from}")),
        };
        let mut remarks = Remarks::default();
        let budget = &mut SizeBudget::default();
        let mut reader = LineReader { lines: Vec::new(), included: &included, budget, remarks: &mut remarks };
        reader.read(&file("f", text), &Location::default()).unwrap();
        let lines = reader.lines.into_iter().map(|line| (line.location.line, line.words.join("|"))).collect();
        (lines, remarks.into_list())
    }

    #[test]
    fn comments_and_continued_lines_are_read_as_by_ldmsd() {
        let text = "# all\n  prdcr_add name=a#1 \\\n\thost=b # there\n\n#\nconfig name=x path=\"/a b\" y=\"\"\n";
        let (lines, remarks) = read_text(text);
        assert_eq!(lines, [(2, "prdcr_add|name=a#1|host=b".to_owned()), (6, "config|name=x|path=/a b|y=".to_owned())]);
        assert!(remarks.is_empty());
    }

    #[test]
    fn includes_are_expanded_in_order() {
        let (lines, remarks) = read_text("load name=0\ninclude path=more\nload name=1\ninclude self\ninclude none\n");
        let lines: Vec<&str> = lines.iter().map(|(_, line)| line.as_str()).collect();
        assert_eq!(lines, ["load|name=0", "load|name=a", "load|name=b", "load|name=1"]);
        let [missing, recursive] = remarks.as_slice() else { panic!("{remarks:?}") };
        let location = |file: &str, line| [Location { file: file.into(), line }].into();
        assert_eq!((missing.kind, &missing.locations), (RemarkKind::Omitted, &location("f", 5)));
        assert!(missing.text.contains("no none beside f"), "{missing}");
        assert_eq!((recursive.kind, &recursive.locations), (RemarkKind::Note, &location("self", 1)));
    }
}
