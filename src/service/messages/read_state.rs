//! Marks conversations as read on behalf of API callers.
//!
//! The mark is a chat marker (XEP-0333) that only the user's own archive has, so it lasts as long as the messages
//! and the contact does not learn of it. The user's clients get it as a carbon copy, and through XEP-0490.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid, Localpart};
use hearth_state::messages::Recipient;
use hearth_state::pubsub::{self, Actor, NewItem, Publication};
use hearth_state::{Command, Refusal};
use hearth_xml::{Element, ns};

use super::post::new_stanza;
use super::{ChangeError, MessageManager};
use crate::archive::{Owner, Presenter, Summariser};
use crate::backend::Request;
use crate::{Caller, Invalid, ServiceError};

/// How far one conversation is read.
struct Mark {
    /// The contact, the occupant or the room.
    with: Jid,
    /// The number of the last message that is read.
    number: u64,
    /// The id by which a chat marker names it.
    name: String,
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
        let (state, jid) = (self.backend.read().await?, self.backend.jid(&user));
        self.archive
            .viewer(caller)
            .check(&state, &Owner::User(user.clone()))
            .map_err(ServiceError::from)?;
        if !state.users.contains(&user) {
            return Err(ServiceError::from(Refusal::UserNotFound(user.to_string())).into());
        }
        // A name without `@` is a user's, or else a domain.
        let addresses = [self.archive.contact(with).ok(), Jid::parse(with).ok()];
        let (tables, name) = (Arc::clone(&self.backend.tables), user.clone());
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
            let marker = Element::new("displayed", ns::MARKERS).with_attr("id", mark.name);
            let private = with
                .resource
                .is_some()
                .then(|| Element::new("x", ns::MUC_USER));
            let stanza = new_stanza([marker].into_iter().chain(private));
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
            limits: crate::pubsub::limits(&self.backend.local(), &address.host),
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

fn marks(
    presenter: &Presenter,
    summariser: &Summariser,
    addresses: [Option<Jid>; 2],
    up_to: Option<&str>,
) -> Result<Vec<Mark>, ChangeError> {
    let (resolver, mut ends) = (&presenter.resolver, Vec::new());
    for address in addresses.iter().flatten() {
        if ends.is_empty() {
            ends = summariser.ends(address)?;
        }
    }
    ends.retain(|end| presenter.viewer.sees(&resolver.archive.state, &end.last));
    if ends.is_empty() {
        return Err(ChangeError::NotFound);
    }
    if let Some(id) = up_to {
        let named = resolver.by_id(id)?.filter(|one| one.content().is_listed());
        let end = named.as_ref().and_then(|one| {
            ends.iter()
                .position(|end| one.found.index_keys.contains(&end.key))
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
    let mut marks = Vec::new();
    for end in ends.into_iter().filter(|end| end.has_unread) {
        let with = summariser.contact(&end.last);
        let by = match end.last.is_groupchat() {
            true => with.bare.clone(),
            false => BareJid::new(Some(summariser.user), resolver.domain),
        };
        let is_synced = summariser.is_synced(&with, end.last.id())?;
        marks.push(Mark {
            number: end.last.id(),
            name: resolver.name(&end.last),
            stanza_id: (!is_synced).then(|| (resolver.ids.of(end.last.id()), by)),
            with,
        });
    }
    Ok(marks)
}
