//! One module for each protocol.
//!
//! ```text
//! message             messages between users (RFC 6121)
//! carbons, mam        message carbons (XEP-0280); the archive (XEP-0313)
//! retraction          message retraction (XEP-0424)
//! presence, roster    presence, subscriptions and rosters (RFC 6121)
//! blocking, privacy   blocklists (XEP-0191); privacy lists (XEP-0016)
//! muc                 multi-user chat (XEP-0045)
//! pubsub              PubSub (XEP-0060) and PEP (XEP-0163)
//! push                push notifications (XEP-0357)
//! disco               service discovery (XEP-0030)
//! server_info         ping (XEP-0199), software version (XEP-0092) and time (XEP-0202)
//! adhoc               service administration (XEP-0133)
//! http_upload         upload slots (XEP-0363); `hearth_files` serves the files
//! extdisco            STUN/TURN servers (XEP-0215)
//! last_activity       last activity (XEP-0012)
//! private_storage     private XML storage (XEP-0049)
//! register            in-band registration (XEP-0077)
//! guests              what anonymous clients may do (XEP-0175)
//! search, vcard       user search (XEP-0055); vCards (XEP-0054)
//! ```

pub(crate) mod adhoc;
pub(crate) mod blocking;
pub(crate) mod carbons;
pub(crate) mod disco;
pub(crate) mod extdisco;
pub(crate) mod guests;
pub(crate) mod http_upload;
pub(crate) mod last_activity;
pub(crate) mod mam;
pub(crate) mod message;
pub(crate) mod muc;
pub(crate) mod presence;
pub(crate) mod privacy;
pub(crate) mod private_storage;
pub(crate) mod pubsub;
pub(crate) mod push;
pub(crate) mod register;
pub(crate) mod retraction;
pub(crate) mod roster;
pub(crate) mod search;
pub(crate) mod server_info;
pub(crate) mod vcard;
