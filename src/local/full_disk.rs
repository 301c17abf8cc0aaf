//! Decides what is wrong with a disk that aggregators store on, from one look at it after the other. No ldmsd tells: all
//! its counters go on while the rows are lost.

use std::collections::VecDeque;
use std::path::Path;
use std::time::Duration;

use crate::facts::Condition;
use crate::facts::catalog::host::{DiskFull, DiskNearlyFull, DiskReadOnly, DiskUnresponsive, StorePathMissing};
use crate::notation::NameSet;

/// The disk is expected to take as much in the coming time as it has taken in the last.
const HORIZON: Duration = Duration::from_hours(12);
/// How often the room is remembered for that.
const MARK_PAUSE: Duration = Duration::from_mins(10);
/// How many looks in a row have to see room before a full disk is no longer full. Whoever deletes a small file makes
/// room for a moment.
const LOOKS_WITH_ROOM: u32 = 3;

/// The size of the directory of a store, and the room on its disk, at one look.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Seen {
    /// The directory is not there, or not for maestro.
    Nothing,
    /// The directory does not exist, and its store does not create it.
    Missing,
    /// The look does not return.
    NoAnswer,
    ReadOnly,
    Room {
        /// In bytes, for the user who stores.
        left: u64,
        /// The size of the stored files in bytes. It matters only where no room is left; `None` if it is not known.
        stored: Option<u64>,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trouble {
    Full,
    NearlyFull,
    ReadOnly,
    Missing,
    Hangs,
}

/// The last looks at a disk.
#[derive(Debug, Default)]
pub(super) struct Disk {
    trouble: Option<Trouble>,
    last: Option<Seen>,
    looks_with_room: u32,
    /// The room at times within the horizon, the oldest first.
    marks: VecDeque<(Duration, u64)>,
}

impl Disk {
    /// Takes in what a look has shown at a time of the monotonic clock. Returns what is wrong with the disk.
    pub(super) fn look(&mut self, at: Duration, seen: Seen) -> Option<Trouble> {
        let before = self.last.replace(seen);
        self.trouble = match seen {
            Seen::Nothing => None,
            Seen::Missing => Some(Trouble::Missing),
            Seen::NoAnswer => Some(Trouble::Hangs),
            Seen::ReadOnly => Some(Trouble::ReadOnly),
            Seen::Room { left: 0, .. } => {
                self.looks_with_room = 0;
                match self.trouble {
                    // As long as the files grow, somebody makes room.
                    _ if before == Some(seen) => Some(Trouble::Full),
                    Some(Trouble::Full | Trouble::NearlyFull) => self.trouble,
                    _ => None,
                }
            }
            Seen::Room { left, .. } => {
                self.looks_with_room += 1;
                let is_short = self.is_short(at, left);
                match self.trouble {
                    Some(Trouble::Full) if self.looks_with_room < LOOKS_WITH_ROOM => self.trouble,
                    _ => is_short.then_some(Trouble::NearlyFull),
                }
            }
        };
        self.trouble
    }

    /// Whether less is left than the disk has taken within the horizon, or since the first look if that was later. So a
    /// disk that fills evenly is told in time however short it is watched.
    fn is_short(&mut self, at: Duration, left: u64) -> bool {
        while self.marks.front().is_some_and(|(then, _)| at.saturating_sub(*then) > HORIZON) {
            self.marks.pop_front();
        }
        if self.marks.back().is_none_or(|(then, _)| at.saturating_sub(*then) >= MARK_PAUSE) {
            self.marks.push_back((at, left));
        }
        let most = self.marks.iter().map(|(_, left)| *left).max().unwrap_or(left);
        let taken = most.saturating_sub(left);
        // A pace that varies a little does not begin and end it again and again.
        let needed = if self.trouble == Some(Trouble::NearlyFull) { taken.saturating_mul(2) } else { taken };
        needed > left
    }
}

impl Trouble {
    /// Returns the condition for the disk on which `aggregators` store below `path`. `may_lock` says that a
    /// crash can leave a container there locked.
    pub(super) fn condition(self, aggregators: &NameSet, path: &Path, may_lock: bool) -> Condition {
        let aggregators = aggregators.clone();
        let path = path.to_owned();
        match self {
            Trouble::Full => DiskFull { aggregators, path, may_lock }.into(),
            Trouble::NearlyFull => DiskNearlyFull { aggregators, path }.into(),
            Trouble::ReadOnly => DiskReadOnly { aggregators, path }.into(),
            Trouble::Missing => StorePathMissing { aggregators, path }.into(),
            Trouble::Hangs => DiskUnresponsive { aggregators, path }.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::Tone;
    use crate::notation::Name;

    const GB: u64 = 1_000_000_000;

    fn room(left: u64) -> Seen {
        Seen::Room { left, stored: None }
    }

    fn full(stored: u64) -> Seen {
        Seen::Room { left: 0, stored: Some(stored) }
    }

    /// The trouble after each of these looks, an hour apart.
    fn hourly(looks: impl IntoIterator<Item = Seen>) -> Vec<Option<Trouble>> {
        let mut disk = Disk::default();
        (0..).zip(looks).map(|(hour, seen)| disk.look(Duration::from_hours(hour), seen)).collect()
    }

    #[test]
    fn a_disk_is_full_when_nothing_is_left_and_the_files_stand_still() {
        use Trouble::Full;
        assert_eq!(hourly([full(1), full(2), full(3)]), [None; 3], "somebody makes room all the time");
        assert_eq!(hourly([full(7), full(7)]), [None, Some(Full)]);
        assert_eq!(hourly([room(0), room(0)]), [None, Some(Full)], "the files may be hidden from maestro");
    }

    #[test]
    fn a_store_that_is_seldom_written_is_no_trouble() {
        assert_eq!(hourly([room(5 * GB); 30]), [None; 30]);
    }

    #[test]
    fn a_full_disk_is_full_until_there_is_room_for_good() {
        let looks = [full(7), full(7), room(4_096), full(7), room(GB), room(GB), room(GB)];
        let full = Some(Trouble::Full);
        assert_eq!(hourly(looks), [None, full, full, full, full, full, None]);
    }

    #[test]
    fn a_disk_that_fills_evenly_is_told_hours_before_it_is_full() {
        let told = |at_first: u64| {
            let troubles = hourly((0..=at_first).map(|hour| room((at_first - hour) * GB)));
            troubles.iter().position(Option::is_some).map(|hour| at_first - hour as u64)
        };
        // 100 GB for 100 hours, and 10 GB for 10 hours.
        assert_eq!([told(100), told(10)], [Some(11), Some(4)]);
    }

    #[test]
    fn a_pace_that_varies_does_not_end_it_but_room_does() {
        let looks = [10, 4, 5, 4, 5, 6, 4, 9].map(|left| room(left * GB));
        let told: Vec<bool> = hourly(looks).iter().map(Option::is_some).collect();
        assert_eq!(told, [false, true, true, true, true, true, true, false]);
    }

    #[test]
    fn what_rows_are_lost_of_is_an_alarm() {
        let daemons: NameSet = ["top-1", "top-2"].into_iter().map(Name::from).collect();
        let fact = |trouble: Trouble| trouble.condition(&daemons, Path::new("/data/csv"), false);
        let key = "found the disk of top-[1-2] is full, /data/csv has no room left";
        assert_eq!((fact(Trouble::Full).tone, &*fact(Trouble::Full).key), (Tone::Alarm, key));
        assert_eq!(fact(Trouble::ReadOnly).tone, Tone::Alarm);
        assert_eq!([fact(Trouble::NearlyFull).tone, fact(Trouble::Hangs).tone], [Tone::Warning; 2]);
    }
}
