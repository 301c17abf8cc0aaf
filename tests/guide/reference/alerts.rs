//! `alerts.md` is generated from `config/alerts.yaml`.

use regex::{Captures, Regex};
use serde_json::Value;

use super::page::{assert_generated, read};

/// Where the packages install the guide.
const GUIDE_URL: &str = "file:///usr/share/doc/maestro/html/src/guide/";

const ANCHOR_OF_CODE: &str = "{{ $labels.code | toLower }}";

fn rules() -> Vec<Value> {
    let file: Value = serde_yaml::from_str(include_str!("../../../config/alerts.yaml")).unwrap();
    file["groups"].as_array().unwrap().iter().flat_map(|group| group["rules"].as_array().unwrap()).cloned().collect()
}

/// Returns the name of the page and the anchor of a rule's `runbook_url`.
fn runbook(rule: &Value) -> (&str, &str) {
    let url = rule["annotations"]["runbook_url"].as_str();
    let target = url.and_then(|url| url.strip_prefix(GUIDE_URL)?.split_once(".html#"));
    target.unwrap_or_else(|| panic!("{} needs a runbook_url of the form {GUIDE_URL}PAGE.html#ANCHOR", rule["alert"]))
}

/// An annotation with placeholders instead of templates: `GROUP` for `{{ $labels.group }}`, `N` for `{{ $value }}`.
fn annotation(rule: &Value, name: &str) -> String {
    let template = Regex::new(r"\{\{ \$(?:labels\.(\w+)|value[^}]*) \}\}B?").unwrap();
    let placeholder = |found: &Captures<'_>| found.get(1).map_or("N".to_owned(), |label| label.as_str().to_uppercase());
    template.replace_all(rule["annotations"][name].as_str().unwrap(), placeholder).into_owned()
}

#[test]
fn every_alert_links_to_a_heading_of_the_installed_guide() {
    assert!(include_str!("../../../config/package.sh").contains("config/book.sh $root/usr/share/doc/maestro/html\n"));
    for rule in &rules() {
        let (page, anchor) = runbook(rule);
        // Every code has a heading, which `codes.rs` checks.
        if (page, anchor) == ("conditions", ANCHOR_OF_CODE) {
            continue;
        }
        let text = read(&format!("{page}.md"));
        let mut headings = text.lines().filter_map(|line| line.strip_prefix("##"));
        let exists = headings.any(|heading| heading.trim_start_matches(['#', ' ']).to_lowercase() == anchor);
        assert!(exists, "{}: {page} has no heading for #{anchor}", rule["alert"]);
    }
}

#[test]
fn page_describes_every_alert() {
    let mut overview = "| Alert | Severity | Fires | Summary |\n|---|---|---|---|\n".to_owned();
    let mut details = String::new();
    for rule in &rules() {
        let [name, severity, condition] =
            [&rule["alert"], &rule["labels"]["severity"], &rule["expr"]].map(|value| value.as_str().unwrap());
        let delay = rule["for"].as_str().map_or("immediately".to_owned(), |time| format!("after {time}"));
        let (summary, description) = (annotation(rule, "summary"), annotation(rule, "description"));
        let (meaning, action) = description.split_once('\n').unwrap_or_else(|| panic!("{name} needs two paragraphs"));
        overview += &format!("| [{name}](#{}) | `{severity}` | {delay} | {summary} |\n", name.to_lowercase());
        let see_also = match runbook(rule) {
            (_, ANCHOR_OF_CODE) => String::new(),
            ("conditions", anchor) => format!(" See [`{}`](conditions.md#{anchor}).", anchor.to_uppercase()),
            _ => String::new(),
        };
        details += &format!(
            "\n## {name}\n\n{meaning}\n\n**What to do:** {action}{see_also}\n\n\
             Severity: `{severity}`. Fires {delay} on this condition:\n\n```text\n{condition}\n```\n"
        );
    }
    assert_generated("alerts.md", &(overview + &details));
}
