//! Benchmarks of the chat API on three nodes: sending, receiving and searching messages.

mod conversations;
mod receive;
mod search;
mod send;

use cluster_tests::node::Node;
use cluster_tests::rest::{Client, Response, retry_while_unavailable};
use measurement::table::Table;
use serde_json::{Value, json};
use uuid::Uuid;

pub(crate) use self::conversations::measure as measure_conversations;
pub(crate) use self::search::measure as measure_search;
use crate::plan::Plan;
use crate::support::cluster::BenchCluster;
use crate::support::scratch_dir;

const MESSAGES: &str = "/hearth/v1/messages";
const TEXT: &str = "The tea is ready, and so are the biscuits. Will you come?";

/// Measures the send rate, and the latency of the message feed.
pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let scratch = scratch_dir();
    let cluster = BenchCluster::start(scratch.path());
    let leader = cluster.await_senior_leader();
    let key = ApiKey::create(cluster.node(leader));
    let followers = [1, 2].map(|offset| cluster.node((leader + offset) % 3));
    send::prepare(&cluster, &scratch.path().join("dump.sql"));
    // First, so that it does not include the background work that the load leaves behind.
    receive::measure(followers, &key, table);
    send::measure(plan, followers[0], &key, table);
}

/// An API key with the scopes that these benchmarks need.
#[derive(Clone)]
struct ApiKey {
    authorization: String,
}

impl ApiKey {
    fn create(node: &Node) -> Self {
        let scopes = ["chat:write", "archive:read", "properties:write"];
        let body = json!({ "name": "bench", "scopes": scopes, "expires": null });
        let created = post(&node.client().json(), "/hearth/v1/keys", &body).value();
        let secret = created["key"].as_str().expect("the key's secret");
        Self {
            authorization: format!("Bearer {secret}"),
        }
    }

    fn client(&self, node: &Node) -> Client {
        node.anonymous_client()
            .header("Authorization", &self.authorization)
    }
}

/// Posts JSON exactly once, retrying after a 503. The response must be a 201.
fn post(client: &Client, target: &str, body: &Value) -> Response {
    let (key, body) = (Uuid::new_v4().to_string(), body.to_string());
    let client = client.clone().header("Idempotency-Key", &key);
    let response = retry_while_unavailable(|| {
        client.absolute("POST", target, Some(("application/json", body.as_bytes())))
    });
    assert_eq!(response.status, 201, "POST {target}: {}", response.text());
    response
}

/// The JSON body of a response, which must be a 200.
#[track_caller]
fn ok_json(response: &Response) -> Value {
    assert_eq!(response.status, 200, "{}", response.text());
    response.value()
}
