//! The conditions in the text of the status. Each code has one unindented line, with its details indented below.

use super::name_lists::room;
use crate::report::catalog::daemons::{DaemonPaused, SamplerDown, SamplerDrained};
use crate::report::status::{CodeSummary, Status, Verdict};
use crate::report::{Code, Condition, Severity};
use crate::util::NameSet;
use crate::util::words::{compact_hostlist, format_elapsed};

/// At most this many conditions with one code are shown individually.
const MAX_DETAILS: usize = 5;
/// The longest list of names without a terminal.
const MAX_LIST_WIDTH: usize = 116;
const INDENT: usize = 4;

pub(super) fn condition_lines(status: &Status, verdict: Verdict, width: Option<usize>) -> Vec<String> {
    let mut text = ConditionWriter { lines: Vec::new(), now_ms: status.at_ms, verdict, width };
    let conditions = &status.assessment.conditions;
    for summary in &status.assessment.by_code {
        let members: Vec<&Condition> = conditions.iter().filter(|condition| condition.code == summary.code).collect();
        match members[..] {
            [only] => text.push_condition(only),
            _ => text.push_code_summary(summary, &members),
        }
    }
    if conditions.iter().any(Condition::is_warning) {
        text.lines.push("For details about a code, run `maestro_ctrl explain CODE`.".to_owned());
    }
    text.lines
}

struct ConditionWriter {
    lines: Vec<String>,
    now_ms: u64,
    verdict: Verdict,
    width: Option<usize>,
}

impl ConditionWriter {
    fn push_condition(&mut self, condition: &Condition) {
        let remarks = [self.age(condition), self.effect_on_result(&[condition])];
        self.lines.push(heading(condition.severity, &with_remarks(&condition.what, remarks), &condition.code));
        self.push_details(condition, "", INDENT);
    }

    fn push_code_summary(&mut self, summary: &CodeSummary, members: &[&Condition]) {
        let what = with_remarks(&summary.what, [self.effect_on_result(members)]);
        self.lines.push(heading(summary.severity, &what, &summary.code));
        let is_planned = summary.code == SamplerDrained::CODE || summary.code == DaemonPaused::CODE;
        if is_planned {
            self.push_names(&summary.code, &summary.names, INDENT);
            let command = if summary.code == SamplerDrained::CODE { "nodes --drained" } else { "nodes NAME" };
            self.push_line(&format!("For the reasons and end times, run `maestro_ctrl {command}`."), INDENT);
            return;
        }
        let shared = shared_advice(members);
        for condition in members.iter().take(MAX_DETAILS) {
            self.push_line(&format!("- {}", with_remarks(&condition.what, [self.age(condition)])), INDENT);
            self.push_details(condition, shared, INDENT + 2);
        }
        if members.len() > MAX_DETAILS {
            let hidden = members.len() - MAX_DETAILS;
            self.push_line(&format!("- {hidden} more. To list all, run `maestro_ctrl status --json`."), INDENT);
        }
        if !shared.is_empty() {
            self.push_line(shared, INDENT);
        }
    }

    fn age(&self, condition: &Condition) -> Option<String> {
        Some(format!("for {}", format_elapsed(self.now_ms.saturating_sub(condition.since_ms?))))
    }

    /// Returns a remark if the conditions include a warning, but none of them has made the result worse. A condition
    /// that is more severe than the result is within the limit of `--tolerate`.
    fn effect_on_result(&self, conditions: &[&Condition]) -> Option<String> {
        let is_tolerated = |condition: &Condition| {
            self.verdict == Verdict::Ok
                || (self.verdict == Verdict::Warning && condition.severity == Severity::Critical)
        };
        let is_unaffected = conditions.iter().all(|condition| condition.is_harmless || is_tolerated(condition));
        (is_unaffected && conditions.iter().any(|condition| condition.is_warning())).then(|| "result unaffected".into())
    }

    fn push_details(&mut self, condition: &Condition, shared: &str, indent: usize) {
        let hostlist = compact_hostlist(&condition.names, None);
        if ![&condition.what, &condition.advice].iter().any(|text| mentions_hostlist(text, &hostlist)) {
            self.push_names(&condition.code, &condition.names, indent);
        }
        let own = condition.advice.trim_suffix(shared).trim_end();
        if !own.is_empty() {
            self.push_line(own, indent);
        }
    }

    fn push_names(&mut self, code: &Code, names: &NameSet, indent: usize) {
        if names.is_empty() {
            return;
        }
        let list = compact_hostlist(names, room(self.width, indent).or(Some(MAX_LIST_WIDTH)));
        self.push_line(&list, indent);
        if list != compact_hostlist(names, None) {
            let commands = [(SamplerDown::CODE, "nodes --down"), (SamplerDrained::CODE, "nodes --drained")];
            let command = commands.iter().find(|(own, _)| own == code).map_or("status --json", |(_, command)| command);
            self.push_line(&format!("To list all {}, run `maestro_ctrl {command}`.", names.len()), indent);
        }
    }

    fn push_line(&mut self, text: &str, indent: usize) {
        self.lines.push(format!("{:indent$}{text}", ""));
    }
}

/// Returns the sentences with which the advice of every condition ends.
fn shared_advice<'c>(conditions: &[&'c Condition]) -> &'c str {
    let first = conditions.first().map_or("", |first| &first.advice);
    let starts = [0].into_iter().chain(first.match_indices(". ").map(|(index, end)| index + end.len()));
    starts
        .map(|start| &first[start..])
        .find(|ending| conditions.iter().all(|other| other.advice.ends_with(ending)))
        .unwrap_or("")
}

/// Returns whether a hostlist is one of the words of a text.
fn mentions_hostlist(text: &str, hostlist: &str) -> bool {
    text.split(' ').any(|word| word.trim_end_matches([',', '.']) == hostlist)
}

fn with_remarks<const N: usize>(what: &str, remarks: [Option<String>; N]) -> String {
    let remarks: Vec<String> = remarks.into_iter().flatten().collect();
    if remarks.is_empty() { what.to_owned() } else { format!("{what} ({})", remarks.join(", ")) }
}

fn heading(severity: Severity, what: &str, code: &Code) -> String {
    format!("{}{what} [{code}]", severity.prefix())
}
