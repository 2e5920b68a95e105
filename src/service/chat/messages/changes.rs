//! Edits and retracts messages on behalf of API callers, with the stanzas that the author's client would send.

use std::io;

use futures_util::future::join_all;
use hearth_base::jid::{BareJid, Jid};
use hearth_state::messages::{
    self, PostedRetraction, Purpose, Recipient, RoomRetraction, archives_with,
};
use hearth_state::{Command, Refusal};
use hearth_xml::{Element, ns};

use super::MessageManager;
use super::correction::with_text;
use super::group_copies::other_copies;
use super::post::{Holder, check_content, new_stanza, nickname_holder, reply_elements};
use super::retraction::{RETRACTED_TEXT, RETRACTION_TEXT, author_markers, batches, tombstones_of};
use crate::chat::archive::{
    ArchiveError, Author, Extras, Owner, Presenter, Stored, archive_reference, room_of,
};
use crate::common::backend::Request;
use crate::{AuditText, Caller, ServiceError};

/// What a client without XEP-0424 shows for a retraction.
const RETRACTION_FALLBACK: &str = "The sender has retracted an earlier message.";
/// How many copies of a message to a group are changed at a time.
const CONCURRENT_COPIES: usize = 32;

#[derive(Debug, thiserror::Error)]
pub enum ChangeError {
    #[error("the archive has no message with this id")]
    NotFound,
    #[error("{0}")]
    NotAllowed(&'static str),
    #[error("{refused} of the {copies} copies of this message to a group are unchanged: {reason}")]
    Incomplete {
        refused: usize,
        copies: usize,
        reason: Box<Self>,
    },
    #[error(transparent)]
    Service(#[from] ServiceError),
}

impl ChangeError {
    /// Whether it concerns only one copy of a message, in contrast to a failure of the cluster or the disk.
    fn is_refusal(&self) -> bool {
        match self {
            Self::Service(error) => matches!(error, ServiceError::Refused(_)),
            _ => true,
        }
    }
}

impl From<io::Error> for ChangeError {
    fn from(error: io::Error) -> Self {
        ServiceError::from(ArchiveError::from(error)).into()
    }
}

/// Which message to change.
#[derive(Clone)]
enum Selector {
    /// The archive and the id that the caller has named.
    Named(Owner, String),
    /// The number of another member's copy of such a message.
    Copy(u64),
}

impl Selector {
    /// Each copy has an idempotency key of its own.
    fn caller(&self, caller: &Caller) -> Caller {
        match self {
            Self::Named(..) => caller.clone(),
            Self::Copy(number) => caller.nth(usize::try_from(*number).unwrap_or(usize::MAX)),
        }
    }
}

/// A message that a caller may change.
struct Target {
    original: Stored,
    /// The author's current JID.
    author: BareJid,
    /// The recipient's current address. `None` if the account has been deleted, or the nickname is now another's.
    to: Option<Jid>,
    /// See [`messages::Post::occupant`].
    occupant: Option<BareJid>,
}

impl Presenter<'_> {
    fn target(&self, selector: &Selector) -> Result<Target, ChangeError> {
        let domain = self.resolver.domain;
        let original = self.selected(selector)?.ok_or(ChangeError::NotFound)?;

        let written_by = original.author(domain);
        let author = self.permitted_author(selector, &written_by);
        let author = author.ok_or(ChangeError::NotAllowed(
            "only its author can change a message",
        ))?;

        let message = original.message();
        let mut occupant = None;
        let to = if message.to.domain() != domain.as_str() {
            let to = original.party(&message.to, domain);
            match nickname_holder(&self.resolver, &original, &to)? {
                Holder::Same(user) => {
                    occupant = user;
                    Some(to)
                }
                Holder::Other => None,
            }
        } else if message.to.bare == message.from.bare {
            Some(author.clone().into())
        } else {
            // The recipient is found by their archive, because the account may have been renamed.
            let mut archives = archives_with(&original.found.index_keys);
            archives
                .find(|number| written_by != Author::Archive(*number))
                .and_then(|number| self.archive_owner(number))
                .map(Jid::from)
        };

        Ok(Target {
            original,
            author,
            to,
            occupant,
        })
    }

    fn selected(&self, selector: &Selector) -> Result<Option<Stored>, ChangeError> {
        match selector {
            Selector::Named(owner, id) => {
                let state = &self.resolver.archive.state;
                self.viewer
                    .check(state, owner)
                    .map_err(ServiceError::from)?;
                Ok(self.message(owner, id)?)
            }
            Selector::Copy(number) => Ok(self.resolver.get(*number)?),
        }
    }

    /// The current JID of a message's author, if the caller may act in their name. That is only
    /// possible for a local account and for the server.
    fn permitted_author(&self, selector: &Selector, written_by: &Author) -> Option<BareJid> {
        let domain = self.resolver.domain;
        let author = match written_by {
            Author::Archive(number) => self.archive_owner(*number).filter(|jid| !jid.is_guest()),
            Author::Address(address) => {
                (address == domain.as_str()).then(|| BareJid::new(None, domain))
            }
        }?;

        // A user's archive also has the messages of their contacts.
        let is_own = match selector {
            Selector::Named(Owner::User(name), _) => {
                author.local_user(domain).is_none_or(|own| own == *name)
            }
            _ => true,
        };
        (is_own && self.viewer.sees_user(&author)).then_some(author)
    }

    /// The current JID of the user whose archive has this number.
    fn archive_owner(&self, number: u64) -> Option<BareJid> {
        let user = self
            .resolver
            .archive
            .state
            .messages
            .archives
            .owner(number)?;
        Some(BareJid::new(Some(user), self.resolver.domain))
    }

    /// Whether an archive lists the message, and would not list a correction.
    fn is_archiving_paused(&self, original: &Stored) -> bool {
        let state = &self.resolver.archive.state;
        let is_archiving = match original.is_groupchat() {
            true => room_of(state, &original.message().to.bare)
                .is_none_or(|room| room.settings.log_enabled),
            false => state.messages.archives_chats(),
        };
        state.messages.is_listed(original.id()) && !is_archiving
    }

    /// A correction, and whether it changes the text.
    fn correction(&self, original: &Stored, body: &str) -> Result<(Element, bool), ChangeError> {
        let resolver = &self.resolver;
        let latest = resolver.updates(original, false)?.latest()?;
        let content = latest.as_ref().unwrap_or(original).content();

        if original.content().is_tombstone() {
            return Err(ChangeError::NotAllowed("the message has been retracted"));
        }
        if original.purpose() == Purpose::Other {
            return Err(ChangeError::NotAllowed("a payload has no text to edit"));
        }
        if content.is_encrypted() {
            return Err(ChangeError::NotAllowed(
                "an encrypted message cannot be edited",
            ));
        }
        if self.is_archiving_paused(original) {
            return Err(ChangeError::NotAllowed(
                "archiving is off, so the archive would keep the old text; retract the message and send a new one",
            ));
        }

        let mut stanza = with_text(content, body);
        let is_new = stanza.child("body", ns::CLIENT).map(Element::text)
            != content.bodies().next().map(Element::text);

        let id = resolver.ids.of(original.id());
        let client_id = original.content().0.attr("id").unwrap_or(&id);
        stanza.push(Element::new("replace", ns::CORRECT).with_attr("id", client_id));
        stanza.push(archive_reference(id));

        let replied_to = resolver.replied_to(original)?;
        let reply = replied_to.iter().flat_map(|one| reply_elements(self, one));
        Ok((stanza.with_children(reply), is_new))
    }

    /// A retraction, in the current form and in that of version 0.3 of XEP-0424.
    fn retraction(&self, original: &Stored) -> Element {
        let name = self.resolver.name(original);
        let client_id = original.content().client_ids().next().unwrap_or(&name);
        let fastened = Element::new("apply-to", ns::FASTEN)
            .with_attr("id", client_id)
            .with_child(Element::new("retract", ns::RETRACT_0));
        new_stanza([
            Element::new("retract", ns::RETRACT).with_attr("id", &*name),
            fastened,
            archive_reference(self.resolver.ids.of(original.id())),
            Element::new("fallback", ns::FALLBACK).with_attr("for", ns::RETRACT),
            Element::new("body", ns::CLIENT).with_text(RETRACTION_FALLBACK),
            Element::new("store", ns::HINTS),
        ])
    }
}

/// Changes each copy of a message. A refusal for one member of a group does not keep the change from the others.
async fn change_all<F: Future<Output = Result<(), ChangeError>>>(
    copies: &[Selector],
    change: impl Fn(Selector) -> F,
    on_progress: impl Fn(),
) -> Result<(), ChangeError> {
    let mut refused = 0;
    let mut reason = None;
    for batch in copies.chunks(CONCURRENT_COPIES) {
        let outcomes = join_all(batch.iter().cloned().map(&change)).await;
        for error in outcomes.into_iter().filter_map(Result::err) {
            if !error.is_refusal() {
                return Err(error);
            }
            refused += 1;
            reason.get_or_insert(error);
        }
        on_progress();
    }

    match reason {
        None => Ok(()),
        Some(reason) if refused == copies.len() => Err(reason),
        Some(reason) => Err(ChangeError::Incomplete {
            refused,
            copies: copies.len(),
            reason: Box::new(reason),
        }),
    }
}

impl MessageManager {
    /// Runs `work` on a message of a user, of the server, or of any local author in a room.
    async fn with_target<T: Send + 'static>(
        &self,
        caller: &Caller,
        selector: Selector,
        work: impl FnOnce(&Presenter, &Target) -> Result<T, ChangeError> + Send + 'static,
    ) -> Result<(Target, T), ChangeError> {
        let find = move |presenter: &Presenter| {
            let target = presenter.target(&selector)?;
            let found = work(presenter, &target)?;
            Ok((target, found))
        };
        let state = self.backend.read().await?;
        self.archive
            .present_with_unlisted(caller, state, move |presenter| Ok(find(presenter)))
            .await?
    }

    /// The named message, followed by its other copies if it was sent to a group.
    async fn copies(
        &self,
        caller: &Caller,
        owner: Owner,
        id: String,
    ) -> Result<Vec<Selector>, ChangeError> {
        let named = Selector::Named(owner, id);
        let find = |presenter: &Presenter, target: &Target| {
            Ok(other_copies(&presenter.resolver, &target.original)?)
        };
        let (_, others) = self.with_target(caller, named.clone(), find).await?;
        Ok([named]
            .into_iter()
            .chain(others.into_iter().map(Selector::Copy))
            .collect())
    }

    /// Where the updates of a message go. In a room they have its nickname, which clients require.
    async fn recipient_of(&self, target: &Target) -> Result<Recipient, ServiceError> {
        let message = target.original.message();
        let gone = || {
            let party = target.original.party(&message.to, self.backend.domain());
            Refusal::UserNotFound(party.to_string())
        };
        let to = target.to.as_ref().ok_or_else(gone)?;

        let mut recipient = self.recipient(&target.author, &to.to_string()).await?;
        if let Recipient::Room(room) = &mut recipient {
            room.nick.clone_from(&message.from.resource);
        }
        Ok(recipient)
    }

    /// Replaces the text of a message with a correction (XEP-0308), for all its recipients. `on_progress` is called
    /// after each batch of them.
    ///
    /// # Errors
    /// See [`ChangeError`], and [`Self::post`].
    pub async fn edit(
        &self,
        caller: &Caller,
        owner: Owner,
        id: String,
        body: String,
        on_progress: impl Fn(),
    ) -> Result<(), ChangeError> {
        check_content(&body, &Extras::default()).map_err(ServiceError::from)?;
        let copies = self.copies(caller, owner, id).await?;
        let edit = |copy| self.edit_copy(caller, copy, body.clone(), copies.len() > 1);
        change_all(&copies, edit, on_progress).await
    }

    async fn edit_copy(
        &self,
        caller: &Caller,
        copy: Selector,
        body: String,
        is_for_group: bool,
    ) -> Result<(), ChangeError> {
        let caller = &copy.caller(caller);
        let correction = move |presenter: &Presenter, target: &Target| {
            presenter.correction(&target.original, &body)
        };
        let (target, (stanza, is_new)) = self.with_target(caller, copy, correction).await?;

        // An earlier attempt has changed this copy, or its member has been deleted.
        if is_for_group && (!is_new || target.to.is_none()) {
            return Ok(());
        }

        let to = self.recipient_of(&target).await?;
        let mut post = self.new_post(caller, target.author, to, stanza);
        post.occupant = target.occupant;
        post.corrects = Some(target.original.id());
        self.send(caller, post).await?;
        Ok(())
    }

    /// Replaces all versions and copies of a message with tombstones, and tells the recipients (XEP-0424) unless
    /// it has been removed already. `on_progress` is called after each batch of copies.
    ///
    /// # Errors
    /// See [`ChangeError`].
    pub async fn retract_as_author(
        &self,
        caller: &Caller,
        owner: Owner,
        id: String,
        on_progress: impl Fn(),
    ) -> Result<(), ChangeError> {
        let copies = self.copies(caller, owner, id).await?;
        change_all(&copies, |copy| self.retract_copy(caller, copy), on_progress).await
    }

    async fn retract_copy(&self, caller: &Caller, copy: Selector) -> Result<(), ChangeError> {
        let caller = &copy.caller(caller);
        // An edit can be committed after the search for versions, but not after the retraction.
        if self.retract_versions(caller, &copy).await? {
            self.retract_versions(caller, &copy).await?;
        }
        Ok(())
    }

    /// Retracts the versions of one copy that have no tombstone yet. Returns whether the original was
    /// among them.
    async fn retract_versions(
        &self,
        caller: &Caller,
        copy: &Selector,
    ) -> Result<bool, ChangeError> {
        let prepare = |presenter: &Presenter, target: &Target| {
            let retraction = presenter.retraction(&target.original);
            let mut tombstones = tombstones_of(
                &presenter.resolver,
                &target.original,
                &author_markers(&retraction),
            )?;
            let retracted = &presenter.resolver.archive.state.messages.retracted;
            tombstones.retain(|one| !retracted.contains(one.message));
            Ok((retraction, tombstones))
        };
        let (target, (retraction, tombstones)) =
            self.with_target(caller, copy.clone(), prepare).await?;
        let has_original = !target.original.content().is_tombstone();

        let recipient = match self.recipient_of(&target).await {
            Err(ServiceError::Refused(_)) if !target.original.is_groupchat() => Recipient::Nobody,
            recipient => recipient?,
        };
        let room = match &recipient {
            Recipient::Room(room) => Some(RoomRetraction {
                address: room.address.clone(),
                placeholder: RETRACTED_TEXT.into(),
                notice: None,
            }),
            _ => None,
        };
        let summary = format!("retracted a message of {}", target.author);

        // The original comes last, so that a retry finds the versions that are left.
        for (left, batch) in batches(&tombstones).enumerate().rev() {
            let sends_notice = left == 0 && has_original;
            let to = match sends_notice {
                true => recipient.clone(),
                false => Recipient::Nobody,
            };
            let mut post = self.new_post(caller, target.author.clone(), to, retraction.clone());
            if let Recipient::Room(room) = &mut post.to {
                room.body = RETRACTION_TEXT.into();
            }
            post.occupant.clone_from(&target.occupant);
            post.retraction = Some(PostedRetraction {
                tombstones: batch.to_vec(),
                room: room.clone(),
            });

            let command = Command::Messages(messages::Command::Post(Box::new(post)));
            // Only the notice must not be repeated.
            let key = caller.idempotency_key.filter(|_| sends_notice);
            let request = match copy {
                Selector::Named(_, id) => {
                    let text = AuditText::with_details(summary.clone(), format!("id = {id}"))
                        .about_users([&target.author], self.backend.domain());
                    Request::audited(caller, text, command)
                }
                Selector::Copy(_) => Request::unaudited(caller, command),
            };
            self.backend.execute(request.with_key(key)).await?;
        }
        Ok(has_original)
    }
}
