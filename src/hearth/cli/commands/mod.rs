//! The commands that are more than one API call. The others are declared in [`super::resources`].

pub(crate) mod api;
pub(crate) mod backup;
pub(crate) mod config;
pub(crate) mod contexts;
pub(crate) mod export;
pub(crate) mod health;
pub(crate) mod import;
pub(crate) mod log;
pub(crate) mod manifest;
pub(crate) mod manual;
pub(crate) mod recover;
pub(crate) mod restore;
pub(crate) mod secret;
pub(crate) mod serve;
pub(crate) mod state;
pub(crate) mod watch;
pub(crate) mod whoami;
