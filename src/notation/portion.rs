//! Portions: how much somebody gets compared with an even share: `2`, `0.5`, `150%`.

use std::fmt;

use super::Mistake;

/// The largest portion. It also keeps sums of many portions small.
const MOST_PERCENT: u32 = 10_000;

/// A multiple of an even share, in percent. One hundred is an even share, and the default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Portion {
    percent: u32,
}

impl Default for Portion {
    fn default() -> Portion {
        Portion { percent: 100 }
    }
}

/// Printed as a multiple: `2`, `0.5`.
impl fmt::Display for Portion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", f64::from(self.percent) / 100.0)
    }
}

impl Portion {
    /// Reads a multiple of an even share, or percents of it.
    ///
    /// # Errors
    ///
    /// A [`Mistake`] where the text is neither, or out of range.
    pub fn parse(text: &str) -> Result<Portion, Mistake> {
        let trimmed = text.trim();
        let (number, unit) = match trimmed.strip_suffix('%') {
            Some(number) => (number.trim_end(), 1.0),
            None => (trimmed, 100.0),
        };
        let percent = number.parse::<f64>().ok().map(|number| (number * unit).round());
        let percent = percent.filter(|percent| (1.0..=f64::from(MOST_PERCENT)).contains(percent));
        // It is a whole number within the bounds.
        percent.map(|percent| Portion { percent: percent as u32 }).ok_or_else(|| {
            let help = "write 1 for the normal load, 2 for twice the load, or 0.5 or 50% for half";
            Mistake::at(0, format!("`{trimmed}` is not a number from 0.01 to 100"), help)
        })
    }

    /// In percent of an even share.
    pub fn percent(self) -> u32 {
        self.percent
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_multiple_and_percents_mean_the_same() {
        for (text, percent) in [("1", 100), ("2", 200), ("0.5", 50), ("50%", 50), ("150 %", 150), ("1.25", 125)] {
            assert_eq!(Portion::parse(text).map(Portion::percent), Ok(percent), "{text}");
        }
    }

    #[test]
    fn refuses_what_is_no_positive_number() {
        for text in ["", "%", "0", "0.001", "-1", "101", "1e9", "inf", "NaN", "half", "1,5", "1/2"] {
            assert!(Portion::parse(text).is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn what_is_printed_reads_as_the_same(percent in 1..=MOST_PERCENT) {
            prop_assert_eq!(Portion::parse(&Portion { percent }.to_string()), Ok(Portion { percent }));
        }
    }
}
