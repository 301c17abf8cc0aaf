//! The clap definitions and entry points of the two programs. `src/bin` only calls them, because code there is compiled
//! separately for each program.

mod discovery;
mod maestro;
mod maestro_ctrl;

pub use maestro::{maestro, maestro_definition};
pub use maestro_ctrl::{maestro_ctrl, maestro_ctrl_definition};
