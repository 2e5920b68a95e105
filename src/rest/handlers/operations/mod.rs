//! The cluster, its settings, and its data as a whole.

pub mod audit;
pub mod backup;
pub mod backup_followers;
pub mod certificate;
pub mod cluster;
mod cluster_query;
pub mod diagnostics;
pub mod health;
pub mod history;
pub mod import;
pub mod incidents;
pub mod integrity;
pub mod nodes;
pub mod properties;
pub mod silences;
pub mod undelete;
