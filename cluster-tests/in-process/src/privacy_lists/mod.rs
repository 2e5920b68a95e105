//! Privacy lists (XEP-0016).

mod editing;
mod filtering;
mod session;

const INVISIBLE: &str = "<item action='deny' order='1'><presence-out/></item>";
const ALLOW_REST: &str = "<item action='allow' order='999999'/>";
const NONE: [&str; 0] = [];

fn query(content: &str) -> String {
    format!("<query xmlns='jabber:iq:privacy'>{content}</query>")
}

fn list(name: &str, items: &str) -> String {
    format!("<list name='{name}'>{items}</list>")
}

/// An item that denies these kinds of stanza, or all if there are none.
fn deny(kind: &str, value: &str, stanzas: &str) -> String {
    deny_at(1, kind, value, stanzas)
}

fn deny_at(order: i32, kind: &str, value: &str, stanzas: &str) -> String {
    format!("<item type='{kind}' value='{value}' action='deny' order='{order}'>{stanzas}</item>")
}
