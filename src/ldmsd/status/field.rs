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
pub(in crate::ldmsd) fn number<'de, D: Deserializer<'de>, T: FromStr>(deserializer: D) -> Result<Option<T>, D::Error> {
    let Scalar(text) = Scalar::deserialize(deserializer)?;
    Ok(text.and_then(|text| text.trim().parse().ok()))
}

/// Deserializes a number, with or without quotes. Returns zero if the field is not a number.
pub(in crate::ldmsd) fn number_or_zero<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: FromStr + Default,
{
    number(deserializer).map(Option::unwrap_or_default)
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
pub(in crate::ldmsd) fn optional_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    let Scalar(text) = Scalar::deserialize(deserializer)?;
    Ok(text.filter(|text| !matches!(text.as_str(), "" | "-" | "(null)")))
}

/// Deserializes `true` or `false`, with or without quotes.
pub(in crate::ldmsd) fn flag<'de, D: Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
    let Scalar(text) = Scalar::deserialize(deserializer)?;
    Ok(text.is_some_and(|text| text.eq_ignore_ascii_case("true")))
}

/// Deserializes a state, and returns whether it is `RUNNING`. Some replies use lowercase.
pub(in crate::ldmsd) fn is_running<'de, D: Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
    let Scalar(text) = Scalar::deserialize(deserializer)?;
    Ok(text.is_some_and(|text| text.eq_ignore_ascii_case("running")))
}
