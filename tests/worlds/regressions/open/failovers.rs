//! Failovers that come late, or cost more than the manual promises.
