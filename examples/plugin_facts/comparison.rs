//! Compares the plugins of an installation with their recorded facts.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;

use maestro::simulation::plugin_facts::{self, PluginFacts, TrialResult};

use crate::measure;
use crate::trials::Lab;

/// Some trials are races, so a plugin does worse only if it does so each time.
const ATTEMPTS: usize = 3;

struct Difference {
    trial: String,
    recorded: Option<TrialResult>,
    measured: TrialResult,
}

impl Difference {
    /// Other differences are expected, because more trials succeed on a host that has a plugin's hardware.
    fn is_worse(&self) -> bool {
        self.recorded == Some(TrialResult::Works) || self.measured == TrialResult::Fatal
    }
}

/// Prints each difference. Fails if a plugin does worse than recorded.
pub(crate) async fn compare(lab: &Lab, recording: &Path, mut plugins: Vec<String>) -> ExitCode {
    let recorded = plugin_facts::parse(&std::fs::read_to_string(recording).expect("a recording"));
    let mut lines = BTreeMap::new();
    for _ in 0..ATTEMPTS {
        for facts in measure(lab, &std::mem::take(&mut plugins)).await {
            let Some(recorded) = recorded.iter().find(|recorded| recorded.library == facts.library) else {
                lines.insert(facts.library, vec!["is not recorded".to_owned()]);
                continue;
            };
            let found = differences(recorded, &facts);
            if found.iter().any(Difference::is_worse) {
                plugins.push(facts.library.clone());
            }
            let describe = |Difference { trial, recorded, measured }| match recorded {
                Some(recorded) => format!("{trial} was {recorded:?}, and is {measured:?} in this build"),
                None => format!("{trial} is not recorded, and is {measured:?} in this build"),
            };
            lines.insert(facts.library, found.into_iter().map(describe).collect());
        }
    }
    for (library, lines) in lines {
        lines.iter().for_each(|line| println!("{library}: {line}"));
    }
    if plugins.is_empty() {
        return ExitCode::SUCCESS;
    }
    println!("these plugins do worse than in {}: {}", recording.display(), plugins.join(", "));
    ExitCode::FAILURE
}

fn differences(recorded: &PluginFacts, measured: &PluginFacts) -> Vec<Difference> {
    let results = |facts: &PluginFacts| -> BTreeMap<String, TrialResult> {
        let trials = facts.trials.iter().map(|(trial, result)| (format!("{trial:?}"), *result));
        trials.chain(facts.without.iter().map(|(key, result)| (format!("Config without `{key}`"), *result))).collect()
    };
    let before = results(recorded);
    let all = results(measured).into_iter();
    all.map(|(trial, measured)| Difference { recorded: before.get(&trial).copied(), trial, measured })
        .filter(|difference| difference.recorded != Some(difference.measured))
        .collect()
}
