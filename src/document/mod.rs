//! What people write and what etcd keeps, as a tree of values that know their places; and mappings whose keys are declared
//! once, for all who read or write them.

pub(crate) mod diagnostic;
pub(crate) mod fields;
pub(crate) mod kinds;
mod lines;
pub(crate) mod places;
pub(crate) mod position;
pub(crate) mod record;
mod syntax;
pub(crate) mod text;
pub(crate) mod yaml;
