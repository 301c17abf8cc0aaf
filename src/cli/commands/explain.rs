//! `explain`: prints the manual's section for the code of a condition or an event.

use anyhow::{Context, anyhow};
use clap::Args;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use super::printing::{print, terminal_width};
use crate::guide;
use crate::report::Code;
use crate::util::words::wrap;

/// Text is wrapped at this width, or at that of a narrower terminal.
const MAX_WIDTH: usize = 100;

/// Where the packages install the pages.
const INSTALLED_MANUAL: &str = "/usr/share/doc/maestro/html/src/guide";

/// The arguments of `maestro_ctrl explain`.
#[derive(Debug, Clone, Args)]
pub(crate) struct ExplainArguments {
    /// The code of a condition or an event, such as AGGREGATOR_DOWN [default: list all codes]
    code: Option<String>,
}

/// Prints what a code means, and what to do about it. Without a code, lists all codes.
///
/// # Errors
/// The code is unknown. The message suggests a similar one.
pub(crate) fn explain(arguments: &ExplainArguments) -> anyhow::Result<()> {
    let text = match &arguments.code {
        Some(code) => {
            let code = Code::lookup(code.trim_matches(['[', ']'])).map_err(|error| anyhow!(error))?;
            let markdown = section(&code).with_context(|| format!("the manual has no section for {code}"))?;
            format!("{code}\n\n{}", plain_text(markdown))
        }
        None => list_of_codes(),
    };
    let width = terminal_width().map_or(MAX_WIDTH, |width| width.min(MAX_WIDTH));
    let hanging = |line: &str| if line.starts_with("- ") { 2 } else { 0 };
    print(&text.trim_end().lines().map(|line| wrap(line, width, hanging(line)) + "\n").collect::<String>())?;
    Ok(())
}

/// Lists the codes under the headings that they have in the manual.
fn list_of_codes() -> String {
    let mut text = String::new();
    for (heading, body) in guide::CODES.split("\n## ").filter_map(|area| area.split_once('\n')) {
        let codes: Vec<&str> = body.lines().filter_map(|line| line.strip_prefix("### ")).collect();
        if !codes.is_empty() {
            let kind = if heading.starts_with("Events: ") { "" } else { "Conditions: " };
            text += &format!("{kind}{heading}\n  {}\n\n", codes.join(" "));
        }
    }
    text + "For details, run `maestro_ctrl explain CODE`."
}

/// Returns the Markdown between the heading of a code and the next heading.
fn section(code: &Code) -> Option<&'static str> {
    let heading = format!("\n### {code}\n");
    let (_, rest) = guide::CODES.split_once(&heading)?;
    rest.split("\n##").next()
}

/// Renders Markdown with one line for each paragraph, list item and table cell. The targets of links come last.
fn plain_text(markdown: &str) -> String {
    let mut text = String::new();
    let mut pages = Vec::new();
    let (mut columns, mut column) = (Vec::new(), 0);
    let mut events = Parser::new_ext(markdown, Options::ENABLE_TABLES);
    while let Some(event) = events.next() {
        match event {
            Event::Text(words) => text += &words,
            Event::Code(code) => text += &format!("`{code}`"),
            Event::SoftBreak => text.push(' '),
            Event::Start(Tag::Link { dest_url, .. }) => pages.extend(describe_link(&dest_url)),
            Event::Start(Tag::TableHead) => columns = column_titles(&mut events),
            Event::Start(Tag::TableRow) => column = 0,
            Event::Start(Tag::TableCell) => {
                let lead = if column == 0 { "- " } else { "  " };
                text += &format!("{lead}{}: ", columns.get(column).map_or("", String::as_str));
                column += 1;
            }
            Event::Start(Tag::Item) => text += "- ",
            Event::End(TagEnd::Item | TagEnd::List(_) | TagEnd::TableCell | TagEnd::TableRow | TagEnd::CodeBlock) => {
                text.push('\n');
            }
            Event::End(TagEnd::Paragraph) => text += "\n\n",
            _ => {}
        }
    }
    pages.sort();
    pages.dedup();
    if !pages.is_empty() {
        text += &format!("More in the manual, in {INSTALLED_MANUAL}:\n- {}\n", pages.join("\n- "));
    }
    text
}

/// Consumes the head of a table.
fn column_titles<'m>(events: impl Iterator<Item = Event<'m>>) -> Vec<String> {
    let mut titles = Vec::new();
    for event in events.take_while(|event| *event != Event::End(TagEnd::TableHead)) {
        match (event, titles.last_mut()) {
            (Event::Start(Tag::TableCell), _) => titles.push(String::new()),
            (Event::Text(words) | Event::Code(words), Some(title)) => *title += &words,
            _ => {}
        }
    }
    titles
}

/// Names the page and the section of a link. Returns `None` for a link to another code, which its text names.
fn describe_link(target: &str) -> Option<String> {
    let (page, anchor) = target.split_once('#').unwrap_or((target, ""));
    let page = page.strip_suffix(".md")?;
    let section = if anchor.is_empty() { String::new() } else { format!(", section \"{}\"", anchor.replace('-', " ")) };
    Some(format!("{page}.html{section}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::catalog::{condition_codes, event_codes};

    #[test]
    fn every_code_has_its_own_section_in_plain_text() {
        for code in condition_codes().iter().chain(&event_codes()) {
            let text = plain_text(section(code).unwrap());
            assert!(text.starts_with("Severity: ") && text.matches("Severity: ").count() == 1, "{code}: {text}");
            assert!(!text.contains("**") && !text.contains("]("), "{code}: {text}");
        }
    }

    #[test]
    fn links_and_tables_become_text() {
        let markdown = "See [a](b.md#c-e) and\n[`D`](#d).\n\n| Reason | Fix |\n|---|---|\n| One | Two |\n";
        let pages = format!("More in the manual, in {INSTALLED_MANUAL}:\n- b.html, section \"c e\"\n");
        let text = format!("See a and `D`.\n\n- Reason: One\n  Fix: Two\n\n{pages}");
        assert_eq!(plain_text(markdown), text);
    }

    #[test]
    fn list_has_every_code() {
        let list = list_of_codes();
        for code in condition_codes().iter().chain(&event_codes()) {
            assert!(list.split_whitespace().any(|word| word == code.to_string()), "{code}");
        }
    }
}
