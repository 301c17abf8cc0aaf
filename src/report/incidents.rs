//! Selects the events that explain a period. An incident may have begun before it, and its loss is reported after it.

use std::ops::Range;

use super::LoggedEvent;
use super::catalog::condition_codes;

/// Returns the `selected` events of a period and of the incidents that overlap it. `all` also has the events of other
/// daemons, and both are in the order of time.
pub fn overlapping(selected: &[LoggedEvent], all: &[LoggedEvent], period_ms: &Range<u64>) -> Vec<LoggedEvent> {
    let overlaps = |from_ms, until_ms| from_ms < period_ms.end && until_ms >= period_ms.start;
    let lasting = condition_codes();
    let mut found = Vec::new();
    for event in selected {
        // An event of several daemons ends separately for each, and only the selected ones matter.
        let others = if event.daemons.len() > 1 { selected } else { all };
        let mut later = others.iter().filter(|other| other.at_ms > event.at_ms && have_same_subject(event, other));
        if event.is_warning && lasting.contains(&event.code) {
            let end = later.clone().find(|other| other.code == event.code);
            if overlaps(event.at_ms, end.map_or(u64::MAX, |end| end.at_ms)) {
                found.push(event);
                found.extend(end.filter(|end| end.is_resolved));
                found.extend(
                    later.find(|other| other.is_warning || other.is_loss_unknown).filter(|other| other.is_loss_unknown),
                );
            }
        }
        if period_ms.contains(&event.at_ms) || event.gap.as_ref().is_some_and(|gap| overlaps(gap.from_ms, gap.until_ms))
        {
            found.push(event);
        }
    }
    all.iter().filter(|event| found.contains(event)).cloned().collect()
}

fn have_same_subject(one: &LoggedEvent, other: &LoggedEvent) -> bool {
    if one.daemons.is_empty() || other.daemons.is_empty() {
        one.group == other.group
    } else {
        !one.daemons.is_disjoint(&other.daemons)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Gap;
    use crate::report::catalog::daemons::AggregatorDown;
    use crate::util::{Name, NameSet};

    #[test]
    fn outage_explains_each_period_that_it_overlaps_and_no_other() {
        let daemons = NameSet::from_iter([Name::from("top")]);
        let at = |at_ms| LoggedEvent {
            at_ms,
            code: AggregatorDown::CODE,
            daemons: daemons.clone(),
            ..LoggedEvent::default()
        };
        let gap = Gap { samples: 9, from_ms: 10, until_ms: 51, samplers: NameSet::default() };
        let events = [
            LoggedEvent { is_warning: true, ..at(10) },
            LoggedEvent { is_resolved: true, ..at(50) },
            LoggedEvent { gap: Some(Box::new(gap)), ..at(52) },
            LoggedEvent { is_warning: true, ..at(90) },
        ];
        let times = |period| overlapping(&events, &events, &period).iter().map(|event| event.at_ms).collect::<Vec<_>>();
        assert_eq!([0..9, 20..30, 60..70, 95..99].map(times), [vec![], vec![10, 50, 52], vec![], vec![90]]);
    }
}
