//! The conditions in the text of the status. Each code has one unindented line, with its details indented below.

use super::name_lists::{NameLists, room};
use crate::report::catalog::daemons::{DaemonPaused, SamplerDrained};
use crate::report::status::{CodeSummary, Status};
use crate::report::{Code, Condition, Severity};
use crate::util::NameSet;
use crate::util::words::format_elapsed;

/// At most this many conditions with one code are shown individually.
const MAX_DETAILS: usize = 5;
const INDENT: usize = 4;

pub(super) fn condition_lines(status: &Status, width: Option<usize>, lists: &mut NameLists) -> Vec<String> {
    let mut text = ConditionWriter { lines: Vec::new(), now_ms: status.at_ms, width, lists };
    let conditions = &status.assessment.matters;
    // A maestro of a release without codes sends no summaries.
    if status.assessment.by_code.is_empty() {
        for condition in conditions {
            text.push_condition(condition);
        }
    }
    for summary in &status.assessment.by_code {
        let members: Vec<&Condition> = conditions.iter().filter(|condition| condition.code == summary.code).collect();
        match members[..] {
            [only] => text.push_condition(only),
            _ => text.push_code_summary(summary, &members),
        }
    }
    text.lines
}

struct ConditionWriter<'l> {
    lines: Vec<String>,
    now_ms: u64,
    width: Option<usize>,
    lists: &'l mut NameLists,
}

impl ConditionWriter<'_> {
    fn push_condition(&mut self, condition: &Condition) {
        self.lines.push(heading(condition.tone, &self.summary(condition), &condition.code));
        self.push_details(condition, INDENT);
    }

    fn push_code_summary(&mut self, summary: &CodeSummary, members: &[&Condition]) {
        self.lines.push(heading(summary.tone, &summary.what, &summary.code));
        let is_planned = summary.code == SamplerDrained::CODE || summary.code == DaemonPaused::CODE;
        if is_planned {
            self.push_names(&summary.names, INDENT);
            let command = if summary.code == SamplerDrained::CODE { "nodes --drained" } else { "nodes NAME" };
            self.push_line(&format!("For the reasons and end times, run `maestro_ctrl {command}`."), INDENT);
            return;
        }
        for condition in members.iter().take(MAX_DETAILS) {
            self.push_line(&format!("- {}", self.summary(condition)), INDENT);
            self.push_details(condition, INDENT + 2);
        }
        if members.len() > MAX_DETAILS {
            let hidden = members.len() - MAX_DETAILS;
            self.push_line(&format!("- {hidden} more. To list all, run `maestro_ctrl status --json`."), INDENT);
        }
    }

    fn summary(&self, condition: &Condition) -> String {
        match condition.since_ms {
            Some(since_ms) => {
                format!("{} (for {})", condition.what, format_elapsed(self.now_ms.saturating_sub(since_ms)))
            }
            None => condition.what.clone(),
        }
    }

    fn push_details(&mut self, condition: &Condition, indent: usize) {
        if !mentions_hostlist(&condition.what, &condition.names.folded()) {
            self.push_names(&condition.names, indent);
        }
        if !condition.doing.is_empty() {
            self.push_line(&condition.doing, indent);
        }
    }

    fn push_names(&mut self, names: &NameSet, indent: usize) {
        if !names.is_empty() {
            let list = self.lists.fit(names, room(self.width, indent));
            self.push_line(&list, indent);
        }
    }

    fn push_line(&mut self, text: &str, indent: usize) {
        self.lines.push(format!("{:indent$}{text}", ""));
    }
}

/// Returns whether a hostlist is one of the words of a text.
fn mentions_hostlist(text: &str, hostlist: &str) -> bool {
    text.split(' ').any(|word| word.trim_end_matches(',') == hostlist)
}

fn heading(tone: Severity, what: &str, code: &Code) -> String {
    let severity = match tone {
        Severity::Alarm => "CRITICAL: ",
        Severity::Warning => "WARNING: ",
        _ => "",
    };
    if code.is_empty() { format!("{severity}{what}") } else { format!("{severity}{what} [{code}]") }
}
