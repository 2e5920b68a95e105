//! The examples in the documentation and in the OpenAPI documents work as written.

use std::path::Path;
use std::process::Command;

use cluster_tests::{PASSWORD, Response, skip};
use serde_json::{Map, Value, json};

use crate::harness::TestNode;

/// Printed after each command.
const END: &str = "@end@";

/// The pages of the API guide. They run in one shell, because the first defines `$api`.
const API_GUIDE: &[&str] = &[
    "docs/guides/api.md",
    "docs/guides/api-keys.md",
    "docs/guides/api-writes.md",
    "docs/guides/api-lists.md",
    "docs/guides/jobs.md",
    "docs/guides/change-feed.md",
];

/// The commands in the blocks of a document that have `curl` in them, each with what it prints.
fn commands(text: &str) -> Vec<(&str, &str)> {
    let blocks = text.split("```console\n").skip(1);
    let blocks = blocks.filter_map(|rest| rest.split("\n```").next());
    let commands = blocks
        .filter(|block| block.contains("curl"))
        .flat_map(|block| block.trim_start_matches("$ ").split("\n$ "));
    let with_output = commands.map(|command| {
        let mut lines = command.match_indices('\n').map(|(at, _)| at);
        let end = lines.find(|at| !command[..*at].ends_with('\\'));
        command.split_at(end.unwrap_or(command.len()))
    });
    with_output.collect()
}

/// Whether a command's output matches the documented one; `…` is a wildcard.
fn matches_documented(printed: &str, documented: &str) -> bool {
    match documented.split_once('…') {
        Some((begin, end)) => printed.starts_with(begin) && printed.ends_with(end),
        None => printed == documented,
    }
}

#[test]
fn the_commands_in_the_documentation_print_what_it_says() {
    if Command::new("curl").arg("--version").output().is_err() {
        return skip("there is no curl here");
    }
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    for (pages, min_commands) in [(["README.md"].as_slice(), 3), (API_GUIDE, 10)] {
        let name = pages.join(", ");
        let node = TestNode::start();
        let text: String = pages
            .iter()
            .map(|page| std::fs::read_to_string(repository.join(page)).unwrap())
            .collect();
        let text = text
            .replace("127.0.0.1:9090", &node.rest_address())
            .replace("correct-horse", PASSWORD);
        let commands = commands(&text);
        assert!(commands.len() >= min_commands, "{name}: {}", commands.len());
        let script = commands
            .iter()
            .map(|(command, _)| format!("{command}\necho {END}\n"));
        let script: String = script.collect();
        let ran = Command::new("bash").args(["-c", &script]).output().unwrap();
        let printed = String::from_utf8(ran.stdout).unwrap();
        for ((command, documented), printed) in commands.iter().zip(printed.split(END)) {
            let (printed, documented) = (printed.trim(), documented.trim());
            assert!(
                matches_documented(printed, documented),
                "{name}: {command}\n{printed}\n{documented}"
            );
        }
    }
}

/// Builds an example value from the examples of a schema and its fields.
fn example(document: &Value, schema: &Value) -> Value {
    if let Some(example) = schema.get("example") {
        return example.clone();
    }
    if let Some(reference) = schema["$ref"].as_str() {
        return example(document, document.pointer(&reference[1..]).unwrap());
    }
    if schema["type"] == "array" {
        return json!([example(document, &schema["items"])]);
    }
    let fields = schema["properties"].as_object().into_iter().flatten();
    let fields = fields.map(|(name, field)| (name.clone(), example(document, field)));
    let fields: Map<_, _> = fields.filter(|(_, value)| *value != json!({})).collect();
    fields.into()
}

/// A request that a document describes, with its examples.
struct Request {
    method: String,
    path: String,
    body: Option<(&'static str, String)>,
    status: u16,
    /// Whether it supports `dryRun=true`.
    supports_dry_run: bool,
}

impl Request {
    fn new(document: &Value, path: &str, method: &str, operation: &Value) -> Self {
        let mut path = path.to_owned();
        let parameters = operation["parameters"].as_array().unwrap();
        let supports_dry_run = parameters.iter().any(|one| one["name"] == "dryRun");
        for parameter in parameters {
            let name = format!("{{{}}}", parameter["name"].as_str().unwrap());
            let value = parameter["schema"]["example"].as_str().unwrap_or("1");
            path = path.replace(&name, &value.replace(' ', "%20"));
        }
        let content = &operation["requestBody"]["content"];
        let body = |kind: &'static str| {
            let content = content.get(kind)?;
            let value = content.get("example").cloned();
            let value = value.unwrap_or_else(|| example(document, &content["schema"]));
            let text = value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned);
            Some((kind, text))
        };
        let statuses = operation["responses"].as_object().unwrap().keys();
        let mut statuses = statuses.map(|status| status.parse().unwrap());
        Self {
            method: method.to_uppercase(),
            body: body("application/json")
                .or_else(|| body("application/xml"))
                .or_else(|| body("text/csv")),
            status: statuses.find(|status| *status < 300).unwrap(),
            supports_dry_run,
            path,
        }
    }

    /// Containers are created before their contents, then everything is read, then deleted in
    /// reverse order.
    fn sort_key(&self) -> (u8, isize, u8) {
        let depth = self.path.matches('/').count().cast_signed();
        match self.method.as_str() {
            "GET" => (1, depth, 0),
            "DELETE" => (2, -depth, 0),
            "PUT" => (0, depth, 0),
            "POST" => (0, depth, 1),
            _ => (0, depth, 2),
        }
    }

    fn send(&self, node: &TestNode, server: &str, query: &str) -> Response {
        let body = self.body.as_ref();
        let body = body.map(|(kind, text)| (*kind, text.as_bytes()));
        let target = format!("{server}{}{query}", self.path);
        node.client().absolute(&self.method, &target, body)
    }

    /// Sends a write as a dry run, which must not append to the Raft log.
    fn dry_run(&self, node: &TestNode, server: &str) -> Option<Response> {
        // Without its secret, the User Service records a failed login.
        if self.method == "GET" || self.path.ends_with("/userservice") {
            return None;
        }
        let before = log_index(node);
        let response = self.send(node, server, "?dryRun=true");
        let Self { method, path, .. } = self;
        assert_eq!(log_index(node), before, "{method} {path}");
        if !self.supports_dry_run {
            assert_eq!(response.status, 400, "{method} {path}");
        }
        Some(response).filter(|_| self.supports_dry_run)
    }
}

/// Starts a node, and writes the entries that it would add in the background, so that only requests append to its log.
fn start_idle_node() -> TestNode {
    let node = TestNode::start();

    // The first request with the secret has the client's network recorded.
    super::json(&node, "/groups");
    for worker in ["archive-retention", "cluster-time", "known-networks"] {
        node.run_worker(worker);
    }

    node
}

fn log_index(node: &TestNode) -> String {
    let response = node.client().get("/system/liveness?consistency=local");
    response.header("x-hearth-applied").unwrap().to_owned()
}

/// Sends every request that the document describes, except those in `left_out`. Each write is first
/// sent as a dry run.
fn check_examples(node: &TestNode, document: &str, left_out: &[&str]) {
    let response = node.client().absolute("GET", document, None);
    let document = response.value();
    let mut requests = Vec::new();
    for (path, operations) in document["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap() {
            let is_left_out = left_out.contains(&format!("{method} {path}").as_str());
            let request = Request::new(&document, path, method, operation);
            requests.push((request, is_left_out));
        }
    }
    assert!(requests.len() > 5);
    requests.sort_by_key(|(request, _)| request.sort_key());
    let server = document["servers"][0]["url"].as_str().unwrap();
    for (request, is_left_out) in requests {
        let dry_run_response = request.dry_run(node, server);
        if is_left_out {
            continue;
        }
        let response = request.send(node, server, "");
        let Request {
            method,
            path,
            body,
            status,
            ..
        } = &request;
        let what = format!(
            "{method} {path} {body:?}: {}",
            String::from_utf8_lossy(&response.body)
        );
        assert_eq!(response.status, *status, "{what}");
        if let Some(dry_run_response) = dry_run_response {
            assert_eq!(dry_run_response.status, *status, "{what}");
            // Secrets, the times of a silence and the confirmed time differ on every request.
            let varies = [
                "/keys",
                "/webhooks",
                "/logins",
                "/silences",
                "/cluster/time",
            ]
            .iter()
            .any(|part| path.contains(part));
            assert!(dry_run_response.body == response.body || varies, "{what}");
        }
    }
}

#[test]
fn the_examples_of_the_openapi_documents_work() {
    let node = start_idle_node();
    let excluded = [
        // `PUT` creates a room under its own name, so no room is called `bulk`.
        "get /restapi/v1/chatrooms/bulk",
        "put /restapi/v1/chatrooms/bulk",
        "delete /restapi/v1/chatrooms/bulk",
        // This node has no cluster.
        "get /restapi/v1/clustering/nodes/{nodeId}",
        // They need parameters.
        "get /restapi/v1/userservice",
        "post /restapi/v1/userservice",
    ];
    check_examples(&node, "/plugins/restapi/v1/openapi.json", &excluded);
    let excluded = [
        "post /cluster/transfer",
        "delete /cluster/nodes/{id}",
        // It needs recipients in the configuration.
        "post /cluster/notifications/test",
        // It needs the id of a silence.
        "delete /cluster/silences/{silence}",
        // It takes the full JID of a client.
        "delete /sessions/{jid}",
        // It would delete data that other requests read.
        "post /users/{username}/erasure",
        // Its example is another group.
        "put /groups/{groupName}",
        // Its body is what `hearth import` produces from a dump.
        "post /import",
        // Its body is what `hearth backup undelete` produces from a backup.
        "post /undelete",
        // These are for `hearth backup follow`, and need the cluster's id, a follower or an uploaded file.
        "put /backup/followers/{follower}",
        "delete /backup/followers/{follower}",
        "get /backup/files/{hash}",
        // These need a room with messages and occupants, or a token.
        "get /rooms/{roomName}/messages",
        "delete /rooms/{roomName}/messages",
        "get /rooms/{roomName}/messages/{message}",
        "patch /rooms/{roomName}/messages/{message}",
        "delete /rooms/{roomName}/messages/{message}",
        "put /rooms/{roomName}/occupants/{nick}",
        "delete /rooms/{roomName}/occupants/{nick}",
        "delete /users/{username}/logins/{login}",
        // These need a conversation.
        "get /users/{username}/messages/{message}",
        "patch /users/{username}/messages/{message}",
        "delete /users/{username}/messages/{message}",
        "put /users/{username}/conversations/{with}/read",
        // This node has no port for downloads.
        "post /files",
        // These need XMPP clients that publish, upload and log in.
        "delete /users/{username}/avatar",
        "delete /files/{file}",
        "delete /users/{username}/devices/{id}",
        "delete /users/{username}/push/{registration}",
        "get /pubsub/{owner}/{node}",
        "delete /pubsub/{owner}/{node}",
        "get /pubsub/{owner}/{node}/{item}",
        "delete /pubsub/{owner}/{node}/{item}",
        // It needs parameters.
        "get /communication-rules/check",
        // It needs the ETag of the key.
        "put /keys/{name}",
        // This client has no API key.
        "get /keys/self",
        // The node would call the example URL, and the other requests need the webhook's id.
        "post /webhooks",
        "get /webhooks/{webhook}",
        "put /webhooks/{webhook}",
        "patch /webhooks/{webhook}",
        "delete /webhooks/{webhook}",
        "post /webhooks/{webhook}/rotate",
        "post /webhooks/{webhook}/takeover",
        // A private key cannot be an example. `test_tls.py` covers both.
        "put /certificate",
        "delete /certificate",
        // This node has no directory and no identity provider.
        "post /directory/renewal",
        "put /oidc/bindings/{username}",
        // A job would keep writing during the dry runs of other requests.
        "post /jobs",
        "get /jobs/{job}",
        "delete /jobs/{job}",
        "get /jobs/{job}/failures",
    ];
    super::users(&node, &["mira"]);
    let group = r#"{"name":"Night Shift"}"#;
    node.client()
        .body("POST", "/groups", group)
        .assert_status(201);
    let room = r#"{"roomName":"tea","persistent":true}"#;
    node.client()
        .body("POST", "/chatrooms", room)
        .assert_status(201);
    check_examples(&node, "/hearth/v1/openapi.json", &excluded);
}
