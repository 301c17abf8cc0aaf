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

/// The arguments of `maestro_ctrl explain`.
#[derive(Debug, Clone, Args)]
pub(crate) struct ExplainArguments {
    /// The code of a condition or an event, such as AGGREGATOR_DOWN
    code: String,
}

/// Prints what a code means, and what to do about it.
///
/// # Errors
/// The code is unknown. The message suggests a similar one.
pub(crate) fn explain(arguments: &ExplainArguments) -> anyhow::Result<()> {
    let code = Code::lookup(arguments.code.trim_matches(['[', ']'])).map_err(|error| anyhow!(error))?;
    let markdown = section(&code).with_context(|| format!("the manual has no section for {code}"))?;
    let width = terminal_width().map_or(MAX_WIDTH, |width| width.min(MAX_WIDTH));
    let text = format!("{code}\n\n{}", plain_text(markdown));
    print(&text.trim_end().lines().map(|line| wrap(line, width, 0) + "\n").collect::<String>())?;
    Ok(())
}

/// Returns the Markdown between the heading of a code and the next heading.
fn section(code: &Code) -> Option<&'static str> {
    let heading = format!("\n### {code}\n");
    let (_, rest) = [guide::CONDITIONS, guide::EVENTS].into_iter().find_map(|page| page.split_once(&heading))?;
    rest.split("\n##").next()
}

/// Renders Markdown with one line for each paragraph, list item and table row. A link is followed by its target.
fn plain_text(markdown: &str) -> String {
    let mut text = String::new();
    let mut link_target = String::new();
    let mut is_first_cell = true;
    for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
        match event {
            Event::Text(words) => text += &words,
            Event::Code(code) => text += &format!("`{code}`"),
            Event::SoftBreak => text.push(' '),
            Event::Start(Tag::Link { dest_url, .. }) => link_target = dest_url.into_string(),
            // A link within the page leads to another code, which the text of the link names.
            Event::End(TagEnd::Link) if !link_target.starts_with('#') => text += &format!(" ({link_target})"),
            Event::Start(Tag::Item | Tag::TableRow) => text += "- ",
            Event::Start(Tag::TableCell) if !std::mem::take(&mut is_first_cell) => text += ": ",
            Event::End(TagEnd::TableHead | TagEnd::TableRow) => {
                is_first_cell = true;
                text.push('\n');
            }
            Event::End(TagEnd::Item | TagEnd::List(_) | TagEnd::Table | TagEnd::CodeBlock) => text.push('\n'),
            Event::End(TagEnd::Paragraph) => text += "\n\n",
            _ => {}
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::catalog::{condition_codes, event_codes};

    #[test]
    fn every_code_has_its_own_section_in_plain_text() {
        for code in condition_codes().iter().chain(&event_codes()) {
            let text = plain_text(section(code).unwrap());
            assert!(text.starts_with("Severity: ") && text.matches("\nMeaning: ").count() == 1, "{code}: {text}");
            assert!(!text.contains("**") && !text.contains("]("), "{code}: {text}");
        }
    }

    #[test]
    fn links_and_tables_become_text() {
        let markdown = "See [a](b.md#c) and\n[`D`](#d).\n\n| Reason | Fix |\n|---|---|\n| One | Two |\n";
        assert_eq!(plain_text(markdown), "See a (b.md#c) and `D`.\n\nReason: Fix\n- One: Two\n\n");
    }
}
