//! A client for the chat API. The `owner` of an archive is a username or the JID of a room.

use std::fmt::Display;
use std::ops::Deref;

use cluster_tests::Response;
use serde_json::{Value, json};

use super::{pick, pick_each};
use crate::harness::{Api, Checked, Json, TestNode, localpart};

pub(crate) const INVALID: (u16, &str) = (400, "IllegalArgumentException");
pub(crate) const NO_MESSAGE: (u16, &str) = (404, "MessageNotFoundException");
pub(crate) const NO_ROOM: (u16, &str) = (404, "RoomNotFoundException");
pub(crate) const NO_USER: (u16, &str) = (404, "UserNotFoundException");
pub(crate) const NOT_ALLOWED: (u16, &str) = (409, "NotAllowedException");
pub(crate) const GONE: (u16, &str) = (410, "GoneException");

/// Omits `from`, so that the sender is the server, or the account of the API key.
pub(crate) const CALLER: &str = "";

/// The request for a message.
pub(crate) fn draft(from: &str, to: &str, text: &str) -> Value {
    match from {
        CALLER => json!({"to": to, "body": text}),
        from => json!({"from": from, "to": to, "body": text}),
    }
}

pub(crate) fn archive_path(owner: &str) -> String {
    match owner.contains('@') {
        true => format!("/rooms/{}/messages", localpart(owner)),
        false => format!("/users/{owner}/messages"),
    }
}

pub(crate) fn message_path(owner: &str, id: &str) -> String {
    format!("{}/{id}", archive_path(owner))
}

pub(crate) fn occupant_path(room: &str, nick: &str) -> String {
    format!("/rooms/{}/occupants/{nick}", localpart(room))
}

pub(crate) fn conversations_path(username: &str) -> String {
    format!("/users/{username}/conversations")
}

/// Methods that do not return a `Response` expect the request to succeed.
#[derive(Clone)]
pub(crate) struct ChatApi(Api);

impl Deref for ChatApi {
    type Target = Api;

    fn deref(&self) -> &Api {
        &self.0
    }
}

impl ChatApi {
    pub(crate) fn new(node: &TestNode) -> Self {
        Self(node.api())
    }

    pub(crate) fn key(&self, secret: &str) -> Self {
        Self(self.0.clone().key(secret))
    }

    pub(crate) fn header(&self, name: &str, value: &str) -> Self {
        Self(self.0.clone().header(name, value))
    }

    pub(crate) fn idempotent(&self, key: &str) -> Self {
        self.header("Idempotency-Key", key)
    }

    pub(crate) fn query(&self, name: &str, value: impl Display) -> Self {
        Self(self.0.clone().query(name, value))
    }

    pub(crate) fn queries(&self, pairs: &[(&str, &str)]) -> Self {
        pairs
            .iter()
            .fold(self.clone(), |api, (name, value)| api.query(name, value))
    }

    /// Reads the current state of messages instead of their versions.
    pub(crate) fn updates(&self) -> Self {
        self.query("updates", true)
    }

    #[track_caller]
    pub(crate) fn read(&self, path: &str) -> Value {
        self.get(path).with_status(200)
    }

    /// An array of all pages of a list.
    #[track_caller]
    pub(crate) fn pages(&self, path: &str) -> Value {
        let mut pages = vec![self.read(path)];
        while let Some(next) = pick(pages.last().unwrap(), &["next"])[0].as_str() {
            assert!(pages.len() < 20, "the paging does not end");
            pages.push(self.query("after", next).read(path));
        }
        pages.into()
    }

    pub(crate) fn submit(&self, request: Value) -> Response {
        self.post("/messages", request)
    }

    pub(crate) fn try_send(&self, from: &str, to: &str, text: &str) -> Response {
        self.submit(draft(from, to, text))
    }

    /// Returns the archive id.
    #[track_caller]
    pub(crate) fn send(&self, from: &str, to: &str, text: &str) -> String {
        self.send_with(from, to, text, json!({}))
    }

    #[track_caller]
    pub(crate) fn send_with(&self, from: &str, to: &str, text: &str, fields: Value) -> String {
        let response = self.submit(draft(from, to, text).with(fields));
        response.with_status(201)["id"].str().to_owned()
    }

    pub(crate) fn upload(&self, name: &str) -> Response {
        self.query("name", name)
            .0
            .send("POST", "/files", Some(("image/png", b"x")))
    }

    /// The messages on the first page of an archive.
    #[track_caller]
    pub(crate) fn archived(&self, owner: &str) -> Value {
        self.read(&archive_path(owner))["messages"].take()
    }

    /// The bodies on the first page of an archive.
    #[track_caller]
    pub(crate) fn bodies(&self, owner: &str) -> Value {
        self.archived(owner).each("body")
    }

    /// The bodies on all pages of an archive.
    #[track_caller]
    pub(crate) fn paged_bodies(&self, owner: &str) -> Value {
        super::flattened(&self.pages(&archive_path(owner)).each("messages")).each("body")
    }

    /// The current state of a message.
    #[track_caller]
    pub(crate) fn fetch(&self, owner: &str, id: &str) -> Value {
        self.read(&message_path(owner, id))
    }

    pub(crate) fn edit(&self, owner: &str, id: &str, text: &str) -> Response {
        self.patch(&message_path(owner, id), json!({"body": text}))
    }

    pub(crate) fn retract(&self, owner: &str, id: &str) -> Response {
        self.delete(&message_path(owner, id))
    }

    pub(crate) fn mark_read(&self, username: &str, contact: &str) -> Response {
        self.put(
            &format!("/users/{username}/conversations/{contact}/read"),
            Value::Null,
        )
    }

    /// The contact, the last text and the unread count of each. They must fit on one page.
    #[track_caller]
    pub(crate) fn conversations(&self, username: &str) -> Value {
        let page = self.read(&conversations_path(username));
        let counts = page["conversations"].each("unread");
        let total: u64 = counts
            .items()
            .iter()
            .map(|count| count.as_u64().unwrap())
            .sum();
        assert_eq!(
            pick(&page, &["next", "unread"]),
            json!([null, total]),
            "{page}"
        );
        pick_each(
            &page["conversations"],
            &["with", "lastMessage/body", "unread"],
        )
    }

    /// The current end of the message feed.
    #[track_caller]
    pub(crate) fn position(&self) -> String {
        self.read("/messages")["next"].str().to_owned()
    }

    /// All events of the message feed after a position.
    #[track_caller]
    pub(crate) fn events(&self, after: &str) -> Value {
        let mut events = Vec::new();
        let mut page = self.query("after", after).read("/messages");
        while !page["events"].items().is_empty() {
            events.extend_from_slice(page["events"].items());
            page = self.query("after", page["next"].str()).read("/messages");
        }
        events.into()
    }
}
