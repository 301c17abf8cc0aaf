//! Expands `${NAME}` variables in configuration commands.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex::{Captures, Regex};

use crate::import::limits::{Limit, MAX_EXPANSION_BYTES};
use crate::util::regex::expression;

/// The maximum depth of variables that refer to other variables.
const MAX_REFERENCE_DEPTH: usize = 8;

static VARIABLE: LazyLock<Regex> = LazyLock::new(|| expression(r"\$\{([^}]*)\}"));

/// How many bytes `${NAME}` variables may add for each byte of the imported commands.
const EXPANSION_FACTOR: usize = 16;

/// Expands variables within a budget that all daemons share. Input refills the budget, so a large site is not refused.
#[derive(Debug, Default)]
pub(crate) struct VariableExpander {
    used_bytes: usize,
}

impl VariableExpander {
    pub(super) fn credit_input(&mut self, words: &[String]) {
        let bytes: usize = words.iter().map(String::len).sum();
        self.used_bytes = self.used_bytes.saturating_sub(EXPANSION_FACTOR * bytes);
    }

    /// Substitutes the known variables. Unknown variables are kept, because the daemon's environment may define them.
    pub(super) fn expand(&mut self, text: &str, known: &BTreeMap<String, String>) -> Result<String, Limit> {
        let mut text = text.to_owned();
        for _ in 0..MAX_REFERENCE_DEPTH {
            let added: usize =
                variable_names(&text).filter_map(|name| known.get(name)).map(|value| value.len().max(1)).sum();
            if added == 0 {
                break;
            }
            self.used_bytes += added;
            if self.used_bytes > MAX_EXPANSION_BYTES {
                return Err(Limit::Variables);
            }
            let value = |found: &Captures<'_>| known.get(&found[1]).map_or(&found[0], |value| value).to_owned();
            text = VARIABLE.replace_all(&text, value).into_owned();
        }
        Ok(text)
    }
}

/// Returns the names of the variables that a text refers to.
pub(super) fn variable_names(text: &str) -> impl Iterator<Item = &str> {
    VARIABLE.find_iter(text).map(|found| &text[found.start() + 2..found.end() - 1])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_may_refer_to_others_and_unknown_ones_stay() {
        let variables = [("A", "1"), ("B", "${A}0"), ("C", "${C}")].map(|(name, value)| (name.into(), value.into()));
        let variables = variables.into();
        let expand = |text, variables| VariableExpander::default().expand(text, variables).unwrap();
        assert_eq!(expand("x=${B}${A} ${HOSTNAME}/m ${", &variables), "x=101 ${HOSTNAME}/m ${");
        assert_eq!(expand("${C}", &variables), "${C}");
    }
}
