//! Errors of reading a cluster from keys and values.

use crate::config_store::tree::TreeError;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LayoutError {
    #[error(transparent)]
    Tree(#[from] TreeError),
    #[error("the key `{key}` is missing")]
    Missing {
        /// The key, without the prefix of the cluster.
        key: String,
    },
    #[error("`{key}`: {message}")]
    Invalid {
        /// The key, without the prefix of the cluster.
        key: String,
        message: String,
    },
}
