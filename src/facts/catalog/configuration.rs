//! Conditions about the source of the cluster configuration.

use super::declare::conditions;
use crate::facts::{Condition, Tone};

conditions! {
    /// maestro is running, but has no cluster configuration.
    CONFIG_MISSING = ConfigMissing {} => {
        Condition::new(Tone::Moving, "maestro is waiting for a configuration")
            .advice("Load one with `maestro_ctrl --ldms_config FILE`.")
            .harmless(false)
            .key("configuration")
    }
}
