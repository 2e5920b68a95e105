//! Sends messages on behalf of API callers: to a user, to the members of a group, or to a room.

use hearth_base::jid::{BareJid, Jid, Resource};
use hearth_base::userref::{PathUser, path_user};
use hearth_state::messages::{self, Post, Posted, Recipient, RoomPost};
use hearth_state::rooms::{Address, BODY_MAX};
use hearth_state::{Command, Refusal, Reply};
use hearth_xml::{Element, StanzaText, ns};
use uuid::Uuid;

use super::MessageManager;
use crate::backend::Request;
use crate::rooms::HISTORY_LENGTH;
use crate::{Caller, Invalid, ServiceError};

/// Where a message goes.
#[derive(Clone, Copy, Debug)]
pub enum Destination<'a> {
    /// A username, or the bare JID of a user or a room.
    Address(&'a str),
    Group(&'a str),
}

#[derive(Clone, Copy, Debug)]
pub struct OutgoingMessage<'a> {
    pub to: Destination<'a>,
    /// A username or bare JID. `None` for the server.
    pub from: Option<&'a str>,
    /// The sender's nickname in a room.
    pub nick: Option<&'a str>,
    pub body: &'a str,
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
        check_body(message.body)?;
        let to = self.recipient(&message)?;
        let kind = match &to {
            Recipient::Room(_) => "groupchat",
            _ if message.nick.is_some() => {
                return Err(Invalid::Request("nick applies only to a room".into()).into());
            }
            _ => "chat",
        };
        let stanza = Element::new("message", ns::CLIENT)
            .with_attr("type", kind)
            .with_attr("id", Uuid::new_v4().to_string())
            .with_child(Element::new("body", ns::CLIENT).with_text(message.body));
        let post = Post {
            from: self.sender(message.from)?,
            to,
            stanza: StanzaText::new(stanza).as_str().into(),
            caller: caller.name.as_str().into(),
        };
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

    fn sender(&self, from: Option<&str>) -> Result<BareJid, ServiceError> {
        let domain = self.backend.domain();
        let Some(from) = from else {
            return Ok(BareJid::new(None, domain));
        };
        reject_resource("from", from)?;
        match path_user(from, domain) {
            PathUser::Local(user) => Ok(self.backend.jid(&user)),
            _ => Err(Refusal::UserNotFound(from.to_owned()).into()),
        }
    }

    fn recipient(&self, message: &OutgoingMessage) -> Result<Recipient, ServiceError> {
        let to = match message.to {
            Destination::Group(name) => return Ok(Recipient::Group(name.to_owned())),
            Destination::Address(to) => to,
        };
        reject_resource("to", to)?;
        let domain = self.backend.domain();
        if let PathUser::Local(user) = path_user(to, domain) {
            return Ok(Recipient::User(user));
        }
        let jid = Jid::parse(to).ok();
        let address = jid.and_then(|jid| Address::of(&jid.bare));
        let address = address.filter(|room| room.service.ends_with(&format!(".{domain}")));
        let bad_nick = |_| Invalid::Request("nick is not a valid nickname".into());
        Ok(Recipient::Room(RoomPost {
            address: address.ok_or_else(|| Refusal::UserNotFound(to.to_owned()))?,
            nick: message
                .nick
                .map(Resource::parse)
                .transpose()
                .map_err(bad_nick)?,
            body: message.body.into(),
            history: HISTORY_LENGTH,
        }))
    }
}

fn check_body(body: &str) -> Result<(), Invalid> {
    if body.trim().is_empty() {
        return Err(Invalid::Missing("body"));
    }
    if body.len() > BODY_MAX {
        let rule = format!("body is longer than {BODY_MAX} bytes");
        return Err(Invalid::Request(rule));
    }
    Invalid::check_xml_chars(body, "body")
}

fn reject_resource(field: &str, address: &str) -> Result<(), Invalid> {
    match address.contains('/') {
        true => Err(Invalid::Request(format!(
            "{field} must be a username or a bare JID, without a resource"
        ))),
        false => Ok(()),
    }
}
