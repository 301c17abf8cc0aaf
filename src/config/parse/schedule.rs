//! Checks `interval` and `offset` of plugins and updaters.

use crate::config::yaml::field::MIN_INTERVAL_US;
use crate::config::yaml::fields::Fields;
use crate::util::Interval;

/// Reports an interval below [`MIN_INTERVAL_US`], and an offset of more than half of the interval, which ldmsd rejects.
pub(super) fn check(interval: Option<&Interval>, offset: Option<&Interval>, fields: &Fields<'_>) {
    match (interval.and_then(Interval::us), offset.and_then(Interval::us)) {
        (Some(us), _) if us <= 0 => {
            let message = format!("`interval` must be positive, but is {us} us");
            fields.report.error(fields.value_position("interval"), message, "write a duration such as `1s`");
        }
        (Some(us @ ..MIN_INTERVAL_US), _) => {
            let position = fields.value_position("interval");
            if !fields.report.has_diagnostic_at(position) {
                fields.report.new_error(
                    position,
                    format!("`interval` is {us} us, which is below the minimum of {MIN_INTERVAL_US} us"),
                    "write a duration such as `1s`",
                );
            }
        }
        (Some(interval_us), Some(offset_us)) if offset_us.unsigned_abs() > interval_us.unsigned_abs() / 2 => {
            let message = format!("`offset` ({offset_us} us) is more than half of `interval` ({interval_us} us)");
            fields.report.error(
                fields.value_position("offset"),
                message,
                "reduce the offset to at most half of the interval; ldmsd rejects larger offsets",
            );
        }
        _ => {}
    }
}
