//! The two programs: their options, and what they start. `src/bin` only calls them, since what is compiled there is
//! compiled once more for each program.

mod discovery;
mod maestro;
mod maestro_ctrl;

pub use maestro::{maestro, maestro_definition};
pub use maestro_ctrl::{maestro_ctrl, maestro_ctrl_definition};
