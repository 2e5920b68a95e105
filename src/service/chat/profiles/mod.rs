//! vCards, avatars and bookmarks. Each has a legacy protocol and a PEP node, which are kept in sync.
//!
//! ```text
//! user_vcards, room_vcards   vCards of users and of rooms (XEP-0054)
//! fields                     the common fields of a user's vCard, for forms
//! avatars, photo             the photo of a vCard as an avatar (XEP-0084, XEP-0398)
//! vcard4                     vCard4 (XEP-0292)
//! mapped_vcards              vCards that are mapped from an LDAP entry
//! bookmarks, bookmark_list   bookmarks in PEP (XEP-0402) and in private storage (XEP-0048)
//! bookmark_view              a user's own bookmarks together with the shared ones
//! legacy_formats             moves photos and bookmarks of format 1 to PEP
//! ```

mod avatars;
pub mod bookmark_list;
mod bookmark_view;
mod bookmarks;
pub mod fields;
mod legacy_formats;
mod mapped_vcards;
mod photo;
mod room_vcards;
pub mod user_vcards;
pub mod vcard4;

use std::sync::Arc;

pub use bookmark_view::{BookmarkView, is_shared_copy};
pub use bookmarks::{BOOKMARK_LIST, BookmarkReader};
pub(crate) use legacy_formats::start_migration;
pub use photo::Photo;
pub use room_vcards::{has_vcards, room_avatar_hashes};

use crate::Backend;
use crate::chat::pubsub::PubSubManager;
use crate::chat::quotas::QuotaManager;

/// The largest vCard, in bytes. All nodes keep it in memory.
pub const VCARD_MAX: usize = 1 << 20;

/// Reads and changes vCards, avatars and bookmarks.
pub struct ProfileManager {
    backend: Arc<Backend>,
    quotas: Arc<QuotaManager>,
    pubsub: Arc<PubSubManager>,
}

impl ProfileManager {
    pub(crate) fn new(
        backend: &Arc<Backend>,
        quotas: &Arc<QuotaManager>,
        pubsub: &Arc<PubSubManager>,
    ) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            quotas: Arc::clone(quotas),
            pubsub: Arc::clone(pubsub),
        })
    }
}
