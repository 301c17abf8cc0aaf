//! Parses intervals and offsets: `1.0s`, `0ms`, `1.5S`, `20s`, a bare number of microseconds, or `${VAR}`.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use super::HasVariable;
use super::ParseError;

/// An interval or offset as an operator wrote it, with its value where it has one.
///
/// ldmsd itself understands the notation and expands `${VAR}` from its own environment, so a value with a variable
/// passes through as text and has no number of microseconds here.
///
/// Two intervals are equal when their values are: `1.0s` and `1000000` are the same interval.
#[derive(Debug, Clone)]
pub struct Interval {
    text: Arc<str>,
    us: Option<i64>,
}

impl Interval {
    /// Parses an interval or offset: a decimal number, then a unit (`us`, `ms`, `s`, `m`, `h`, `d` in either case, or a
    /// word that begins with `micro` or `milli`). The default unit is microseconds. An offset may be negative.
    ///
    /// # Errors
    ///
    /// Returns a [`ParseError`] for any other text. A text that contains `${VAR}` is accepted unchecked, because the
    /// daemon expands it.
    pub fn parse(text: &str) -> Result<Interval, ParseError> {
        let text = text.trim();
        let us = if text.has_variable() { None } else { Some(parse_us(text)?) };
        Ok(Interval { text: text.into(), us })
    }

    pub fn from_us(us: i64) -> Interval {
        Interval { text: us.to_string().into(), us: Some(us) }
    }

    /// Returns the value in microseconds, or `None` for a text with `${VAR}`, which only the daemon can expand.
    pub fn us(&self) -> Option<i64> {
        self.us
    }

    /// Returns the value, or `None` if it is negative or contains a variable.
    pub fn duration(&self) -> Option<Duration> {
        u64::try_from(self.us?).ok().map(Duration::from_micros)
    }

    pub fn as_written(&self) -> &str {
        &self.text
    }

    /// Returns the text as written, except that a bare number is converted to the largest of `s`, `ms` and `us` that
    /// needs no fraction.
    pub(crate) fn in_units(&self) -> String {
        let Some(us) = self.us.filter(|us| us.to_string() == *self.text) else { return self.text.to_string() };
        match us {
            0 => "0s".to_owned(),
            us if us % 1_000_000 == 0 => format!("{}s", us / 1_000_000),
            us if us % 1_000 == 0 => format!("{}ms", us / 1_000),
            us => format!("{us}us"),
        }
    }
}

/// Formats the interval as it is sent to ldmsd: the number of microseconds, or the text with its variable.
impl fmt::Display for Interval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.us {
            Some(us) => write!(f, "{us}"),
            None => f.write_str(&self.text),
        }
    }
}

impl PartialEq for Interval {
    fn eq(&self, other: &Interval) -> bool {
        self.us == other.us && (self.us.is_some() || self.text == other.text)
    }
}

impl Eq for Interval {}

fn parse_us(text: &str) -> Result<i64, ParseError> {
    let error = |text: &str, problem: &str| {
        let help = "write a number with a unit (us, ms, s, m, h, d), such as `1.5s` or `100ms`; a number \
                    without a unit is in microseconds";
        ParseError::at(0, format!("`{text}` {problem}"), help)
    };
    let (negative, unsigned) = match text.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, text.trim_prefix('+')),
    };
    let end = unsigned.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(unsigned.len());
    let (number, unit) = unsigned.split_at(end);
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if (whole.is_empty() && fraction.is_empty()) || fraction.contains('.') {
        return Err(error(text, "is not a duration"));
    }
    let unit_us = unit_us(unit.trim()).ok_or_else(|| error(unit.trim(), "is not a unit of time"))?;

    // Integer arithmetic makes 0.1s exactly 100,000 us. The limit is an `i64` of microseconds, about 290,000 years.
    let too_long = || error(text, "is too long");
    let too_fine = || error(text, "is not a whole number of microseconds");
    let fraction = fraction.trim_end_matches('0');
    let digits: i128 = format!("0{whole}{fraction}").parse().map_err(|_| too_long())?;
    let scale = u32::try_from(fraction.len()).ok().and_then(|exponent| 10_i128.checked_pow(exponent));
    let scaled = digits.checked_mul(unit_us.into()).ok_or_else(too_long)?;
    let scale = scale.ok_or_else(too_fine)?;
    if scaled % scale != 0 {
        return Err(too_fine());
    }
    let us = i64::try_from(scaled / scale).map_err(|_| too_long())?;
    Ok(if negative { -us } else { us })
}

fn unit_us(unit: &str) -> Option<i64> {
    let unit = unit.to_ascii_lowercase();
    match unit.as_str() {
        "" | "us" => Some(1),
        "ms" => Some(1_000),
        "s" => Some(1_000_000),
        "m" => Some(60_000_000),
        "h" => Some(3_600_000_000),
        "d" => Some(86_400_000_000),
        word if word.starts_with("micro") => Some(1),
        word if word.starts_with("milli") => Some(1_000),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn reads_every_unit_and_a_bare_number_as_microseconds() {
        for (text, us) in [
            ("1.0s", 1_000_000),
            ("0ms", 0),
            ("1.5S", 1_500_000),
            ("250us", 250),
            ("1m", 60_000_000),
            ("2H", 7_200_000_000),
            ("1d", 86_400_000_000),
            ("3 microseconds", 3),
            ("3 MilliSeconds", 3_000),
            (".1s", 100_000),
            ("-100ms", -100_000),
            ("1000000", 1_000_000),
            ("2.0", 2),
        ] {
            assert_eq!(Interval::parse(text).unwrap().us(), Some(us), "{text}");
        }
    }

    #[test]
    fn bare_number_is_shown_with_a_unit() {
        for (text, shown) in [("1000000", "1s"), ("90000000", "90s"), ("1500000", "1500ms"), ("7", "7us"), ("0", "0s")]
        {
            assert_eq!(Interval::parse(text).unwrap().in_units(), shown);
        }
        assert_eq!(Interval::parse("1.0s").unwrap().in_units(), "1.0s");
    }

    #[test]
    fn variable_is_not_expanded() {
        let interval = Interval::parse("${SAMPLE_INTERVAL}s").unwrap();
        assert_eq!(interval.us(), None);
        assert_eq!(interval.to_string(), "${SAMPLE_INTERVAL}s");
    }

    #[test]
    fn equal_times_are_equal_however_written() {
        assert_eq!(Interval::parse("1.0s"), Interval::parse("1000000"));
        assert_ne!(Interval::parse("1.0s"), Interval::parse("1ms"));
        assert_eq!(Interval::parse("1.0s").unwrap().as_written(), "1.0s");
        assert_eq!(Interval::parse("1.0s").unwrap().to_string(), "1000000");
    }

    proptest! {
        #[test]
        fn display_and_parse_round_trip(us in any::<i64>().prop_filter("has an opposite", |us| *us != i64::MIN)) {
            let interval = Interval::from_us(us);
            prop_assert_eq!(Interval::parse(&interval.to_string()).unwrap(), interval);
        }
    }
}
