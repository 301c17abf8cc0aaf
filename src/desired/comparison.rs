//! Compares desired values with those that a daemon reports.
//!
//! A daemon reports each value with its variables expanded. If `environment` does not define a variable, only the
//! daemon knows the value, and any reported one matches.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;

use super::config::DaemonConfig;
use crate::util::HasVariable;
use crate::util::{Interval, excerpt, size};

/// What becomes of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Edit {
    Add,
    Change(Vec<Difference>),
    Start,
    Remove,
}

impl Edit {
    /// Returns the edit of an object that exists and should run.
    pub(super) fn of_existing(differences: Vec<Difference>, is_running: bool) -> Option<Edit> {
        if differences.is_empty() { (!is_running).then_some(Edit::Start) } else { Some(Edit::Change(differences)) }
    }
}

/// An option of an object whose reported value is not the desired one. A value is `None` if the option is not set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) option: &'static str,
    pub(crate) found: Option<String>,
    pub(crate) wanted: Option<String>,
}

/// `interval 1s -> 2s`
impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [found, wanted] = [&self.found, &self.wanted].map(|value| excerpt(value.as_deref().unwrap_or("unset")));
        write!(f, "{} {found} -> {wanted}", self.option)
    }
}

impl DaemonConfig {
    /// Returns the value that a text has on the daemon; `None` if only the daemon knows it.
    pub(crate) fn value_of<'t>(&self, text: &'t str) -> Option<Cow<'t, str>> {
        if !text.has_variable() {
            return Some(Cow::Borrowed(text));
        }
        let expanded = self.expand(text);
        (!expanded.has_variable()).then_some(Cow::Owned(expanded))
    }

    /// Returns the values of all texts; `None` if only the daemon knows one of them.
    pub(crate) fn values_of(&self, texts: &[String]) -> Option<Vec<String>> {
        texts.iter().map(|text| self.value_of(text).map(Cow::into_owned)).collect()
    }

    pub(super) fn compare(&self) -> Comparison<'_> {
        Comparison { config: self, differences: Vec::new() }
    }
}

/// Collects the differences of one object.
#[must_use]
pub(super) struct Comparison<'c> {
    config: &'c DaemonConfig,
    pub(super) differences: Vec<Difference>,
}

impl Comparison<'_> {
    /// Compares values that cannot contain a variable.
    pub(super) fn value<T: PartialEq + ToString + Copy>(self, option: &'static str, wanted: T, found: T) -> Self {
        if wanted == found { self } else { self.differs(option, Some(wanted.to_string()), Some(found.to_string())) }
    }

    pub(super) fn text(self, option: &'static str, wanted: Option<&str>, found: Option<&str>) -> Self {
        let value = wanted.and_then(|text| self.config.value_of(text));
        if value.as_deref() == found || (wanted.is_some() && value.is_none()) {
            return self;
        }
        // A variable may hold a secret, so a difference shows the desired text as it is written.
        self.differs(option, wanted.map(str::to_owned), found.map(str::to_owned))
    }

    /// Compares lists in which order and repetitions do not matter.
    pub(super) fn list(self, option: &'static str, wanted: &[String], found: &[String]) -> Self {
        let values = self.config.values_of(wanted);
        if values.is_none_or(|values| BTreeSet::from_iter(&values) == BTreeSet::from_iter(found)) {
            return self;
        }
        let joined = |list: &[String]| (!list.is_empty()).then(|| list.join(","));
        self.differs(option, joined(wanted), joined(found))
    }

    /// Compares a time that a daemon reports as `None` if it is not set.
    pub(super) fn time(self, option: &'static str, wanted: &Interval, found_us: Option<i64>) -> Self {
        let wanted_us = wanted.us().or_else(|| Interval::parse(&self.config.value_of(wanted.as_written())?).ok()?.us());
        if wanted_us.is_none() || wanted_us == found_us {
            return self;
        }
        let in_units = |us| Interval::from_us(us).in_units();
        self.differs(option, wanted_us.map(in_units), found_us.map(in_units))
    }

    /// Compares a time, unless the daemon does not report it.
    pub(super) fn reported_time(
        self,
        option: &'static str,
        wanted: &Interval,
        found_us: Option<impl TryInto<i64>>,
    ) -> Self {
        match found_us {
            Some(us) => self.time(option, wanted, us.try_into().ok()),
            None => self,
        }
    }

    /// Compares a number or a size, if it is both desired and reported.
    pub(super) fn size(self, option: &'static str, wanted: Option<&str>, found: Option<i64>) -> Self {
        match wanted.and_then(|text| size::parse(&self.config.value_of(text)?)).zip(found) {
            Some((wanted, found)) => self.value(option, wanted, found),
            None => self,
        }
    }

    fn differs(mut self, option: &'static str, wanted: Option<String>, found: Option<String>) -> Self {
        self.differences.push(Difference { option, found, wanted });
        self
    }
}
