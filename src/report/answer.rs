//! The `answer` of a refusal. A daemon's is published as `CODE (MEANING) TEXT`, where the text may be missing.

use std::fmt;

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum Answer {
    /// The result code and the text of the daemon's reply.
    Rejected { code: i32, text: String },
    /// The reason why maestro has not sent the command.
    Withheld(String),
}

impl Answer {
    pub fn code(&self) -> Option<i32> {
        if let Answer::Rejected { code, .. } = self { Some(*code) } else { None }
    }

    pub fn text(&self) -> &str {
        let (Answer::Rejected { text, .. } | Answer::Withheld(text)) = self;
        text
    }

    /// Returns whether ldmsd has refused the request because of its sender. A plugin can fail with the same code.
    pub(crate) fn denies_user(&self) -> bool {
        self.code() == Some(libc::EPERM) && self.text().starts_with("Operation not permitted")
    }

    /// Describes a result code (see [`crate::ldmsd::protocol::requests`]).
    pub(crate) fn meaning_of(code: i32) -> &'static str {
        match code {
            0 => "malformed request",
            1 => "not permitted",
            2 => "does not exist",
            7 => "message too long",
            8 => "cannot listen",
            12 => "out of memory",
            13 => "permission denied",
            16 => "busy",
            17 => "exists already",
            22 => "invalid value",
            38 => "not implemented",
            _ => "error",
        }
    }
}

impl Default for Answer {
    fn default() -> Answer {
        Answer::Withheld(String::new())
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Rejected { code, text } => {
                f.write_str(format!("{code} ({}) {text}", Answer::meaning_of(*code)).trim_end())
            }
            Answer::Withheld(reason) => f.write_str(reason),
        }
    }
}

impl From<Answer> for String {
    fn from(answer: Answer) -> String {
        answer.to_string()
    }
}

impl From<String> for Answer {
    fn from(published: String) -> Answer {
        let rejected = || {
            let (code, rest) = published.split_once(" (")?;
            Some(Answer::Rejected { code: code.parse().ok()?, text: rest.split_once(')')?.1.trim_start().to_owned() })
        };
        rejected().unwrap_or(Answer::Withheld(published))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn published_answers_are_read_back() {
        for (answer, published) in [
            (Answer::Rejected { code: 2, text: String::new() }, "2 (does not exist)"),
            (Answer::Rejected { code: 22, text: "a (b) c".into() }, "22 (invalid value) a (b) c"),
            (Answer::Withheld("it (the plugin) would crash".into()), "it (the plugin) would crash"),
        ] {
            assert_eq!(answer.to_string(), published);
            assert_eq!(Answer::from(published.to_owned()), answer);
        }
    }
}
