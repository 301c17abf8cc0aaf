//! The commands of `maestro_ctrl`, one module each, and their shared code: `exemptions` changes drains and pauses.
//! The module `cli::selection` finds the cluster and its maestro.

mod check;
mod delete;
mod diff;
mod diff_live;
pub mod drain;
mod dump;
mod events;
mod exemption_options;
mod exemptions;
mod explain;
mod generate;
mod history;
mod import;
mod load;
mod local;
mod local_configuration;
mod nodes;
mod pause;
mod plan;
mod printing;
mod report;
pub mod rollout;
mod saving;
mod status;

pub use check::{CheckArguments, check};
pub use delete::{DeleteArguments, delete};
pub use diff::{DiffArguments, diff, diff_files};
pub use diff_live::diff_live;
pub use drain::{DrainArguments, UndrainArguments, drain, undrain};
pub use dump::{DumpArguments, dump};
pub use events::{EventsArguments, events};
pub(crate) use explain::{ExplainArguments, explain};
pub use generate::{GenerateArguments, generate, write_files};
pub use import::{ImportArguments, import};
pub use load::{LoadArguments, load};
pub use local::{LocalArguments, local};
pub use nodes::{NodesArguments, names, nodes};
pub use pause::{PauseArguments, ResumeArguments, pause, resume};
pub use plan::{PlanArguments, plan};
pub use report::{ReportArguments, report};
pub(crate) use status::{EXIT_UNKNOWN, escape_for_nagios};
pub use status::{StatusArguments, format_daemon_details, status};

pub(crate) use super::selection::explain_missing_etcd;
pub use super::selection::settings::{LocalCluster, LocalSource, Selection};
pub use history::{HistoryArguments, history};
pub(crate) use history::{RollbackArguments, rollback};
