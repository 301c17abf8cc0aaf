//! A preview says that no samples are lost only where it has checked that.

use maestro::dry_run::impact::{Change, Consequence, Loss, predict_changes};

use crate::harness::clusters::{TREE, edited, read};

fn predict(yaml: &str, edit: (&str, &str)) -> Change {
    let [change] = predict_changes(read(yaml), read(&edited(yaml, &[edit])), None).try_into().unwrap();
    change
}

#[test]
fn change_that_only_ldmsd_can_judge_is_not_verified() {
    use Consequence::{
        AccessNotVerified, DecompositionNotVerified, MetricsNotVerified, OptionsNotVerified, SelectionNotVerified,
    };

    let with_own_plugin =
        TREE.replace("name: loadavg, interval: 1s, config: [ { schema: loadavg } ]", "name: own, interval: 1s");
    let readable = TREE.replace("{ schema: meminfo }", "{ schema: meminfo, perm: '0444' }");
    for (yaml, edit, doubt) in [
        (&*readable, ("0444", "0400"), AccessNotVerified),
        (TREE, ("container: all", "container: all, decomposition: /rows.json"), DecompositionNotVerified),
        (TREE, ("container: all", "container: new, metrics: [ MemFre ]"), MetricsNotVerified),
        (TREE, ("container: all", "container: all, producers: [ { regex: agg-1 } ]"), SelectionNotVerified),
        (TREE, ("path: /data", "path: /data, array_sep: x"), OptionsNotVerified),
        (&with_own_plugin, ("200ms", "200ms, sets: [ { regex: meminfo, field: schema } ]"), SelectionNotVerified),
    ] {
        let change = predict(yaml, edit);
        assert_eq!((change.loss, &change.consequences[..]), (Loss::Unknown, &[doubt][..]), "{change}");
        assert!(change.text.contains("is not verified"), "{change}");
    }
}

#[test]
fn checked_change_is_called_lossless() {
    for edit in [
        ("container: all", "container: new"),
        ("200ms", "200ms, sets: [ { regex: 'meminfo|loadavg', field: schema } ]"),
        ("200ms", "200ms, mode: onchange"),
        ("400ms", "400ms, mode: push"),
        ("meminfo, interval: 1s", "meminfo, interval: 2s"),
    ] {
        let change = predict(TREE, edit);
        assert!(change.text.ends_with("No samples are lost."), "{change}");
    }
}

#[test]
fn push_towards_samplers_ends_the_collection() {
    let change = predict(TREE, ("200ms", "200ms, mode: push"));
    assert_eq!((change.loss, &change.consequences[..]), (Loss::Data, &[Consequence::NeverPushed][..]), "{change}");
}

#[test]
fn plugin_that_becomes_faster_than_its_updater_names_it() {
    let change = predict(TREE, ("meminfo, interval: 1s", "meminfo, interval: 200ms"));
    assert_eq!((change.loss, &change.consequences[..]), (Loss::Data, &[Consequence::SamplesSkipped][..]));
    assert!(change.text.contains("but `agg-[1-3]` fetches it only every 1s"), "{change}");

    let buffered = TREE.replace("{ schema: meminfo }", "{ schema: meminfo, set_array_card: 5 }");
    assert_eq!(predict(&buffered, ("meminfo, interval: 1s", "meminfo, interval: 200ms")).loss, Loss::Nothing);
}
