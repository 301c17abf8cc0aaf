//! Derives the `component_id` of a daemon whose environment has no `LDMS_COMPONENT_ID`.
//!
//! Stored rows keep these numbers, so the calculation must never change.

use sha2::{Digest, Sha256};

use super::{Cluster, Daemon, Plugin, Relations};

const COMPONENT_ID_VARIABLE: &str = "LDMS_COMPONENT_ID";
/// The `component_id` that maestro sends unless the configuration has one.
pub(crate) const DEFAULT_COMPONENT_ID: &str = "${LDMS_COMPONENT_ID}";

/// LDMS reads an ID with `atoi`.
const ID_LIMIT: u64 = 1 << 31;
/// The ID of a name with one number ends with that number, in five digits.
const BLOCK: u64 = 100_000;
/// Leaves room for numbers of six digits below [`ID_LIMIT`].
const BLOCKS: u64 = 21_000;

/// Returns the default ID of a daemon's name.
///
/// The digits are read as one number, and added to a digest of the rest. Names that differ only in their digits therefore
/// never share an ID, as long as that number has at most 31 bits.
fn id_of_name(name: &str) -> u64 {
    let digest = |text: &str| Sha256::digest(text).iter().take(4).fold(0, |sum, byte| sum << 8 | u64::from(*byte));
    let inner = name.trim_matches(|c: char| !c.is_ascii_digit());
    if let Ok(number @ ..1_000_000) = inner.parse::<u64>() {
        return (digest(&name.replace(inner, "#")) % BLOCKS + 1) * BLOCK + number;
    }
    let digits = name.chars().filter_map(|c| c.to_digit(10));
    let number = digits.fold(0, |number, digit| (10 * number + u64::from(digit)) % ID_LIMIT);
    (digest(&name.replace(|c: char| c.is_ascii_digit(), "#")) + number) % ID_LIMIT
}

/// Returns the `component_id` that maestro sends to a daemon of this name by default.
pub(crate) fn component_id_for(name: &str) -> String {
    format!("{DEFAULT_COMPONENT_ID}+{}", id_of_name(name))
}

impl Daemon {
    /// Returns the ID that applies if the variable is unset; `None` if the configuration sets the variable.
    pub(crate) fn default_component_id(&self) -> Option<u64> {
        self.environment.get(COMPONENT_ID_VARIABLE).is_none_or(String::is_empty).then(|| id_of_name(&self.name))
    }
}

impl Plugin {
    /// Returns whether the plugin gets its daemon's default ID. A site's own plugin might reject the form of the option.
    pub(crate) fn takes_default_component_id(&self) -> bool {
        self.library().is_standard() && self.option("component_id").is_none_or(|id| id == DEFAULT_COMPONENT_ID)
    }
}

impl Cluster {
    /// Returns the default ID of a daemon, if the metric sets of any plugin get it.
    pub(crate) fn default_component_id_in_use(&self, relations: &Relations, daemon: &Daemon) -> Option<u64> {
        let mut plugins = relations.plugins_of(self, &daemon.name);
        let is_used = plugins.any(|plugin| plugin.makes_sets() && plugin.takes_default_component_id());
        daemon.default_component_id().filter(|_| is_used)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::util::hostlist;

    #[test]
    fn ids_are_stable() {
        assert_eq!(
            ["sampler-3", "x1000c0s0b0n0", "login"].map(id_of_name),
            [773_700_003, 1_150_046_140, 1_116_217_653]
        );
    }

    #[test]
    fn large_sites_have_no_collision() {
        let cray =
            (0..12).map(|site| format!("x[{}-{}]c[0-7]s[0-7]b[0-1]n[0-3]", 1_000 + 700 * site, 1_059 + 700 * site));
        let others = [
            "x[1000-1049]c[0-7]s[0-7]b[0-1]n[0-3],x[3000-3029]c0s[1-36]b[1-4]n0",
            "nid[000001-030000],login[1-8],gpu[1-2000]",
            "r[1-100]n[1-300]",
            "10.[1-2].[0-59].[1-250]",
        ];
        for site in cray.chain(others.map(str::to_owned)) {
            let names = hostlist::expand(&site).unwrap();
            let ids: BTreeSet<u64> = names.iter().map(|name| id_of_name(name)).collect();
            assert_eq!(ids.len(), names.len(), "{site}");
            assert!(ids.iter().all(|id| i32::try_from(*id).is_ok()), "{site}");
        }
    }
}
