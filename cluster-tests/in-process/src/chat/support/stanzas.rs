//! Message payloads and requests of XMPP clients.

use crate::harness::component::Component;
use crate::harness::user::PING;
use crate::harness::{DOMAIN, User, iq};

pub(crate) const STORE: &str = "<store xmlns='urn:xmpp:hints'/>";
pub(crate) const ENABLE_CARBONS: &str = "<enable xmlns='urn:xmpp:carbons:2'/>";
pub(crate) const OMEMO: &str =
    "<encrypted xmlns='urn:xmpp:omemo:2'><payload>c2VjcmV0</payload></encrypted>";

/// Each character of `emojis` is one reaction.
pub(crate) fn reactions(id: &str, emojis: &str) -> String {
    let each: String = emojis
        .chars()
        .map(|emoji| format!("<reaction>{emoji}</reaction>"))
        .collect();
    format!("<reactions xmlns='urn:xmpp:reactions:0' id='{id}'>{each}</reactions>{STORE}")
}

pub(crate) fn receipt(id: &str) -> String {
    format!("<received xmlns='urn:xmpp:receipts' id='{id}'/>")
}

pub(crate) fn displayed(id: &str) -> String {
    format!("<displayed xmlns='urn:xmpp:chat-markers:0' id='{id}'/>")
}

pub(crate) fn reply(id: &str) -> String {
    format!("<reply xmlns='urn:xmpp:reply:0' id='{id}'/>")
}

/// A submitted data form (XEP-0004) with one field.
pub(crate) fn form(form_type: &str, name: &str, value: &str) -> String {
    let field = |name, value| format!("<field var='{name}'><value>{value}</value></field>");
    let value = quick_xml::escape::escape(value);
    let fields = field("FORM_TYPE", form_type) + &field(name, &value);
    format!("<x xmlns='jabber:x:data' type='submit'>{fields}</x>")
}

pub(crate) fn block(client: &User, address: &str) {
    client.change(
        "",
        &format!("<block xmlns='urn:xmpp:blocking'><item jid='{address}'/></block>"),
    );
}

#[track_caller]
pub(crate) fn assert_no_message(client: &User) {
    assert_eq!(client.received(), [""; 0]);
}

/// Waits until the server has processed everything that a component has sent.
pub(crate) fn settle(component: &Component) {
    let from = &component.domain;
    component.send(&format!(
        "<iq type='get' id='settled' from='{from}' to='{DOMAIN}'>{PING}</iq>"
    ));
    component.expect(iq().id("settled"));
}

/// A chat message, as a component sends it.
pub(crate) fn chat_stanza(from: &str, to: &str, id: &str, content: &str) -> String {
    format!("<message from='{from}' to='{to}' type='chat' id='{id}'>{content}</message>")
}
