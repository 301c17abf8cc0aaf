//! Defines the kinds of YAML keys. A kind is a marker type that determines how the value of a declared key is read and
//! written. For example, `impl As<Size> for String` lets a declaration specify `String as Size`.

use serde_yaml::Value;

use super::field::{Field, warn_about_regex};
use super::node::{self, Entry, Node};
use super::record::{As, Form, Key, Record, record};
use super::suggestions::find_ignoring_case;
use super::text::{folded, mapping, scalar};
use crate::util::hostlist::Hostlist;
use crate::util::{Interval, Permission, RelativeWeight, UpdaterMode, boolean, size};

/// A value in the default notation of its type.
pub(crate) struct Plain;

/// A regular expression that ldmsd accepts.
pub(crate) struct Expression;

/// A message tag, which ldmsd treats as a regular expression if it has a special character.
pub(crate) struct Tag;

/// A number of bytes with an optional unit; −1 is unlimited.
pub(crate) struct Size;

/// A [`Size`] that is sent without a unit, because its command would read `1M` as one byte.
pub(crate) struct Bytes;

/// An LDMS transport.
pub(crate) struct Transport;

/// Marks a `record!` field that hand-written code reads and writes instead of the macro, because its value depends on
/// the location of the mapping or on another part of the cluster.
pub(crate) struct External;

/// Producers, selected by regular expressions or by hostlists of their names.
pub(crate) struct Producers;

/// Like [`Producers`], with the default `.*`. The default is written only to the Python maestro's updater section.
pub(crate) struct ProducersOrAll;

/// A list of words, or one string of comma-separated words.
pub(crate) struct WordList;

/// A boolean that defaults to `false` and is written only if it is `true`.
pub(crate) struct Flag;

/// A mapping with declared keys, or as a shorthand only the value of its first key.
pub(crate) struct Shorthand;

impl As<Plain> for String {
    fn read(field: Field<'_>) -> Option<String> {
        field.text().map(str::to_owned)
    }

    fn write(&self, _: Form) -> Option<Value> {
        Some(scalar(self))
    }
}

impl As<Plain> for Interval {
    fn read(field: Field<'_>) -> Option<Interval> {
        field.interval()
    }

    fn write(&self, form: Form) -> Option<Value> {
        Some(scalar(match form {
            Form::Yaml | Form::Etcd => self.as_written().to_owned(),
            Form::YamlInUnits => self.in_units(),
            Form::EtcdInMicroseconds | Form::Command => self.to_string(),
        }))
    }
}

impl As<Plain> for Permission {
    fn read(field: Field<'_>) -> Option<Permission> {
        field.parsed(Permission::parse)
    }

    fn write(&self, _: Form) -> Option<Value> {
        Some(scalar(self))
    }
}

impl As<Plain> for RelativeWeight {
    fn read(field: Field<'_>) -> Option<RelativeWeight> {
        field.parsed(RelativeWeight::parse)
    }

    fn write(&self, form: Form) -> Option<Value> {
        let text = scalar(self);
        let value = if form.is_yaml() { Value::from(f64::from(self.percent()) / 100.0) } else { text };
        (*self != RelativeWeight::default()).then_some(value)
    }

    fn if_absent() -> Option<RelativeWeight> {
        Some(RelativeWeight::default())
    }
}

impl As<Plain> for bool {
    fn read(field: Field<'_>) -> Option<bool> {
        field.boolean()
    }

    fn write(&self, form: Form) -> Option<Value> {
        Some(if form.is_etcd() { scalar(boolean::text(*self)) } else { Value::from(*self) })
    }
}

impl As<Flag> for bool {
    fn read(field: Field<'_>) -> Option<bool> {
        field.boolean()
    }

    fn write(&self, form: Form) -> Option<Value> {
        if *self { As::<Plain>::write(self, form) } else { None }
    }

    fn if_absent() -> Option<bool> {
        Some(false)
    }
}

impl As<Tag> for String {
    fn read(field: Field<'_>) -> Option<String> {
        let text = field.text()?;
        warn_about_regex(field.node, text, field.report);
        Some(text.to_owned())
    }

    fn write(&self, form: Form) -> Option<Value> {
        As::<Plain>::write(self, form)
    }
}

impl As<Expression> for String {
    fn read(field: Field<'_>) -> Option<String> {
        field.regex()
    }

    fn write(&self, _: Form) -> Option<Value> {
        Some(scalar(self))
    }
}

impl As<Size> for String {
    fn read(field: Field<'_>) -> Option<String> {
        field.size()
    }

    fn write(&self, form: Form) -> Option<Value> {
        // ldmsd accepts units, but not fractions.
        Some(scalar(if form == Form::Command && self.contains('.') { size::in_bytes(self) } else { self.clone() }))
    }
}

impl As<Bytes> for String {
    fn read(field: Field<'_>) -> Option<String> {
        field.size()
    }

    fn write(&self, form: Form) -> Option<Value> {
        Some(scalar(if form == Form::Command { size::in_bytes(self) } else { self.clone() }))
    }
}

impl As<Plain> for u16 {
    fn read(field: Field<'_>) -> Option<u16> {
        field.port()
    }

    fn write(&self, _: Form) -> Option<Value> {
        Some(Value::from(*self))
    }
}

/// The transports that LDMS can be built with.
pub(crate) const TRANSPORTS: [&str; 4] = ["sock", "rdma", "ugni", "fabric"];

impl As<Transport> for String {
    fn read(field: Field<'_>) -> Option<String> {
        let xprt = field.text()?;
        let known = find_ignoring_case(xprt, &TRANSPORTS);
        if known.is_none() && !field.report.is_from_etcd {
            field.report_unknown_word::<()>(&format!("unknown transport `{xprt}`"), &TRANSPORTS);
        }
        Some(known.unwrap_or(xprt).to_owned())
    }

    fn write(&self, _: Form) -> Option<Value> {
        Some(scalar(self))
    }
}

impl<R: Record> As<Shorthand> for R {
    fn read(field: Field<'_>) -> Option<R> {
        let Field { node, .. } = field;
        let first = |key: &Key| Entry { key: key.words[0].into(), key_position: node.position, value: node.clone() };
        let mapping = match node.value() {
            node::Value::Map(_) => node.clone(),
            _ => Node::new(node.position, node::Value::Map(R::KEYS.first().map(first).into_iter().collect())),
        };
        R::read_whole(&mapping, field.report)
    }

    fn write(&self, form: Form) -> Option<Value> {
        Some(mapping(self.entries(form)))
    }
}

impl<T: Default> As<External> for T {
    fn read(_: Field<'_>) -> Option<T> {
        Some(T::default())
    }

    fn write(&self, _: Form) -> Option<Value> {
        None
    }

    fn if_absent() -> Option<T> {
        Some(T::default())
    }
}

/// Implemented by the marker types of this module that describe a single value, which can be wrapped in an `Option` or
/// a `Vec`.
pub(crate) trait Single {}
impl Single for Plain {}
impl Single for Expression {}
impl Single for Tag {}
impl Single for Size {}
impl Single for Bytes {}
impl Single for Shorthand {}

impl<T: As<K>, K: Single> As<K> for Option<T> {
    fn read(field: Field<'_>) -> Option<Option<T>> {
        T::read(field).map(Some)
    }

    fn write(&self, form: Form) -> Option<Value> {
        self.as_ref()?.write(form)
    }

    fn if_absent() -> Option<Option<T>> {
        Some(None)
    }
}

/// Accepts a list or a single item.
impl<T: As<K>, K: Single> As<K> for Vec<T> {
    fn read(field: Field<'_>) -> Option<Vec<T>> {
        Some(field.items()?.filter_map(T::read).collect())
    }

    fn write(&self, form: Form) -> Option<Value> {
        let items: Vec<Value> = self.iter().filter_map(|item| item.write(form)).collect();
        (!items.is_empty()).then_some(Value::Sequence(items))
    }

    fn if_absent() -> Option<Vec<T>> {
        Some(Vec::new())
    }
}

impl As<Producers> for Vec<String> {
    fn read(field: Field<'_>) -> Option<Vec<String>> {
        Some(field.items()?.flat_map(producers_of).collect())
    }

    fn write(&self, form: Form) -> Option<Value> {
        let is_name = |name: &String| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_:/.".contains(&byte));
        match self.as_slice() {
            [_, _, ..] if form.is_yaml() && self.iter().all(is_name) => Some(folded(self)),
            [_, ..] if form.is_yaml() => Some(self.iter().map(|regex| mapping([("regex", scalar(regex))])).collect()),
            _ => As::<Plain>::write(self, form),
        }
    }

    fn if_absent() -> Option<Vec<String>> {
        Some(Vec::new())
    }
}

fn producers_of(field: Field<'_>) -> Vec<String> {
    if let node::Value::Text(text) = field.node.value() {
        let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "-_:/.[,] ".contains(c));
        // The Python maestro stores regular expressions in etcd, not hostlists.
        if is_plain
            && !field.report.is_from_etcd
            && let Ok(list) = Hostlist::parse(text)
        {
            // The group and the peers entry each have a copy.
            if !field.report.try_reserve(2, list.bytes(), field.node.position) {
                return Vec::new();
            }
            let names = list.expand();
            if names.len() > 1 {
                return names;
            }
        }
    }
    OneExpression::read(field).map(|OneExpression { regex }| regex).into_iter().collect()
}

record! {
    struct OneExpression: "a regular expression" {
        /// Selects the producers by name.
        /// Type: regex. Required.
        regex: String as Expression = "regex", "updtr_prdcr_add regex=";
    }
}

impl As<ProducersOrAll> for Vec<String> {
    fn read(field: Field<'_>) -> Option<Vec<String>> {
        As::<Producers>::read(field).filter(|producers: &Vec<String>| !producers.is_empty())
    }

    fn write(&self, form: Form) -> Option<Value> {
        let is_specified = form == Form::EtcdInMicroseconds || *self != [".*"];
        if is_specified { As::<Producers>::write(self, form) } else { None }
    }

    fn if_absent() -> Option<Vec<String>> {
        Some(vec![".*".to_owned()])
    }
}

impl As<WordList> for Vec<String> {
    fn read(field: Field<'_>) -> Option<Vec<String>> {
        let texts = field.items()?.filter_map(Field::text);
        if field.report.is_from_etcd {
            return Some(texts.map(str::to_owned).collect());
        }
        let words = texts.flat_map(|text| text.split(',')).map(str::trim);
        Some(words.filter(|word| !word.is_empty()).map(str::to_owned).collect())
    }

    fn write(&self, form: Form) -> Option<Value> {
        As::<Plain>::write(self, form)
    }

    fn if_absent() -> Option<Vec<String>> {
        Some(Vec::new())
    }
}

/// Declares the keywords for the values of an enum. If a value has several keywords, diagnostics suggest the first. The
/// first value is the default.
macro_rules! words {
    ($type:ident, $wrong:literal, $($word:literal $(| $other:literal)* => $value:ident),+) => {
        impl $crate::config::yaml::record::As<$crate::config::yaml::kinds::Plain> for $type {
            fn read(field: $crate::config::yaml::field::Field<'_>) -> Option<$type> {
                let word = field.text()?;
                match word.trim().to_ascii_lowercase().as_str() {
                    $($word $(| $other)* => Some($type::$value),)+
                    _ => field.report_unknown_word(&format!($wrong, word), &[$($word),+]),
                }
            }

            fn write(&self, _: $crate::config::yaml::record::Form) -> Option<serde_yaml::Value> {
                Some($crate::config::yaml::text::scalar(self.word()))
            }

            fn if_absent() -> Option<$type> {
                [$($type::$value),+].into_iter().next()
            }
        }
    };
}

words! { UpdaterMode, "unknown updater mode `{}`",
"pull" => Pull, "auto" | "auto_interval" => Auto, "push" => Push, "onchange" => OnChange }

pub(crate) use words;
