//! Compares what each story costs with its line in `tests/golden/worlds/pairs.txt`.
//!
//! One more command changes all later latencies, and some stories then take another course. A cost has therefore
//! changed only if it is beyond the tolerance with each of several latencies.

use std::collections::BTreeMap;
use std::fmt;

use maestro::simulation::testbed::golden;

const FILE: &str = "tests/golden/worlds/pairs.txt";
/// The first line of the file.
const HEADING: &str = "# story, lost rows, doubled rows, moves";
/// Other latencies change about seven of eight stories by no more than this. The replays allow for the rest.
const TOLERANCE: Cost = Cost { lost: 4, doubled: 2, moves: 2 };
/// The most plays of one story, each with other latencies.
const PLAYS: u64 = 5;

/// The sums over all metric sets and producers, from the first fault on, whether or not maestro could avoid them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Cost {
    pub(super) lost: u64,
    pub(super) doubled: u64,
    pub(super) moves: u64,
}

impl Cost {
    fn is_clearly_above(self, other: Cost) -> bool {
        self.lost > other.lost + TOLERANCE.lost
            || self.doubled > other.doubled + TOLERANCE.doubled
            || self.moves > other.moves + TOLERANCE.moves
    }

    /// Returns the value of each measure that has this rank among the plays. Rank 0 is the lowest.
    fn ranked(plays: &[Cost], rank: usize) -> Cost {
        let of = |measure: fn(&Cost) -> u64| *Vec::from_iter(plays.iter().map(measure)).select_nth_unstable(rank).1;
        Cost { lost: of(|cost| cost.lost), doubled: of(|cost| cost.doubled), moves: of(|cost| cost.moves) }
    }
}

impl fmt::Display for Cost {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} lost, {} doubled, {} moves", self.lost, self.doubled, self.moves)
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Change {
    New,
    /// One measure has risen, whatever the others have gained.
    Worse,
    /// A fall must be recorded too, because it would leave room for a later rise.
    Better,
}

/// Returns how a story has changed, with the median of its plays. `replay(n)` plays it with the nth other latencies.
pub(super) fn compare(
    recorded: Option<Cost>,
    first: Cost,
    replay: impl Fn(u64) -> Result<Cost, String>,
) -> Result<Option<(Change, Cost)>, String> {
    let mut plays = vec![first];
    loop {
        let change = match recorded {
            None => Change::New,
            Some(recorded) if Cost::ranked(&plays, 0).is_clearly_above(recorded) => Change::Worse,
            Some(recorded) if recorded.is_clearly_above(Cost::ranked(&plays, plays.len() - 1)) => Change::Better,
            Some(_) => return Ok(None),
        };
        if plays.len() as u64 == PLAYS {
            return Ok(Some((change, Cost::ranked(&plays, plays.len() / 2))));
        }
        plays.push(replay(plays.len() as u64)?);
    }
}

/// Returns the recorded costs, by the name of the story.
pub(super) fn read() -> BTreeMap<String, Cost> {
    let text = std::fs::read_to_string(format!("{}/{FILE}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let parse = |line: &str| {
        let [name, lost, doubled, moves] = Vec::from_iter(line.split_whitespace())[..] else {
            panic!("{FILE} has the invalid line `{line}`")
        };
        let [lost, doubled, moves] = [lost, doubled, moves].map(|number| number.parse().unwrap());
        (name.to_owned(), Cost { lost, doubled, moves })
    };
    text.lines().filter(|line| *line != HEADING).map(parse).collect()
}

/// Replaces the file. This needs `GOLDEN=write`.
pub(super) fn write(costs: &BTreeMap<String, Cost>) {
    let lines = costs.iter().map(|(name, Cost { lost, doubled, moves })| format!("{name} {lost} {doubled} {moves}\n"));
    golden::compare_file(FILE, &format!("{HEADING}\n{}", String::from_iter(lines)));
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORDED: Cost = Cost { lost: 40, doubled: 10, moves: 10 };

    fn change_of(plays: [Cost; PLAYS as usize]) -> Option<(Change, Cost)> {
        compare(Some(RECORDED), plays[0], |index| Ok(plays[index as usize])).unwrap()
    }

    fn losing(lost: u64) -> Cost {
        Cost { lost, ..RECORDED }
    }

    #[test]
    fn rise_with_all_latencies_is_a_change_and_one_with_some_is_not() {
        assert_eq!(change_of([80, 60, 90, 70, 75].map(losing)), Some((Change::Worse, losing(75))));
        assert_eq!(change_of([80, 60, 90, 70, 40 + TOLERANCE.lost].map(losing)), None);
        assert_eq!(change_of([80, 10, 80, 10, 80].map(losing)), None);
        assert_eq!(change_of([10; 5].map(losing)), Some((Change::Better, losing(10))));
    }

    #[test]
    fn gain_in_one_measure_hides_no_rise_of_another() {
        for cost in [Cost { lost: 0, doubled: 20, moves: 0 }, Cost { lost: 0, doubled: 0, moves: 20 }] {
            assert_eq!(change_of([cost; 5]), Some((Change::Worse, cost)));
        }
    }
}
