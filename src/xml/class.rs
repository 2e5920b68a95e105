//! Tells the stanzas that report a state, of which only the newest matters, from those that must all arrive in order.

use crate::{Element, ns};

/// What a queue may do with a stanza.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StanzaClass {
    /// Available or unavailable presence of somebody else.
    Availability {
        from: Box<str>,
        /// Whether a room gives the reason for it, such as a kick.
        has_status_code: bool,
    },
    /// A subscription, an error, or a room's presence about the recipient itself.
    PresenceEvent {
        from: Box<str>,
    },
    /// A chat state, a PEP event, or a room's notice of an affiliation.
    Notice {
        key: Box<str>,
    },
    /// Any other message of type `groupchat`.
    Groupchat,
    Other,
}

impl StanzaClass {
    pub(crate) fn of(stanza: &Element) -> Self {
        if stanza.name() == "presence" {
            return Self::of_presence(stanza);
        }
        match (notice_key(stanza), stanza.attr("type")) {
            (Some(key), _) => Self::Notice { key: key.into() },
            (None, Some("groupchat")) => Self::Groupchat,
            (None, _) => Self::Other,
        }
    }

    fn of_presence(stanza: &Element) -> Self {
        let from = from(stanza).into();
        let of_room = || {
            stanza
                .child("x", ns::MUC_USER)
                .into_iter()
                .flat_map(Element::children)
        };
        let is_own =
            of_room().any(|one| one.name() == "destroy" || one.attr("code") == Some("110"));
        match stanza.attr("type") {
            None | Some("unavailable") if !is_own => Self::Availability {
                from,
                has_status_code: of_room().any(|one| one.name() == "status"),
            },
            _ => Self::PresenceEvent { from },
        }
    }

    /// A later stanza with the same key replaces this one. `None` if nothing does.
    pub fn key(&self) -> Option<&str> {
        match self {
            Self::Availability { from: key, .. } | Self::Notice { key } => Some(key),
            _ => None,
        }
    }
}

fn from(stanza: &Element) -> &str {
    stanza.attr("from").unwrap_or_default()
}

/// The sender and the subject, separated by a line break, which no JID contains.
fn notice_key(message: &Element) -> Option<String> {
    if message.attr("type") == Some("error") || message.child("body", ns::CLIENT).is_some() {
        return None;
    }
    let from = from(message);
    if let Some(event) = message.child("event", ns::PUBSUB_EVENT) {
        return pep_event_key(from, event);
    }
    let copy = message
        .children()
        .find(|one| one.namespace() == ns::CARBONS);
    if let Some(forwarded) = copy.and_then(|copy| copy.child("forwarded", ns::FORWARD)) {
        let copied = forwarded.child("message", ns::CLIENT)?;
        let to = copied.attr("to").unwrap_or_default();
        return notice_key(copied).map(|key| format!("{key} to {to}"));
    }
    let mut content = message.children().filter(|one| match one.namespace() {
        ns::HINTS | ns::DELAY | ns::STANZA_ID | ns::OCCUPANT_ID => false,
        _ => !one.is("thread", ns::CLIENT),
    });
    let only = content.next().filter(|_| content.next().is_none())?;
    match only.namespace() {
        ns::CHAT_STATES => Some(format!("{from}\nstate")),
        ns::MUC_USER if only.children().count() == 1 => {
            let user = only.child("item", ns::MUC_USER)?.attr("jid")?;
            Some(format!("{from}\naffiliation {user}"))
        }
        _ => None,
    }
}

/// Events from a PubSub service have no key, because their recipient has subscribed explicitly.
fn pep_event_key(from: &str, event: &Element) -> Option<String> {
    let payload = event.children().next()?;
    if !from.contains('@') || payload.name() == "subscription" {
        return None;
    }
    let node = payload.attr("node").unwrap_or_default();
    let ids = Vec::from_iter(payload.children().filter_map(|item| item.attr("id")));
    Some(format!(
        "{from}\n{} {node} {}",
        payload.name(),
        ids.join(" ")
    ))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use crate::StanzaText;

    const MUC: &str = "xmlns='http://jabber.org/protocol/muc#user'";
    const EVENT: &str = "xmlns='http://jabber.org/protocol/pubsub#event'";
    const TYPING: &str = "<composing xmlns='http://jabber.org/protocol/chatstates'/>";

    fn key(text: &str) -> Option<String> {
        let stanza = StanzaText::from_serialized(text.to_owned());
        stanza.class().key().map(str::to_owned)
    }

    fn carbon(content: &str) -> String {
        format!(
            "<message from='a@x'><received xmlns='urn:xmpp:carbons:2'><forwarded xmlns='urn:xmpp:forward:0'>\
             <message xmlns='jabber:client' from='b@x/pc' to='a@x/pad'>{content}</message></forwarded></received></message>"
        )
    }

    fn item(from: &str, id: &str, payload: &str) -> String {
        format!(
            "<message from='{from}'><event {EVENT}><items node='n'><item id='{id}'>{payload}</item></items></event></message>"
        )
    }

    #[test]
    fn each_sender_and_subject_has_its_own_key() {
        let all = [
            "<presence from='b@x/pc'/>",
            "<presence from='b@x/pad' type='unavailable'/>",
            &format!("<message from='b@x/pc'>{TYPING}</message>"),
            &format!("<message from='t@c'><x {MUC}><item jid='b@x'/></x></message>"),
            &carbon(TYPING),
            &item("b@x", "1", ""),
            &item("b@x", "2", ""),
        ];
        assert_eq!(
            BTreeSet::from_iter(all.into_iter().filter_map(key)).len(),
            all.len()
        );
    }

    #[test]
    fn a_payload_does_not_change_the_class() {
        let payload = "<body xmlns='urn:example' code='110'/>";
        assert_eq!(key(&item("b@x", "1", payload)), key(&item("b@x", "1", "")));
        let presence = format!("<presence from='b@x/pc'>{payload}</presence>");
        assert_eq!(key(&presence).as_deref(), Some("b@x/pc"));
    }

    #[test]
    fn nothing_replaces_messages_requests_subscriptions_and_errors() {
        for text in [
            &format!("<message from='b@x/pc'><body>hi</body>{TYPING}</message>"),
            "<message from='t@c'><subject>x</subject></message>",
            &format!("<message from='t@c'><x {MUC}><invite from='b@x'/></x></message>"),
            &format!("<message from='b@x/pc' type='error'>{TYPING}</message>"),
            "<iq from='b@x/pc' type='get' id='1'/>",
            "<presence from='b@x' type='subscribe'/>",
            &format!("<presence from='t@c/A'><x {MUC}><status code='110'/></x></presence>"),
            &format!(
                "<presence from='t@c/A' type='unavailable'><x {MUC}><destroy/></x></presence>"
            ),
            &carbon("<body>hi</body>"),
            &item("pubsub.x", "1", ""),
        ] {
            assert_eq!(key(text), None, "{text}");
        }
    }
}
