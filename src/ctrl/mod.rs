//! The actions of `maestro_ctrl`, one file for each; the program itself only reads its arguments. `cluster`, `running` and
//! `printing` are what several of them use.

mod check;
mod cluster;
mod delete;
mod diff;
mod drain;
mod dump;
mod events;
mod generate;
mod history;
mod import;
mod load;
mod local;
mod nodes;
mod pause;
mod plan;
mod printing;
mod running;
mod status;
mod word;

pub use check::check;
pub use delete::{DeleteArguments, delete};
pub use diff::{Detail, diff};
pub use drain::{DrainArguments, UndrainArguments, drain, undrain};
pub use dump::dump;
pub use events::{EventsArguments, events};
pub use generate::{generate, print};
pub use import::{ImportArguments, import};
pub use load::load;
pub use local::local;
pub use nodes::{NodesArguments, names, nodes};
pub use pause::{PauseArguments, ResumeArguments, pause, resume};
pub use plan::{PlanArguments, plan};
pub use status::{StatusArguments, status, stories_told};

pub use cluster::Meant;
pub use history::{HistoryArguments, RollbackArguments, history, rollback};
