//! Parses a YAML document into a tree in which every key and value has its position in the file.
//!
//! Scalars remain text as written (`0777`, `1.10`, `on`): only the reader of a value knows whether it is a permission
//! or a name. Anchors, aliases and merge keys are resolved. The depth and the size of the resolved document are
//! limited, so that no file can exhaust the stack or the memory.

mod builder;
mod cleanup;
mod limits;
mod typography;

use std::cell::LazyCell;

use super::diagnostic::Report;
use super::node::Node;
use crate::util::input::with_line_feeds;
use crate::util::secrets;
use builder::Builder;
use cleanup::{clean_pasted_text, without_tabs_after_colons};

/// The prefix of a section that only holds anchors for the rest of the file, such as `x-defaults`.
pub(crate) const PRIVATE_PREFIX: &str = "x-";

/// Parses the single document in `text`. Reports an invalid document and returns `None`.
pub(crate) fn parse(text: &str, report: &Report) -> Option<Node> {
    let text = with_line_feeds(text.trim_prefix('\u{feff}'));
    let text = clean_pasted_text(&text);
    let has_secrets = LazyCell::new(|| secrets::are_named_in(&text));
    let build = |text: &str| Builder::default().build(text, || report.safe_prefix.is_some() || *has_secrets);
    // The parser rejects a tab after a colon, which YAML allows. Only a rejected file is changed, since the same two
    // characters can be part of a value.
    let root = match build(&text) {
        Err(_) if text.contains(":\t") => build(&without_tabs_after_colons(&text)),
        root => root,
    };
    match root {
        Ok(root) => {
            typography::check(&root, report);
            Some(report.document.get_or_init(|| root).clone())
        }
        Err(syntax_error) => {
            report.error(syntax_error.position, syntax_error.message, syntax_error.help);
            // Without the structure of the document, any line may be the value or the anchor of a secret.
            if report.safe_prefix.is_none() && *has_secrets {
                report.remove_excerpts();
            }
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::yaml::diagnostic::Position;
    use crate::config::yaml::node::{Entry, Value};
    use crate::config::yaml::syntax::MAX_DEPTH;
    use proptest::prelude::*;

    fn read(text: &str) -> Node {
        let report = Report::new("f", text);
        let node = parse(text, &report);
        node.unwrap_or_else(|| panic!("{}", report.into_diagnostics()[0]))
    }

    fn first_error(text: &str) -> String {
        let report = Report::new("f", text);
        assert_eq!(parse(text, &report), None, "{text}");
        report.into_diagnostics()[0].to_string()
    }

    /// Formats the tree without positions, for easy comparison: `{a:[1,2],b:~}`.
    fn show(node: &Node) -> String {
        match node.value() {
            Value::Absent => "~".into(),
            Value::Text(text) => text.clone(),
            Value::List(items) => format!("[{}]", items.iter().map(show).collect::<Vec<_>>().join(",")),
            Value::Map(entries) => {
                let entries = entries.iter().map(|entry| format!("{}:{}", entry.key, show(&entry.value)));
                format!("{{{}}}", entries.collect::<Vec<_>>().join(","))
            }
        }
    }

    fn find<'n>(node: &'n Node, key: &str) -> &'n Entry {
        let Value::Map(entries) = node.value() else { panic!("no mapping") };
        entries.iter().find(|entry| &*entry.key == key).expect("the key is there")
    }

    #[test]
    fn scalars_stay_as_written() {
        let text = "[0777, 0o777, 1.10, on, 08, True, '0x1f', \"~\"]";
        assert_eq!(show(&read(text)), "[0777,0o777,1.10,on,08,True,0x1f,~]");
        let Value::List(items) = read("[~, null, '', \"null\"]").value().clone() else { panic!() };
        let values: Vec<&Value> = items.iter().map(Node::value).collect();
        let (empty, null) = (Value::Text(String::new()), Value::Text("null".into()));
        assert_eq!(values, [&Value::Absent, &Value::Absent, &empty, &null]);
    }

    #[test]
    fn text_pasted_from_a_web_page_is_cleaned_up() {
        let pasted = "```yaml\n\u{a0}\u{a0}a:\u{a0}1\n\u{2003} b: 'c\u{a0}d'\n```\n";
        assert_eq!(show(&read(pasted)), "{a:1,b:c\u{a0}d}");
        assert_eq!(show(&read("a: |\n  ```\n  b\n")), "{a:```\nb\n}", "a fence within the file is text");
        assert_eq!(find(&read(pasted), "b").key_position, Position { line: 3, column: 3 });
    }

    #[test]
    fn empty_value_or_document_is_absent() {
        assert_eq!(read("").value(), &Value::Absent);
        assert_eq!(read("# nothing\n").value(), &Value::Absent);
        assert_eq!(show(&read("a:\nb: ~\n")), "{a:~,b:~}");
    }

    #[test]
    fn keys_and_values_have_positions() {
        let root = read("daemons:\n  - names : &s \"sampler-[1-8]\"\n    more: *s\n");
        let Value::List(items) = find(&root, "daemons").value.value() else { panic!() };
        let names = find(&items[0], "names");
        assert_eq!(names.key_position, Position { line: 2, column: 5 });
        assert_eq!(names.value.position, Position { line: 2, column: 13 });
        let more = find(&items[0], "more");
        assert_eq!(more.value.position, Position { line: 3, column: 11 });
        assert_eq!(show(&more.value), "sampler-[1-8]");
    }

    #[test]
    fn merge_keys_fill_in_what_is_not_named() {
        let base = "a: &a {x: 1, y: 2}\nb: &b {x: 3, z: 4}\n";
        assert_eq!(show(&find(&read(&format!("{base}c: {{y: 5, <<: *a}}")), "c").value), "{y:5,x:1}");
        assert_eq!(show(&find(&read(&format!("{base}c: {{<<: [*a, *b]}}")), "c").value), "{x:1,y:2,z:4}");
        assert_eq!(show(&read("'<<': 1")), "{<<:1}");
    }

    #[test]
    fn repeated_keys_are_all_kept() {
        assert_eq!(show(&read("a: 1\nb: 2\na: 3")), "{a:1,b:2,a:3}");
    }

    #[test]
    fn recursive_alias_and_collection_key_are_errors() {
        assert!(first_error("a: &a [*a]").starts_with("f:1:8: error: "));
        assert!(first_error("[a]: 1").starts_with("f:1:1: error: "));
    }

    #[test]
    fn deep_nesting_by_aliases_is_an_error() {
        let mut text = String::from("- &a0 [x]\n");
        for level in 1..100 {
            text.push_str(&format!("- &a{level} [*a{}]\n", level - 1));
        }
        assert!(first_error(&text).contains(&format!(" {MAX_DEPTH} ")));
    }

    #[test]
    fn exceeding_the_merge_limit_is_an_error() {
        let keys: Vec<String> = (0..2_000).map(|key| format!("k{key}: 1")).collect();
        let mut text = format!("base: &base {{{}}}\n", keys.join(", "));
        for user in 0..2_000 {
            text.push_str(&format!("u{user}: {{<<: *base}}\n"));
        }
        // The error is in the middle of the file, so reading stopped before all of it was in memory.
        let error = first_error(&text);
        assert!(error.starts_with("f:502:"), "{error}");
    }

    /// Generates a document in flow style.
    fn document() -> impl Strategy<Value = String> {
        let leaf = "[a-z0-9_.-]{1,6}".prop_map(|text| format!("\"{text}\""));
        leaf.prop_recursive(4, 32, 4, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..4).prop_map(|items| format!("[{}]", items.join(", "))),
                prop::collection::btree_map("[a-z]{1,4}", inner, 0..4).prop_map(|map| {
                    let entries: Vec<String> = map.iter().map(|(key, value)| format!("{key}x: {value}")).collect();
                    format!("{{{}}}", entries.join(", "))
                }),
            ]
        })
    }

    fn show_oracle(value: &serde_yaml::Value) -> String {
        match value {
            serde_yaml::Value::String(text) => text.clone(),
            serde_yaml::Value::Sequence(items) => {
                format!("[{}]", items.iter().map(show_oracle).collect::<Vec<_>>().join(","))
            }
            serde_yaml::Value::Mapping(map) => {
                let entries = map.iter().map(|(key, value)| format!("{}:{}", show_oracle(key), show_oracle(value)));
                format!("{{{}}}", entries.collect::<Vec<_>>().join(","))
            }
            other => panic!("{other:?}"),
        }
    }

    proptest! {
        #[test]
        fn parser_agrees_with_serde_yaml(text in document()) {
            prop_assert_eq!(show(&read(&text)), show_oracle(&serde_yaml::from_str(&text).unwrap()));
        }
    }
}
