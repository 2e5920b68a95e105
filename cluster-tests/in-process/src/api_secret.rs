//! The API's shared secret, of which only a hash is stored.

use cluster_tests::node::{PASSWORD, SECRET};
use hearth_base::secrets::SecretHash;
use serde_json::json;

use crate::harness::{Api, Checked, TestNode};
use crate::import::company::{Options, import};

const KEY: &str = "plugin.restapi.secret";
const PATH: &str = "/properties/plugin.restapi.secret";

fn accepts(node: &TestNode, secret: &str) -> bool {
    node.api().authorized(secret).get("/cluster").status == 200
}

fn log_contains(node: &TestNode, text: &str) -> bool {
    let admin = node.http().basic("admin", PASSWORD);
    let get = |query: &str| admin.absolute("GET", &format!("/hearth/v1/backup/log{query}"), None);

    // The cluster's id follows the magic bytes and its length.
    let cluster = data_encoding::HEXLOWER.encode(&get("").body[9..25]);
    let log = get(&format!("?after={cluster}:0"));

    // The endpoint would withhold an entry of an older format that has the secret.
    assert_eq!(log.status, 200);
    log.body
        .windows(text.len())
        .any(|bytes| bytes == text.as_bytes())
}

#[test]
fn no_writer_puts_the_secret_in_the_log() {
    let node = TestNode::start();
    let (mut current, mut count) = (SECRET.to_owned(), 0);
    let mut replace = |write: &dyn Fn(Api, &str)| {
        count += 1;
        let next = format!("secret number {count}");
        write(node.api().authorized(&current), &next);

        assert!(!accepts(&node, &current) && accepts(&node, &next), "{next}");
        assert!(!log_contains(&node, &next), "{next}");
        current = next;
    };

    replace(&|_, next| {
        let property = json!({"key": KEY, "value": next, "replaces": true});
        import(&node, &[json!({"property": property})], Options::default());
    });
    replace(&|api, next| _ = api.patch("/properties", json!({KEY: next})).ok());
    replace(&|api, next| {
        _ = api
            .post("/manifest", json!({"properties": {KEY: next}}))
            .ok()
    });

    assert!(log_contains(&node, KEY) && !log_contains(&node, SECRET));
}

#[test]
fn a_manifest_or_an_import_with_the_current_secret_changes_nothing() {
    let node = TestNode::start();
    let diff = |secret: &str| {
        let manifest = json!({"properties": {KEY: secret}});
        node.api().post("/manifest/diff", manifest).ok()
    };
    let empty = node.api().post("/manifest/diff", json!({"properties": {}}));
    assert_eq!(diff(SECRET)["changes"], empty.ok()["changes"]);
    assert_eq!(diff(SECRET)["warnings"], json!([]));
    assert_ne!(diff("other")["changes"], diff(SECRET)["changes"]);

    let property = json!({"property": {"key": KEY, "value": SECRET, "replaces": true}});
    for _ in 0..2 {
        let result = import(&node, std::slice::from_ref(&property), Options::default());
        assert_eq!(result["kinds"]["properties"]["same"], 1, "{result}");
    }
}

#[test]
fn a_hash_is_neither_shown_nor_stored() {
    let node = TestNode::configured("[rest]\nmask_secrets = false");
    assert_eq!(node.api().get(PATH).ok()["value"], "***");

    let hash = SecretHash::derive("known to me", "key").encode();
    let write = |value: &str| node.api().patch("/properties", json!({KEY: value}));
    write(&hash).with_status(400);
    write("***").ok();

    assert!(accepts(&node, SECRET));
    assert!(!accepts(&node, &hash) && !accepts(&node, "known to me"));
}
