//! Files, paths and messages that the guide quotes match the source.

use std::fs;
use std::path::Path;

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use crate::root;

fn page(name: &str) -> String {
    fs::read_to_string(root().join(format!("src/guide/{name}.md"))).unwrap()
}

#[test]
fn readme_shows_the_small_example_unchanged() {
    let small = fs::read_to_string(root().join("config/small.yaml")).unwrap();
    assert!(include_str!("../../README.md").contains(&format!("```yaml\n{small}```")));
}

#[test]
fn source_paths_in_the_contributor_pages_exist() {
    let is_for_contributors =
        |path: &Path| ["src/contributing", "tests"].iter().any(|own| path.starts_with(root().join(own)));
    let text: String =
        crate::pages().into_iter().filter(|(path, _)| is_for_contributors(path)).map(|(_, text)| text).collect();
    let is_path = |code: &str| !code.contains(' ') && (code.starts_with("src/") || code.starts_with("tests/"));
    let paths: Vec<String> = Parser::new(&text)
        .filter_map(|event| match event {
            Event::Code(code) if is_path(&code) => Some(code.into_string()),
            _ => None,
        })
        .collect();
    assert!(paths.len() > 20, "{paths:#?}");
    let missing: Vec<&String> = paths.iter().filter(|path| !root().join(path).exists()).collect();
    assert!(missing.is_empty(), "{missing:#?}");
}

/// The messages in the first column of the table under "Messages without a code".
fn messages() -> Vec<String> {
    let text = page("troubleshooting");
    let (_, rest) = text.split_once("\n## Messages without a code\n").unwrap();
    let table = rest.split("\n#").next().unwrap();
    let mut messages = Vec::new();
    let mut is_first_cell = false;
    for event in Parser::new_ext(table, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::TableRow) => is_first_cell = true,
            Event::End(TagEnd::TableCell) => is_first_cell = false,
            Event::Code(message) if is_first_cell => messages.push(message.into_string()),
            _ => {}
        }
    }
    messages
}

/// Appends all Rust sources in `folder` to `texts`, with continued string literals joined.
fn append_sources(folder: &Path, texts: &mut String) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            append_sources(&path, texts);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let source = fs::read_to_string(path).unwrap();
            let joined = source.split("\\\n").map(str::trim_start).collect::<String>();
            texts.push_str(&joined);
        }
    }
}

#[test]
fn messages_are_quoted_verbatim() {
    let mut texts = String::new();
    append_sources(&root().join("src"), &mut texts);
    let messages = messages();
    assert!(messages.len() > 5, "{messages:#?}");
    let is_in_source = |part: &str| texts.contains(part);
    let mut wrong = Vec::new();
    for message in &messages {
        // Ellipses, digits and capitals stand for values that the program inserts.
        let is_example = |c: char| c == '…' || c.is_ascii_digit() || c.is_ascii_uppercase();
        // The problem, its cause and the action are separate literals in the source.
        let parts = message.split(is_example).flat_map(|part| part.split(": "));
        let parts = parts.map(|part| part.trim_matches([' ', ':', ';']));
        wrong.extend(parts.filter(|part| part.len() > 3 && !is_in_source(part)).map(|part| (message, part)));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
