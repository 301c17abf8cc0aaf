//! Parses permissions of LDMS objects: octal (`0777`, `0o640`) or as `ls` shows them (`rw-r-----`).

use std::fmt;

use super::ParseError;

/// Permission bits. They are printed in octal with a leading zero, because ldmsd reads `600` as decimal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Permission(pub u32);

impl fmt::Display for Permission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "0{:o}", self.0)
    }
}

impl Permission {
    /// Parses octal digits with an optional `0` or `0o` prefix, or the nine letters of `ls` with an optional leading
    /// `-`. `+` is another way to write `w` (ldmsd_yaml_parser(8)).
    ///
    /// # Errors
    ///
    /// Returns a [`ParseError`] for any other text.
    pub fn parse(text: &str) -> Result<Permission, ParseError> {
        let trimmed = text.trim();
        parse_octal(trimmed).or_else(|| parse_letters(trimmed)).map(Permission).ok_or_else(|| {
            let help = "write octal digits, such as `0640`, or nine letters, such as `rw-r-----`";
            ParseError::at(0, format!("`{trimmed}` is not a permission"), help)
        })
    }
}

fn parse_octal(text: &str) -> Option<u32> {
    let digits = text.trim_prefix("0o");
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    u32::from_str_radix(digits, 8).ok().filter(|bits| *bits <= 0o7777)
}

fn parse_letters(text: &str) -> Option<u32> {
    let letters = text.as_bytes();
    let letters = if letters.len() == 10 { letters.strip_prefix(b"-")? } else { letters };
    if letters.len() != 9 {
        return None;
    }
    letters.iter().zip(b"rwxrwxrwx").try_fold(0, |bits, (letter, expected)| {
        let set = match letter {
            b'-' => 0,
            b'+' if *expected == b'w' => 1,
            letter if letter == expected => 1,
            _ => return None,
        };
        Some(bits << 1 | set)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn digits_are_octal_and_letters_as_ls_shows_them() {
        for (text, bits) in [
            ("0777", 0o777),
            ("777", 0o777),
            ("0o640", 0o640),
            ("0", 0),
            ("rw-r--r--", 0o644),
            ("-rwxr-x---", 0o750),
            ("r+-r-----", 0o640),
            ("---------", 0),
        ] {
            assert_eq!(Permission::parse(text), Ok(Permission(bits)), "{text}");
        }
    }

    #[test]
    fn refuses_everything_else() {
        for text in ["", "0o", "888", "0x1ff", "-7", "rw-r--r", "drwxr-xr-x", "wr-r--r--", "rw-r--r-+", "77777"] {
            assert!(Permission::parse(text).is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn display_and_parse_round_trip(bits in 0_u32..=0o7777) {
            prop_assert_eq!(Permission::parse(&Permission(bits).to_string()), Ok(Permission(bits)));
        }
    }
}
