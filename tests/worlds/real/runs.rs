//! Plays cases side by side, repeats each failure once, and prints the results.

use std::path::Path;

use crate::player::Outcome;
use crate::selection::Case;
use crate::side_by_side::play_side_by_side;
use crate::{Options, sandbox, table};

#[derive(Clone, Copy, PartialEq)]
struct Build<'a> {
    label: &'static str,
    programs: &'a Path,
}

/// The plays of one case with one build.
struct Run<'a> {
    case: &'a Case,
    build: Build<'a>,
    outcomes: Vec<Outcome>,
}

/// Returns whether the tested build has passed.
pub(crate) fn play_all(cases: &[Case], options: &Options) -> bool {
    let tested = Build { label: "this", programs: options.programs() };
    let other = options.against.as_deref().map(|programs| Build { label: "other", programs });
    let builds: Vec<_> = other.into_iter().chain([tested]).collect();
    let plays: Vec<_> = cases.iter().flat_map(|case| builds.iter().map(move |build| (case, *build))).collect();
    let keep = options.keep.as_deref();
    let runs = play_side_by_side(&plays, options.jobs, |&(case, build)| Run::play(case, build, keep), Run::print);
    for build in builds {
        print_summary(build, &Vec::from_iter(runs.iter().filter(|run| run.build == build)));
    }
    runs.iter().all(|run| run.build != tested || run.has_passed() || run.is_open())
}

impl<'a> Run<'a> {
    fn play(case: &'a Case, build: Build<'a>, keep: Option<&Path>) -> Run<'a> {
        let play = |number: usize| {
            let folder = format!("{}.{}.{number}", case.name.trim_end_matches(".yaml").replace('/', "-"), build.label);
            sandbox::play(&case.timeline, build.programs, keep.map(|keep| keep.join(folder)))
        };
        let mut outcomes = vec![play(1)];
        if let Some(failure) = outcomes[0].failures.first() {
            println!("playing {} again with {} build, after {failure}", case.name, build.label);
            outcomes.push(play(2));
        }
        Run { case, build, outcomes }
    }

    fn has_passed(&self) -> bool {
        self.outcomes.iter().any(|outcome| outcome.failures.is_empty())
    }

    /// Returns whether the scenario is stored as a defect that is not fixed yet.
    fn is_open(&self) -> bool {
        self.case.name.starts_with("open/")
    }

    fn print(&self, progress: &str) {
        println!("{progress} {} ({} build)", self.case.name, self.build.label);
        for Outcome { failures, lost, doubled, delay, .. } in &self.outcomes {
            let result = if failures.is_empty() { "passed" } else { "FAILED" };
            println!("    {result}: {lost} samples lost, {doubled} doubled; {delay}");
            failures.iter().for_each(|line| println!("        {line}"));
        }
    }
}

fn print_summary(build: Build<'_>, runs: &[&Run<'_>]) {
    println!("\n{} build, {}:", build.label, build.programs.display());
    let of_table = runs.iter().filter(|run| run.case.name.starts_with(table::FOLDER));
    let measurements: Vec<_> = of_table.flat_map(|run| &run.outcomes.last().unwrap().measurements).collect();
    if !measurements.is_empty() {
        table::print(&measurements);
    }
    let (passed, failed): (Vec<&Run<'_>>, Vec<_>) = runs.iter().partition(|run| run.has_passed());
    for run in &failed {
        println!("failed twice{}: {}", if run.is_open() { ", as expected" } else { "" }, run.case.name);
    }
    let repeated = passed.iter().filter(|run| run.outcomes.len() > 1).count();
    println!("{} of {} timelines pass, {repeated} of them only when played again", passed.len(), runs.len());
}
