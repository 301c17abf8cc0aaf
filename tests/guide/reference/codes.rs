//! Every code in the catalog has a complete section in the guide.

use std::collections::BTreeSet;

use maestro::report::Code;
use maestro::report::catalog::{condition_codes, event_codes};

use super::page::{code_spans, read, rows};

const ALL_PARTS: [&str; 5] = ["Severity", "Meaning", "Effect on data", "What maestro does", "What you should do"];
/// An event that is never a warning requires no action.
const INFORMATIONAL_EVENT_PARTS: [&str; 2] = ["Severity", "Meaning"];

/// A `### CODE` heading and the paragraphs below it.
struct Section {
    code: String,
    paragraphs: Vec<String>,
}

impl Section {
    /// Returns the text of the paragraph that begins with `**LABEL:**`.
    fn part(&self, label: &str) -> Option<&str> {
        let prefix = format!("**{label}:**");
        self.paragraphs.iter().find_map(|paragraph| paragraph.strip_prefix(&prefix)).map(str::trim)
    }

    fn assert_has(&self, labels: &[&str]) {
        for label in labels {
            assert!(self.part(label).is_some_and(|text| !text.is_empty()), "{} lacks `**{label}:**`", self.code);
        }
    }
}

fn sections(page: &str) -> Vec<Section> {
    let text = read(page);
    let mut sections = Vec::new();
    // Splitting at every heading keeps the introduction of a group out of the section above it.
    for chunk in text.split("\n#") {
        let Some(section) = chunk.strip_prefix("## ") else { continue };
        let (code, body) = section.split_once('\n').unwrap_or((section, ""));
        let paragraphs = body.split("\n\n").map(|paragraph| paragraph.trim().to_owned()).collect();
        sections.push(Section { code: code.to_owned(), paragraphs });
    }
    sections
}

fn assert_one_section_per_code(page: &str, codes: &BTreeSet<Code>) {
    let mut documented = BTreeSet::new();
    for Section { code, .. } in sections(page) {
        assert!(documented.insert(Code::from(code.clone())), "{page} has two sections for {code}");
    }
    let missing: Vec<&str> = codes.difference(&documented).map(Code::as_str).collect();
    assert!(missing.is_empty(), "{page} needs a `### CODE` section for {missing:?}");
    let unknown: Vec<&str> = documented.difference(codes).map(Code::as_str).collect();
    assert!(unknown.is_empty(), "{page} has sections for codes that do not belong there: {unknown:?}");
}

#[test]
fn condition_codes_match_their_sections() {
    assert_one_section_per_code("conditions.md", &condition_codes());
}

#[test]
fn index_lists_the_conditions_in_the_order_of_their_sections() {
    let index = rows("conditions.md", "Index");
    let listed: Vec<&str> = index.iter().flat_map(|row| code_spans(&row[1])).collect();
    assert_eq!(listed, sections("conditions.md").into_iter().map(|section| section.code).collect::<Vec<_>>());
}

#[test]
fn event_codes_match_their_sections() {
    assert_one_section_per_code("events.md", &event_codes());
}

#[test]
fn condition_sections_have_all_parts() {
    for section in sections("conditions.md") {
        section.assert_has(&ALL_PARTS);
    }
}

#[test]
fn event_sections_have_the_parts_that_their_severity_requires() {
    for section in sections("events.md") {
        if section.part("Severity") == Some("Informational.") {
            section.assert_has(&INFORMATIONAL_EVENT_PARTS);
        } else {
            section.assert_has(&ALL_PARTS);
        }
    }
}
