//! Undeleting from a backup, with the client code of `hearth backup undelete`.

mod access;
mod data;
mod directory;
mod histories;
mod requests;
mod restrictions;

use hearth_service::backup::{BackupReader, Inspection};
use hearth_service::undelete::{
    BackupPlan, ClientError, Report, Selection, Status, Transport, UndeleteResult,
};
use serde_json::{Value, json};

use crate::harness::{Api, Checked, Json, TestNode, jid, localpart};

const RULES: &str = "/communication-rules";

fn post(
    api: &Api,
    body: &[u8],
) -> Result<UndeleteResult, Box<dyn std::error::Error + Send + Sync>> {
    let response = api.send(
        "POST",
        "/undelete",
        Some(("application/octet-stream", body)),
    );
    match response.status {
        200 => Ok(serde_json::from_slice(&response.body)?),
        status => Err(format!("{status} {}", response.text()).into()),
    }
}

pub(crate) struct Backup(Vec<u8>);

impl Backup {
    pub(crate) fn of(node: &TestNode) -> Self {
        let response = node.api().get("/backup");
        assert_eq!(response.status, 200);
        Self(response.body)
    }

    fn plan<'t>(
        &'t self,
        selection: &Selection,
        transport: Transport<'t>,
    ) -> Result<BackupPlan<'t>, ClientError> {
        BackupPlan::new(
            Inspection::new(BackupReader::open(&self.0[..])?),
            selection,
            transport,
        )
    }

    pub(crate) fn try_undelete(
        &self,
        api: &Api,
        selection: &Selection,
    ) -> Result<Report, ClientError> {
        self.plan(selection, &|body| post(api, &body))?
            .execute(&mut |_| {})
    }

    #[track_caller]
    fn undelete(&self, node: &TestNode, selection: &Selection) -> Report {
        let report = self.try_undelete(&node.api(), selection).unwrap();
        assert_eq!(report.counts(Status::Failed), "nothing", "{report}");
        report
    }

    /// Returns the report as text.
    #[track_caller]
    fn undelete_missing(&self, node: &TestNode) -> String {
        self.undelete(node, &Selection::Missing).to_string()
    }
}

/// Selects what has this path in Openfire's API, such as `/users/ann`.
fn only(path: &str) -> Selection {
    let below = |prefix| Vec::from_iter(path.strip_prefix(prefix).map(str::to_owned));
    Selection::Named {
        users: below("/users/"),
        groups: below("/groups/"),
        rooms: below("/chatrooms/"),
    }
}

fn node_with(users: &[&str]) -> TestNode {
    let node = TestNode::start();
    users.iter().for_each(|name| node.create_user(name));
    node
}

#[track_caller]
fn delete_users(node: &TestNode, names: &[&str]) {
    for name in names {
        node.openfire().delete(&format!("/users/{name}")).ok();
    }
}

#[track_caller]
fn rename(node: &TestNode, from: &str, to: &str) {
    node.openfire()
        .put(&format!("/users/{from}"), json!({"username": to}))
        .ok();
}

#[track_caller]
fn erase(node: &TestNode, name: &str) {
    node.api()
        .query("messages", true)
        .post(&format!("/users/{name}/erasure"), Value::Null)
        .ok();
}

#[track_caller]
fn befriend(node: &TestNode, one: &str, other: &str) {
    for (owner, contact) in [(one, other), (other, one)] {
        let item = json!({"jid": jid(contact), "subscriptionType": 3});
        node.openfire()
            .post(&format!("/users/{owner}/roster"), item)
            .ok();
    }
}

#[track_caller]
fn contacts(node: &TestNode, name: &str) -> Vec<String> {
    let roster = node.openfire().get(&format!("/users/{name}/roster")).ok();
    roster["rosterItem"]
        .items()
        .iter()
        .map(|item| localpart(item["jid"].str()).to_owned())
        .collect()
}

/// The status of a message through the API.
fn write(node: &TestNode, from: &str, to: &str, text: &str) -> u16 {
    node.api()
        .post("/messages", json!({"from": from, "to": to, "body": text}))
        .status
}

#[track_caller]
fn upload(node: &TestNode, owner: &str, name: &str) {
    let api = node.api().query("name", name).query("from", owner);
    api.send("POST", "/files", Some(("text/plain", name.as_bytes())))
        .ok();
}

fn files(node: &TestNode) -> Value {
    node.api().get("/files").ok()["files"].clone()
}

fn room_path(room: &str) -> String {
    format!("/chatrooms/{}", localpart(room))
}

fn block(name: &str) -> String {
    format!(
        "<block xmlns='urn:xmpp:blocking'><item jid='{}'/></block>",
        jid(name)
    )
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in:\n{text}");
    }
}
