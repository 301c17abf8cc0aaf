//! Distributes the values of a hostlist over several daemons: `[1-4]` gives each of four daemons its own number.

use super::hostlist::Hostlist;

/// The result of distributing a text over several daemons.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Spread {
    /// Every daemon gets the text itself.
    Same,
    /// One value for each daemon, in the order of the daemons.
    Each(Vec<String>),
    /// The hostlist has this number of values, which does not divide the number of daemons.
    Uneven(usize),
}

/// Distributes a text over a number of daemons. Only a hostlist with brackets is distributed. If it has fewer values
/// than there are daemons, each value applies to a block of daemons, as with hosts and ports.
pub(crate) fn spread(text: &str, daemons: usize) -> Spread {
    match list_in(text).map(|list| (list.count(), list)) {
        None => Spread::Same,
        Some((count, _)) if count == 0 || !daemons.is_multiple_of(count) => Spread::Uneven(count),
        Some((count, list)) => Spread::Each(stretch(&list.expand(), daemons / count)),
    }
}

/// Returns the length of the longest value that [`spread`] gives a daemon.
pub(crate) fn longest_value(text: &str) -> usize {
    list_in(text).map_or(text.len(), |list| list.longest_name())
}

fn list_in(text: &str) -> Option<Hostlist<'_>> {
    if text.contains('[') { Hostlist::parse(text).ok() } else { None }
}

/// Repeats each item `block` times.
pub(crate) fn stretch<T: Clone>(items: &[T], block: usize) -> Vec<T> {
    items.iter().flat_map(|item| std::iter::repeat_n(item.clone(), block)).collect()
}

/// Returns a value without its digits, which is equal for all values of a numbered series. A value that a hostlist
/// cannot hold is returned unchanged.
pub(crate) fn series(value: &str) -> String {
    let is_word = !value.contains(|c: char| c.is_whitespace() || "[],".contains(c));
    if is_word { value.replace(|c: char| c.is_ascii_digit(), "") } else { value.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_range_is_spread() {
        let each = |values: &[&str]| Spread::Each(values.iter().map(ToString::to_string).collect());
        assert_eq!(spread("[1-4]", 4), each(&["1", "2", "3", "4"]));
        assert_eq!(spread("rack-[1-2]", 4), each(&["rack-1", "rack-1", "rack-2", "rack-2"]));
        assert_eq!(spread("[7]", 2), each(&["7", "7"]));
        assert_eq!(spread("[1-3]", 4), Spread::Uneven(3));
        for text in ["", "4", "a,b", "${HOSTNAME}", "[a-z]", "x [1-2]", "[1-2"] {
            assert_eq!(spread(text, 2), Spread::Same, "{text}");
        }
    }
}
