//! A merge patch changes exactly what it names, and a write that changes nothing emits no event.

use std::collections::BTreeSet;
use std::thread;

use cluster_tests::xmpp::PASSWORD;
use serde_json::{Value, json};

use crate::harness::{Api, Checked, Json, TestNode, jid};

const INVALID: (u16, &str) = (400, "IllegalArgumentException");
const STALE: (u16, &str) = (412, "PreconditionFailedException");

/// An item of each kind, in which no field has its default.
struct Items {
    node: TestNode,
    api: Api,
    webhook: String,
}

impl Items {
    fn new() -> Self {
        let node = TestNode::configured("[webhooks]\nallow = ['127.0.0.1']");
        let api = node.api();
        let create = api.clone().header("If-None-Match", "*");

        for name in ["ann", "bob", "eve"] {
            node.create_user(name);
        }
        let ann = json!({"name": "Ann", "email": "ann@mail.example", "properties": {"desk": "7", "shift": "day"}});
        api.patch("/users/ann", ann).ok();

        create
            .patch("/groups/Contractors", json!({"members": {"eve": "member"}}))
            .ok();
        let crew = json!({
            "description": "All hands", "members": {"ann": "admin", "bob": "member"}, "shared": true,
            "displayName": "The crew", "sharedWithEverybody": true, "sharedWithGroups": {"Contractors": true},
        });
        create.patch("/groups/Crew", crew).ok();

        let board = json!({
            "naturalName": "Board", "description": "Private", "password": "sesame", "subject": "May", "maxUsers": 9,
            "membersOnly": true, "logEnabled": true, "allowPM": "none", "broadcastPresenceRoles": ["moderator"],
            "affiliations": {"bob": "member", "@spam.example": "outcast"},
            "groupAffiliations": {"Crew": "owner", "Contractors": "outcast"},
        });
        create.patch("/rooms/board", board).ok();

        let bookmark = json!({"name": "Board", "autojoin": false, "groups": {"Crew": true}, "users": {"bob": true}});
        create.patch("/bookmarks/board", bookmark).ok();

        let key = json!({
            "name": "portal", "scopes": ["users:read"], "expires": "2099-01-01T00:00:00.123Z",
            "addresses": ["127.0.0.0/8", "::1"], "rate": {"requests": 500, "seconds": 10},
        });
        api.post("/keys", key).ok();

        let filter = json!({"to": ["eve"], "offline": true});
        let webhook = json!({"url": "https://127.0.0.1:9/hook", "authorization": "Bearer x", "messages": filter});
        let webhook = format!("/webhooks/{}", api.post("/webhooks", webhook).ok()["id"]);
        Self { node, api, webhook }
    }

    /// Each path with a patch, and what it changes in the response to `GET`.
    fn edits(&self) -> Vec<(&str, Value, Value)> {
        let same = |path, patch: Value| (path, patch.clone(), patch);
        let pairs = json!([{"key": "floor", "value": "2"}, {"key": "shift", "value": "day"}]);
        let affiliations = json!({"eve": "admin", "@spam.example": "outcast"});

        vec![
            same("/users/ann", json!({"name": "Ann Berg"})),
            (
                "/users/ann",
                json!({"properties": {"desk": null, "floor": "2"}}),
                json!({"properties": pairs}),
            ),
            same("/groups/Crew", json!({"description": "Some hands"})),
            (
                "/groups/Crew",
                json!({"members": {jid("BOB"): null, "eve": "member"}}),
                json!({"members": [jid("eve")]}),
            ),
            (
                "/groups/Crew",
                json!({"sharedWithGroups": {"Contractors": null}}),
                json!({"sharedWithGroups": []}),
            ),
            same("/rooms/board", json!({"description": null})),
            same("/rooms/board", json!({"subject": "June"})),
            (
                "/rooms/board",
                json!({"affiliations": {"bob": null, "eve": "admin"}}),
                json!({"affiliations": affiliations}),
            ),
            (
                "/bookmarks/board",
                json!({"users": {"ann": true}}),
                json!({"users": ["ann", "bob"]}),
            ),
            same("/keys/portal", json!({"scopes": ["rooms:read"]})),
            (
                "/keys/portal",
                json!({"rate": {"requests": 7}}),
                json!({"rate": {"requests": 7, "seconds": 10}}),
            ),
            (
                &self.webhook,
                json!({"messages": {"offline": false}}),
                json!({"messages": {"to": ["eve"], "room": [], "offline": false}}),
            ),
            (
                &self.webhook,
                json!({"authorization": null}),
                json!({"hasAuthorization": false}),
            ),
        ]
    }

    /// Without what changes by itself.
    fn read(&self, path: &str) -> Value {
        self.api
            .get(path)
            .ok()
            .with(json!({"warning": null, "at": null}))
    }

    fn tag(&self, path: &str) -> String {
        let response = self.api.clone().header("If-None-Match", r#""""#).get(path);
        response.header("etag").unwrap().to_owned()
    }

    fn events_of(&self, write: impl FnOnce()) -> Value {
        let position = self.api.get("/changes").ok()["next"].str().to_owned();
        write();
        self.api
            .clone()
            .query("after", position)
            .get("/changes")
            .ok()["events"]
            .take()
    }
}

#[test]
fn a_patch_changes_only_what_it_names() {
    let items = Items::new();

    for (path, patch, changed) in items.edits() {
        let before = items.read(path);
        items
            .api
            .clone()
            .query("dryRun", true)
            .patch(path, patch.clone())
            .ok();
        assert_eq!(items.read(path), before, "a dry run of {patch}");

        let body = patch.to_string();
        items
            .api
            .send(
                "PATCH",
                path,
                Some(("application/merge-patch+json", body.as_bytes())),
            )
            .ok();
        assert_eq!(items.read(path), before.with(changed), "{path} {patch}");
    }
}

#[test]
fn a_patch_takes_what_get_returns() {
    let items = Items::new();
    let paths = [
        "/users/ann",
        "/groups/Crew",
        "/groups/Contractors",
        "/rooms/board",
        "/bookmarks/board",
        "/keys/portal",
        "/properties",
        &items.webhook,
    ];

    for path in paths {
        let unchanged = || drop(items.api.patch(path, items.api.get(path).ok()).ok());
        assert_eq!(items.events_of(unchanged), json!([]), "{path}");
    }

    for (path, changed) in [
        (
            "/groups/Crew",
            json!({"members": [jid("ann"), jid("eve")], "admins": [jid("bob")], "sharedWithGroups": []}),
        ),
        (
            "/users/ann",
            json!({"name": "Anna", "properties": [{"key": "desk", "value": "8"}]}),
        ),
        ("/bookmarks/board", json!({"users": ["ann"]})),
        ("/properties", json!({"lamp": "amber"})),
    ] {
        let expected = items.read(path).with(changed.clone());
        let edited = items.api.get(path).ok().with(changed);
        items.api.patch(path, edited).ok();
        assert_eq!(items.read(path), expected);
    }

    for (path, changed) in [
        ("/users/ann", json!({"locked": true})),
        ("/groups/Crew", json!({"name": "Other"})),
    ] {
        items
            .api
            .patch(path, items.api.get(path).ok().with(changed))
            .fails(INVALID);
    }
}

#[test]
fn a_status_field_is_ignored_only_in_a_representation_that_has_it() {
    let items = Items::new();

    for (path, field, value, is_own) in [
        ("/keys/portal", "paused", json!(true), true),
        ("/keys/portal", "state", json!("off"), false),
        ("/users/ann", "online", json!(true), true),
        ("/users/ann", "state", json!("locked"), false),
        ("/groups/Crew", "paused", json!(true), false),
        ("/bookmarks/board", "warning", json!("old"), true),
        (&items.webhook, "state", json!("off"), true),
        (&items.webhook, "paused", json!(true), false),
    ] {
        let patch = json!({ field: value });
        let error = items.api.patch(path, patch.clone()).fails(INVALID);
        assert!(error["message"].str().contains(field), "{error}");

        let representation = items.api.get(path).ok().with(patch);
        let response = items.api.patch(path, representation);
        response.with_status(if is_own { 200 } else { 400 });
    }
}

#[test]
fn a_patch_honours_its_precondition_and_its_scope() {
    let items = Items::new();
    let (_, reader) =
        items
            .node
            .create_key(&["users:read", "groups:read", "rooms:read", "keys:read"]);

    for (path, patch, _) in items.edits() {
        let refused = items.api.clone().key(&reader).patch(path, patch.clone());
        assert_eq!(
            refused.status,
            if path == items.webhook { 404 } else { 403 }
        );

        let conditional = items.api.clone().header("If-Match", &items.tag(path));
        conditional.patch(path, patch.clone()).ok();
        conditional.patch(path, patch.clone()).fails(STALE);
        items
            .api
            .clone()
            .header("If-None-Match", "*")
            .patch(path, patch)
            .fails(STALE);
    }

    for path in [
        "/users/none",
        "/groups/None",
        "/rooms/none",
        "/bookmarks/none",
        "/keys/none",
        "/webhooks/1",
    ] {
        items.api.patch(path, json!({})).with_status(404);
    }
    assert!(
        items
            .api
            .clone()
            .key(&reader)
            .get("/rooms/board")
            .ok()
            .get("password")
            .is_none()
    );
}

#[test]
fn concurrent_patches_all_survive_and_their_retries_change_nothing() {
    let items = Items::new();
    let names = Vec::from_iter((0..24).map(|number| format!("user{number}")));
    let add = |name: &str| {
        let api = items.api.clone().header("Idempotency-Key", name);
        api.patch("/groups/Crew", json!({"members": {name: "member"}}))
            .ok();
    };
    let members = || {
        BTreeSet::from_iter(
            items.read("/groups/Crew")["members"]
                .items()
                .iter()
                .map(Value::to_string),
        )
    };

    let openfire = items.node.openfire();
    thread::scope(|scope| {
        for name in &names {
            let join = format!("/users/{name}@other.example/groups/Crew");
            let openfire = openfire.clone();
            let api = items.api.clone().header("Idempotency-Key", name);
            scope.spawn(move || {
                api.patch("/groups/Crew", json!({"members": {name: "member"}}))
                    .ok()
            });
            scope.spawn(move || openfire.post(&join, Value::Null).ok());
        }
    });
    assert_eq!(members().len(), 1 + 2 * names.len());

    items
        .api
        .patch("/groups/Crew", json!({"members": null}))
        .ok();
    names.iter().for_each(|name| add(name));
    assert_eq!(members().len(), 0);
}

#[test]
fn an_unknown_name_is_an_error_that_suggests_the_nearest() {
    let items = Items::new();
    let before = items.read("/rooms/board");

    for (path, patch, status, expected) in [
        (
            "/rooms/board",
            json!({"memberOnly": false}),
            400,
            r#"did you mean "membersOnly"?"#,
        ),
        (
            "/rooms/board",
            json!({"allowPM": "moderator"}),
            400,
            r#"did you mean "moderators"?"#,
        ),
        (
            "/rooms/board",
            json!({"affiliations": {"eve": "outcasts"}}),
            400,
            r#"did you mean "outcast"?"#,
        ),
        (
            "/rooms/board",
            json!({"groupAffiliations": {"Contracters": "outcast"}}),
            404,
            r#"did you mean "Contractors"?"#,
        ),
        (
            "/rooms/board",
            json!({"groupAffiliations": {"Crow": null}}),
            404,
            r#"did you mean "Crew"?"#,
        ),
        (
            "/rooms/board?servicename=confrence",
            json!({}),
            404,
            r#"did you mean "conference"?"#,
        ),
        (
            "/rooms/board",
            json!({"membersOnly": null}),
            400,
            "membersOnly must be true or false",
        ),
        (
            "/rooms/board",
            json!({"affiliations": ["eve"]}),
            400,
            "an object with names as its keys",
        ),
        (
            "/rooms/board",
            json!({"affiliations": {"eve": "admin", jid("eve"): null}}),
            400,
            "the same user",
        ),
        (
            "/rooms/board",
            json!({"groupAffiliations": {"Crew": null}}),
            409,
            "owner",
        ),
        (
            "/keys/portal",
            json!({"scopes": ["user:read"]}),
            400,
            r#"did you mean "users:read"?"#,
        ),
        (
            "/bookmarks/board",
            json!({"groups": {"Crow": true}}),
            404,
            r#"did you mean "Crew"?"#,
        ),
        (
            &items.webhook,
            json!({"url": "https://127.0.0.1:9/other"}),
            400,
            "authorization",
        ),
    ] {
        let error = items.api.patch(path, patch).with_status(status);
        assert!(error["message"].str().contains(expected), "{error}");
    }
    assert_eq!(items.read("/rooms/board"), before);

    let (_, narrow) = items.node.create_key(&["rooms:write"]);
    let error = items.api.clone().key(&narrow).patch(
        "/rooms/board",
        json!({"groupAffiliations": {"Contracters": "member"}}),
    );
    assert!(!error.text().contains("Contractors"));
}

#[test]
fn a_write_that_changes_nothing_emits_no_event() {
    let items = Items::new();
    let openfire = items.node.openfire();
    let contact = json!({"jid": jid("eve"), "nickname": "Eve", "subscriptionType": 0});
    let vcard = Some((
        "application/xml",
        &b"<vCard xmlns='vcard-temp'><FN>Ann</FN></vCard>"[..],
    ));
    openfire.post("/users/ann/roster", contact.clone()).ok();

    let repeatable = || {
        openfire
            .put(
                &format!("/users/ann/roster/{}", jid("eve")),
                contact.clone(),
            )
            .ok();
        openfire.send("PUT", "/users/ann/vcard", vcard).ok();
        openfire
            .post(
                "/system/properties",
                json!({"key": "lamp", "value": "amber"}),
            )
            .ok();
        openfire.post("/lockouts/eve", Value::Null).ok();
        openfire
            .post("/users/bob/groups/Contractors", Value::Null)
            .ok();
        openfire
            .post("/chatrooms/board/members/bob", Value::Null)
            .ok();
        openfire
            .post("/chatrooms", json!({"roomName": "tea", "persistent": true}))
            .ok();
        items
            .api
            .patch("/properties", json!({"lamp.color": "red", "absent": null}))
            .ok();
    };
    repeatable();
    assert_eq!(items.events_of(repeatable), json!([]));

    for (path, patch, _) in items.edits() {
        items.api.patch(path, patch.clone()).ok();
        assert_eq!(
            items.events_of(|| drop(items.api.patch(path, patch).ok())),
            json!([]),
            "{path}"
        );
    }

    for path in ["/users/ann", "/groups/Crew", "/chatrooms/tea"] {
        let read = openfire
            .get(path)
            .ok()
            .with(json!({"modificationDate": null}));
        assert_eq!(
            items.events_of(|| drop(openfire.put(path, read).ok())),
            json!([]),
            "{path}"
        );
    }
}

#[test]
fn only_a_new_password_revokes_the_tokens() {
    let node = TestNode::start();
    node.create_user("ann");
    node.api()
        .post("/users/ann/logins", json!({"name": "laptop"}))
        .ok();
    let tokens = || {
        node.api().get("/users/ann/logins").ok()["logins"]
            .items()
            .len()
    };

    node.api()
        .patch("/users/ann", json!({"password": PASSWORD}))
        .ok();
    node.openfire()
        .put("/users/ann", json!({"name": "Ann", "password": PASSWORD}))
        .ok();
    assert_eq!(tokens(), 1);

    node.api()
        .patch("/users/ann", json!({"password": " "}))
        .fails(INVALID);
    node.api()
        .patch("/users/ann", json!({"password": "another one"}))
        .ok();
    assert_eq!(tokens(), 0);
    assert!(node.try_log_in("ann", "another one").is_some());
}

#[test]
fn a_caller_who_may_not_change_a_secret_cannot_confirm_it() {
    let node = TestNode::start();
    node.create_user("ann");
    node.api()
        .put("/users/ann/rights", json!({"administrator": true}))
        .ok();
    let (_, secret) = node.create_key(&["users:write", "properties:write"]);
    let guesser = node.api().key(&secret);

    guesser
        .patch("/users/ann", json!({"password": PASSWORD}))
        .with_status(403);
    let guess = json!({"plugin.restapi.secret": cluster_tests::node::SECRET});
    guesser.patch("/properties", guess).with_status(403);

    let listed = guesser.get("/manifest/properties").ok();
    assert!(
        listed["items"]
            .items()
            .iter()
            .all(|item| item["secretDigest"].is_null())
    );
    guesser.get("/manifest/groups").with_status(403);
}
