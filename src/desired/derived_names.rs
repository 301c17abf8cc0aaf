//! Names the storage policies that maestro derives from a configured one, each for one list of metrics.
//!
//! The policy `NAME-DIGEST` writes to the container `CONTAINER-DIGEST`. The name alone identifies such a policy, so
//! every instance recognizes it without a record.

use std::fmt;

use crate::ldmsd::Observation;
use crate::ldmsd::observation::ObservedPolicy;
use crate::util::Name;

/// As many as in the names that an `as_is` decomposition gives its schemas.
const DIGEST_DIGITS: usize = 7;
/// Precedes the name of a derived policy in that of the temporary one which opens its container.
pub(crate) const OPENER_PREFIX: &str = "maestro-open-";
const PACKED: &str = "-arrays";

/// What is appended to the names of a configured policy and of its container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Suffix {
    /// The first [`DIGEST_DIGITS`] hexadecimal digits of the digest.
    digits: u64,
    /// Each array takes one column, whatever its length.
    pub(crate) is_packed: bool,
}

impl Suffix {
    pub(crate) fn new(digest: u64, is_packed: bool) -> Suffix {
        Suffix { digits: digest >> (64 - 4 * DIGEST_DIGITS), is_packed }
    }

    pub(crate) fn is_for(self, digest: u64) -> bool {
        self == Suffix::new(digest, self.is_packed)
    }

    pub(crate) fn append_to(self, configured: &str) -> Name {
        format!("{configured}{self}").into()
    }

    /// Splits a name that has the form of a derived one. The caller must check that the file has no policy of that name.
    pub(crate) fn split(name: &str) -> Option<(&str, Suffix)> {
        let rest = name.trim_suffix(PACKED);
        let (configured, digits) = rest.rsplit_once('-')?;
        let suffix = Suffix { digits: u64::from_str_radix(digits, 16).ok()?, is_packed: rest.len() < name.len() };
        (digits.len() == DIGEST_DIGITS && suffix.to_string() == name[configured.len()..])
            .then_some((configured, suffix))
    }
}

impl fmt::Display for Suffix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "-{:0DIGEST_DIGITS$x}{}", self.digits, if self.is_packed { PACKED } else { "" })
    }
}

/// Returns the policies of a daemon whose names are derived from `configured`.
pub(crate) fn derived_from<'o>(
    configured: &'o Name,
    observed: &'o Observation,
) -> impl Iterator<Item = (Suffix, &'o ObservedPolicy)> {
    let following = observed.policies.range::<Name, _>(configured..).map(|(_, found)| found);
    following.take_while(|found| found.name.starts_with(configured.as_str())).filter_map(move |found| {
        let (stem, suffix) = Suffix::split(&found.name)?;
        (stem == configured.as_str()).then_some((suffix, found))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_derived_names_are_split() {
        for is_packed in [false, true] {
            let suffix = Suffix::new(0x0980_d42f_0000_0001, is_packed);
            assert_eq!(Suffix::split(&format!("my-mem{suffix}")), Some(("my-mem", suffix)));
        }
        for name in ["mem", "mem-1", "mem-arrays", "mem-0980D42", "mem-+980d42", "mem-0980d42f"] {
            assert_eq!(Suffix::split(name), None, "{name}");
        }
    }
}
