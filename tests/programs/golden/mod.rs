//! Compares the user-visible output of both programs with the files in `tests/golden/programs`.

mod answers;
mod help;
mod logs;
mod routes;
mod transcript;
