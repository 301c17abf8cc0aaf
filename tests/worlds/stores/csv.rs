//! The preview names the changes that alter the columns of a CSV file in use.

use maestro::dry_run::impact::{Consequence, predict_changes};

use crate::harness::clusters::{TREE, read};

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
