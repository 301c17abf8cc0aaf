//! The pages of the manual that the programs print. `SUMMARY.md` lists all pages, and `config/book.sh` builds them.

/// The YAML key reference, as Markdown.
pub const YAML_KEYS: &str = include_str!("yaml_keys.md");
/// The reference of the conditions and events, as Markdown.
pub(crate) const CODES: &str = include_str!("conditions.md");
