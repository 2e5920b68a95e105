//! Process setup for `hearth serve`: resource limits, memory, scheduling, panics and systemd.

pub(crate) mod huge_pages;
pub(crate) mod open_files;
pub(crate) mod panics;
pub(crate) mod scheduling;
pub(crate) mod systemd;
