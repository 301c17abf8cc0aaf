//! Measures what each plugin of an LDMS installation can do, and prints one line of JSON for each:
//!
//! ```text
//! cargo run --example plugin_facts -- /opt/ovis/sbin/ldmsd > tests/fixtures/plugins/4.5.jsonl
//! ```
//!
//! Each trial gets its own ldmsd on the loopback address. Many trials crash it.

#![expect(clippy::expect_used, reason = "a measurement that cannot go on shall fail")]

mod recipes;
mod subject;
mod trials;

use std::path::PathBuf;

use clap::Parser;
use futures_util::{StreamExt, stream};
use maestro::simulation::testbed::plugin_libraries;

use self::trials::Lab;

/// How many plugins are measured at a time. The trials mostly wait for samples.
const CONCURRENT_PLUGINS: usize = 24;

#[derive(Parser)]
struct Arguments {
    /// The ldmsd program, in the `sbin` directory of its installation
    ldmsd: PathBuf,
    /// The plugins to measure [default: all]
    plugins: Vec<String>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let Arguments { ldmsd, mut plugins } = Arguments::parse();
    if plugins.is_empty() {
        plugins = plugin_libraries(&ldmsd);
    }
    let lab = Lab::start(ldmsd).await;
    let mut measured = stream::iter(&plugins).map(|library| lab.measure(library)).buffered(CONCURRENT_PLUGINS);
    while let Some(facts) = measured.next().await {
        if let Some(facts) = facts {
            println!("{}", serde_json::to_string(&facts).expect("facts are plain data"));
        }
    }
}
