//! The decomposition files that maestro and the aggregator `top` share.

use maestro::controller::Event;
use maestro::ldmsd::decomposition::Decomposition;
use maestro::simulation::daemon::Conditions;
use serde_json::json;

use super::World;

impl World {
    /// Writes `static` decompositions, each with its path and the one metric that it needs.
    pub(crate) fn write_decompositions(&mut self, files: &[(&str, &str)]) {
        let static_decompositions =
            files.iter().map(|(path, metric)| ((*path).to_owned(), vec![(*metric).to_owned()])).collect();
        self.network.set_conditions("top", Conditions { static_decompositions, ..Conditions::default() });
        let text = |metric| json!({ "type": "static", "rows": [{ "cols": [{ "src": metric }] }] }).to_string();
        self.decompositions =
            files.iter().map(|(path, metric)| ((*path).to_owned(), Decomposition::parse(&text(metric)))).collect();
        for instance in self.instances() {
            self.switch_to(instance);
            self.deliver_event(Event::DecompositionsRead(self.decompositions.clone()));
        }
    }
}
