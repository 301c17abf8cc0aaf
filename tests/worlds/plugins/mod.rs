//! Sampler plugins that stop or hang are reported, and restarted where that is safe.

pub(crate) mod hung;
pub(crate) mod stopped;
