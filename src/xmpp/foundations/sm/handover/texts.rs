//! Lets the sessions that arrive from another node share the texts that they shared there, such as a room's messages.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::sync::{Arc, Weak};

use hearth_base::sync::Mutex;
use hearth_xml::StanzaText;

/// The table starts again when it is full.
const MAX_TEXTS: usize = 50_000;

/// By the hash of the text.
#[derive(Debug, Default)]
pub(crate) struct SharedTexts(Mutex<HashMap<u64, Weak<StanzaText>>>);

impl SharedTexts {
    pub(super) fn share(&self, text: String) -> Arc<StanzaText> {
        let mut all = self.0.lock();
        if all.len() >= MAX_TEXTS {
            all.clear();
        }
        let hash = all.hasher().hash_one(&text);
        let known = all.entry(hash).or_default();
        known
            .upgrade()
            .filter(|one| one.as_str() == text)
            .unwrap_or_else(|| {
                let stanza = Arc::new(StanzaText::from_serialized(text));
                *known = Arc::downgrade(&stanza);
                stanza
            })
    }
}
