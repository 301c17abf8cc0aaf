//! The man page of a program or subcommand.

use std::io;

use clap::Command;
use clap_mangen::Man;
use roff::{Inline, Roff, bold, italic, roman};

use super::{sections, synopsis};

/// The section for system administration commands.
const SECTION: &str = "8";

/// Returns the file name and the text of the page. Requires that [`Command::build`] has been called.
pub(super) fn page(command: &Command) -> io::Result<(String, String)> {
    let man = Man::new(command.clone()).section(SECTION).date(super::NO_DATE).manual("maestro").source(super::source());
    let mut text = Vec::new();
    man.render_title(&mut text)?;
    // Hyphenation would break option names.
    Roff::new().control("nh", []).control("ad", ["l"]).to_writer(&mut text)?;
    man.render_name_section(&mut text)?;
    // The synopsis of clap_mangen omits the values of options.
    Roff::new().control("SH", ["SYNOPSIS"]).text(usage(command)).to_writer(&mut text)?;
    man.render_description_section(&mut text)?;
    man.render_options_section(&mut text)?;
    if command.has_subcommands() {
        man.render_subcommands_section(&mut text)?;
    }
    closing_sections(command).to_writer(&mut text)?;
    let text = String::from_utf8_lossy(&text).lines().map(|line| with_bold_code(line) + "\n").collect();
    Ok((man.get_filename(), text))
}

fn usage(command: &Command) -> Vec<Inline> {
    let mut line = vec![bold(command.get_bin_name().unwrap_or(command.get_name()))];
    for arg in synopsis::arguments(command) {
        let (open, close) = if arg.is_required_set() { (" ", "") } else { (" [", "]") };
        line.push(roman(open));
        line.extend(arg.get_long().map(|long| bold(format!("--{long}"))));
        if let Some(value) = synopsis::value(arg) {
            if !arg.is_positional() {
                line.push(roman(" "));
            }
            line.push(italic(value));
        }
        line.push(roman(close));
    }
    if command.has_subcommands() {
        line.extend([roman(" ["), italic("COMMAND"), roman("]")]);
    }
    line
}

fn closing_sections(command: &Command) -> Roff {
    let mut page = Roff::new();
    for section in sections::of(command) {
        page.control("SH", [section.title.to_uppercase().as_str()]);
        for (term, description) in section.terms {
            page.control("TP", []).text([bold(term)]).text([roman(description)]);
        }
    }
    let examples = sections::examples(command);
    if !examples.is_empty() {
        page.control("SH", ["EXAMPLES"]).control("nf", []);
        for line in examples {
            page.text([roman(line)]);
        }
        page.control("fi", []);
    }
    page.control("SH", ["SEE ALSO"]).text([roman("maestro(8), maestro_ctrl(8), maestro.yaml(5), journalctl(1)")]);
    page
}

/// Replaces each pair of backticks in a line of roff with a bold font.
fn with_bold_code(line: &str) -> String {
    let parts = line.split('`').enumerate();
    parts.map(|(index, part)| if index % 2 == 1 { format!("\\fB{part}\\fR") } else { part.to_owned() }).collect()
}
