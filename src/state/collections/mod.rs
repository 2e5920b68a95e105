//! The collections. The crate's root exports each of them.
//!
//! ```text
//! accounts         users, lockouts, devices, login_tokens, vcards, private (XML storage), cleanups
//!                  (of deleted accounts and revoked keys), undeletions, known_networks (for the login throttle)
//! contacts         groups, rosters, blocks (privacy lists and blocklists), communication_rules
//! messaging        sessions, messages, services (MUC), rooms, pubsub, files, components,
//!                  federation, shared_bookmarks
//! administration   properties, keys (API keys), logins (console), audit, nodes (of the cluster),
//!                  certificates (TLS), identities (single sign-on)
//! automation       changes (the change feed), webhooks, jobs, atomic (changes of several collections)
//! ```

pub mod atomic;
pub mod audit;
pub mod blocks;
pub mod certificates;
pub mod changes;
pub mod cleanups;
pub mod communication_rules;
pub mod components;
pub mod devices;
pub mod federation;
pub mod files;
pub mod groups;
pub mod identities;
pub mod jobs;
pub mod keys;
pub mod known_networks;
pub mod lockouts;
pub mod login_tokens;
pub mod logins;
pub mod messages;
pub mod nodes;
pub mod private;
pub mod properties;
pub mod pubsub;
pub mod rooms;
pub mod rosters;
pub mod services;
pub mod sessions;
pub mod shared_bookmarks;
pub mod undeletions;
pub mod users;
pub mod vcards;
pub mod webhooks;
