//! A job survives the failure of the leader that executes it.

use cluster_tests::{Cluster, SeededRng, wait_for};
use serde_json::Value;

use crate::{CONFIG, WAIT_TIMEOUT};

const LINES: usize = 4000;

#[test]
fn each_line_of_a_job_is_executed_once_although_the_leader_dies() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("jobs"));
    cluster.wait_until_settled();
    let leader = cluster.leader(&[0, 1, 2]).unwrap();
    let client = cluster.client((leader + 1) % 3);
    // Creating a group twice is an error, so a repeated line would fail.
    let line = |n| {
        format!(r#"{{"method":"POST","path":"groups","body":{{"name":"g{n}","description":""}}}}"#)
    };
    let lines: Vec<String> = (0..LINES).map(line).collect();
    let body = lines.join("\n");
    let content = Some(("application/x-ndjson", body.as_bytes()));
    let response = client.absolute("POST", "/hearth/v1/jobs?onError=continue", content);
    assert_eq!(response.status, 202, "{}", response.text());
    let path = response.header("location").unwrap().to_owned();
    let await_job = |wanted: &dyn Fn(&Value) -> bool| {
        wait_for("the job to go on", WAIT_TIMEOUT, || {
            let response = client.try_absolute("GET", &path, None);
            let job = response.map_err(|error| error.to_string())?;
            match job.status == 200 && wanted(&job.value()) {
                true => Ok(job.value()),
                false => Err(job.text()),
            }
        })
    };
    await_job(&|job| job["done"].as_u64() > Some(0));
    cluster.kill(leader);
    let job = await_job(&|job| job["state"] == "done");
    assert_eq!((&job["done"], &job["failed"]), (&LINES.into(), &0.into()));
    let groups = client.json().get("/groups").value();
    assert_eq!(groups["groups"].as_array().unwrap().len(), LINES);
    cluster.wait_for_equal_checksums();
}
