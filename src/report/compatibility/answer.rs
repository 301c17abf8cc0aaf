//! The `answer` of a refusal: `CODE (MEANING) TEXT`, where the daemon's text may be missing.

/// The parts of an answer.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Answer<'a> {
    pub code: i32,
    pub text: &'a str,
}

impl<'a> Answer<'a> {
    pub(crate) fn publish(&self) -> String {
        format!("{} ({}) {}", self.code, self.meaning(), self.text).trim_end().to_owned()
    }

    pub(crate) fn read(published: &'a str) -> Option<Answer<'a>> {
        let (code, rest) = published.split_once(" (")?;
        Some(Answer { code: code.parse().ok()?, text: rest.split_once(')')?.1.trim_start() })
    }

    /// Returns whether ldmsd has refused the request because of its sender. A plugin can fail with the same code.
    pub(crate) fn denies_user(&self) -> bool {
        self.code == libc::EPERM && self.text.starts_with("Operation not permitted")
    }

    /// Describes the result code (see [`crate::ldmsd::protocol::requests`]).
    pub(crate) fn meaning(&self) -> &'static str {
        match self.code {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn published_answers_are_read_back() {
        for (code, text, published) in [(2, "", "2 (does not exist)"), (22, "a (b) c", "22 (invalid value) a (b) c")] {
            let answer = Answer { code, text };
            assert_eq!(answer.publish(), published);
            assert_eq!(Answer::read(published), Some(answer));
        }
    }
}
