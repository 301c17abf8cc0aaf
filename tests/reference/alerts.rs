//! `alerts.md` is generated from `config/alerts.yaml`.

use regex::{Captures, Regex};
use serde_json::Value;

use crate::page::assert_generated;

/// An annotation with placeholders instead of templates: `GROUP` for `{{ $labels.group }}`, `N` for `{{ $value }}`.
fn annotation(rule: &Value, name: &str) -> String {
    let template = Regex::new(r"\{\{ \$(?:labels\.(\w+)|value[^}]*) \}\}B?").unwrap();
    let placeholder = |found: &Captures<'_>| found.get(1).map_or("N".to_owned(), |label| label.as_str().to_uppercase());
    template.replace_all(rule["annotations"][name].as_str().unwrap(), placeholder).into_owned()
}

#[test]
fn the_page_describes_every_alert() {
    let file: Value = serde_yaml::from_str(include_str!("../../config/alerts.yaml")).unwrap();
    let mut overview = "| Alert | Severity | Fires | Summary |\n|---|---|---|---|\n".to_owned();
    let mut details = String::new();
    for rule in file["groups"].as_array().unwrap().iter().flat_map(|group| group["rules"].as_array().unwrap()) {
        let [name, severity, condition] =
            [&rule["alert"], &rule["labels"]["severity"], &rule["expr"]].map(|value| value.as_str().unwrap());
        let delay = rule["for"].as_str().map_or("immediately".to_owned(), |time| format!("after {time}"));
        let (summary, description) = (annotation(rule, "summary"), annotation(rule, "description"));
        let (meaning, action) = description.split_once('\n').unwrap_or_else(|| panic!("{name} needs two paragraphs"));
        overview += &format!("| [{name}](#{}) | `{severity}` | {delay} | {summary} |\n", name.to_lowercase());
        details += &format!(
            "\n## {name}\n\n{meaning}\n\n**What to do:** {action}\n\n\
             Severity: `{severity}`. Fires {delay} on this condition:\n\n```text\n{condition}\n```\n"
        );
    }
    assert_generated("alerts.md", &(overview + &details));
}
