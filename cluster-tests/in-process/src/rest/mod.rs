//! The REST API over HTTP, one file for each resource. The tests that need a process are in `cluster-tests/tests/rest`.

mod affiliations;
mod changes;
mod components;
mod conditional_requests;
mod console;
mod csv_import;
mod documentation;
mod federation;
mod groups;
mod invitations;
mod jobs;
mod keys;
mod lists;
mod lockouts;
mod memberships;
mod pagination;
mod permissions;
mod properties;
mod pubsub;
mod requests;
mod room_permissions;
mod rooms;
mod rosters;
mod services;
mod system;
mod users;
mod userservice;
mod vcards;

use crate::harness::TestNode;

/// The start of every XML response.
const PROLOG: &str = r#"<?xml version="1.0" encoding="UTF-8" standalone="yes"?>"#;

/// Requests that must fail: method, path, body, and the four parts of the error.
type Refusals<'a> = &'a [(&'a str, &'a str, &'a str, (u16, &'a str, &'a str, &'a str))];

/// Sends each request twice, accepting XML and JSON, and expects its error.
#[track_caller]
fn assert_refused(node: &TestNode, refusals: Refusals) {
    for (method, path, body, (status, exception, message, resource)) in refusals {
        for client in [node.client().xml(), node.client().json()] {
            let response = if body.is_empty() {
                client.send(method, path, None)
            } else {
                client.body(method, path, body)
            };
            eprintln!("{method} {path} {body}"); // shown only if the test fails
            response.assert_error(*status, exception, message, resource);
        }
    }
}

/// Creates users with the password `secret`.
#[track_caller]
fn users(node: &TestNode, names: &[&str]) {
    let users: Vec<String> = names
        .iter()
        .map(|name| format!(r#"{{"username":"{name}","password":"secret"}}"#))
        .collect();
    node.client()
        .body(
            "POST",
            "/users",
            &format!(r#"{{"users":[{}]}}"#, users.join(",")),
        )
        .assert_status(201);
}

/// The JSON response to a `GET`.
#[track_caller]
fn json(node: &TestNode, path: &str) -> String {
    let response = node.client().json().get(path);
    assert_eq!(response.status, 200, "{path}: {}", response.text());
    response.text()
}
