//! What users say and store, and whom it reaches.
//!
//! ```text
//! messages, archive         sending and retracting messages; the archive (MAM)
//! rooms, shared_bookmarks   multi-user chat (MUC); the bookmarks that put groups into rooms
//! groups, rosters           groups and rosters
//! privacy                   privacy lists and blocklists
//! communication_rules       the rules that administrators set for who may address whom
//! pubsub, profiles          PubSub and PEP; vCards, avatars and bookmarks
//! files, stun_turn          HTTP file upload; STUN/TURN servers
//! components, federation    external components (XEP-0114); other XMPP servers
//! push                      push registrations (XEP-0357)
//! quotas, audit             per-account quotas; the audit log
//! ```

pub mod archive;
pub mod audit;
pub mod communication_rules;
pub mod components;
pub mod federation;
pub mod files;
pub mod groups;
pub mod messages;
pub mod privacy;
pub mod profiles;
pub mod pubsub;
pub mod push;
pub mod quotas;
pub mod rooms;
pub mod rosters;
pub mod shared_bookmarks;
pub mod stun_turn;
