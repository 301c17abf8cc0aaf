//! Declares the keys of a mapping once, for the parser, the writers and the manual.
//!
//! ```text
//! record! {
//!     /// What the mapping is.
//!     pub struct StoragePolicy: "a store" {
//!         /// The description of the key in the manual.
//!         /// Type: regex. Default: None. Requires LDMS 4.5.
//!         regex: Option<String> as Expression = "regex" | "alias", "strgp_add regex=";
//!     }
//! }
//! ```
//!
//! Each declaration starts with the struct field. Its kind is [`Plain`](super::kinds::Plain), unless `as` names another
//! kind from [`super::kinds`]. A default may follow the kind in parentheses. Next come the spellings of the key, the
//! preferred spelling first, and then the ldmsd commands that the key maps to.
//!
//! The doc comment of a key becomes its row in `src/guide/yaml_keys.md`. It ends with the type, then `Default: …` or
//! `Required …`, then the LDMS version if the key needs more than 4.4. `tests/guide/reference` checks the type, the default
//! and `Required` against the parser.

use serde_yaml::Value;

use super::diagnostic::Report;
use super::field::Field;
use super::fields::Fields;
use super::node::Node;
use super::text::plain;

/// The output format of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// YAML, with durations as the operator wrote them.
    Yaml,
    /// YAML, with durations in the largest unit.
    YamlInUnits,
    /// etcd, with durations as the operator wrote them.
    Etcd,
    /// etcd, for the keys in which the Python maestro expects microseconds.
    EtcdInMicroseconds,
    /// An attribute of an ldmsd command.
    Command,
}

impl Form {
    pub(crate) fn is_yaml(self) -> bool {
        matches!(self, Form::Yaml | Form::YamlInUnits)
    }

    pub(crate) fn is_etcd(self) -> bool {
        matches!(self, Form::Etcd | Form::EtcdInMicroseconds)
    }
}

/// Reads and writes a type as the value of a YAML key. `K` is a marker type from [`super::kinds`] that selects the
/// notation.
#[diagnostic::on_unimplemented(
    message = "a key of the type `{Self}` cannot be read as `{K}`",
    label = "the type of the key",
    note = "src/config/yaml/kinds.rs has the kinds, each with its types: write `field: TYPE as KIND = …`"
)]
pub(crate) trait As<K>: Sized {
    /// Reads the value. Reports an invalid value and returns `None`.
    fn read(field: Field<'_>) -> Option<Self>;

    /// Returns the value to write, or `None` if the key is omitted.
    fn write(&self, form: Form) -> Option<Value>;

    /// Returns the default for a missing key, or `None` if the key is required.
    fn if_absent() -> Option<Self> {
        None
    }
}

/// The declaration of a YAML key, as the manual shows it.
pub(crate) struct Key {
    /// The preferred spelling, followed by its aliases. Empty for a field that has no key.
    pub(crate) words: &'static [&'static str],
    #[allow(dead_code, reason = "only the test reads it that keeps the table of the guide up to date")]
    pub(crate) description: &'static str,
    pub(crate) commands: &'static [&'static str],
}

impl Key {
    /// Returns the attribute that the key maps to in the command `verb`, if there is exactly one.
    pub(crate) fn attribute(&self, verb: &str) -> Option<&'static str> {
        let attribute = |command: &&'static str| command.strip_prefix(verb)?.strip_circumfix(' ', '=');
        let mut attributes = self.commands.iter().filter_map(attribute);
        let first = attributes.next()?;
        if attributes.next().is_none() { Some(first) } else { None }
    }
}

/// A mapping whose keys are declared by [`record!`].
pub(crate) trait Record: Sized {
    /// The name of the mapping in messages and in the manual.
    const WHAT: &'static str;
    const KEYS: &'static [Key];

    /// Reads the declared keys from `fields`, and ignores any others.
    fn of(fields: &Fields<'_>) -> Option<Self>;

    /// Returns the attributes that the keys map to in the ldmsd command `verb`.
    fn attributes(&self, verb: &str) -> Vec<(&'static str, String)> {
        let attribute = |word: &str| Self::KEYS.iter().find(|key| key.words.first() == Some(&word))?.attribute(verb);
        let entries = self.entries(Form::Command).into_iter();
        entries.filter_map(|(word, value)| Some((attribute(word)?, plain(value)))).collect()
    }

    /// Reads a mapping, and reports any undeclared keys.
    fn read_whole(node: &Node, report: &Report) -> Option<Self> {
        let fields = Fields::of(node, Self::WHAT, report)?;
        let record = Self::of(&fields);
        fields.report_unknown_keys();
        record
    }

    /// Returns the keys with their values, in declaration order.
    fn entries(&self, form: Form) -> Vec<(&'static str, Value)>;
}

impl Fields<'_> {
    /// Reads a declared key, using the first of its spellings that is present. A missing key has the value `default`,
    /// or otherwise that of [`As::if_absent`].
    pub(crate) fn value<T: As<K>, K>(&self, words: &'static [&'static str], default: Option<T>) -> Option<T> {
        // Every spelling is queried, so that none is reported as an unknown key.
        let found: Vec<Field<'_>> = words.iter().filter_map(|word| self.field(word)).collect();
        let required = || Some(Field { node: self.require(words[0])?, key: words[0], report: self.report });
        match found.first() {
            // An invalid optional key does not discard the rest of the mapping.
            Some(field) => T::read(*field).or(default).or_else(T::if_absent),
            None => default.or_else(T::if_absent).or_else(|| T::read(required()?)),
        }
    }
}

macro_rules! record {
    ($(#[$about:meta])* $vis:vis struct $name:ident: $what:literal {
        $(
            $(#[doc = $description:literal])+
            $field:ident: $type:ty $(as $kind:ident $(($default:expr))?)? $(= $($word:literal)|+ $(, $command:literal)*)?;
        )*
    }) => {
        $(#[$about])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        $vis struct $name {
            $($(#[doc = $description])+ $vis $field: $type,)*
        }

        impl $crate::config::yaml::record::Record for $name {
            const WHAT: &'static str = $what;
            const KEYS: &'static [$crate::config::yaml::record::Key] = &[$($crate::config::yaml::record::Key {
                words: &[$($($word),+)?],
                description: concat!($($description),+),
                commands: &[$($($command),*)?],
            }),*];

            fn of(fields: &$crate::config::yaml::fields::Fields<'_>) -> Option<$name> {
                // All keys are read before a missing key ends the function, so that all errors are reported at once.
                $(let $field = fields.value::<$type, $crate::config::yaml::record::kind!($($kind)?)>(
                    &[$($($word),+)?],
                    None$($(.or(Some($default)))?)?,
                );)*
                Some($name { $($field: $field?),* })
            }

            fn entries(&self, form: $crate::config::yaml::record::Form) -> Vec<(&'static str, serde_yaml::Value)> {
                use $crate::config::yaml::record::{As, kind};
                let values = [$(As::<kind!($($kind)?)>::write(&self.$field, form)),*];
                let entry = |(key, value): (&$crate::config::yaml::record::Key, Option<_>)| Some((*key.words.first()?, value?));
                Self::KEYS.iter().zip(values).filter_map(entry).collect()
            }
        }
    };
}

/// Expands to the kind of a field, which is [`Plain`](super::kinds::Plain) by default.
macro_rules! kind {
    () => {
        $crate::config::yaml::kinds::Plain
    };
    ($kind:ident) => {
        $kind
    };
}

pub(crate) use {kind, record};
