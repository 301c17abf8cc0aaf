//! Parses the weight of an aggregator, which is its load relative to an even share: `2`, `0.5`, `150%`.

use std::fmt;

use super::ParseError;

/// The maximum weight. The limit also keeps sums of many weights small.
const MAX_PERCENT: u32 = 10_000;

/// An aggregator's load as a multiple of the normal load, stored in percent. The default is 100%.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RelativeWeight {
    percent: u32,
}

impl Default for RelativeWeight {
    fn default() -> RelativeWeight {
        RelativeWeight { percent: 100 }
    }
}

/// Formats the weight as a multiple: `2`, `0.5`.
impl fmt::Display for RelativeWeight {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", f64::from(self.percent) / 100.0)
    }
}

impl RelativeWeight {
    /// Parses a multiple or a percentage of an aggregator's normal load.
    ///
    /// # Errors
    ///
    /// Returns a [`ParseError`] if the text is not a number or is out of range.
    pub fn parse(text: &str) -> Result<RelativeWeight, ParseError> {
        let trimmed = text.trim();
        let (number, unit) = match trimmed.strip_suffix('%') {
            Some(number) => (number.trim_end(), 1.0),
            None => (trimmed, 100.0),
        };
        let percent = number.parse::<f64>().ok().map(|number| (number * unit).round());
        let percent = percent.filter(|percent| (1.0..=f64::from(MAX_PERCENT)).contains(percent));
        // The cast is exact, because the value is rounded and in range.
        percent.map(|percent| RelativeWeight { percent: percent as u32 }).ok_or_else(|| {
            let help = "write 1 for the normal load, 2 for twice the load, or 0.5 or 50% for half";
            ParseError::at(0, format!("`{trimmed}` is not a number from 0.01 to 100"), help)
        })
    }

    /// Returns the weight in percent of an aggregator's normal load.
    pub(crate) fn percent(self) -> u32 {
        self.percent
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn multiples_and_percentages_are_equivalent() {
        for (text, percent) in [("1", 100), ("2", 200), ("0.5", 50), ("50%", 50), ("150 %", 150), ("1.25", 125)] {
            assert_eq!(RelativeWeight::parse(text).map(RelativeWeight::percent), Ok(percent), "{text}");
        }
    }

    #[test]
    fn invalid_weights_are_rejected() {
        for text in ["", "%", "0", "0.001", "-1", "101", "1e9", "inf", "NaN", "half", "1,5", "1/2"] {
            assert!(RelativeWeight::parse(text).is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn display_and_parse_round_trip(percent in 1..=MAX_PERCENT) {
            prop_assert_eq!(RelativeWeight::parse(&RelativeWeight { percent }.to_string()), Ok(RelativeWeight { percent }));
        }
    }
}
