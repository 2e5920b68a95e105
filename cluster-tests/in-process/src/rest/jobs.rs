//! Jobs: many requests in one upload.

use std::time::Duration;

use cluster_tests::wait_for;
use cluster_tests::{Client, Response};
use serde_json::{Value, json};

use super::users;
use crate::harness::TestNode;

const LINES: &str = r#"{"method":"POST","path":"users","body":{"username":"bob","password":"secret"}}
{"method":"POST","path":"users","body":{"username":"ann","password":"secret"}}

{"method":"DELETE","path":"users/nobody"}
{"method":"GET","path":"users"}
no JSON
{"method":"post","path":"users/bob/groups/Night%20Shift"}
"#;

fn submit(client: &Client, query: &str, kind: &str, body: &str) -> Response {
    let path = format!("/hearth/v1/jobs?{query}");
    client.absolute("POST", &path, Some((kind, body.as_bytes())))
}

fn read(client: &Client, path: &str) -> Value {
    client.absolute("GET", path, None).value()
}

/// Waits until the job has finished, and returns it.
fn await_job(client: &Client, response: &Response) -> Value {
    assert_eq!(response.status, 202, "{}", response.text());
    let path = response.header("location").unwrap();
    wait_for("a job to end", Duration::from_secs(30), || {
        let job = read(client, path);
        match job["state"].as_str() {
            Some("done" | "stopped") => Ok(job),
            _ => Err(job.to_string()),
        }
    })
}

#[test]
fn a_job_executes_its_lines_and_a_dry_run_predicts_the_result() {
    let node = TestNode::start();
    users(&node, &["ann"]);
    let (client, kind) = (node.client(), "application/x-ndjson");
    let dry_run = submit(&client, "onError=continue&dryRun=true", kind, LINES).value();
    assert_eq!(client.get("/users/bob").status, 404);
    let job = await_job(&client, &submit(&client, "onError=continue", kind, LINES));
    for reported in [&dry_run, &job] {
        let counts = ["total", "done", "failed"].map(|name| reported[name].as_u64());
        assert_eq!(counts, [Some(6), Some(6), Some(4)], "{reported}");
    }
    let failures = format!("/hearth/v1/jobs/{}/failures", job["id"].as_str().unwrap());
    let failures = &read(&client, &failures)["failures"];
    assert_eq!(*failures, dry_run["failures"]);
    let reported = |name: &str| {
        failures
            .as_array()
            .unwrap()
            .iter()
            .map(|one| one[name].clone())
            .collect::<Value>()
    };
    assert_eq!(reported("line"), json!([2, 4, 5, 6]));
    assert_eq!(reported("status"), json!([409, 404, 405, 400]));
    let groups = client.json().get("/users/bob/groups").value();
    assert_eq!(groups["groupnames"], json!(["Night Shift"]));
}

#[test]
fn the_first_failure_stops_a_job_and_submission_is_idempotent() {
    let node = TestNode::start();
    let client = node.client().header("Idempotency-Key", "monday");
    let list = "user;password\nbob;secret\ncyd;\ndan;secret\n";
    let first = submit(&client, "", "text/csv", list);
    let job = await_job(&client, &first);
    assert_eq!(job["state"], "stopped", "{job}");
    let again = submit(&client, "", "text/csv", list);
    assert_eq!(again.header("location"), first.header("location"));
    let path = first.header("location").unwrap();
    for status in [200, 404] {
        assert_eq!(node.client().absolute("DELETE", path, None).status, status);
    }
}
