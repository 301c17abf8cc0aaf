//! Every code in the catalog has a section in the guide, with its true severity and some text.

use std::collections::BTreeSet;
use std::fs;

use maestro::report::catalog::{condition_codes, event_codes};
use maestro::report::{Code, Severity};
use regex::Regex;

use super::conditions::examples;
use super::page::read;
use crate::root;

/// A `### CODE` heading and the severity below it.
struct Section {
    code: String,
    severity: String,
}

fn sections(text: &str) -> Vec<Section> {
    let mut sections = Vec::new();
    // Splitting at every heading keeps the introduction of a group out of the section above it.
    for section in text.split("\n#").filter_map(|chunk| chunk.strip_prefix("## ")) {
        let mut paragraphs = section.trim().split("\n\n");
        let code = paragraphs.next().unwrap().to_owned();
        let severity = paragraphs.next().and_then(|paragraph| paragraph.strip_prefix("**Severity:** "));
        let severity = severity.unwrap_or_else(|| panic!("{code} lacks `**Severity:**`")).replace('\n', " ");
        assert!(paragraphs.next().is_some(), "{code} has no text");
        sections.push(Section { code, severity });
    }
    sections
}

fn conditions() -> Vec<Section> {
    sections(read("conditions.md").split_once("\n## Events\n").unwrap().0)
}

fn events() -> Vec<Section> {
    sections(read("conditions.md").split_once("\n## Events\n").unwrap().1)
}

fn assert_one_section_per_code(sections: Vec<Section>, codes: &BTreeSet<Code>) {
    let mut documented = BTreeSet::new();
    for Section { code, .. } in sections {
        assert!(documented.insert(Code::from(code.clone())), "the guide has two sections for {code}");
    }
    let missing: Vec<&str> = codes.difference(&documented).map(Code::as_str).collect();
    assert!(missing.is_empty(), "the guide needs a `### CODE` section for {missing:?}");
    let unknown: Vec<&str> = documented.difference(codes).map(Code::as_str).collect();
    assert!(unknown.is_empty(), "the guide has sections for codes that do not belong there: {unknown:?}");
}

#[test]
fn condition_codes_match_their_sections() {
    assert_one_section_per_code(conditions(), &condition_codes());
}

#[test]
fn event_codes_match_their_sections() {
    assert_one_section_per_code(events(), &event_codes());
}

#[test]
fn conditions_have_the_severity_of_their_examples() {
    let sections = conditions();
    for condition in examples() {
        let Section { code, severity } = sections.iter().find(|it| it.code == condition.code.as_str()).unwrap();
        let is_true = match condition.severity {
            Severity::Critical => severity.contains("CRITICAL"),
            Severity::Warning if condition.is_harmless => {
                severity.starts_with("WARNING") && severity.contains("unaffected")
            }
            Severity::Warning => severity.contains("WARNING") && !severity.contains("WARNING, result unaffected"),
            Severity::Moving | Severity::Drained | Severity::Well | Severity::Unknown => {
                severity.contains("Informational")
            }
        };
        assert!(is_true, "{code} is {:?}, but the guide says: {severity}", condition.severity);
    }
}

/// Events have no examples, so their severity is read from their declarations.
#[test]
fn events_have_the_severity_of_their_declarations() {
    let files = fs::read_dir(root().join("src/report/catalog/events")).unwrap();
    let source: String = files.map(|file| fs::read_to_string(file.unwrap().path()).unwrap()).collect();
    let declaration = Regex::new(r"(?s)\n    ([A-Z_]+) = .*?\n    \}\n").unwrap();
    let warnings = declaration.captures_iter(&source).filter(|found| found[0].contains("ClusterEvent::warning"));
    let warnings: BTreeSet<String> = warnings.map(|found| found[1].to_owned()).collect();
    for Section { code, severity } in events() {
        let expected = if warnings.contains(&code) { "Warning" } else { "Informational" };
        assert!(severity.starts_with(expected), "{code} is {expected}, but the guide says: {severity}");
    }
}
