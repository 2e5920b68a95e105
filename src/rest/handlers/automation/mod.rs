//! Feeds, webhooks, bulk changes and manifests.

pub mod csv_import;
pub mod feed;
pub mod jobs;
pub mod manifest;
pub mod webhooks;
