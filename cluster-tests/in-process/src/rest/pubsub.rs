//! How administrators list, read and remove PubSub and PEP items.

use cluster_tests::Response;
use serde_json::json;

use super::users;
use crate::harness::TestNode;

const DATA: &str = "urn:xmpp:avatar:data";
const GIF: &str = "R0lGODlhAQABAAAAACwAAAAAAQABAAACAkQBADs=";
/// The item id of the image: its SHA-1.
const GIF_ID: &str = "9308b707723d229540d5dc17671124407fa2ca82";
/// An image format that can contain scripts.
const SVG: &str = "PHN2ZyB4bWxucz0naHR0cDovL3d3dy53My5vcmcvMjAwMC9zdmcnLz4=";

fn own(node: &TestNode, method: &str, path: &str) -> Response {
    let client = node.client().json();
    client.absolute(method, &format!("/hearth/v1{path}"), None)
}

/// Publishes the avatar of a user, by the photo of the vCard.
#[track_caller]
fn publish(node: &TestNode, user: &str, picture: &str) {
    let photo = format!("<PHOTO><TYPE>image/png</TYPE><BINVAL>{picture}</BINVAL></PHOTO>");
    let vcard = format!("<vCard xmlns=\"vcard-temp\">{photo}<FN>Mira</FN></vCard>");
    let client = node.client();
    let path = format!("/users/{user}/vcard");
    client.body("PUT", &path, &vcard).assert_status(200);
}

#[test]
fn an_avatar_is_listed_read_and_removed() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    publish(&node, "mira", GIF);
    let nodes = own(&node, "GET", "/pubsub/mira").value();
    let data = &nodes["nodes"][0];
    assert_eq!(data["name"], DATA, "{nodes}");
    assert_eq!(data["items"], 1);
    assert_eq!(data["owners"][0], "mira@example.org");
    let path = format!("/pubsub/mira@example.org/{DATA}");
    let items = own(&node, "GET", &path).value();
    assert_eq!(items["items"][0]["id"], GIF_ID, "{items}");
    assert_eq!(items["items"][0]["size"], data["size"]);
    let item = own(&node, "GET", &format!("{path}/{GIF_ID}")).value();
    let payload = item["payload"].as_str().unwrap();
    assert!(payload.contains(GIF), "{payload}");

    own(&node, "DELETE", "/users/mira/avatar").assert_status(200);
    own(&node, "DELETE", "/users/mira/avatar").assert_status(200);
    let vcard = node.client().get("/users/mira/vcard").text();
    assert!(vcard.contains("Mira") && !vcard.contains(GIF), "{vcard}");
    own(&node, "DELETE", &path).assert_status(200);
    assert_eq!(own(&node, "GET", &path).status, 404);
}

#[test]
fn the_console_serves_only_raster_images_and_escapes_markup() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    publish(&node, "mira", GIF);
    let mut browser = node.console();
    let picture = "avatar?name=mira";
    assert!(browser.page("user?name=mira").contains(picture));
    let shown = browser.open(picture);
    assert_eq!(shown.status, 200);
    // The vCard claims that it is a PNG.
    assert_eq!(shown.header("content-type"), Some("image/gif"));
    assert_eq!(shown.header("x-content-type-options"), Some("nosniff"));
    let policy = shown.header("content-security-policy");
    assert_eq!(policy, Some("default-src 'none'; sandbox"));

    let list = format!("user?name=mira&tab=published&node={DATA}");
    let item = browser.page(&format!("{list}&item={GIF_ID}"));
    assert!(item.contains("&lt;data") && !item.contains("<data"));
    let asked = browser.submit(&list, "unpublish", &[]);
    assert!(asked.text().contains("cannot be undone"));
    let removed = browser.submit(&list, "unpublish", &[("sure", "yes")]);
    assert_eq!(removed.status, 303, "{}", removed.text());
    assert_eq!(browser.open(&list).status, 404);

    publish(&node, "mira", SVG);
    assert_eq!(browser.open(picture).status, 404);
    assert!(browser.page("pubsub").contains("Nothing is published"));
}

#[test]
fn a_room_avatar_is_imported_and_can_be_removed_in_the_console() {
    let node = TestNode::start();
    let room = r#"{"roomName":"tea","persistent":true}"#;
    node.client()
        .body("POST", "/chatrooms", room)
        .assert_status(201);
    let xml = format!(
        "<vCard xmlns='vcard-temp'><PHOTO><TYPE>image/gif</TYPE><BINVAL>{GIF}</BINVAL></PHOTO></vCard>"
    );
    let vcard = |room| json!({ "roomVcard": { "room": { "service": "conference", "room": room }, "xml": xml } });
    let begin = json!({ "begin": { "source": "test", "domain": "example.org", "messages": 0, "about": [] } });
    let lines = [begin, vcard("tea"), vcard("mug")].map(|line| format!("{line}\n"));
    let lines = lines.concat();
    let import = || {
        let path = format!("/hearth/v1/import?id={}", "0".repeat(64));
        let body = ("application/x-ndjson", lines.as_bytes());
        let done = node.client().json().absolute("POST", &path, Some(body));
        done.value()["kinds"]["room vcards"].clone()
    };
    let first = import();
    assert_eq!((&first["new"], &first["skipped"]), (&json!(1), &json!(1)));
    assert_eq!(import()["same"], 1);

    let mut browser = node.console();
    let page = "room?name=tea@conference.example.org";
    let picture = "avatar?room=tea%40conference.example.org";
    assert!(browser.page(page).contains(picture));
    let shown = browser.open(picture);
    assert_eq!(shown.header("content-type"), Some("image/gif"));
    let removed = browser.submit(page, "remove-picture", &[]);
    assert_eq!(removed.status, 303, "{}", removed.text());
    assert!(!browser.page(page).contains(picture));
    assert_eq!(browser.open(picture).status, 404);
}

#[test]
fn errors_name_the_missing_resource() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    publish(&node, "mira", GIF);
    let nobody = "This is neither a user of this server nor its pubsub service";
    let unknown = (404, "UserNotFoundException", "Could not get user");
    let no_owner = (400, "IllegalArgumentException", nobody);
    let no_node = (404, "NodeNotFoundException", "There is no such node");
    let no_item = (404, "ItemNotFoundException", "There is no such item");
    let item = format!("/pubsub/mira/{DATA}/x");
    for (method, path, (status, exception, message), resource) in [
        ("GET", "/pubsub/nobody", unknown, "nobody"),
        ("DELETE", "/users/nobody/avatar", unknown, "nobody"),
        ("GET", "/pubsub/mira@else.org", no_owner, "mira@else.org"),
        ("DELETE", "/pubsub/a%20b/x", no_owner, "a b"),
        ("GET", "/pubsub/mira/a%2Fb", no_node, "a/b"),
        ("GET", "/pubsub/pubsub.example.org/x", no_node, "x"),
        ("DELETE", "/pubsub/pubsub.example.org/x", no_node, "x"),
        ("DELETE", "/pubsub/mira/x/y", no_node, "x"),
        ("GET", &item, no_item, "x"),
        ("DELETE", &item, no_item, "x"),
    ] {
        eprintln!("{method} {path}"); // shown only if the test fails
        own(&node, method, path).assert_error(status, exception, message, resource);
    }
}
