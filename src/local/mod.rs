//! Runs the daemons that live on this machine: finds out which they are, starts an ldmsd for each, and keeps it
//! running.
//!
//! How real daemons behave, as seen on 4.4, 4.5 and the development line 4.5.1:
//!
//! - When ldmsd refuses a line of its configuration file, it exits with the error's number as its status. The last
//!   lines of its log say which line it was, but now and then the log of such a short life stays empty.
//! - 4.4 goes into the background without `-F`, and writes no pid file with it. The others ignore `-F`.
//! - SIGTERM ends an ldmsd within some milliseconds with status 0. Only SIGKILL ends an ldmsd that is stopped
//!   (SIGSTOP).
//! - ldmsd exits with status 17 if its file has a `listen` for a port that `-x` has named already, and with status 7 if
//!   a port is in use.
//! - `HOSTNAME`, which configurations refer to, is rarely in the environment: an unset name expands to nothing.

mod aggregators;
mod failures;
mod files;
mod full_disk;
mod keeper;
mod launch;
mod pid_file;
mod private_file;
mod process;
mod residents;
mod store_disks;

pub use aggregators::keep_aggregators;
pub use keeper::{LocalDaemon, keep};
pub use launch::{Launch, find_ldmsd, find_program, withheld_variables};
pub use private_file::replace_private;
pub use store_disks::{storing_nothing, watch_disks};

pub use residents::{ThisHost, hosts_here, residents};
