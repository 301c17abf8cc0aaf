//! Every change finishes, wherever it is interrupted.
//!
//! A sweep first runs a change undisturbed, and counts its commands. It then repeats the change once for each command
//! and each [`Interruption`]. Every such world must pass the classes safety and recovery, and end like the undisturbed
//! one. CI runs a fixed part of the cases, and `tests/long_run.sh` all of them.

mod cluster_changes;
mod failing_checkpoint;
mod plugin_changes;
mod sweep;
