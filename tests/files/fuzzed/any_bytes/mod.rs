//! Fuzz targets, one function each. For any input, the code under test must not panic, hang or exhaust memory, and must
//! interpret accepted input faithfully.

pub mod files;
pub mod wire;
