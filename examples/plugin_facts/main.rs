//! Measures what each plugin of an LDMS installation can do, and prints one line of JSON for each:
//!
//! ```text
//! cargo run --example plugin_facts -- /opt/ovis/sbin/ldmsd > tests/fixtures/plugins/4.5.jsonl
//! ```
//!
//! With `--compare`, it prints the differences from that recording instead. Each trial gets its own ldmsd on the loopback address. Many trials crash it.

#![expect(clippy::expect_used, reason = "a measurement that cannot go on shall fail")]

mod comparison;
mod recipes;
mod subject;
mod trials;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use futures_util::{StreamExt, stream};
use maestro::simulation::plugin_facts::PluginFacts;
use maestro::simulation::testbed::{plugin_libraries, recordings};

use self::trials::Lab;

/// How many plugins are measured at a time. The trials mostly wait for samples.
const CONCURRENT_PLUGINS: usize = 24;

#[derive(Parser)]
struct Arguments {
    /// The ldmsd program, in the `sbin` directory of its installation
    ldmsd: PathBuf,
    /// Print the differences from the recording of this LDMS, and fail if a plugin does worse than recorded
    #[arg(long)]
    compare: bool,
    /// The plugins to measure [default: all]
    plugins: Vec<String>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let Arguments { ldmsd, compare, mut plugins } = Arguments::parse();
    if plugins.is_empty() {
        plugins = plugin_libraries(&ldmsd);
    }
    let recording = recordings::of_build("plugins", &ldmsd).await;
    let lab = Lab::start(ldmsd).await;
    if compare {
        return comparison::compare(&lab, &recording, plugins).await;
    }
    for facts in measure(&lab, &plugins).await {
        println!("{}", serde_json::to_string(&facts).expect("facts are plain data"));
    }
    ExitCode::SUCCESS
}

async fn measure(lab: &Lab, plugins: &[String]) -> Vec<PluginFacts> {
    let measured = stream::iter(plugins).map(|library| lab.measure(library)).buffered(CONCURRENT_PLUGINS);
    measured.filter_map(async |facts| facts).collect().await
}
