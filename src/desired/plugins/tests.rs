//! Tests which commands are sent for a plugin that is already loaded.

use super::*;
use crate::config::model::{Plugin, PluginConfig};
use crate::desired::plugin_config::sampler_plugin;
use crate::ldmsd::observation::{ObservedSet, UpdateHint};

/// Returns a plugin with the options `given`.
fn wanted(library: &str, interval: Option<i64>, given: PluginConfig) -> PluginWanted {
    let interval = interval.map(Interval::from_us);
    let offset = interval.as_ref().map(|_| Interval::from_us(-200_000));
    let plugin = Plugin {
        instance: "p".into(),
        plugin: library.into(),
        interval,
        offset,
        exclusive_thread: false,
        config: vec![given],
    };
    sampler_plugin(&"node-1".into(), &plugin, &plugin.instance)
}

fn path() -> PluginConfig {
    PluginConfig::Attributes([("path".to_owned(), vec!["/tmp".to_owned()])].into())
}

/// Returns the verbs that are sent to a daemon on which the plugin is loaded and has `sets` metric sets.
fn sent(wanted: &PluginWanted, sets: usize, last_applied: &LastApplied) -> Vec<String> {
    sent_to(wanted, vec![UpdateHint::parse("1000000:-200000"); sets], &mut last_applied.clone())
}

/// Returns the verbs that are sent to a daemon on which the plugin's sets have these hints.
fn sent_to(wanted: &PluginWanted, hints: Vec<Option<UpdateHint>>, last_applied: &mut LastApplied) -> Vec<String> {
    let set = |hint| ObservedSet { instance: "node-1/p".into(), data_size_bytes: 8, hint };
    let (has_sets, sets) = (!hints.is_empty(), hints.into_iter().map(set).collect());
    let found =
        ObservedPlugin { name: "p".into(), plugin: Some(wanted.plugin.clone()), is_store: false, sets, has_sets };
    let observed = Observation { plugins: [("p".into(), found)].into_iter().collect(), ..Observation::default() };
    let config = DaemonConfig { plugins: [("p".into(), wanted.clone())].into(), ..DaemonConfig::default() };
    let mut all = Vec::new();
    review(&config, &observed, last_applied, Numbering::V45);
    DaemonPlugins::new(&config, &observed, last_applied, Numbering::V45).changes(&mut all);
    let word =
        |step: &Step| format!("{}{}", step.command.verb, if step.withheld.is_empty() { "" } else { " withheld" });
    all.iter().flat_map(|change| &change.steps).map(word).collect()
}

fn remembering(configs: &[String]) -> LastApplied {
    let mut last_applied = LastApplied::default();
    last_applied.enter(entry_of(&"p".into(), configs));
    last_applied
}

#[test]
fn plugin_that_works_with_legacy_options_is_not_reloaded() {
    let line = wanted("meminfo", Some(1_000_000), PluginConfig::Line("schema=a".into()));
    assert_eq!(line.legacy_configs, ["schema=a"]);
    assert_eq!(sent(&line, 1, &remembering(&line.legacy_configs)), [""; 0]);
    assert_eq!(sent(&line, 0, &remembering(&line.legacy_configs)), ["stop", "term", "load", "config", "start"]);
    let (receiver, writer) = (wanted("stream_csv_store", None, path()), wanted("blob_msg_writer", None, path()));
    assert_eq!(sent(&receiver, 0, &remembering(&receiver.legacy_configs)), [""; 0]);
    assert_eq!(
        sent(&writer, 0, &remembering(&writer.legacy_configs)),
        ["config withheld"],
        "the plugin has refused them"
    );
}

#[test]
fn new_interval_is_applied_to_plugin_without_update_hints() {
    let [fast, slow] = [1_000_000, 5_000_000].map(|us| wanted("procnet", Some(us), path()));
    let mut last_applied = remembering(&fast.configs);
    assert_eq!(sent_to(&fast, vec![None], &mut last_applied), [""; 0]);
    assert_eq!(sent_to(&slow, vec![None], &mut last_applied), ["stop", "start"]);
}

#[test]
fn refused_configuration_is_retried_without_unloading() {
    let plugin = wanted("stream_csv_store", None, path());
    let mut last_applied = LastApplied::default();
    assert_eq!(sent(&plugin, 0, &last_applied), [""; 0], "another program has loaded it");
    assert_eq!(sent(&plugin, 0, &remembering(&plugin.configs)), [""; 0]);
    let refused = Change::recorded(
        Subject::Plugin("p".into()),
        load_and_start(&"p".into(), &plugin),
        entry_of(&"p".into(), &plugin.configs),
    );
    last_applied.refuse(&refused, 1);
    assert_eq!(sent(&plugin, 0, &last_applied), ["config"]);
    let silent = PluginWanted { plugin: "blob_stream_writer".into(), ..plugin };
    assert_eq!(sent(&silent, 0, &last_applied), ["config withheld"], "the daemon would never answer again");
    assert_eq!(sent(&silent, 0, &remembering(&silent.legacy_configs)), ["config withheld"]);
    assert_eq!(sent(&silent, 0, &remembering(&["path=/other".to_owned()])), [""; 0], "it cannot be reloaded");
}

#[test]
fn negative_offset_becomes_half_the_interval_on_4_4() {
    let early = wanted("meminfo", Some(1_000_000), path());
    let offset_us = |numbering| adapt_to_release(&early, numbering).schedule.as_ref()?.offset.as_ref()?.us();
    assert_eq!([Numbering::V44, Numbering::V45].map(offset_us), [Some(500_000), Some(-200_000)]);
}

#[test]
fn no_plugin_gets_a_default_that_it_refuses() {
    for facts in crate::simulation::plugin_facts::PluginFacts::all(crate::ldmsd::LdmsVersion::V45) {
        let library = PluginLibrary::named(&facts.library);
        let plugin = wanted(&facts.library, Some(1_000_000), path());
        let options = plugin.configs.iter().flat_map(|options| options.split_whitespace());
        let mut added = options.filter_map(|word| word.split('=').next()).filter(|option| *option != "path");
        let is_strict = library.has(PluginProperty::HangsAfterRefusal);
        assert!(!is_strict || added.all(|option| library.knows(option)), "{plugin:?}");
    }
}
