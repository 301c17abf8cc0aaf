//! `updaters`: reads which sets are fetched, and how often.

use super::schedule;
use crate::config::model::{Updater, UpdaterMode};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::fields::Fields;
use crate::config::yaml::kinds::Plain;
use crate::config::yaml::node::Node;
use crate::config::yaml::places::ClusterPart;
use crate::config::yaml::record::Record;
use crate::util::Name;

/// Reads the updaters of a peers or prdcr_listen entry, and numbers them from `count` on.
pub(super) fn read_all(fields: &Fields<'_>, count: &mut usize) -> Vec<Updater> {
    let mut updaters = Vec::new();
    for node in fields.items("updaters") {
        // An invalid updater counts too, so that the others keep their names.
        let name = Name::from(format!("updtr_{count}"));
        *count += 1;
        updaters.extend(read(node, name, fields.report));
    }
    updaters
}

fn read(node: &Node, name: Name, report: &Report) -> Option<Updater> {
    let fields = Fields::of(node, Updater::WHAT, report)?;
    let updater = Updater::of(&fields);
    let mode = read_mode_in_ldmsd_notation(&fields);
    report.record_position(ClusterPart::Offset(name.clone()), fields.value_position("offset"));
    report.record_position(ClusterPart::Mode(name.clone()), fields.value_position("mode"));
    report.record_position(ClusterPart::Producers(name.clone()), fields.value_position("producers"));
    report.record_position(ClusterPart::Sets(name.clone()), fields.value_position("sets"));
    fields.report_unknown_keys();
    let updater = updater?;
    schedule::check(Some(&updater.interval), updater.offset.as_ref(), &fields);
    Some(Updater { name, mode: mode.unwrap_or(updater.mode), ..updater })
}

/// Reads ldmsd's own notation, `push: onchange` or `auto_interval: true`. Returns `None` if `mode` is set.
fn read_mode_in_ldmsd_notation(fields: &Fields<'_>) -> Option<UpdaterMode> {
    let push = fields.text("push").map(str::to_ascii_lowercase);
    let auto = fields.boolean("auto_interval").filter(|is_auto| *is_auto).map(|_| UpdaterMode::Auto);
    if fields.get("mode").is_some() {
        return None;
    }
    match push.as_deref() {
        None | Some("false" | "no" | "off") => auto,
        Some("true" | "yes" | "on") => Some(UpdaterMode::Push),
        Some(_) => fields.value::<UpdaterMode, Plain>(&["push"], None),
    }
}
