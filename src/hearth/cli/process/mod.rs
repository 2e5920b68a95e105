//! Process setup for `hearth serve`: resource limits, scheduling, panics and systemd.

pub(crate) mod open_files;
pub(crate) mod panics;
pub(crate) mod scheduling;
pub(crate) mod systemd;
