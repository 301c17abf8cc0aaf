//! Parses the durations and points in time of the command line. A time without a zone is in UTC, like all output.

use std::sync::LazyLock;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use itertools::Itertools;
use jiff::civil::DateTime;
use jiff::fmt::temporal::Pieces;
use jiff::tz::Offset;
use jiff::{Timestamp, ToSpan};
use regex::Regex;

use crate::util::regex::expression;
use crate::util::words::MAX_RFC3339_TIME_MS;

/// Slurm's time limits: `D-HH`, `D-HH:MM`, `D-HH:MM:SS` and `HH:MM:SS`.
static SLURM_DURATION: LazyLock<Regex> = LazyLock::new(|| {
    expression(r"^(?:([0-9]+)-([0-9]{1,2})(?::([0-5][0-9])(?::([0-5][0-9]))?)?|([0-9]+):([0-5][0-9]):([0-5][0-9]))$")
});

/// A number with the unit `M`, which means minutes in the cluster YAML and months in many other tools.
static CAPITAL_M: LazyLock<Regex> = LazyLock::new(|| expression(r"[0-9.]\s*M(?:[^A-Za-z]|$)"));

/// A number with its unit, or whatever else the text holds. An empty text is one empty term.
static TERM: LazyLock<Regex> = LazyLock::new(|| expression(r"\P{L}*\p{L}+|\P{L}+|^$"));

static TWO_NUMBERS: LazyLock<Regex> = LazyLock::new(|| expression(r"^[0-9]+:[0-9]+$"));

/// Slurm would read this as a number of days and hours.
static YEAR_AND_NUMBER: LazyLock<Regex> = LazyLock::new(|| expression(r"^[0-9]{4}-[0-9]{1,2}$"));

/// The forms that jiff does not parse: a month, an offset directly after a day, an hour with one digit, and a space
/// before the zone. Without a space, `-08:00` after a day may be a time.
static MONTH: LazyLock<Regex> = LazyLock::new(|| expression(r"^([0-9]{4}-[0-9]{2})( |$)"));
static DAY_WITH_OFFSET: LazyLock<Regex> = LazyLock::new(|| expression(r"^([0-9]{4}-[0-9]{2}-[0-9]{2})(?: ?(\+)| (-))"));
static SHORT_HOUR: LazyLock<Regex> = LazyLock::new(|| expression(r"[ T]([0-9]):"));
static ZONE: LazyLock<Regex> = LazyLock::new(|| expression(r"\s*(?:(?:Z|UTC|GMT)$|([+-]))"));

/// The reason why a time on the command line is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TimeError {
    #[error("expected a duration with a unit, such as `30m`, `2h` or `7d`, or in Slurm's format, such as `7-00:00:00`")]
    NotADuration,
    #[error(
        "expected a duration, such as `10m` or `2d`, or a time, such as `yesterday`, `08:30` or `2026-12-24 08:30`"
    )]
    NotATime,
    #[error("`M` can mean minutes or months. Use `m` or `months`")]
    AmbiguousUnit,
    #[error("two numbers can mean hours and minutes, or minutes and seconds. Use HH:MM:SS, or units as in `2h30m`")]
    AmbiguousFields,
    #[error("this can mean a month, or days and hours. Write a month as in `2026-12`, and a duration with units")]
    AmbiguousMonth,
    #[error("this time is in the future")]
    InTheFuture,
    #[error("the end must be in the future")]
    NotInTheFuture,
    #[error("the end must not be after the year 9999. For a drain without an end, omit --for")]
    TooFar,
}

/// Parses a duration, such as `90s`, `1.5h`, `1 week` or `7-00:00:00`. Units may be in upper case, except `M`.
///
/// # Errors
/// The text is not a duration, or has two meanings.
pub fn parse_duration(text: &str) -> Result<Duration, TimeError> {
    let text = text.trim();
    if YEAR_AND_NUMBER.is_match(text) {
        return Err(TimeError::AmbiguousMonth);
    }
    if let Some(fields) = SLURM_DURATION.captures(text) {
        let field = |index| fields.get(index).map_or("0", |field| field.as_str());
        let with_units = if fields.get(1).is_some() {
            format!("{}d {}h {}m {}s", field(1), field(2), field(3), field(4))
        } else {
            format!("{}h {}m {}s", field(5), field(6), field(7))
        };
        return parse_duration(&with_units);
    }
    if CAPITAL_M.is_match(text) {
        return Err(TimeError::AmbiguousUnit);
    }
    if TWO_NUMBERS.is_match(text) {
        return Err(TimeError::AmbiguousFields);
    }
    // humantime panics if the sum of several terms overflows, so it gets one term at a time.
    let text = text.to_ascii_lowercase();
    TERM.find_iter(&text).try_fold(Duration::ZERO, |sum, term| match humantime::parse_duration(term.as_str()) {
        Ok(term) => sum.checked_add(term).ok_or(TimeError::TooFar),
        Err(humantime::DurationError::NumberOverflow) => Err(TimeError::TooFar),
        Err(_) => Err(TimeError::NotADuration),
    })
}

/// Parses how long a drain or pause lasts: a duration, or the date and time at which it ends.
///
/// # Errors
/// The text is neither, or the end is not between now and the year 9999.
pub(crate) fn parse_time_left(text: &str) -> Result<Duration, TimeError> {
    time_left(text, SystemTime::now())
}

/// Parses a past time, given as a point in time or as a duration, and returns how long ago it was.
///
/// # Errors
/// The text is neither, or the time is in the future.
pub(crate) fn parse_time_ago(text: &str) -> Result<Duration, TimeError> {
    time_ago(text, SystemTime::now())
}

fn time_left(text: &str, now: SystemTime) -> Result<Duration, TimeError> {
    let left = match point_in_time(text, now) {
        Some(PointInTime::Dated(end)) => end.duration_since(now).unwrap_or_default(),
        _ => parse_duration(text)?,
    };
    if left.is_zero() {
        return Err(TimeError::NotInTheFuture);
    }
    let latest = UNIX_EPOCH + Duration::from_millis(MAX_RFC3339_TIME_MS);
    if left > latest.duration_since(now).unwrap_or_default() {
        return Err(TimeError::TooFar);
    }
    Ok(left)
}

fn time_ago(text: &str, now: SystemTime) -> Result<Duration, TimeError> {
    match point_in_time(text, now) {
        Some(PointInTime::Dated(then) | PointInTime::TimeOfDay(then)) => {
            now.duration_since(then).map_err(|_| TimeError::InTheFuture)
        }
        None if text.trim() == "now" => Ok(Duration::ZERO),
        None => parse_duration(text.trim().trim_end_matches(" ago")).map_err(|error| match error {
            TimeError::AmbiguousUnit | TimeError::AmbiguousMonth => error,
            _ => TimeError::NotATime,
        }),
    }
}

enum PointInTime {
    Dated(SystemTime),
    /// The most recent occurrence of a time that was written without a day.
    TimeOfDay(SystemTime),
}

fn point_in_time(text: &str, now: SystemTime) -> Option<PointInTime> {
    let text = text.split_whitespace().join(" ").to_ascii_uppercase();
    let instant = Timestamp::try_from(now).ok()?;
    let day_in = |zone: Offset, ahead: i64| zone.to_datetime(instant).date().saturating_add(ahead.days()).to_string();
    let with_days_of = |zone: Offset| text.replace("TODAY", &day_in(zone, 0)).replace("YESTERDAY", &day_in(zone, -1));
    // `today` is the day of the zone that the text names.
    let text = with_days_of(local_time(&with_days_of(Offset::UTC)).map_or(Offset::UTC, |(_, zone)| zone));
    let day = |ahead: i64| day_in(Offset::UTC, ahead);
    // A bare number or offset is no time of day.
    let is_time_of_day = text.contains(':') && !text.starts_with(['+', '-']);
    // In another zone, today's date may be one day ahead of or behind the date in UTC.
    let days = [1, 0, -1, -2].into_iter().filter(|_| is_time_of_day);
    let mut occurrences = days.filter_map(|ahead| dated(&format!("{} {text}", day(ahead))));
    dated(&text).map(PointInTime::Dated).or_else(|| occurrences.find(|then| *then <= now).map(PointInTime::TimeOfDay))
}

/// Parses a date with an optional time and offset. Covers every form of `date -I` and `date --rfc-3339`.
fn dated(text: &str) -> Option<SystemTime> {
    let (local, zone) = local_time(text)?;
    let since_epoch =
        local.duration_since(DateTime::constant(1970, 1, 1, 0, 0, 0, 0)) - zone.duration_since(Offset::UTC);
    UNIX_EPOCH.checked_add(since_epoch.try_into().ok()?)
}

fn local_time(text: &str) -> Option<(DateTime, Offset)> {
    let text = MONTH.replace(text, "$1-01$2");
    let text = DAY_WITH_OFFSET.replace(&text, "$1 00:00$2$3");
    let text = ZONE.replace_all(&text, "$1");
    let text = SHORT_HOUR.replace(&text, " 0$1:");
    let pieces = Pieces::parse(&*text).ok().filter(|pieces| pieces.time_zone_annotation().is_none())?;
    let local = pieces.date().to_datetime(pieces.time().unwrap_or_default());
    Some((local, pieces.to_numeric_offset().unwrap_or(Offset::UTC)))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn now() -> SystemTime {
        humantime::parse_rfc3339("2026-03-01T10:00:00Z").unwrap()
    }

    fn hours(duration: Duration) -> f64 {
        duration.as_secs_f64() / 3_600.0
    }

    #[test]
    fn past_time_accepts_durations_and_timestamps_with_zones() {
        for (text, expected) in [
            ("90m", 1.5),
            ("2H", 2.0),
            ("1 hour ago", 1.0),
            ("1-12:00:00", 36.0),
            ("today", 10.0),
            ("Yesterday", 34.0),
            ("yesterday 22:00", 12.0),
            ("08:30", 1.5),
            ("8:30", 1.5),
            ("08:30:00", 1.5),
            ("22:00", 12.0),
            ("11:30+02:00", 0.5),
            ("00:00+15:00", 1.0),
            ("2026-02-28", 34.0),
            ("2026-02-28 22:00", 12.0),
            ("2026-02-28 22:00 UTC", 12.0),
            ("2026-02-28T22:00:00Z", 12.0),
            ("2026-02-28 UTC", 34.0),
            ("2026-02-28 23:00:00 +0100", 12.0),
            ("today 8:30", 1.5),
            ("2026-02-28  22:00", 12.0),
            ("2026-02-28 +01:00", 35.0),
            ("2026-02-28+01:00", 35.0),
            ("2026-02-28 -08:00", 26.0),
            ("yesterday +02:00", 36.0),
            ("today +15:00", 1.0),
            ("today -11:00", 23.0),
            ("2026-03", 10.0),
            ("2026-03 +01:00", 11.0),
            ("365-00", 8_760.0),
            ("2026-03-01T11:00:00+02:00", 1.0),
            ("2026-03-01T11:00:00.000+02:00", 1.0),
            ("2026-03-01T02:00:00,000000000-07:00", 1.0),
            ("2026-03-01T14:30+0530", 1.0),
            ("2026-03-01T09+00:00", 1.0),
        ] {
            assert_eq!(time_ago(text, now()).map(hours), Ok(expected), "{text}");
        }
    }

    #[test]
    fn past_time_rejects_unknown_zones_and_ambiguous_input() {
        for (text, expected) in [
            ("soon", TimeError::NotATime),
            ("8", TimeError::NotATime),
            ("25:00", TimeError::NotATime),
            ("-01:30", TimeError::NotATime),
            ("+02:00", TimeError::NotATime),
            ("2026-02-30", TimeError::NotATime),
            ("2026-02-28 22:00 CET", TimeError::NotATime),
            ("2026-02-28T22:00[Europe/Berlin]", TimeError::NotATime),
            ("30M", TimeError::AmbiguousUnit),
            ("2026-03-02", TimeError::InTheFuture),
            ("2026-04", TimeError::InTheFuture),
            ("2026-13", TimeError::AmbiguousMonth),
            ("2026-3", TimeError::AmbiguousMonth),
            ("2026-02-28-08:00", TimeError::NotATime),
            ("2026-03-01T09:00:00-02:00", TimeError::InTheFuture),
        ] {
            assert_eq!(time_ago(text, now()), Err(expected), "{text}");
        }
    }

    #[test]
    fn time_left_accepts_units_slurm_format_and_end_times() {
        for (text, expected) in [
            ("30m", 0.5),
            ("30Min", 0.5),
            ("1.5h", 1.5),
            ("7D", 168.0),
            ("1 day 2h30m", 26.5),
            ("1 week", 168.0),
            ("7-00:00:00", 168.0),
            ("1-12", 36.0),
            ("1-00:30", 24.5),
            ("2:00:00", 2.0),
            ("48:30:00", 48.5),
            ("999y", 999.0 * 365.25 * 24.0),
            ("2026-03-01T13:00:00+01:00", 2.0),
            ("2026-03-02 +01:00", 13.0),
            ("2026-04", 734.0),
        ] {
            assert_eq!(time_left(text, now()).map(hours), Ok(expected), "{text}");
        }
    }

    #[test]
    fn time_left_rejects_ambiguous_and_out_of_range_input() {
        for (text, expected) in [
            ("30M", TimeError::AmbiguousUnit),
            ("1h30M", TimeError::AmbiguousUnit),
            ("1M2d", TimeError::AmbiguousUnit),
            ("2:30", TimeError::AmbiguousFields),
            ("90", TimeError::NotADuration),
            ("0s", TimeError::NotInTheFuture),
            ("2026-02-28", TimeError::NotInTheFuture),
            ("", TimeError::NotADuration),
            ("2h30", TimeError::NotADuration),
            ("9999y", TimeError::TooFar),
            ("18446744073709551615s 1000ms", TimeError::TooFar),
            ("100000000h", TimeError::TooFar),
            ("99999999999999999999-00:00:00", TimeError::TooFar),
            ("9999-12-31T23:59:59-01:00", TimeError::TooFar),
        ] {
            assert_eq!(time_left(text, now()), Err(expected), "{text}");
        }
    }

    #[test]
    fn each_example_of_the_manual_works_with_each_of_its_options() {
        let manual = include_str!("../guide/command_line.md");
        let rows = manual.lines().skip_while(|line| *line != "## Time formats").skip(4);
        let rows = Vec::from_iter(rows.take_while(|line| line.starts_with('|')));
        assert!(rows.len() >= 6, "{rows:?}");
        let later = humantime::parse_rfc3339("2027-03-01T10:00:00Z").unwrap();
        for row in rows {
            let cells = Vec::from_iter(row.split('|'));
            for example in cells[2].split('`').skip(1).step_by(2) {
                let text = example.trim_matches(['\'', '"']).replace("$(date -Is)", "2026-12-24T08:30:00+01:00");
                for (option, parsed) in [
                    ("--for", time_left(&text, now())),
                    ("--since", time_ago(&text, later)),
                    ("--until", time_ago(&text, later)),
                ] {
                    assert!(parsed.is_ok() || !cells[3].contains(option), "{option} {text}: {parsed:?}");
                }
            }
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]

        #[test]
        fn no_text_panics_and_every_accepted_end_can_be_printed(
            text in r"([0-9]{1,21}(\.[0-9]{1,21})?(ns|ms|s|m|M|h|d|w|y|-|:| )){1,4}|[0-9]{4}-[01][0-9]-[0-3][0-9]T[0-9:+.-]{0,14}|\PC{0,12}"
        ) {
            let _ = time_ago(&text, now());
            if let Ok(left) = time_left(&text, now()) {
                prop_assert!(humantime::format_rfc3339(now() + left).to_string().len() >= 20);
            }
        }
    }
}
