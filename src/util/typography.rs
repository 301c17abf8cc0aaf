//! Detects characters that word processors, wikis and web pages substitute for the typed ones.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Artifact {
    DoubleQuote,
    SingleQuote,
    Dash,
    Space,
    Invisible,
}

impl Artifact {
    pub(crate) fn of(character: char) -> Option<Artifact> {
        match character {
            '“' | '”' | '„' | '‟' | '«' | '»' | '″' | '＂' => Some(Artifact::DoubleQuote),
            '‘' | '’' | '‚' | '‛' | '‹' | '›' | '′' | '´' => Some(Artifact::SingleQuote),
            '\u{2010}'..='\u{2015}' | '\u{2212}' => Some(Artifact::Dash),
            '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}' => {
                Some(Artifact::Invisible)
            }
            _ if character.is_whitespace() && !character.is_ascii() => Some(Artifact::Space),
            _ => None,
        }
    }

    /// Returns the problem and the fix. Neither repeats the value, which may be a secret.
    pub(crate) fn describe(self, character: char) -> (String, &'static str) {
        let code = u32::from(character);
        let quote = format!("the typographic quote `{character}` does not quote text and becomes part of it");
        match self {
            Artifact::DoubleQuote => (quote, "write \" instead"),
            Artifact::SingleQuote => (quote, "write ' or \" instead"),
            Artifact::Dash => (format!("the typographic dash `{character}` is not a hyphen"), "write `-` instead"),
            Artifact::Space => (
                format!("the no-break or wide space U+{code:04X} does not separate words"),
                "write an ordinary space instead, or delete it",
            ),
            Artifact::Invisible => (format!("this text contains the invisible character U+{code:04X}"), "delete it"),
        }
    }
}
