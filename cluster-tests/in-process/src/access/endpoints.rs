//! Every write endpoint is drawn by the generator, or listed here with the reason why it need not be.

use std::collections::BTreeSet;

use cluster_tests::SeededRng;

use super::generator::{Generator, THEMES};
use super::model::Model;
use super::operation::SETUP;
use crate::harness::{Checked, TestNode};

const NOT_DRAWN: [(&str, &[&str]); 9] = [
    (
        "only reads or checks",
        &[
            "POST /hearth/v1/archive/export",
            "POST /hearth/v1/archive/search",
            "POST /hearth/v1/directory/check",
            "POST /hearth/v1/federation/checks",
            "POST /hearth/v1/manifest/diff",
            "POST /hearth/v1/oidc/check",
        ],
    ),
    (
        "operates the cluster, and changes no account, permission or listed message",
        &[
            "POST /hearth/v1/backup",
            "POST /hearth/v1/backup/failure",
            "PUT /hearth/v1/backup/followers/{follower}",
            "DELETE /hearth/v1/backup/followers/{follower}",
            "PUT /hearth/v1/certificate",
            "DELETE /hearth/v1/certificate",
            "POST /hearth/v1/cluster/compact",
            "POST /hearth/v1/cluster/time/confirmation",
            "POST /hearth/v1/cluster/tolerance/acceptance",
            "POST /hearth/v1/cluster/drain",
            "DELETE /hearth/v1/cluster/drain",
            "DELETE /hearth/v1/cluster/nodes/{id}",
            "POST /hearth/v1/cluster/notifications/test",
            "POST /hearth/v1/cluster/retention/discard",
            "POST /hearth/v1/cluster/scrub",
            "POST /hearth/v1/cluster/silences",
            "DELETE /hearth/v1/cluster/silences/{silence}",
            "POST /hearth/v1/cluster/transfer",
        ],
    ),
    (
        "deletes the data that it names, which is the confirmation",
        &[
            "POST /hearth/v1/cluster/losses",
            "DELETE /hearth/v1/files/{file}",
            "DELETE /hearth/v1/pubsub/{owner}/{node}",
            "DELETE /hearth/v1/pubsub/{owner}/{node}/{item}",
        ],
    ),
    (
        "hides or corrects messages, but keeps recorded ones, as `chat::retention_model` checks",
        &[
            "DELETE /hearth/v1/rooms/{roomName}/messages",
            "DELETE /hearth/v1/rooms/{roomName}/messages/{message}",
            "PATCH /hearth/v1/rooms/{roomName}/messages/{message}",
            "DELETE /hearth/v1/users/{username}/messages/{message}",
            "PATCH /hearth/v1/users/{username}/messages/{message}",
        ],
    ),
    (
        "changes content that decides nobody's access",
        &[
            "PUT /hearth/v1/bookmarks/{room}",
            "PATCH /hearth/v1/bookmarks/{room}",
            "DELETE /hearth/v1/bookmarks/{room}",
            "POST /hearth/v1/files",
            "DELETE /hearth/v1/users/{username}/avatar",
            "PUT /hearth/v1/users/{username}/conversations/{with}/read",
            "POST /hearth/v1/webhooks/{webhook}/rotate",
            "POST /chatservices",
            "POST /messages/users",
            "PUT /users/{username}/vcard",
            "DELETE /users/{username}/vcard",
        ],
    ),
    (
        "ends a session, a visit or a credential, or sets a role for one visit",
        &[
            "DELETE /hearth/v1/rooms/{roomName}/occupants/{nick}",
            "PUT /hearth/v1/rooms/{roomName}/occupants/{nick}",
            "DELETE /hearth/v1/sessions/{jid}",
            "DELETE /hearth/v1/users/{username}/devices/{id}",
            "DELETE /hearth/v1/users/{username}/logins/{login}",
            "DELETE /hearth/v1/users/{username}/push/{registration}",
            "DELETE /sessions/{username}",
        ],
    ),
    (
        "has the effect of drawn endpoints, for several items or in another notation",
        &[
            "PUT /hearth/v1/communication-rules",
            "POST /hearth/v1/groups",
            "DELETE /hearth/v1/groups/{groupName}",
            "DELETE /hearth/v1/properties/{propertyKey}",
            "DELETE /hearth/v1/rooms/{roomName}",
            "POST /hearth/v1/jobs",
            "DELETE /hearth/v1/jobs/{job}",
            "POST /hearth/v1/users",
            "POST /chatrooms/bulk",
            "PUT /chatrooms/bulk",
            "DELETE /chatrooms/bulk",
            "POST /chatrooms/{roomName}/invite",
            "POST /chatrooms/{roomName}/{affiliation}",
            "PUT /chatrooms/{roomName}/{affiliation}",
            "PUT /system/properties/{propertyKey}",
            "POST /userservice",
            "POST /users/{username}/groups",
            "DELETE /users/{username}/groups",
        ],
    ),
    (
        "concerns other servers, whose access the tests in `clients/federation` check",
        &[
            "PUT /hearth/v1/federation/domains/{domain}",
            "DELETE /hearth/v1/federation/domains/{domain}",
        ],
    ),
    (
        "concerns an identity provider, whose logins `clients/auth/test_oidc.py` checks",
        &[
            "PUT /hearth/v1/oidc/bindings/{username}",
            "DELETE /hearth/v1/oidc/bindings/{username}",
        ],
    ),
];

fn write_endpoints() -> BTreeSet<String> {
    let node = TestNode::start();
    let mut found = BTreeSet::new();

    for (base, api) in [("/hearth/v1", node.api()), ("", node.openfire())] {
        let document = api.get("/openapi.json").ok();
        for (path, operations) in document["paths"].as_object().unwrap() {
            let path = path.trim_start_matches("/restapi/v1");
            let methods = ["post", "put", "patch", "delete"].into_iter();
            let own = methods.filter(|method| operations.get(method).is_some());
            found.extend(own.map(|method| format!("{} {base}{path}", method.to_uppercase())));
        }
    }
    found
}

fn drawn_endpoints() -> BTreeSet<&'static str> {
    let mut rng = SeededRng::seeded(0);
    let mut operations = SETUP.to_vec();

    for theme in THEMES.iter().cycle().take(1000) {
        let mut generator = Generator::new(theme, rng.split());
        operations.extend(std::iter::from_fn(|| generator.next(&Model::default())));
    }
    operations.iter().filter_map(|one| one.endpoint()).collect()
}

#[test]
fn every_write_endpoint_is_drawn_or_listed_with_a_reason() {
    let drawn = drawn_endpoints();
    let listed = BTreeSet::from_iter(NOT_DRAWN.iter().flat_map(|(_, all)| all.iter().copied()));
    assert_eq!(
        Vec::from_iter(drawn.intersection(&listed)),
        [&""; 0],
        "drawn and listed"
    );

    let known = BTreeSet::from_iter(drawn.union(&listed).map(|one| (*one).to_owned()));
    let existing = write_endpoints();
    let unknown = Vec::from_iter(existing.difference(&known));
    assert!(
        unknown.is_empty(),
        "add an operation for each of these, or list it: {unknown:#?}"
    );

    let gone = Vec::from_iter(known.difference(&existing));
    assert!(gone.is_empty(), "no longer exist: {gone:#?}");
}
