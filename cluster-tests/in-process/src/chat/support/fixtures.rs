//! Sets up nodes, accounts, keys and rooms.

use cluster_tests::xmpp::PASSWORD;
use serde_json::{Value, json};

use super::ChatApi;
use crate::harness::{Checked, Json, Pattern, TestNode, User, eventually, localpart};

pub(crate) fn start() -> (TestNode, ChatApi) {
    start_configured("")
}

pub(crate) fn start_configured(toml: &str) -> (TestNode, ChatApi) {
    let node = TestNode::configured(toml);
    let api = ChatApi::new(&node);
    (node, api)
}

pub(crate) fn accounts<const N: usize>(node: &TestNode) -> [String; N] {
    std::array::from_fn(|_| node.account())
}

/// Creates a user without an offline queue, and returns the username.
pub(crate) fn bot_account(node: &TestNode) -> String {
    let name = node.unique("bot");
    let no_queue = json!({"key": "hearth.offlineQueue", "value": "false"});
    let user = json!({"username": name, "password": PASSWORD, "properties": [no_queue]});
    node.openfire().post("/users", user).with_status(201);
    name
}

/// Renames an account, and creates another one with its former name. Returns the new name.
pub(crate) fn rename_and_reuse(node: &TestNode, old: &str) -> String {
    let new = format!("{old}-renamed");
    node.openfire()
        .put(&format!("/users/{old}"), json!({"username": new}))
        .ok();
    node.create_user(old);
    new
}

pub(crate) fn delete_user(node: &TestNode, username: &str) {
    node.openfire().delete(&format!("/users/{username}")).ok();
}

pub(crate) fn lock_out(node: &TestNode, username: &str) {
    node.openfire()
        .post(&format!("/lockouts/{username}"), Value::Null)
        .ok();
}

/// Breaks the connection of a client, whose session then waits to be resumed (XEP-0198). Returns
/// the username.
pub(crate) fn hibernate(node: &TestNode, client: User) -> String {
    client
        .send("<enable xmlns='urn:xmpp:sm:3' resume='true'/>")
        .expect(Pattern::named("enabled"));
    let name = client.name.clone();
    drop(client);
    eventually("a detached session", || {
        node.openfire().get(&format!("/sessions/{name}")).ok()["sessions"][0]["secure"] == false
    });
    name
}

/// The secret of a key with these scopes and all that are older than the chat API.
pub(crate) fn key_with_older_scopes(node: &TestNode, more: &[&str]) -> String {
    let older = [
        "backup:read",
        "users:write",
        "groups:write",
        "rosters:write",
        "rooms:write",
        "sessions:write",
        "messages:write",
        "properties:write",
        "audit:write",
        "cluster:write",
        "keys:write",
        "privacy:write",
        "pubsub:write",
    ];
    node.create_key(&[&older, more].concat()).1
}

/// A room with the occupants `Owner` and `Author`.
pub(crate) fn meet(node: &TestNode, settings: Value) -> (String, User, User) {
    let (owner, author) = (node.user(), node.user());
    let room = node.create_room_with(&owner.jid, settings);
    owner.join(&room, "Owner");
    author.join(&room, "Author");
    (room, owner, author)
}

/// The path of a room in Openfire's API.
pub(crate) fn room_path(room: &str) -> String {
    format!("/chatrooms/{}", localpart(room))
}

/// Adds a user to a list of a room, such as `members`.
pub(crate) fn affiliate(node: &TestNode, room: &str, list: &str, username: &str) {
    let path = format!("{}/{list}/{username}", room_path(room));
    node.openfire().post(&path, Value::Null).ok();
}

pub(crate) fn remove_member(node: &TestNode, room: &str, username: &str) {
    let path = format!("{}/members/{username}", room_path(room));
    node.openfire().delete(&path).ok();
}

/// The bodies in the history that a room sends to new occupants.
pub(crate) fn chat_history(node: &TestNode, room: &str) -> Value {
    let path = format!("{}/chathistory", room_path(room));
    node.openfire().get(&path).ok()["message"].each("body")
}
