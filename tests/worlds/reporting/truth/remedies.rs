//! Applies an operator's remedies after an alarm. The oracle measures whether the rows come back.

use maestro::report::catalog::storage::{DecompositionNoRows, SchemaMismatch};
use maestro::simulation::daemon::Conditions;
use serde::{Deserialize, Serialize};

use super::DECOMPOSITIONS;
use super::changes::Change;
use super::site::{Site, YAML, nodes};
use crate::harness::scenarios::name;

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(super) enum Remedy {
    #[default]
    Undo,
    /// The first step that the conditions advise. Most of them advise to correct the mistake.
    Advice,
    RestartStore,
    RestartNodes,
}

impl Site {
    pub(super) fn remedy(&mut self, remedy: Remedy, change: Change) {
        let codes: Vec<_> = self.world.joined_status().findings.into_iter().map(|found| found.code).collect();
        match remedy {
            Remedy::Advice if codes.contains(&DecompositionNoRows::CODE) => {
                self.world.write_decompositions(&DECOMPOSITIONS.map(|(path, _)| (path, "metric_4")));
            }
            Remedy::Advice if codes.contains(&SchemaMismatch::CODE) => {
                self.configure(self.yaml.replace("container: all", "container: new"));
            }
            Remedy::Advice | Remedy::Undo => self.undo(change),
            Remedy::RestartStore => self.reboot(&name("top")),
            Remedy::RestartNodes => self.live_nodes().iter().for_each(|node| self.reboot(node)),
        }
    }

    fn undo(&mut self, change: Change) {
        self.world.accept(&name("top"));
        self.world.write_decompositions(&DECOMPOSITIONS);
        for node in nodes() {
            self.world.accept(&node);
            self.world.set_conditions(&node, Conditions::default());
            if matches!(change, Change::Image(..)) && self.world.is_up(&node) {
                self.reboot(&node);
            }
        }
        if self.yaml != YAML {
            self.configure(YAML.to_owned());
        }
    }
}
