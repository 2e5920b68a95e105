//! Changes of items that come by older protocols: bookmarks in private storage, and photos in vCards.
//! Both are only views of the items.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{Address, Config, Host, Limits, NewItem, Node, PubSub, Publication, Setting};
use crate::state::{Context, Output, Refusal};

/// Changes that belong together. They cannot be refused, for other collections have carried out
/// theirs already.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    pub changes: Vec<Change>,
    /// The serial of the session that wants them, or 0.
    pub session: u64,
    /// What a node that has to be made has other than by default.
    pub settings: Vec<Setting>,
    pub limits: Limits,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The name of the node.
    pub node: Arc<str>,
    pub id: Arc<str>,
    /// The number of the item that was there, if there was one. If there is another one now, the
    /// change is left out: somebody else was faster.
    pub was: Option<u64>,
    /// `None` removes the item.
    pub payload: Option<Arc<str>>,
}

/// What an account keeps elsewhere, and which of it are items now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Split {
    /// What stays where it is, if anything.
    pub rest: Option<Arc<str>>,
    /// The digest of what must have been there before. It is known if nobody has asked for the
    /// change but the server itself, which must not undo anything.
    pub was: Option<[u8; 32]>,
    pub revision: Arc<Revision>,
}

impl Split {
    /// Whether only items change, and what stays where it is was the same before.
    pub fn keeps_rest(&self) -> bool {
        let rest = self.rest.as_deref().map(digest);
        rest.is_some() && rest == self.was
    }

    /// Whether what is there is still what the change is based on.
    pub fn is_current(&self, stored: Option<&Arc<str>>) -> bool {
        let is_it = |was| stored.is_some_and(|text| digest(text) == was);
        self.was.is_none_or(is_it)
    }
}

/// See [`Split::was`].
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

    /// `overrules` makes the changes whatever the account has published or set in the nodes.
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
            let config = || Config::of(&address).with(&new.settings);
            let found = self.find(&address);
            let mut node = found.unwrap_or_else(|_| Node::new(config(), cx.at));
            if overrules {
                node.config = config();
            }
            let mut draft = self.draft(address, node);
            for change in changes {
                if draft.number_of(&change.id) != change.was && !overrules {
                    continue;
                }
                match &change.payload {
                    Some(payload) => {
                        let item = NewItem {
                            id: Arc::clone(&change.id),
                            payload: Arc::clone(payload),
                        };
                        // What is too much is left out, like what comes too late.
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
