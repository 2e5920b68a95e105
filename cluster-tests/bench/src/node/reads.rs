//! Compares reading one user with a bare handler that returns a fixed body.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::http::request;
use cluster_tests::node::{Node, PASSWORD};
use cluster_tests::rest::BASE;
use measurement::load::{Load, interleave};
use measurement::table::{Table, Target};

use crate::plan::Plan;
use crate::support::contenders::bare;
use crate::support::scratch_dir;

const CONNECTIONS: usize = 64;

/// The `Authorization` of the administrator.
pub(crate) fn basic() -> String {
    format!("Basic {}", STANDARD.encode(format!("admin:{PASSWORD}")))
}

/// `GET /users/{name}`, as JSON with basic authentication.
fn get() -> Vec<u8> {
    request(
        "GET",
        &format!("{BASE}/users/ann"),
        &[("Authorization", &basic()), ("Accept", "application/json")],
        "",
    )
}

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let scratch = scratch_dir();
    let node = Node::start_on(scratch.path());
    create(
        &node,
        r#"{"username":"ann","password":"x","name":"Ann Example","email":"ann@example.org","properties":{"property":[{"key":"team","value":"red"},{"key":"site","value":"north"}]}}"#,
    );
    let body = node.client().json().get("/users/ann").text().to_owned();
    let baseline = bare(&body);
    let made = get();
    let make = Arc::new(move |_, _| made.clone());
    let hearth = Load::open(node.server(), CONNECTIONS, make.clone());
    let [a, b] = interleave(
        [hearth, Load::open(baseline.server(), CONNECTIONS, make)],
        plan.rounds,
    );
    table.versus(
        "GET of one user, 64 connections",
        a,
        ("actix-web alone", b),
        a.rate / b.rate,
        Target::AtLeast(0.6),
    );
}

/// Creates a user from JSON.
pub(crate) fn create(node: &Node, user: &str) {
    let response = node.client().body("POST", "/users", user);
    assert_eq!(response.status, 201, "{}", response.text());
}
