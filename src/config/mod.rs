//! The cluster configuration: its model, and the parsing of the YAML files that operators write.
//!
//! [`yaml`] turns text into a tree with source positions. [`parse`] validates that tree and builds a
//! [`model::Cluster`], which is the input of every decision.

pub mod model;
pub mod parse;
pub(crate) mod yaml;
