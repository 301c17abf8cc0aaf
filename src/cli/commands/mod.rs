//! The commands of `maestro_ctrl`, one module each, and their shared code: `selection` and `target` resolve the
//! cluster, `finder` reaches its maestro, and `exemptions` changes drains and pauses.

mod check;
mod delete;
mod diff;
mod diff_live;
mod drain;
mod dump;
mod events;
mod exemption_options;
mod exemptions;
mod explain;
mod finder;
mod generate;
mod history;
mod import;
mod known_instances;
mod load;
mod local;
mod local_configuration;
mod name_query;
mod new_prefix;
mod nodes;
mod pause;
mod plan;
mod printing;
mod running;
mod selection;
mod status;
mod target;

pub use check::check;
pub use delete::{DeleteArguments, delete};
pub use diff::{DiffOptions, diff};
pub use diff_live::diff_live;
pub use drain::{DrainArguments, UndrainArguments, drain, undrain};
pub use dump::dump;
pub use events::{EventsArguments, events};
pub(crate) use explain::{ExplainArguments, explain};
pub use generate::{FileOptions, generate, print};
pub use import::{ImportArguments, import};
pub use load::load;
pub use local::local;
pub use nodes::{NodesArguments, names, nodes};
pub use pause::{PauseArguments, ResumeArguments, pause, resume};
pub use plan::{PlanArguments, plan};
pub(crate) use status::{EXIT_UNKNOWN, escape_for_nagios};
pub use status::{StatusArguments, format_daemon_details, status};

pub use history::{HistoryArguments, history};
pub(crate) use history::{RollbackArguments, rollback};
pub use selection::{LocalCluster, LocalSource, Selection};
pub(crate) use target::explain_missing_etcd;
