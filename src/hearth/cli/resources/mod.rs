//! The commands that call the API, with one module for each kind of resource.

mod affiliations;
mod archive_search;
mod audit;
mod certificate;
mod cluster;
mod communication_rules;
mod components;
mod csv_import;
mod directory;
mod federation;
mod files;
mod groups;
mod jobs;
mod keys;
mod login_tokens;
mod messages;
mod oidc;
mod permissions;
mod personal;
mod properties;
mod pubsub;
mod quotas;
mod resource;
mod rooms;
mod rosters;
mod services;
mod sessions;
mod shared_bookmarks;
#[cfg(test)]
mod tests;
mod users;
mod vcards;
mod webhooks;

pub(crate) use resource::Resource;

/// All resources, in the order of the help.
pub(crate) static RESOURCES: &[&Resource] = &[
    &users::USERS,
    &groups::GROUPS,
    &communication_rules::COMMUNICATION_RULES,
    &rosters::ROSTERS,
    &vcards::VCARDS,
    &pubsub::PUBSUB,
    &rooms::CHAT_ROOMS,
    &shared_bookmarks::SHARED_BOOKMARKS,
    &services::CHAT_SERVICES,
    &sessions::SESSIONS,
    &messages::MESSAGES,
    &login_tokens::LOGIN_TOKENS,
    &files::FILES,
    &quotas::QUOTAS,
    &properties::SYSTEM_PROPERTIES,
    &jobs::JOBS,
    &keys::API_KEYS,
    &webhooks::WEBHOOKS,
    &components::COMPONENTS,
    &federation::FEDERATION,
    &audit::AUDIT,
    &directory::DIRECTORY,
    &oidc::OIDC,
    &certificate::CERTIFICATE,
    &cluster::CLUSTER,
];
