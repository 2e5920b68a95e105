//! Sends messages on behalf of API callers: to a user, to the members of a group, to a room or one of its
//! occupants, and to components and other servers.

use std::io;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid, Resource};
use hearth_base::userref::{PathUser, path_user};
use hearth_state::blocks::StanzaKind;
use hearth_state::federation::LinkId;
use hearth_state::messages::{self, Post, Posted, Recipient, RoomPost, conversation_keys_in};
use hearth_state::rooms::{Address, BODY_MAX};
use hearth_state::{Command, Refusal, Reply, State};
use hearth_xml::{Element, StanzaText, ns};
use uuid::Uuid;

use super::MessageManager;
use crate::chat::archive::{
    ArchiveError, Extras, Owner, Presenter, Resolver, Stored, archive_reference, check_text,
    purpose, room_of,
};
use crate::chat::rooms::{HISTORY_LENGTH, occupant_id_element};
use crate::common::backend::Request;
use crate::common::domains::{self, DomainOwner};
use crate::common::group_names;
use crate::common::reach::{Reach, reach};
use crate::{Caller, Invalid, ServiceError};

const OTHER_OCCUPANT: &str =
    "replyTo is not a message from or to the occupant who has this nickname now";

/// Where a message goes.
#[derive(Clone, Copy, Debug)]
pub enum Destination<'a> {
    /// A username or a JID.
    Address(&'a str),
    Group(&'a str),
}

#[derive(Clone, Debug)]
pub struct OutgoingMessage<'a> {
    pub to: Destination<'a>,
    /// A username or bare JID. `None` for the account of the caller's API key, or else the server.
    pub from: Option<&'a str>,
    /// The sender's nickname in a room.
    pub nick: Option<&'a str>,
    pub body: &'a str,
    pub extras: Extras,
    /// The archive id of a message in the same conversation.
    pub reply_to: Option<&'a str>,
}

impl<'a> OutgoingMessage<'a> {
    /// A plain text from the server.
    pub fn new(to: Destination<'a>, body: &'a str) -> Self {
        Self {
            to,
            from: None,
            nick: None,
            body,
            extras: Extras::default(),
            reply_to: None,
        }
    }
}

impl MessageManager {
    /// Sends a message. It gets no audit entry; the archive records the caller instead.
    ///
    /// # Errors
    /// The message is invalid, no recipient accepts it, or the cluster is unavailable.
    pub async fn post(
        &self,
        caller: &Caller,
        message: OutgoingMessage<'_>,
    ) -> Result<Posted, ServiceError> {
        check_content(message.body, &message.extras)?;
        let from = self.sender(caller, message.from)?;

        let mut to = match message.to {
            Destination::Group(typed) => {
                let state = group_names::state_for(&self.backend, caller, [typed]).await?;
                Recipient::Group(group_names::respell(&state, typed)?)
            }
            Destination::Address(address) => self.recipient(&from, address).await?,
        };
        match (&mut to, message.nick) {
            (_, None) => {}
            (Recipient::Room(room), Some(nick)) => {
                let bad_nick = |_| Invalid::Request("nick is not a valid nickname".into());
                room.nick = Some(Resource::parse(nick).map_err(bad_nick)?);
            }
            _ => return Err(Invalid::Request("nick applies only to a room".into()).into()),
        }

        let mut children = message.extras.to_elements(message.body);
        if children.iter().any(|child| child.is("body", ns::CLIENT)) {
            // Without it, some clients do not say that they have displayed the message.
            children.push(Element::new("markable", ns::MARKERS));
        }
        let (reply, occupant) = match message.reply_to {
            Some(id) => Box::pin(self.reply(caller, &from, &to, id)).await?,
            None => (Vec::new(), None),
        };
        children.extend(reply);

        let post = self.new_post(caller, from, to, new_stanza(children));
        self.send(caller, Post { occupant, ..post }).await
    }

    /// Completes a stanza for its recipient.
    pub(super) fn new_post(
        &self,
        caller: &Caller,
        from: BareJid,
        mut to: Recipient,
        mut stanza: Element,
    ) -> Post {
        let state = self.backend.local();
        let is_for_room = match &to {
            Recipient::OwnArchive(jid) => {
                jid.resource.is_none() && room_of(&state, &jid.bare).is_some()
            }
            other => matches!(other, Recipient::Room(_)),
        };
        // A correction keeps the type of its message.
        if is_for_room || stanza.attr("type") != Some("normal") {
            stanza.set_attr("type", if is_for_room { "groupchat" } else { "chat" });
        }

        let body = stanza.child("body", ns::CLIENT).map(|body| body.text());
        let is_bodiless = body.is_none();
        match &mut to {
            Recipient::Room(room) => room.body = body.as_deref().unwrap_or_default().into(),
            Recipient::Occupant((address, _)) => {
                stanza.push(occupant_id_element(&state, &address.jid(), &from));
                stanza.push(Element::new("x", ns::MUC_USER));
            }
            Recipient::Foreign(jid) if jid.resource.is_some() => {
                stanza.push(Element::new("x", ns::MUC_USER))
            }
            _ => {}
        }
        if is_bodiless {
            stanza.push(Element::new("store", ns::HINTS));
        }

        Post {
            from,
            to,
            purpose: purpose(&stanza),
            stanza: StanzaText::new(stanza).as_str().into(),
            caller: caller.name.as_str().into(),
            retraction: None,
            corrects: None,
            occupant: None,
        }
    }

    pub(super) async fn send(&self, caller: &Caller, post: Post) -> Result<Posted, ServiceError> {
        if matches!(&post.to, Recipient::Room(room) if room.body.len() > BODY_MAX) {
            let rule =
                format!("body and the URLs of the attachments are longer than {BODY_MAX} bytes");
            return Err(Invalid::Request(rule).into());
        }

        let command = Command::Messages(messages::Command::Post(Box::new(post)));
        match self
            .backend
            .execute_with_reply(Request::metered(caller, command))
            .await?
        {
            Reply::Posted(posted) => Ok(*posted),
            _ => Err(ServiceError::internal("the sent message has no id")),
        }
    }

    /// The JID in whose name a caller acts.
    ///
    /// # Errors
    /// `from` is not a local user's address, or the caller is limited to another account.
    pub fn sender(&self, caller: &Caller, from: Option<&str>) -> Result<BareJid, ServiceError> {
        let domain = self.backend.domain();
        let Some(from) = from else {
            return Ok(BareJid::new(caller.account(), domain));
        };
        if from.contains('/') {
            return Err(has_resource("from"));
        }
        match path_user(from, domain) {
            PathUser::Local(user) if caller.account().is_none_or(|own| *own == user) => {
                Ok(self.backend.jid(&user))
            }
            PathUser::Local(_) => Err(Refusal::LimitedToAccount.into()),
            _ => Err(Refusal::UserNotFound(from.to_owned()).into()),
        }
    }

    /// The recipient that an address names. A name without `@` is a user's, unless there is no such user
    /// and it is the domain of a component or of a server that has a rule.
    pub(super) async fn recipient(
        &self,
        from: &BareJid,
        to: &str,
    ) -> Result<Recipient, ServiceError> {
        let own = self.backend.domain();
        let state = self.backend.local();
        let is_domain = || {
            state.components.get(to).is_some()
                || !to.contains('@') && state.federation.rule_for(to).is_some()
        };
        if let PathUser::Local(user) = path_user(to, own)
            && !to.contains('/')
            && (state.users.contains(&user) || !is_domain())
        {
            return Ok(Recipient::User(user));
        }

        let jid = Jid::parse(to).map_err(|_| Refusal::UserNotFound(to.to_owned()))?;
        match self.route(&state, from, &jid) {
            Ok(recipient) => Ok(recipient),
            // This node may not know yet of a new service, component, rule or occupant.
            Err(_) => self.route(&*Box::pin(self.backend.read()).await?, from, &jid),
        }
    }

    fn route(&self, state: &State, from: &BareJid, to: &Jid) -> Result<Recipient, ServiceError> {
        let own = self.backend.domain();
        let unknown = || Refusal::UserNotFound(to.to_string());
        let owner = domains::owner(state, own, to.domain());

        match (owner, Address::of(&to.bare), &to.resource) {
            (DomainOwner::Rooms, Some(address), None) => Ok(Recipient::Room(RoomPost {
                address,
                nick: None,
                body: Box::default(),
                history: HISTORY_LENGTH,
            })),
            (DomainOwner::Rooms, Some(address), Some(nick)) => {
                self.check_private(state, from, to, nick)?;
                Ok(Recipient::Occupant((address, nick.clone())))
            }
            (DomainOwner::Accounts, _, Some(_)) => Err(has_resource("to")),
            (DomainOwner::Component, ..) => Ok(Recipient::Foreign(to.clone())),
            (DomainOwner::Remote, room, _) => {
                let link = LinkId::between(&from.clone().into(), to);
                match domains::check_link(state, own, &link, false) {
                    Ok(()) => Ok(Recipient::Foreign(to.clone())),
                    Err(_) if room.is_some() && to.domain().ends_with(&format!(".{own}")) => {
                        Err(Refusal::RoomNotFound(to.bare.to_string()).into())
                    }
                    Err(_) => Err(unknown().into()),
                }
            }
            _ => Err(unknown().into()),
        }
    }

    /// Checks that the sender is in the room, and that neither occupant blocks the other.
    fn check_private(
        &self,
        state: &State,
        from: &BareJid,
        to: &Jid,
        nick: &Resource,
    ) -> Result<(), Refusal> {
        let room =
            room_of(state, &to.bare).ok_or_else(|| Refusal::RoomNotFound(to.bare.to_string()))?;
        let speaker = room.occupant_of(from).ok_or(Refusal::NotAnOccupant)?;
        if room.with_nick(nick).next().is_none() {
            return Err(Refusal::UserNotFound(to.to_string()));
        }

        let domain = self.backend.domain();
        if !state.privacy_allows(domain, &speaker.session, to, StanzaKind::Other) {
            return Err(Refusal::RecipientBlocked);
        }

        let known_as = Jid::new(to.bare.clone(), Some(speaker.nick.clone()));
        let accepts = room.with_nick(nick).all(|one| {
            reach(state, domain, from, &one.session.bare) != Reach::Unsupported
                && state.privacy_allows(domain, &one.session, &known_as, StanzaKind::Message)
        });
        accepts.then_some(()).ok_or(Refusal::Blocked)
    }

    /// The elements that make a message a reply to the one with this archive id (XEP-0461), and its
    /// [`Post::occupant`].
    async fn reply(
        &self,
        caller: &Caller,
        from: &BareJid,
        to: &Recipient,
        id: &str,
    ) -> Result<(Vec<Element>, Option<BareJid>), ServiceError> {
        let state = self.backend.read().await?;
        let unknown =
            || Invalid::Request("replyTo is not the id of a message in this conversation".into());

        let conversation = self.conversation(&state, from, to)?;
        let (owner, contact) = conversation.ok_or_else(unknown)?;
        let chat = match &owner {
            Owner::User(user) => Some(state.messages.archives.index_key(user, contact.as_ref())),
            Owner::Room(..) => None,
        };
        let occupant = match to {
            Recipient::Occupant((address, nick)) => {
                Some(Jid::new(address.jid(), Some(nick.clone())))
            }
            _ => None,
        };

        let id = id.to_owned();
        self.archive
            .present_with_unlisted(caller, Arc::clone(&state), move |presenter| {
                let found = presenter.message(&owner, &id).map_err(ArchiveError::from)?;
                let is_in_chat = |one: &Stored| {
                    chat.is_none_or(|chat| {
                        conversation_keys_in(&one.found.index_keys).any(|key| key == chat)
                    })
                };
                let original = found.filter(is_in_chat).ok_or_else(unknown)?;

                let holder =
                    occupant.map(|to| nickname_holder(&presenter.resolver, &original, &to));
                let occupant = match holder.transpose().map_err(ArchiveError::from)? {
                    None => None,
                    Some(Holder::Same(user)) => user,
                    Some(Holder::Other) => {
                        return Err(Invalid::Request(OTHER_OCCUPANT.into()).into());
                    }
                };
                Ok((reply_elements(presenter, &original), occupant))
            })
            .await
    }

    /// The archive that has the conversation between `from` and `to`, and the contact in a user's
    /// archive. `None` if there is no such archive.
    fn conversation(
        &self,
        state: &State,
        from: &BareJid,
        to: &Recipient,
    ) -> Result<Option<(Owner, Option<BareJid>)>, Refusal> {
        let domain = self.backend.domain();
        let archive = |user: &BareJid, contact: BareJid| {
            Some((Owner::User(user.local_user(domain)?), Some(contact)))
        };

        Ok(match to {
            Recipient::Room(post) => {
                let jid = post.address.jid();
                let room =
                    room_of(state, &jid).ok_or_else(|| Refusal::RoomNotFound(jid.to_string()))?;
                Some((Owner::Room(jid, room.since), None))
            }
            // The server has no archive, so its messages are found in the recipient's.
            Recipient::User(user) => {
                let jid = self.backend.jid(user);
                archive(from, jid.clone()).or_else(|| archive(&jid, from.clone()))
            }
            Recipient::Occupant((address, _)) => archive(from, address.jid()),
            Recipient::Foreign(jid) => archive(from, jid.bare.clone()),
            _ => None,
        })
    }
}

/// Who has a nickname now, compared with the other party of a private message.
pub(super) enum Holder {
    /// With the value for [`Post::occupant`], which makes the log entry check it again.
    Same(Option<BareJid>),
    /// Somebody else, or nobody.
    Other,
}

/// Only the occupants of local rooms are known, so any other address counts as the same. Blocks.
pub(super) fn nickname_holder(
    resolver: &Resolver,
    message: &Stored,
    address: &Jid,
) -> io::Result<Holder> {
    let state = &resolver.archive.state;
    let Some((room, nick)) = room_of(state, &address.bare).zip(address.resource.as_ref()) else {
        return Ok(Holder::Same(None));
    };
    let holder = room.with_nick(nick).next().map(|one| &one.session.bare);
    Ok(match holder {
        Some(user) if resolver.is_exchanged_with(message, user)? => {
            Holder::Same(Some(user.clone()))
        }
        _ => Holder::Other,
    })
}

pub(super) fn new_stanza(children: impl IntoIterator<Item = Element>) -> Element {
    let stanza = Element::new("message", ns::CLIENT).with_attr("id", Uuid::new_v4().to_string());
    stanza.with_children(children)
}

pub(super) fn reply_elements(presenter: &Presenter, original: &Stored) -> Vec<Element> {
    let resolver = &presenter.resolver;
    let from = &original.message().from;
    let author = match original.is_groupchat() {
        true => from.clone(),
        false => original.party(from, resolver.domain),
    };
    let reply = Element::new("reply", ns::REPLY)
        .with_attr("id", resolver.name_in_reply(original))
        .with_attr("to", author.to_string());
    vec![reply, archive_reference(resolver.ids.of(original.id()))]
}

pub(super) fn check_content(body: &str, extras: &Extras) -> Result<(), Invalid> {
    if body.trim().is_empty() && !(body.is_empty() && extras.have_content()) {
        return Err(Invalid::Missing("body"));
    }
    check_text(Some(body), BODY_MAX, "body")?;
    extras.check()
}

fn has_resource(field: &str) -> ServiceError {
    Invalid::Request(format!(
        "{field} must be a username or a bare JID, without a resource"
    ))
    .into()
}
