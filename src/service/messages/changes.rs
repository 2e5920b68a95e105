//! Edits and retracts messages on behalf of API callers, with the stanzas that the author's client would send.

use std::io;

use hearth_base::jid::{BareJid, Jid};
use hearth_state::messages::{
    self, Erasure, MAX_ERASURES_PER_COMMAND, MessageLocation, PostedRetraction, Purpose, Recipient,
    RoomRetraction, TOMBSTONES_MAX, archives_with, room_index_key,
};
use hearth_state::rooms::Address;
use hearth_state::{Command, Refusal, audit};
use hearth_store::Order;
use hearth_xml::{Element, ns};

use super::MessageManager;
use super::post::{check_content, new_stanza, reply_elements};
use super::retraction::{RETRACTED_TEXT, RETRACTION_TEXT, Version, author_markers, tombstones_of};
use crate::archive::{
    ArchiveError, Author, Extras, Owner, Presenter, Resolver, Stored, archive_reference, room_of,
};
use crate::backend::Request;
use crate::{AuditText, Caller, ServiceError};

/// What a client without XEP-0424 shows for a retraction.
const RETRACTION_FALLBACK: &str = "The sender has retracted an earlier message.";

#[derive(Debug, thiserror::Error)]
pub enum ChangeError {
    #[error("the archive has no message with this id")]
    NotFound,
    #[error("{0}")]
    NotAllowed(&'static str),
    #[error(transparent)]
    Service(#[from] ServiceError),
}

impl From<io::Error> for ChangeError {
    fn from(error: io::Error) -> Self {
        ServiceError::from(ArchiveError::from(error)).into()
    }
}

/// A message that a caller may change.
struct Target {
    original: Stored,
    /// The author's current JID.
    author: BareJid,
    /// The recipient's current address. `None` if the account has been deleted, or the nickname is now another's.
    to: Option<Jid>,
}

impl Presenter<'_> {
    fn target(&self, owner: &Owner, id: &str) -> Result<Target, ChangeError> {
        let (state, domain) = (&self.resolver.archive.state, self.resolver.domain);
        self.viewer
            .check(state, owner)
            .map_err(ServiceError::from)?;
        let original = self.message(owner, id)?.ok_or(ChangeError::NotFound)?;
        let user = |number| {
            Some(BareJid::new(
                Some(state.messages.archives.owner(number)?),
                domain,
            ))
        };
        let written_by = original.author(domain);
        let author = match &written_by {
            Author::Archive(number) => user(*number).filter(|jid| !jid.is_guest()),
            Author::Address(address) => {
                (address == domain.as_str()).then(|| BareJid::new(None, domain))
            }
        };
        let is_own = |author: &BareJid| match owner {
            Owner::User(name) => author.local_user(domain).is_none_or(|own| own == *name),
            Owner::Room(..) => true,
        };
        let author = author.filter(|author| is_own(author) && self.viewer.sees_user(author));
        let author = author.ok_or(ChangeError::NotAllowed(
            "only its author can change a message",
        ))?;
        let message = original.message();
        let to = if message.to.domain() != domain.as_str() {
            let to = original.party(&message.to, domain);
            (!self.has_changed_hands(&original, &to)?).then_some(to)
        } else if message.to.bare == message.from.bare {
            Some(author.clone().into())
        } else {
            let mut archives = archives_with(&original.found.index_keys);
            archives
                .find(|number| written_by != Author::Archive(*number))
                .and_then(user)
                .map(Jid::from)
        };
        Ok(Target {
            original,
            author,
            to,
        })
    }

    /// Whether a private message went to a nickname that somebody else has now.
    fn has_changed_hands(&self, sent: &Stored, to: &Jid) -> io::Result<bool> {
        let Resolver {
            archive, domain, ..
        } = self.resolver;
        let room = room_of(&archive.state, &to.bare).zip(to.resource.as_ref());
        let Some(occupant) = room.and_then(|(room, nick)| room.with_nick(nick).next()) else {
            return Ok(false);
        };
        let sent = archive.get(sent.id())?.map(Version::new);
        let copy = sent.map(|sent| sent.recipients_copy(&self.resolver));
        let (now, archives) = (&occupant.session.bare, &archive.state.messages.archives);
        let is_recipient = |Version { found, .. }| match now.local_user(domain) {
            Some(user) => found.index_keys.contains(&archives.index_key(&user, None)),
            None => found.archived.message.to.bare == *now,
        };
        Ok(!copy.transpose()?.flatten().is_some_and(is_recipient))
    }

    /// The children of a correction, which replaces the whole message and so repeats its extras.
    fn correction(&self, original: &Stored, body: &str) -> Result<Vec<Element>, ChangeError> {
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
        let id = resolver.ids.of(original.id());
        let client_id = original.content().0.attr("id").unwrap_or(&id);
        let mut children = Extras::of(&content.0).to_elements(body);
        children.push(Element::new("replace", ns::CORRECT).with_attr("id", client_id));
        children.push(archive_reference(id));
        let replied_to = resolver.replied_to(original)?;
        children.extend(replied_to.iter().flat_map(|one| reply_elements(self, one)));
        Ok(children)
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

impl MessageManager {
    /// Runs `work` on a message of a user, of the server, or of any local author in a room.
    async fn with_target<T: Send + 'static>(
        &self,
        caller: &Caller,
        (owner, id): (Owner, String),
        work: impl FnOnce(&Presenter, &Target) -> Result<T, ChangeError> + Send + 'static,
    ) -> Result<(Target, T), ChangeError> {
        let find = move |presenter: &Presenter| {
            let target = presenter.target(&owner, &id)?;
            let found = work(presenter, &target)?;
            Ok((target, found))
        };
        let state = self.backend.read().await?;
        self.archive
            .present_with_unlisted(caller, state, move |presenter| Ok(find(presenter)))
            .await?
    }

    /// Where the updates of a message go. In a room they have its nickname, which clients require.
    async fn recipient_of(&self, target: &Target) -> Result<Recipient, ServiceError> {
        let message = target.original.message();
        let gone = || {
            Refusal::UserNotFound(
                target
                    .original
                    .party(&message.to, self.backend.domain())
                    .to_string(),
            )
        };
        let to = target.to.as_ref().ok_or_else(gone)?;
        let mut recipient = self.recipient(&target.author, &to.to_string()).await?;
        if let Recipient::Room(room) = &mut recipient {
            room.nick.clone_from(&message.from.resource);
        }
        Ok(recipient)
    }

    /// Replaces the text of a message with a correction (XEP-0308).
    ///
    /// # Errors
    /// See [`ChangeError`], and [`Self::post`].
    pub async fn edit(
        &self,
        caller: &Caller,
        owner: Owner,
        id: String,
        body: String,
    ) -> Result<(), ChangeError> {
        check_content(&body, &Extras::default()).map_err(ServiceError::from)?;
        let correction = move |presenter: &Presenter, target: &Target| {
            presenter.correction(&target.original, &body)
        };
        let (target, children) = self.with_target(caller, (owner, id), correction).await?;
        let to = self.recipient_of(&target).await?;
        let mut post = self.new_post(caller, target.author, to, new_stanza(children));
        // Before format 4, a message has no purpose, and the API cannot retract one.
        post.corrects = (post.purpose != Purpose::Unknown).then(|| target.original.id());
        self.send(caller, post).await?;
        Ok(())
    }

    /// Replaces all versions of a message with tombstones, and tells the recipients (XEP-0424) unless
    /// it has been removed already.
    ///
    /// # Errors
    /// See [`ChangeError`].
    pub async fn retract_as_author(
        &self,
        caller: &Caller,
        owner: Owner,
        id: String,
    ) -> Result<(), ChangeError> {
        // An edit can be committed after the search for versions, but not after the retraction.
        if self
            .retract_versions(caller, owner.clone(), id.clone())
            .await?
        {
            self.retract_versions(caller, owner, id).await?;
        }
        Ok(())
    }

    /// Returns whether the original was among them.
    async fn retract_versions(
        &self,
        caller: &Caller,
        owner: Owner,
        id: String,
    ) -> Result<bool, ChangeError> {
        let details = format!("id = {id}");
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
            self.with_target(caller, (owner, id), prepare).await?;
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
        let text =
            AuditText::with_details(format!("retracted a message of {}", target.author), details);
        // The original comes last, so that a retry finds the versions that are left.
        for (left, batch) in tombstones.chunks(TOMBSTONES_MAX).enumerate().rev() {
            let to = if left == 0 && has_original {
                recipient.clone()
            } else {
                Recipient::Nobody
            };
            let mut post = self.new_post(caller, target.author.clone(), to, retraction.clone());
            if let Recipient::Room(room) = &mut post.to {
                room.body = RETRACTION_TEXT.into();
            }
            post.retraction = Some(PostedRetraction {
                tombstones: batch.to_vec(),
                room: room.clone(),
            });
            let command = Command::Messages(messages::Command::Post(Box::new(post)));
            // Only the notice must not be repeated.
            let key = caller.idempotency_key.filter(|_| left == 0 && has_original);
            self.backend
                .execute(Request::audited(caller, text.clone(), command).with_key(key))
                .await?;
        }
        Ok(has_original)
    }

    /// Erases the messages that a room has now, from its archive and its history. `on_progress` is called after
    /// each log entry.
    ///
    /// # Errors
    /// The caller is limited to one account, there is no such room, or the cluster is unavailable.
    pub async fn clear_room(
        &self,
        caller: &Caller,
        address: Address,
        on_progress: impl Fn(),
    ) -> Result<(), ServiceError> {
        if caller.account().is_some() {
            return Err(Refusal::LimitedToAccount.into());
        }
        let (state, jid) = (self.backend.read().await?, address.jid());
        let room = room_of(&state, &jid).ok_or_else(|| Refusal::RoomNotFound(jid.to_string()))?;
        let (key, mut numbers) = (
            room_index_key(&jid, room.since, None),
            state.messages.archived(),
        );
        let location = Some(MessageLocation::History(address));
        let history = room.history.iter().map(|entry| Erasure {
            message: entry.id,
            location: location.clone(),
        });
        let mut erasures: Vec<_> = history.collect();
        drop(state);
        // Without the idempotency key, because a retry must continue where this request has failed.
        let text = AuditText::new(format!("cleared the messages of MUC room {jid}"));
        let note = Request::audited(caller, text, Command::Audit(audit::Command::WriteEntry));
        self.backend.execute(note.with_key(None)).await?;
        loop {
            if !erasures.is_empty() {
                let erase = Command::Messages(messages::Command::Erase(erasures));
                self.backend
                    .execute(Request::privileged(caller, erase))
                    .await?;
            }
            on_progress();
            let left = numbers.clone();
            let found = self
                .archive
                .present_with_unlisted(caller, self.backend.local(), move |presenter| {
                    let found = presenter.resolver.archive.index.find(
                        key,
                        left,
                        Order::Ascending,
                        MAX_ERASURES_PER_COMMAND,
                    );
                    Ok(found.map_err(ArchiveError::from)?)
                })
                .await?;
            let Some(last) = found.last() else {
                return Ok(());
            };
            numbers.start = last + 1;
            erasures = found
                .into_iter()
                .map(|message| Erasure {
                    message,
                    location: None,
                })
                .collect();
        }
    }
}
