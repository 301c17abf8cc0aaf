//! Plays the timelines of the worlds on real ldmsds, with the real programs. `tests/real.sh` starts this program.
//!
//! | Module | Job |
//! |---|---|
//! | `selection`, `table` | Choose the timelines |
//! | `runs` | Plays them, repeats failures, and prints the results |
//! | `alternatives` | Plays the same outages under maestro and under its alternatives |
//! | `side_by_side` | Runs plays in parallel |
//! | `sandbox` | Gives each play a process with namespaces of its own |
//! | `configuration` | Adapts a simulated cluster to real daemons |
//! | `player`, `clock` | Inject the faults of one timeline on time |
//! | `site` | The hosts, networks and processes |
//! | `rows`, `alarms`, `recovery` | Read and judge what has happened |

mod alarms;
mod alternatives;
mod clock;
mod configuration;
#[path = "../harness/mod.rs"]
#[expect(dead_code, reason = "the worlds use the rest")]
mod harness;
mod player;
mod recovery;
mod rows;
mod runs;
mod sandbox;
mod selection;
mod side_by_side;
mod site;
mod table;

use std::num::NonZero;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, ensure};
use clap::Parser;
use maestro::ldmsd::LdmsVersion;
use maestro::simulation::testbed::real_ldmsd;

/// Play timelines on the ldmsd that MAESTRO_TEST_LDMSD names. Without a selection, measure the table of expected data loss
#[derive(Parser)]
#[command(bin_name = "tests/real.sh")]
struct Options {
    /// A scenario file, or a part of the name of a stored scenario or of a timeline of the table. With
    /// --alternatives, a part of the name of a trial
    scenarios: Vec<String>,
    /// Play all stored scenarios of the installed LDMS version
    #[arg(long)]
    stored: bool,
    /// Play random timelines, such as 100..110
    #[arg(long, value_name = "FIRST..END", value_parser = parse_seeds)]
    seeds: Option<Range<u64>>,
    /// Measure the comparison with the alternatives. It includes the Python maestro if MAESTRO_TEST_PYTHON_MAESTRO names
    /// its scripts/maestro
    #[arg(long, conflicts_with_all = ["stored", "seeds", "against"])]
    alternatives: bool,
    /// Only list the selected timelines
    #[arg(long)]
    list: bool,
    /// Test the maestro and maestro_ctrl in DIR instead of this build
    #[arg(long, value_name = "DIR", value_parser = parse_programs)]
    programs: Option<PathBuf>,
    /// Also play each timeline with the programs in DIR. Their failures do not change the exit status
    #[arg(long, value_name = "DIR", value_parser = parse_programs)]
    against: Option<PathBuf>,
    /// The number of clusters that run side by side [default: 5 for each core]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZero<usize>>,
    /// Keep the scenario, commands, logs and rows of each play in DIR
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

impl Options {
    /// Returns the directory of the tested programs.
    fn programs(&self) -> &Path {
        self.programs.as_deref().unwrap_or_else(|| Path::new(env!("CARGO_BIN_EXE_maestro")).parent().unwrap())
    }
}

fn parse_seeds(text: &str) -> anyhow::Result<Range<u64>> {
    let (first, end) = text.split_once("..").context("write a range, such as 100..110")?;
    Ok(first.parse()?..end.parse()?)
}

fn parse_programs(text: &str) -> anyhow::Result<PathBuf> {
    let directory = Path::new(text).canonicalize()?;
    for program in ["maestro", "maestro_ctrl"] {
        ensure!(directory.join(program).is_file(), "this directory has no {program}");
    }
    Ok(directory)
}

fn main() -> anyhow::Result<ExitCode> {
    if sandbox::is_inside() {
        sandbox::serve();
        return Ok(ExitCode::SUCCESS);
    }
    let options = Options::parse();
    let version = sandbox::ldms_version()?;
    let has_passed = if options.alternatives {
        alternatives::compare(&options, version)?
    } else {
        play_timelines(&options, version)?
    };
    Ok(if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn play_timelines(options: &Options, version: LdmsVersion) -> anyhow::Result<bool> {
    let cases = selection::select(options, version)?;
    if options.list {
        for case in &cases {
            println!("{}: healed after {:.0} s", case.name, f64::from(case.timeline.healed));
        }
        return Ok(true);
    }
    println!("timelines: {}; LDMS: {version:?}, {}", cases.len(), real_ldmsd().display());
    Ok(runs::play_all(&cases, options))
}
