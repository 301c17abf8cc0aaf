//! Deserializes fields as ldmsd writes them: numbers and booleans with or without quotes, and placeholders for unset
//! values.

use std::fmt;
use std::str::FromStr;

use serde::de::{Deserialize, Deserializer, Error, Visitor};

/// Any JSON scalar, converted to text; `None` for `null`.
struct Scalar(Option<String>);

impl<'de> Deserialize<'de> for Scalar {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Scalar, D::Error> {
        struct AnyScalar;

        impl Visitor<'_> for AnyScalar {
            type Value = Scalar;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string or a number")
            }

            fn visit_str<E>(self, value: &str) -> Result<Scalar, E> {
                Ok(Scalar(Some(value.to_owned())))
            }

            fn visit_u64<E>(self, value: u64) -> Result<Scalar, E> {
                Ok(Scalar(Some(value.to_string())))
            }

            fn visit_i64<E>(self, value: i64) -> Result<Scalar, E> {
                Ok(Scalar(Some(value.to_string())))
            }

            fn visit_f64<E>(self, value: f64) -> Result<Scalar, E> {
                Ok(Scalar(Some(value.to_string())))
            }

            fn visit_bool<E>(self, value: bool) -> Result<Scalar, E> {
                Ok(Scalar(Some(value.to_string())))
            }

            fn visit_unit<E>(self) -> Result<Scalar, E> {
                Ok(Scalar(None))
            }
        }

        deserializer.deserialize_any(AnyScalar)
    }
}

/// Deserializes a number, with or without quotes. Returns `None` if the field is not a number.
pub(crate) fn number<'de, D: Deserializer<'de>, T: FromStr>(deserializer: D) -> Result<Option<T>, D::Error> {
    let Scalar(text) = Scalar::deserialize(deserializer)?;
    Ok(text.and_then(|text| text.trim().parse().ok()))
}

/// Deserializes a number, with or without quotes.
pub(crate) fn required_number<'de, D: Deserializer<'de>, T: FromStr>(deserializer: D) -> Result<T, D::Error> {
    number(deserializer)?.ok_or_else(|| D::Error::custom("expected a number"))
}

/// Returns the value of a counter. ldmsd prints most of them as 32-bit signed numbers, which turn negative after 2³¹ steps.
pub(super) fn unsigned(printed: i64) -> u64 {
    i32::try_from(printed).map_or(printed.cast_unsigned(), |short| short.cast_unsigned().into())
}

/// Deserializes a counter ([`unsigned`]).
pub(super) fn counter<'de, D: Deserializer<'de>, T: TryFrom<u64>>(deserializer: D) -> Result<T, D::Error> {
    unsigned(i64::deserialize(deserializer)?).try_into().map_err(|_| D::Error::custom("the counter is too large"))
}

/// Deserializes an optional string. ldmsd writes an unset value as an empty string, `-` or `(null)`.
pub(crate) fn optional_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    let Scalar(text) = Scalar::deserialize(deserializer)?;
    Ok(text.filter(|text| !matches!(text.as_str(), "" | "-" | "(null)")))
}

/// Deserializes `true` or `false`, with or without quotes.
pub(crate) fn flag<'de, D: Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
    one_of(deserializer, &[("true", true), ("false", false)])
}

/// Deserializes a state, and returns whether it is `RUNNING`.
pub(crate) fn is_running<'de, D: Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
    one_of(deserializer, &[("running", true), ("stopped", false), ("stopping", false)])
}

/// Deserializes one of several words, in any case, and returns its meaning.
pub(crate) fn one_of<'de, D: Deserializer<'de>, T: Copy>(deserializer: D, words: &[(&str, T)]) -> Result<T, D::Error> {
    let text = Scalar::deserialize(deserializer)?.0.unwrap_or_default();
    let found = words.iter().find(|(word, _)| text.eq_ignore_ascii_case(word));
    found.map(|(_, meaning)| *meaning).ok_or_else(|| D::Error::custom(format!("unknown word `{text}`")))
}
