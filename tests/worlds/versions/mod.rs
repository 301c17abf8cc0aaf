//! Builds of LDMS that differ from those that maestro knows.

mod standing;
mod unknown_shapes;
