//! Represents YAML files and the configuration in etcd as a tree of values with their positions. Also provides
//! diagnostics, and mappings whose keys are declared once for all readers and writers.

pub(crate) mod diagnostic;
pub(crate) mod field;
pub(crate) mod fields;
mod hostlist_cache;
pub(crate) mod kinds;
mod lines;
pub(crate) mod names;
pub(crate) mod nesting;
pub(crate) mod node;
pub(crate) mod places;
pub(crate) mod position;
pub(crate) mod record;
mod secret_values;
pub(crate) mod suggestions;
mod syntax;
pub(crate) mod text;
pub(crate) mod tree;
