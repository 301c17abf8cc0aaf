//! Writes and reads the expressions that only list names.

use super::{METACHARACTERS, escape};

/// Returns one anchored expression that matches exactly `names`.
pub(crate) fn alternation<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    anchored(&names.into_iter().map(escape).collect::<Vec<_>>())
}

pub(crate) fn anchored(expressions: &[String]) -> String {
    match expressions {
        [single] => format!("^{single}$"),
        several => format!("^({})$", several.join("|")),
    }
}

/// Returns all names that an expression matches, if it only lists them.
pub(super) fn listed_names(expression: &str) -> Option<Vec<String>> {
    let names = names_in(expression);
    (!names.is_empty() && alternation(names.iter().map(String::as_str)) == expression).then_some(names)
}

/// Returns the names that an expression from [`alternation`] matches, or no names for any other expression.
pub(crate) fn names_in(expression: &str) -> Vec<String> {
    let Some(inner) = expression.strip_circumfix('^', '$') else { return Vec::new() };
    let inner = inner.strip_circumfix('(', ')').unwrap_or(inner);
    let mut names = vec![String::new()];
    let mut characters = inner.chars();
    while let Some(character) = characters.next() {
        let literal = match character {
            '|' => {
                names.push(String::new());
                continue;
            }
            '\\' => characters.next(),
            special if METACHARACTERS.contains(special) => return Vec::new(),
            other => Some(other),
        };
        if let Some(name) = names.last_mut() {
            name.extend(literal);
        }
    }
    names.retain(|name| !name.is_empty());
    names
}
