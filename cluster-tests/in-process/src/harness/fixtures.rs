//! Creates what most tests need, through the API.

use cluster_tests::xmpp::PASSWORD;
use serde_json::{Value, json};

use super::{Checked, DOMAIN, Json, TestNode};

/// The bare JID of a local user.
pub(crate) fn jid(username: &str) -> String {
    format!("{username}@{DOMAIN}")
}

pub(crate) fn localpart(jid: &str) -> &str {
    jid.split('@').next().unwrap()
}

impl TestNode {
    #[track_caller]
    pub(crate) fn create_user(&self, username: &str) {
        let user = json!({"username": username, "password": PASSWORD});
        self.openfire().post("/users", user).with_status(201);
    }

    /// Creates a user, and returns the username.
    pub(crate) fn account(&self) -> String {
        let username = self.unique("user");
        self.create_user(&username);
        username
    }

    /// Returns the name of the group.
    #[track_caller]
    pub(crate) fn create_group(&self, members: &[&str]) -> String {
        let name = self.unique("Group ");
        let group = json!({"name": name, "members": members});
        self.openfire().post("/groups", group).with_status(201);
        name
    }

    /// Creates a persistent room with an archive, and returns its JID.
    #[track_caller]
    pub(crate) fn create_room(&self, owner: &str) -> String {
        self.create_room_with(owner, json!({}))
    }

    #[track_caller]
    pub(crate) fn create_room_with(&self, owner: &str, settings: Value) -> String {
        let name = self.unique("room");
        let room = json!({
            "roomName": name, "owners": [owner],
            "persistent": true, "logEnabled": true, "canOccupantsChangeSubject": true,
        });
        let response = self.openfire().post("/chatrooms", room.with(settings));
        response.with_status(201);
        format!("{name}@conference.{DOMAIN}")
    }

    /// Returns the name and the secret of a new API key.
    #[track_caller]
    pub(crate) fn create_key(&self, scopes: &[&str]) -> (String, String) {
        self.create_key_with(json!({"scopes": scopes}))
    }

    #[track_caller]
    pub(crate) fn create_key_with(&self, fields: Value) -> (String, String) {
        let key = json!({"name": self.unique("key"), "expires": null}).with(fields);
        let key = self.api().post("/keys", key).with_status(201);
        (key["name"].str().to_owned(), key["key"].str().to_owned())
    }

    /// The message of a health check that concerns the state, or an empty string.
    #[track_caller]
    pub(crate) fn finding(&self, check: &str) -> String {
        self.run_worker("state-checks");

        let status = self.api().get("/cluster").ok();
        let mut findings = status["health"]["findings"].items().iter();
        let found = findings.find(|one| one["check"] == check);
        found.map_or_else(String::new, |one| one["message"].str().to_owned())
    }

    #[track_caller]
    pub(crate) fn set_property(&self, key: &str, value: &str) {
        let property = json!({"key": key, "value": value});
        self.openfire().post("/system/properties", property).ok();
    }

    /// Sets a property that limits the age of data, and ends the delay.
    #[track_caller]
    pub(crate) fn set_retention(&self, key: &str, days: &str) {
        self.set_property(key, days);
        self.api()
            .post("/cluster/retention/confirmation", json!({}))
            .ok();
    }
}
