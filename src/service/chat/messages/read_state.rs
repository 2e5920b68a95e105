//! Marks conversations as read on behalf of API callers.
//!
//! The mark is a chat marker (XEP-0333) that only the user's own archive has, so it lasts as long as the messages
//! and the contact does not learn of it. The user's clients get it as a carbon copy, and through XEP-0490.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid, Localpart};
use hearth_base::telemetry::trace;
use hearth_state::messages::Recipient;
use hearth_state::pubsub::{self, Actor, NewItem, Publication};
use hearth_state::{Command, Refusal, State};
use hearth_xml::{Element, ns};

use super::post::new_stanza;
use super::{ChangeError, MessageManager};
use crate::chat::archive::{
    Owner, Presenter, Stored, Summariser, all_occupants, archive_reference, rank, synced_stanza_id,
};
use crate::common::backend::Request;
use crate::{Caller, Invalid, ServiceError};

/// How far one conversation is read.
struct Mark {
    /// The contact, the occupant or the room.
    with: Jid,
    /// The number of the last message that is read.
    number: u64,
    /// The children of the chat marker.
    marker: Vec<Element>,
    /// Its stanza id, and the archive that this is from. `None` if the user's clients know of it already.
    stanza_id: Option<(String, BareJid)>,
}

impl MessageManager {
    /// Marks a conversation as read, up to the message with the archive id `up_to` or else to its end.
    ///
    /// # Errors
    /// [`ChangeError::NotFound`] if the user has no such conversation. Otherwise as [`Self::post`].
    pub async fn mark_read(
        &self,
        caller: &Caller,
        user: Localpart,
        with: &str,
        up_to: Option<String>,
    ) -> Result<(), ChangeError> {
        let state = self.backend.read().await?;
        let jid = self.backend.jid(&user);
        self.archive
            .viewer(caller)
            .check(&state, &Owner::User(user.clone()))
            .map_err(ServiceError::from)?;
        if !state.users.contains(&user) {
            return Err(ServiceError::from(Refusal::UserNotFound(user.to_string())).into());
        }

        // A name without `@` is a user's, or else a domain.
        let addresses = [self.archive.contact(with).ok(), Jid::parse(with).ok()];
        let tables = Arc::clone(&self.backend.tables);
        let name = user.clone();
        let marks = self
            .archive
            .present(caller, state, move |presenter| {
                let summariser = Summariser {
                    resolver: &presenter.resolver,
                    tables: &*tables,
                    user: &name,
                };
                Ok(marks(presenter, &summariser, addresses, up_to.as_deref()))
            })
            .await??;

        for (n, mark) in marks.into_iter().enumerate() {
            let with = mark.with;
            // The marker comes first, because its log entry checks the caller's permissions.
            let stanza = new_stanza(mark.marker);
            let post = self.new_post(
                caller,
                jid.clone(),
                Recipient::OwnArchive(with.clone()),
                stanza,
            );
            let posted = self.send(&caller.nth(n), post).await?;

            // A retry gets the marker of its first attempt, which does not cover later messages.
            if let Some(stanza_id) = mark.stanza_id.filter(|_| mark.number < posted.id) {
                self.synchronise(caller, &user, &with, stanza_id).await?;
            }
        }
        Ok(())
    }

    /// The displayed state only moves forward (XEP-0490). If a client publishes an item that names an earlier message than
    /// the stored one does, or an unknown message, the item gets the stored payload. Other nodes are not affected.
    ///
    /// # Errors
    /// The disk fails, or the cluster is unavailable.
    pub async fn keep_later_marker(
        &self,
        address: &pubsub::Address,
        item: &mut NewItem,
    ) -> Result<(), ServiceError> {
        let is_marker_node = match &address.host {
            pubsub::Host::Account(user) => {
                *address == pubsub::Address::of_account(user, ns::DISPLAYED_SYNC)
            }
            _ => false,
        };
        if !is_marker_node {
            return Ok(());
        }

        let state = self.backend.read().await?;
        let Some(stored) = state
            .pubsub
            .get(address)
            .and_then(|node| node.item(&item.id))
            .cloned()
        else {
            return Ok(());
        };

        let tables = Arc::clone(&self.backend.tables);
        let read = trace::spawn_blocking(move || crate::chat::pubsub::read(&*tables, stored)).await;
        if let Some((_, stored)) = read.map_err(ServiceError::internal)??
            && self.goes_back(&state, &stored, &item.payload)
        {
            item.payload = stored;
        }
        Ok(())
    }

    fn goes_back(&self, state: &State, old: &str, new: &str) -> bool {
        let ids = self.archive.ids(state);
        let old = synced_stanza_id(old);
        let new = synced_stanza_id(new);

        // The ids of a room at another server cannot be compared.
        let by = new
            .as_ref()
            .and_then(|new| Jid::parse(new.attr("by")?).ok());
        let is_foreign = by.is_some_and(|by| {
            by.domain() != self.backend.domain().as_str()
                && state.services.get(by.domain()).is_none()
        });

        let position =
            |stanza_id: Option<Element>| Some(rank(state, ids.number(stanza_id?.attr("id")?)?));
        !is_foreign && position(new) < position(old)
    }

    /// Publishes the mark as a client would. The conversation is read even if the node refuses it.
    async fn synchronise(
        &self,
        caller: &Caller,
        user: &Localpart,
        with: &Jid,
        (id, by): (String, BareJid),
    ) -> Result<(), ServiceError> {
        let stanza_id = Element::new("stanza-id", ns::STANZA_ID)
            .with_attr("id", id)
            .with_attr("by", by.to_string());
        let displayed = Element::new("displayed", ns::DISPLAYED_SYNC).with_child(stanza_id);

        let address = pubsub::Address::of_account(user, ns::DISPLAYED_SYNC);
        let publication = Publication {
            limits: crate::chat::pubsub::limits(&self.backend.local(), &address.host),
            address,
            by: Actor {
                user: self.backend.jid(user),
                session: 0,
            },
            item: Some(NewItem {
                id: with.to_string().into(),
                payload: displayed.to_string().into(),
            }),
            options: Vec::new(),
        };

        let publish = Command::PubSub(pubsub::Command::Publish(publication));
        match self
            .backend
            .execute(Request::privileged(caller, publish))
            .await
        {
            Err(ServiceError::Refused(refusal)) => {
                tracing::info!(%user, %refusal, "cannot publish a read marker")
            }
            done => done?,
        }
        Ok(())
    }
}

/// The marks for the conversations with the first of the `addresses` that has any. With `up_to`, only for
/// the one that has this message.
fn marks(
    presenter: &Presenter,
    summariser: &Summariser,
    addresses: [Option<Jid>; 2],
    up_to: Option<&str>,
) -> Result<Vec<Mark>, ChangeError> {
    let resolver = &presenter.resolver;

    let mut ends = Vec::new();
    let mut is_for_all = true;
    for address in addresses.iter().flatten() {
        if ends.is_empty() {
            ends = summariser.ends(address)?;
            is_for_all = address.resource.is_none();
        }
    }
    ends.retain(|end| presenter.viewer.sees(&resolver.archive.state, &end.last));
    if ends.is_empty() {
        return Err(ChangeError::NotFound);
    }

    if let Some(id) = up_to {
        let named = resolver.by_id(id)?.filter(|one| one.content().is_listed());
        let end = named.as_ref().and_then(|one| {
            ends.iter().position(|end| {
                one.found.index_keys.contains(&end.key)
                    && (is_for_all
                        || summariser.contact(one).resource
                            == summariser.contact(&end.last).resource)
            })
        });
        let unknown =
            || Invalid::Request("upTo is not the id of a message in this conversation".into());
        let (named, at) = named
            .zip(end)
            .ok_or_else(unknown)
            .map_err(ServiceError::from)?;

        let mut end = ends.swap_remove(at);
        end.last = named;
        ends = vec![end];
    }

    let unread = ends.iter().filter(|end| end.has_unread);
    unread
        .map(|end| mark_up_to(summariser, &end.last, is_for_all))
        .collect()
}

/// The mark for a conversation that is read up to `last`. `is_for_all` extends a marker for one occupant of
/// a room to all of them.
fn mark_up_to(
    summariser: &Summariser,
    last: &Stored,
    is_for_all: bool,
) -> Result<Mark, ChangeError> {
    let resolver = summariser.resolver;
    let with = summariser.contact(last);
    let by = match last.is_groupchat() {
        true => with.bare.clone(),
        false => BareJid::new(Some(summariser.user), resolver.domain),
    };
    let is_synced = summariser.is_synced(&with, last.id())?;

    let mut marker =
        vec![Element::new("displayed", ns::MARKERS).with_attr("id", resolver.name(last))];
    if !last.is_groupchat() {
        marker.push(archive_reference(resolver.ids.of(last.id())));
    }
    if with.resource.is_some() {
        marker.push(Element::new("x", ns::MUC_USER));
        marker.extend(is_for_all.then(all_occupants));
    }

    Ok(Mark {
        number: last.id(),
        marker,
        stanza_id: (!is_synced).then(|| (resolver.ids.of(last.id()), by)),
        with,
    })
}
