//! Tracks which attributes of a command have been read. The unread attributes have no YAML equivalent.

use std::cell::RefCell;

use crate::ldmsd::{Attribute, Command, Numbering, Verb};

pub(super) struct TrackedCommand<'c> {
    pub(super) verb: Verb,
    /// The attributes that have not been read yet.
    unread: RefCell<Vec<&'c (Attribute, String)>>,
    command: &'c Command,
}

impl<'c> TrackedCommand<'c> {
    pub(super) fn new(command: &'c Command) -> TrackedCommand<'c> {
        let unread = command.attributes.iter().filter(|(attribute, _)| *attribute != Attribute::Type);
        TrackedCommand { verb: command.verb, unread: RefCell::new(unread.collect()), command }
    }

    /// Returns the value of an attribute under any of ldmsd's names for it, and marks the attribute as read.
    pub(super) fn get(&self, word: &str) -> Option<&'c str> {
        let id = |attribute: Attribute| attribute.id(Numbering::V45);
        let requested = Attribute::from_word(word)?;
        self.unread.borrow_mut().retain(|(attribute, _)| id(*attribute) != id(requested));
        let found = self.command.attributes.iter().find(|(attribute, _)| id(*attribute) == id(requested));
        found.map(|(_, value)| value.as_str())
    }

    pub(super) fn owned(&self, word: &str) -> Option<String> {
        self.get(word).map(str::to_owned)
    }

    /// Returns the unread attributes, and marks them as read.
    pub(super) fn take_unread(&self) -> Vec<&'c (Attribute, String)> {
        self.unread.take()
    }
}
