//! Item changes made through legacy protocols: bookmarks in private XML storage, and photos in
//! vCards. Both are only views of PEP items.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{Address, Config, Host, Limits, NewItem, Node, PubSub, Publication, Setting};
use crate::{Context, Output, Refusal};

/// A set of related item changes. They cannot be refused, because other collections have already
/// applied their part of the command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    pub changes: Vec<Change>,
    /// The serial of the requesting session, or 0.
    pub session: u64,
    /// The non-default settings for a node that has to be created.
    pub settings: Vec<Setting>,
    pub limits: Limits,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The name of the node.
    pub node: Arc<str>,
    pub id: Arc<str>,
    /// The payload number of the item that is being replaced, if there was one. If the item has
    /// changed concurrently, this change is skipped.
    pub expected: Option<u64>,
    /// `None` removes the item.
    pub payload: Option<Arc<str>>,
}

/// A vCard or private XML element, split into PEP items and the remainder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Split {
    /// The remainder that stays in its own collection, if any.
    pub rest: Option<Arc<str>>,
    /// The digest that the stored value must have. Set if the server itself initiated the change,
    /// which must not overwrite a concurrent write.
    pub expected: Option<[u8; 32]>,
    pub revision: Arc<Revision>,
}

impl Split {
    /// Whether only items change and the remainder equals the stored value.
    pub(crate) fn keeps_rest(&self) -> bool {
        let rest = self.rest.as_deref().map(digest);
        rest.is_some() && rest == self.expected
    }

    /// Whether the stored value is still the one that the change is based on.
    pub fn is_current(&self, stored: Option<&Arc<str>>) -> bool {
        let matches_digest = |expected| stored.is_some_and(|text| digest(text) == expected);
        self.expected.is_none_or(matches_digest)
    }
}

/// See [`Split::expected`].
pub fn digest(text: &str) -> [u8; 32] {
    Sha256::digest(text).into()
}

impl PubSub {
    /// Checks a publication that will be proposed as a [`Revision`], which the log cannot refuse.
    ///
    /// # Errors
    /// The refusal that the publication would get.
    pub fn check_publication(&self, cx: &Context, new: Publication) -> Result<(), Refusal> {
        self.clone().publish(cx, new).map(drop)
    }

    /// With `overrules`, the changes override whatever the account has published or configured in
    /// the nodes.
    pub(super) fn revise(
        &mut self,
        cx: &Context,
        host: &Host,
        new: &Revision,
        overrules: bool,
    ) -> Output {
        let mut output = Output::default();
        for changes in new.changes.chunk_by(|one, next| one.node == next.node) {
            let address = Address::new(host.clone(), &changes[0].node);
            let config = || Config::default_for(&address).with(&new.settings);
            let found = self.find(&address);
            let mut node = found.unwrap_or_else(|_| Node::new(config(), cx.at));
            if overrules {
                node.config = config();
            }
            let mut draft = self.draft(address, node);
            for change in changes {
                if draft.number_of(&change.id) != change.expected && !overrules {
                    continue;
                }
                match &change.payload {
                    Some(payload) => {
                        let item = NewItem {
                            id: Arc::clone(&change.id),
                            payload: Arc::clone(payload),
                        };
                        // An item that exceeds a limit is skipped, like one that conflicts.
                        let _ = draft.add(cx, item, (None, new.session), &new.limits);
                    }
                    None => draft.remove(&change.id),
                }
            }
            self.store_draft(draft, &mut output);
        }
        output
    }
}
