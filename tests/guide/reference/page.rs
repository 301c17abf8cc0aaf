//! Reads and regenerates pages of the guide.

use std::fs;
use std::path::PathBuf;

use maestro::simulation::testbed::golden;

use crate::root;

fn path(page: &str) -> PathBuf {
    root().join("src/guide").join(page)
}

pub(crate) fn read(page: &str) -> String {
    fs::read_to_string(path(page)).unwrap()
}

/// Asserts that `generated` is the text after the page's `<!-- Generated … -->` line. `GOLDEN=write` writes it instead.
pub(crate) fn assert_generated(page: &str, generated: &str) {
    let old = read(page);
    let marker = old.lines().find(|line| line.starts_with("<!-- Generated")).unwrap();
    let new = format!("{}{marker}\n\n{}\n", old.split_once(marker).unwrap().0, generated.trim_end());
    golden::compare_file(&format!("src/guide/{page}"), &new);
}

pub(crate) struct Table {
    /// The nearest heading above the table.
    pub(crate) heading: String,
    pub(crate) columns: Vec<String>,
    pub(crate) rows: Vec<Vec<String>>,
}

pub(crate) fn tables(page: &str) -> Vec<Table> {
    let cells = |line: &str| {
        let inner = line.strip_prefix('|').unwrap().strip_suffix('|').unwrap();
        inner.split('|').map(|cell| cell.trim().to_owned()).collect()
    };
    let (mut heading, mut tables) = (String::new(), Vec::new());
    for block in read(page).split("\n\n") {
        if block.starts_with('#') {
            block.trim_start_matches('#').trim().clone_into(&mut heading);
        } else if block.starts_with('|') {
            let columns = cells(block.lines().next().unwrap());
            tables.push(Table { heading: heading.clone(), columns, rows: block.lines().skip(2).map(cells).collect() });
        }
    }
    tables
}

/// The rows of the table below a heading.
pub(crate) fn rows(page: &str, heading: &str) -> Vec<Vec<String>> {
    let table = tables(page).into_iter().find(|table| table.heading == heading);
    table.unwrap_or_else(|| panic!("{page} has no table below `{heading}`")).rows
}

/// The first fenced code block of a language below a heading.
pub(crate) fn code_block(page: &str, heading: &str, language: &str) -> String {
    let text = read(page);
    let (_, section) = text.split_once(&format!("# {heading}\n")).unwrap();
    section.split_once(&format!("```{language}\n")).unwrap().1.split_once("```").unwrap().0.to_owned()
}

/// The contents of the code spans in a text.
pub(crate) fn code_spans(text: &str) -> Vec<&str> {
    text.split('`').skip(1).step_by(2).collect()
}
