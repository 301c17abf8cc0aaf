//! Conditions about maestro's own host and process.

use super::declare::conditions;

conditions! {}
