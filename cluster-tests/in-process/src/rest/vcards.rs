//! vCards.

use super::{assert_refused, users};
use crate::harness::TestNode;

const VCARD: &str = "<vCard xmlns=\"vcard-temp\">\n <FN>Mira &amp; Høj</FN></vCard>";
const PARSE: &str = "Could not parse the provided data as a vCard";

#[test]
fn a_vcard_comes_back_as_it_was_sent() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    let client = node.client();
    client.get("/users/mira/vcard").assert_status(204);
    client
        .body(
            "PUT",
            "/users/MIRA/vcard",
            &format!("<?xml version=\"1.0\"?>\n<!-- mine -->{VCARD}\n"),
        )
        .assert_status(200);
    client
        .get("/users/mira@example.org/vcard")
        .assert_body(VCARD);
    client
        .body("PUT", "/users/mira/vcard", VCARD)
        .assert_status(200);
    client
        .send(
            "PUT",
            "/users/mira/vcard",
            Some(("text/xml", b"<v:vCard xmlns:v='vcard-temp'/>")),
        )
        .assert_status(200);
    client
        .get("/users/mira/vcard")
        .assert_body("<v:vCard xmlns:v='vcard-temp'/>");
    client
        .send("PUT", "/users/mira/vcard", Some(("", VCARD.as_bytes())))
        .assert_status(200);
    client.delete("/users/Mira/vcard").assert_status(200);
    client.delete("/users/mira/vcard").assert_status(200);
    client.get("/users/mira/vcard").assert_status(204);
}

#[test]
fn a_vcard_is_xml_and_nothing_else() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    assert_eq!(node.client().json().get("/users/mira/vcard").status, 406);
    assert_eq!(
        node.client().body("PUT", "/users/mira/vcard", "{}").status,
        415
    );
    assert_eq!(
        node.client()
            .send(
                "PUT",
                "/users/mira/vcard",
                Some(("text/plain", VCARD.as_bytes()))
            )
            .status,
        415
    );
}

#[test]
fn bad_vcards_are_refused() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    let bad = |name| (400, "IllegalArgumentException", PARSE, name);
    let foreign = (
        400,
        "UserNotFoundException",
        "This service cannot be used for non-local users.",
        "x@else.org",
    );
    let unknown = |name| (404, "UserNotFoundException", "Could not get user", name);
    assert_refused(
        &node,
        &[
            ("PUT", "/users/mira/vcard", "", bad("mira")),
            (
                "PUT",
                "/users/MIRA@example.org/vcard",
                "<vCard",
                bad("mira"),
            ),
            ("PUT", "/users/mira/vcard", "<vCard/>", bad("mira")),
            (
                "PUT",
                "/users/mira/vcard",
                "<card xmlns=\"vcard-temp\"/>",
                bad("mira"),
            ),
            (
                "PUT",
                "/users/mira/vcard",
                "<!DOCTYPE vCard><vCard xmlns=\"vcard-temp\"/>",
                bad("mira"),
            ),
            ("PUT", "/users/nobody/vcard", "<nonsense/>", bad("nobody")),
            ("PUT", "/users/nobody/vcard", VCARD, unknown("nobody")),
            ("PUT", "/users/a%20b/vcard", VCARD, unknown("a b")),
            ("PUT", "/users/a@/vcard", VCARD, unknown("a@")),
            (
                "PUT",
                "/users/x@else.org/vcard",
                "nonsense".get(..0).unwrap_or_default(),
                foreign,
            ),
            ("DELETE", "/users/x@else.org/vcard", "", foreign),
        ],
    );
    node.client()
        .xml()
        .get("/users/x@else.org/vcard")
        .assert_error(foreign.0, foreign.1, foreign.2, foreign.3);
    for nobody in ["nobody", "a%20b", "a@"] {
        node.client()
            .get(&format!("/users/{nobody}/vcard"))
            .assert_status(204);
        node.client()
            .delete(&format!("/users/{nobody}/vcard"))
            .assert_status(200);
    }
}
