//! The man page maestro.yaml(5): the guide's reference of YAML keys, and an example.

use std::mem::take;

use pulldown_cmark::{Event, HeadingLevel, Options, Parser, TagEnd};
use roff::{Inline, Roff, bold, roman};

use crate::guide;

pub(super) fn page() -> String {
    let mut page = Roff::new();
    page.control("TH", ["maestro.yaml", "5", super::NO_DATE, super::source().as_str(), "maestro"]);
    page.control("nh", []).control("ad", ["l"]);
    page.control("SH", ["NAME"]).text([roman("maestro.yaml - configuration file of an LDMS cluster")]);
    RoffWriter { page: &mut page, text: Vec::new(), cells: Vec::new(), columns: Vec::new() }.write(guide::YAML_KEYS);
    page.control("SH", ["EXAMPLE"]);
    page.text([roman(
        "Two aggregators share four samplers. A third aggregator collects from both and stores the data.",
    )]);
    page.control("PP", []).control("nf", []);
    for line in include_str!("../../../config/small.yaml").lines() {
        page.text([roman(line)]);
    }
    page.control("fi", []);
    page.control("SH", ["SEE ALSO"]).text([roman("maestro(8), maestro_ctrl(8), ldmsd(8), /usr/share/doc/maestro")]);
    page.render()
}

/// Converts Markdown headings, paragraphs, lists and tables to roff.
struct RoffWriter<'p> {
    page: &'p mut Roff,
    /// The text of the current paragraph, heading, list item or cell.
    text: Vec<Inline>,
    /// The cells of the current row.
    cells: Vec<Vec<Inline>>,
    /// The column headings of the current table.
    columns: Vec<String>,
}

impl RoffWriter<'_> {
    fn write(&mut self, markdown: &str) {
        for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
            match event {
                Event::Text(text) => self.text.push(roman(text.into_string())),
                Event::Code(code) => self.text.push(bold(code.into_string())),
                Event::SoftBreak => self.text.push(roman(" ")),
                Event::End(TagEnd::Heading(level)) => {
                    let title = plain(take(&mut self.text));
                    match level {
                        HeadingLevel::H1 => self.page.control("SH", ["DESCRIPTION"]),
                        _ => self.page.control("SS", [title.as_str()]),
                    };
                }
                Event::End(TagEnd::Paragraph) => {
                    self.page.control("PP", []).text(take(&mut self.text));
                }
                Event::End(TagEnd::Item) => {
                    self.page.control("IP", ["\\(bu", "2"]).text(take(&mut self.text));
                }
                Event::End(TagEnd::TableCell) => self.cells.push(take(&mut self.text)),
                Event::End(TagEnd::TableHead) => self.columns = self.cells.drain(..).map(plain).collect(),
                Event::End(TagEnd::TableRow) => self.write_row(),
                _ => {}
            }
        }
    }

    /// Writes a row as a tagged paragraph. The first cell is the tag; each other cell is a line, labelled with its
    /// column.
    fn write_row(&mut self) {
        let mut cells = take(&mut self.cells).into_iter().zip(&self.columns);
        self.page.control("TP", []).text(cells.next().map_or_default(|(cell, _)| cell));
        let (prose, labelled): (Vec<_>, Vec<_>) = cells
            .filter(|(cell, _)| !cell.is_empty())
            .partition(|(_, column)| ["Description", "Syntax"].contains(&column.as_str()));
        for (cell, _) in prose {
            self.page.text(cell).control("br", []);
        }
        for (mut cell, column) in labelled {
            if !plain(cell.clone()).starts_with("Required") {
                cell.insert(0, roman(format!("{column}: ")));
            }
            self.page.text(cell).control("br", []);
        }
    }
}

fn plain(parts: Vec<Inline>) -> String {
    let text = |part| match part {
        Inline::Roman(text) | Inline::Bold(text) | Inline::Italic(text) => text,
        Inline::LineBreak => " ".to_owned(),
    };
    parts.into_iter().map(text).collect()
}
