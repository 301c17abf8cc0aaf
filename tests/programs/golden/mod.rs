//! Compares the user-visible output of both programs with the files in `tests/golden/programs`.

mod answers;
#[path = "../../golden/compare.rs"]
#[expect(unreachable_pub, reason = "it belongs to several test programs")]
mod compare;
mod help;
mod logs;
mod routes;
mod transcript;
