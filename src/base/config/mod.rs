//! The configuration of a node, one struct for each section.
//!
//! Every key has a default, so an empty file is valid. `hearth.example.toml` shows all of them.
//! Settings that all nodes share are system properties in the replicated state instead.

mod cluster;
mod components;
mod console;
mod directory;
mod federation;
mod files;
mod hashing;
mod limits;
mod load;
mod log;
mod metrics;
mod notifications;
mod oidc;
mod proxies;
mod rest;
mod store;
mod telemetry;
#[cfg(test)]
mod tests;
mod throttle;
mod userservice;
mod validate;
mod web;
mod webhooks;
mod xmpp;

use std::path::PathBuf;

pub use cluster::Cluster;
pub use components::Components;
pub use console::Console;
pub use directory::Directory;
pub use federation::Federation;
pub use files::Files;
pub use hashing::Hashing;
pub use limits::Limits;
pub use load::ConfigError;
pub use log::Log;
pub(crate) use log::LogFormat;
pub use metrics::Metrics;
pub use notifications::{Notifications, WebhookFormat};
pub use oidc::Oidc;
pub(crate) use proxies::Proxies;
pub(crate) use rest::Rest;
use serde::{Deserialize, Deserializer, Serialize};
pub use store::Store;
pub use telemetry::Telemetry;
pub use throttle::Throttle;
pub use userservice::UserService;
pub use web::Web;
pub use webhooks::Webhooks;
pub use xmpp::Xmpp;

use crate::jid::Domain;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// The data directory. Only one process at a time may use it.
    pub data_dir: PathBuf,
    /// The XMPP domain, for the first start. Absent: the stored domain, else `localhost`.
    #[serde(
        deserialize_with = "prepared_domain",
        skip_serializing_if = "Option::is_none"
    )]
    pub domain: Option<Domain>,
    pub rest: Rest,
    pub xmpp: Xmpp,
    pub web: Web,
    pub components: Components,
    pub federation: Federation,
    pub files: Files,
    pub limits: Limits,
    pub throttle: Throttle,
    pub proxies: Proxies,
    pub userservice: UserService,
    pub console: Console,
    pub cluster: Cluster,
    pub store: Store,
    pub hashing: Hashing,
    pub directory: Directory,
    pub oidc: Oidc,
    pub log: Log,
    pub metrics: Metrics,
    pub telemetry: Telemetry,
    pub webhooks: Webhooks,
    pub notifications: Notifications,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            data_dir: PathBuf::from("./data"),
            domain: None,
            rest: Rest::default(),
            xmpp: Xmpp::default(),
            web: Web::default(),
            components: Components::default(),
            federation: Federation::default(),
            files: Files::default(),
            limits: Limits::default(),
            throttle: Throttle::default(),
            proxies: Proxies::default(),
            userservice: UserService::default(),
            console: Console::default(),
            cluster: Cluster::default(),
            store: Store::default(),
            hashing: Hashing::default(),
            directory: Directory::default(),
            oidc: Oidc::default(),
            log: Log::default(),
            metrics: Metrics::default(),
            telemetry: Telemetry::default(),
            webhooks: Webhooks::default(),
            notifications: Notifications::default(),
        }
    }
}

fn prepared_domain<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Domain>, D::Error> {
    let text = String::deserialize(from)?;
    Domain::parse(&text)
        .map(Some)
        .map_err(serde::de::Error::custom)
}

/// How many CPUs this process may use; at least 1.
pub fn cpu_count() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}
