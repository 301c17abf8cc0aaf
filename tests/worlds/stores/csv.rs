//! What maestro says about the columns and the buffers of CSV files.

use maestro::dry_run::impact::{Consequence, predict_changes};
use maestro::report::LoggedEvent;
use maestro::report::status::Gaps;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{TREE, read, with_store};
use crate::harness::scenarios::{name, running_world};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::SECOND_US;

#[test]
fn preview_warns_only_if_the_same_file_can_get_other_columns() {
    use Consequence::{ColumnsChange, HeaderRewritten, MetricsMayChange};

    let selection = ("container: all", "container: all, metrics: [ MemFree ]");
    let flush = ("container: all", "container: all, flush: 5s");
    for (options, (old, new), expected) in [
        ("altheader: 0", selection, Some(ColumnsChange)),
        ("rolltype: 2, rollover: 0", selection, None),
        ("altheader: 1", ("container: all", "container: new, metrics: [ MemFree ]"), None),
        ("altheader: 1", flush, Some(HeaderRewritten)),
        ("altheader: 0", flush, None),
        ("altheader: 0", ("{ schema: meminfo", "{ metrics: a, schema: meminfo"), Some(MetricsMayChange)),
        ("altheader: 0", ("{ schema: meminfo", "{ uid: 7, schema: meminfo"), None),
        ("altheader: 0", ("{ schema: loadavg", "{ metrics: a, schema: loadavg"), None),
    ] {
        let before = TREE.replace("path: /data", &format!("path: /data, {options}"));
        let changes = predict_changes(read(&before), read(&before.replace(old, new)), None);
        let warning = changes[0]
            .consequences
            .iter()
            .find(|each| [ColumnsChange, HeaderRewritten, MetricsMayChange].contains(each));
        assert_eq!(warning, expected.as_ref(), "{options}: {new}");
    }
}

#[test]
fn preview_says_that_a_store_with_a_wrong_option_is_withheld() {
    for (config, is_withheld) in [("/data, bufer: 0 }", true), ("/data }, { bufer: 0 }", false)] {
        let changes = predict_changes(read(TREE), read(&TREE.replace("/data }", config)), None);
        assert_eq!(changes[0].consequences.contains(&Consequence::Withheld), is_withheld, "{config}");
    }
}

#[test]
fn exit_of_a_store_with_buffers_says_that_their_rows_may_be_lost() {
    use_variants(&[Variant::Peers]);
    for (keys, is_killed, is_told) in [(", flush: 10s", true, true), (", flush: 1us", true, false), ("", false, false)]
    {
        let mut world = running_world(LdmsVersion::V45, &with_store("name: store_csv, config: { path: /data }", keys));
        let top = name("top");
        if is_killed {
            world.kill(&top);
        } else {
            world.hang(&top);
        }
        world.run_for(8 * SECOND_US);
        if is_killed {
            world.restart(&top);
        } else {
            world.resume(&top);
        }
        world.run_for(30 * SECOND_US);
        let events = Vec::from_iter(world.history.events.iter().map(|(_, event)| LoggedEvent::from(event)));
        assert_eq!(Gaps::of(&events).buffered_exits, usize::from(is_told), "{keys}");
        assert_eq!(events.iter().any(|event| event.text.contains("had buffered were lost")), is_told);
        world.assert_converges();
    }
}
