//! The tests of the REST API that need a process: for its limits, its memory, its metrics, its log or a restart.
//! All others are in `cluster-tests/in-process/src/rest`.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod components;
mod hostile;
mod idle;
mod metrics;
mod restarts;

/// The start of every XML response.
pub const PROLOG: &str = r#"<?xml version="1.0" encoding="UTF-8" standalone="yes"?>"#;

/// Creates users with the password `secret`.
#[track_caller]
pub fn users(node: &cluster_tests::Node, names: &[&str]) {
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
pub fn json(node: &cluster_tests::Node, path: &str) -> String {
    let response = node.client().json().get(path);
    assert_eq!(response.status, 200, "{path}: {}", response.text());
    response.text()
}
