//! Changes to a profile, applied to the vcard-temp document and the vCard4 item in one log entry.

use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_state::pubsub::{
    Actor, Command as PubSub, Creation, Fault, NewItem, Publication, Revision, Setting, Split,
    digest,
};
use hearth_state::vcards::{Command as Vcard, SplitVcard};
use hearth_state::{Command, Refusal, State};
use hearth_xml::Element;

use super::{DEFAULT_ACCESS, NODE, address, is_read_only, merge, parse_item, parse_legacy};
use crate::chat::profiles::user_vcards::USER_VCARD_MAX;
use crate::chat::profiles::{ProfileManager, photo};
use crate::chat::pubsub::{Published, item_change};
use crate::common::backend::Request;
use crate::{AuditText, Caller, ServiceError};

/// The maximum number of attempts when another write changes the same profile concurrently.
const ATTEMPTS: usize = 5;

/// Extends a vcard-temp write to the stored vCard4 item: fields that it removes or replaces are
/// removed from the item too, and a deletion empties the node.
pub(crate) fn prune_item(state: &State, stored: Option<&Published>, write: &mut SplitVcard) {
    let Some(stored) = stored else {
        return;
    };
    let node = state.pubsub.get(&address(&write.username));
    let changes = &mut Arc::make_mut(&mut write.vcard.revision).changes;
    let Some(new) = &write.vcard.rest else {
        let items = node.iter().flat_map(|node| node.items());
        return changes.extend(items.map(|item| item_change(node, NODE, &item.id, None)));
    };
    let old = parse_legacy(state.vcards.get(&write.username).map(AsRef::as_ref));
    let pruned = merge::prune(&parse_item(stored), &old, &parse_legacy(Some(new)));
    changes.extend(pruned.map(|new| item_change(node, NODE, &stored.0.id, Some(new.to_string()))));
}

/// The stored vcard-temp document without the placeholder of its photo, which would not survive
/// serialisation. Readers get the photo at the end instead.
pub(super) fn editable_legacy(state: &State, user: &Localpart) -> Element {
    let stored = state.vcards.get(user).map(AsRef::as_ref);
    parse_legacy(photo::insert(stored, None).as_deref())
}

impl ProfileManager {
    /// Publishes a user's vCard4, and updates the vcard-temp document to match. `vcard` is the parsed
    /// payload of `item`.
    ///
    /// # Errors
    /// The errors of any publication, [`ServiceError::TooLarge`] if vcard-temp would exceed
    /// [`USER_VCARD_MAX`], or [`Refusal::InDirectory`] if it changes a field that comes from LDAP.
    pub async fn publish_vcard4(
        &self,
        caller: &Caller,
        (user, by): (&Localpart, Actor),
        (item, vcard): (NewItem, &Element),
        options: Vec<Setting>,
    ) -> Result<(), ServiceError> {
        let address = address(user);
        for _ in 0..ATTEMPTS {
            let state = self.backend.read_for(caller).await?;
            let node = state.pubsub.get(&address);
            let defaults = node.is_none().then_some(DEFAULT_ACCESS);
            let publication = Publication {
                address: address.clone(),
                by: by.clone(),
                item: Some(item.clone()),
                options: defaults.into_iter().chain(options.clone()).collect(),
                limits: self.pubsub.limits(&address.host),
            };
            let Some(legacy) = merge::update_legacy(&editable_legacy(&state, user), vcard) else {
                let published = self.pubsub.execute(PubSub::Publish(publication)).await;
                return published.map(drop);
            };
            let change = item_change(node, NODE, &item.id, Some(item.payload.to_string()));
            let replaced = change.expected;
            let revision = Revision {
                changes: vec![change],
                session: by.session,
                settings: publication.options.clone(),
                limits: publication.limits,
            };
            let cx = self.quotas.next_context(&state);
            state.pubsub.check_publication(&cx, publication)?;
            self.quotas.check_revision(&state, user, &revision)?;
            let write = legacy_write(&state, user, &legacy, revision)?;
            // The revision is skipped if another client has replaced the item meanwhile.
            let is_stored = |state: &State| {
                let stored = state
                    .pubsub
                    .get(&address)
                    .and_then(|one| one.item(&item.id));
                stored.is_some_and(|one| one.session == by.session && Some(one.number) != replaced)
            };
            if self.try_edit(caller, user, write).await? && is_stored(&self.backend.local()) {
                return Ok(());
            }
        }
        Err(ServiceError::Overloaded)
    }

    /// Removes the shared fields from vcard-temp, for a user who removes the vCard4 item. Fields from
    /// LDAP stay.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn clear_shared_fields(
        &self,
        caller: &Caller,
        user: &Localpart,
    ) -> Result<(), ServiceError> {
        for _ in 0..ATTEMPTS {
            let state = self.backend.read_for(caller).await?;
            let legacy = editable_legacy(&state, user);
            let cleared = merge::update_legacy(&legacy, &merge::empty_vcard4());
            let Some(cleared) = cleared.filter(|_| !is_read_only(&state, user)) else {
                return Ok(());
            };
            let write = legacy_write(&state, user, &cleared, self.empty_revision(user))?;
            if self.try_edit(caller, user, write).await? {
                return Ok(());
            }
        }
        Err(ServiceError::Overloaded)
    }

    /// Stores the node of a profile that exists only as vcard-temp, so that it can have subscribers
    /// and a configuration.
    ///
    /// # Errors
    /// The user has too many nodes, or the cluster is unavailable.
    pub async fn create_vcard4_node(&self, user: &Localpart) -> Result<(), ServiceError> {
        let address = address(user);
        let creation = Creation {
            by: Actor {
                user: self.backend.jid(user),
                session: 0,
            },
            settings: vec![DEFAULT_ACCESS],
            limits: self.pubsub.limits(&address.host),
            address,
        };
        match self.pubsub.execute(PubSub::Create(creation)).await {
            Ok(_) | Err(ServiceError::Refused(Refusal::PubSub(Fault::NodeExists))) => Ok(()),
            Err(error) => Err(error),
        }
    }

    pub(super) fn empty_revision(&self, user: &Localpart) -> Revision {
        Revision {
            changes: Vec::new(),
            session: 0,
            settings: Vec::new(),
            limits: self.pubsub.limits(&address(user).host),
        }
    }

    /// Returns false if the vcard-temp document has changed since it was read.
    async fn try_edit(
        &self,
        caller: &Caller,
        user: &Localpart,
        write: Command,
    ) -> Result<bool, ServiceError> {
        let text =
            AuditText::with_details(format!("edited user {user}"), "set vCard").about_user(user);
        match self
            .backend
            .execute(Request::audited(caller, text, write))
            .await
        {
            Err(ServiceError::Refused(Refusal::PreconditionFailed)) => Ok(false),
            done => done.map(|()| true),
        }
    }
}

/// The command that replaces the vcard-temp document of `state` with `legacy`.
pub(super) fn legacy_write(
    state: &State,
    user: &Localpart,
    legacy: &Element,
    revision: Revision,
) -> Result<Command, ServiceError> {
    let (old, new) = (state.vcards.get(user), legacy.to_string());
    // Serialisation alone can lengthen a document that an administrator stored.
    if new.len() > USER_VCARD_MAX && new.len() > editable_legacy(state, user).to_string().len() {
        return Err(ServiceError::TooLarge);
    }
    let vcard = Split {
        rest: legacy.children().next().map(|_| new.into()),
        expected: old.map(|old| digest(old)),
        revision: revision.into(),
    };
    let username = user.clone();
    Ok(Command::Vcards(Vcard::SetWithItems(SplitVcard {
        username,
        vcard,
    })))
}
