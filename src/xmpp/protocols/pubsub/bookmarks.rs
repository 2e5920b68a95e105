//! Legacy bookmarks (XEP-0048): a single list, in private storage or in a PEP item.

use std::sync::atomic::Ordering;

use hearth_service::profiles::BookmarkReader;
use hearth_state::State;
use hearth_state::pubsub::{AccessModel, Fault, Host, Setting};
use hearth_xml::StreamError;
use hearth_xml::ns;
use hearth_xml::{Element, Limits};

use super::notifications::{Notification, message, read_failed};
use super::{NodeRequest, errors};
use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::iq::IqResult;
use crate::foundations::session::Session;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The id of the only item.
const CURRENT: &str = "current";

/// The `<items/>` with the only item, for a result or a notification.
pub(crate) fn items(namespace: &'static str, list: Element) -> Element {
    let item = Element::new("item", namespace).with_attr("id", CURRENT);
    Element::new("items", namespace)
        .with_attr("node", ns::BOOKMARK_LIST)
        .with_child(item.with_child(list))
}

impl Session {
    /// The current list. Records that the client has seen it, which allows the client to remove its
    /// entries.
    pub(crate) async fn bookmark_list(&self, state: &State) -> Result<Element, StanzaError> {
        let list = self
            .service()
            .profiles
            .bookmark_list(state, &self.user)
            .await?;
        let seen = &self.client.seen_bookmarks;
        seen.store(state.pubsub.payloads().end, Ordering::Relaxed);
        let list = Element::parse(list.as_bytes(), &Limits::stored(&list));
        list.map_err(|_| StanzaCondition::InternalServerError.into())
    }

    pub(crate) async fn set_bookmark_list(&self, list: &str) -> Result<(), StanzaError> {
        let seen = self.client.seen_bookmarks.load(Ordering::Relaxed);
        let reader = BookmarkReader {
            session: self.serial,
            seen: seen.checked_sub(1),
        };
        let service = self.service();
        Ok(service
            .profiles
            .set_bookmark_list(&self.user, list, reader)
            .await?)
    }
}

/// Presents the list as an ordinary PEP node.
impl NodeRequest<'_> {
    pub(crate) fn is_bookmark_list_request(&self) -> bool {
        self.host != Host::Service && self.operation.attr("node") == Some(ns::BOOKMARK_LIST)
    }

    pub(crate) async fn bookmark_list(&self, is_set: bool) -> IqResult {
        let is_own = |session: &&Session| self.host == Host::Account(session.user.clone());
        let session = self.session.filter(is_own).ok_or(Fault::NoNode)?;
        match (self.operation.name(), is_set) {
            ("items", false) => {
                let list = session.bookmark_list(&self.state).await?;
                self.result(items(ns::PUBSUB, list))
            }
            ("publish", true) => self.publish_list(session).await,
            _ => Err(StanzaCondition::NotAllowed.into()),
        }
    }

    async fn publish_list(&self, session: &Session) -> IqResult {
        // The list is always private, so fail if the client wants to share it. Other publish
        // options are ignored.
        let is_shared = |setting: &Setting| match setting {
            Setting::Access(model) => *model != AccessModel::Whitelist,
            _ => false,
        };
        if self.publish_options()?.iter().any(is_shared) {
            return Err(Fault::PreconditionNotMet.into());
        }
        let list = self.operation.child("item", ns::PUBSUB);
        let list = list.and_then(|item| item.child("storage", ns::BOOKMARK_LIST));
        let invalid = || errors::error(StanzaCondition::BadRequest, "invalid-payload");
        let list = list.ok_or_else(invalid)?;
        session.set_bookmark_list(&list.to_string()).await?;
        self.published(Some(CURRENT.to_owned()))
    }
}

impl Session {
    /// Serializes a notification. `None` if the item is gone, which has its own notification.
    pub(crate) async fn notification(
        &self,
        of: Notification,
    ) -> Result<Option<Outgoing>, StreamError> {
        match of {
            Notification::Item(notification) => {
                return notification.load(self.service(), &self.jid).await;
            }
            Notification::SharedBookmark(room) => {
                return self.shared_bookmark_notification(&room).await;
            }
            Notification::BookmarkList => {}
        }
        let list = self.bookmark_list(&self.service().local()).await;
        let items = items(ns::PUBSUB_EVENT, list.map_err(read_failed)?);
        Ok(Some(message(&self.jid.bare, true, items).into()))
    }
}
