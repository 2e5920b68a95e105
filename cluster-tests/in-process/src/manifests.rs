//! A manifest is one atomic change, and its report comes from the states around it.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::xmpp::PASSWORD;
use serde_json::{Value, json};

use crate::harness::{Api, Checked, Element, Json, TestNode, iq, jid};

const ADMIN_GROUP: &str = "provider.group.groupBasedAdminProvider.groupName";
const LOCKOUT: (u16, &str) = (409, "AdminLockoutException");

fn company() -> TestNode {
    let node = TestNode::start();
    for name in ["ann", "bob"] {
        node.create_user(name);
    }

    let manifest = json!({
        "groups": {"Sales": {"members": {"ann": "member"}}, "Admins": {"members": {"bob": "member"}}},
        "rooms": {"deals": {"membersOnly": true, "password": "sesame", "groupAffiliations": {"Sales": "owner"}}},
        "bookmarks": {"deals": {"groups": {"Sales": true}, "users": {"bob": true}}},
        "rules": [{"action": "allow", "from": "group:Sales", "to": "anyone"}],
        "properties": {ADMIN_GROUP: "Admins", "xmpp.client.idle": "1000", "xmpp.upload.days": "3650"},
    });
    node.api().post("/manifest", manifest).ok();
    node
}

fn as_bob(node: &TestNode) -> Api {
    node.api().authorized(&format!(
        "Basic {}",
        STANDARD.encode(format!("bob:{PASSWORD}"))
    ))
}

/// Such as `update rooms deals`.
fn changes(report: &Value) -> Vec<String> {
    let line = |one: &Value| {
        format!(
            "{} {} {}",
            one["action"].str(),
            one["kind"].str(),
            one["name"].str()
        )
    };
    report["changes"].items().iter().map(line).collect()
}

/// The oldest first.
fn last_audited(node: &TestNode, count: usize) -> Vec<String> {
    let page = node
        .openfire()
        .query("limit", count)
        .get("/logs/security")
        .ok();
    page["logs"]
        .items()
        .iter()
        .rev()
        .map(|entry| entry["summary"].str().to_owned())
        .collect()
}

#[test]
fn the_diff_the_dry_run_and_the_change_report_the_same_consequences() {
    let node = company();
    let manifest = json!({"groups": {"Sales": null}});

    let diff = node.api().post("/manifest/diff", manifest.clone()).ok();
    let dry_run = node
        .api()
        .query("dryRun", true)
        .post("/manifest", manifest.clone())
        .ok();
    assert_eq!(dry_run, diff);
    assert_eq!(node.api().post("/manifest", manifest).ok(), diff);

    let expected = [
        "delete groups Sales",
        "update rooms deals",
        "update bookmarks deals",
        "update rules group:Sales to anyone",
    ];
    assert_eq!(changes(&diff), expected);
    assert_eq!(diff["changes"][1]["consequence"], true);
    assert_eq!(
        diff["changes"][1]["fields"][0],
        json!({"path": ["affiliations", "admin"], "old": null, "new": "owner", "secret": false})
    );
    assert!(
        diff["warnings"][0]["message"]
            .str()
            .contains("has no effect")
    );
}

#[test]
fn a_refusal_by_the_state_machine_undoes_the_commands_before_it() {
    let node = company();
    let (_, secret) = node.create_key(&["groups:write", "rooms:write"]);
    let audited = last_audited(&node, 1);

    let manifest = json!({"groups": {"New": {}}, "rooms": {"new": {}}, "rules": [{"action": "deny", "from": "guests", "to": "anyone"}]});
    for api in [node.api(), node.api().query("dryRun", true)] {
        let error = api
            .key(&secret)
            .post("/manifest", manifest.clone())
            .with_status(403);
        assert_eq!(error["errors"][0]["kind"], "rules");
    }

    node.api().get("/groups/New").with_status(404);
    node.api().get("/rooms/new").with_status(404);
    assert_eq!(last_audited(&node, 1), audited);
}

#[test]
fn each_item_has_its_audit_entry_and_event_and_a_retry_has_none() {
    let node = company();
    let position = node.api().get("/changes").ok()["next"].str().to_owned();
    let api = node.api().header("Idempotency-Key", "one");
    let manifest = json!({"groups": {"New": {}}, "rooms": {"deals": {"subject": "May"}}});

    assert_eq!(api.post("/manifest", manifest.clone()).ok()["atomic"], true);
    assert_eq!(
        last_audited(&node, 2),
        ["created new group New", "updated MUC room deals"]
    );
    let events = node.api().query("after", position).get("/changes").ok();
    assert_eq!(events["events"].items().len(), 2);

    node.api().delete("/groups/New").ok();
    assert_eq!(api.post("/manifest", manifest).ok()["replayed"], true);
    node.api().get("/groups/New").with_status(404);
    api.post("/manifest", json!({"groups": {}}))
        .with_status(422);
}

#[test]
fn a_reader_sees_a_count_of_what_it_may_not_read_and_cannot_confirm_a_secret() {
    let node = company();
    let (_, secret) = node.create_key(&["groups:read"]);
    let reader = node.api().key(&secret);

    let deletion = json!({"groups": {"Sales": null}});
    let diff = reader.post("/manifest/diff", deletion.clone()).ok();
    assert_eq!((changes(&diff).len(), &diff["hidden"]), (2, &json!(2)));
    reader
        .clone()
        .query("dryRun", true)
        .post("/manifest", deletion)
        .with_status(403);

    let (_, secret) = node.create_key(&["rooms:read", "properties:read"]);
    let guess = |password: &str, shared: &str| {
        let manifest = json!({"rooms": {"deals": {"password": password}}, "properties": {"plugin.restapi.secret": shared}});
        node.api()
            .key(&secret)
            .post("/manifest/diff", manifest)
            .ok()
    };
    assert_eq!(
        guess("sesame", cluster_tests::node::SECRET),
        guess("wrong", "wrong")
    );
}

#[test]
fn each_kind_needs_its_read_scope() {
    let node = TestNode::start();
    let areas = [
        ("groups", vec!["groups", "rules"]),
        ("rooms", vec!["services", "rooms", "bookmarks"]),
        ("federation", vec!["federation"]),
        ("properties", vec!["properties"]),
    ];

    for (area, readable) in &areas {
        let (_, secret) = node.create_key(&[&format!("{area}:read")]);
        let api = node.api().key(&secret);

        for kind in areas.iter().flat_map(|(_, kinds)| kinds) {
            let status = if readable.contains(kind) { 200 } else { 403 };
            let empty = json!({*kind: if *kind == "rules" { json!([]) } else { json!({}) }});

            api.get(&format!("/manifest/{kind}")).with_status(status);
            api.post("/manifest/diff", empty.clone())
                .with_status(status);
            api.post("/manifest", empty).with_status(status);
        }
    }
}

#[test]
fn an_unchanged_item_needs_no_permission_to_write() {
    let node = company();
    let (_, secret) = node.create_key(&["groups:write", "properties:read"]);

    let manifest = json!({
        "groups": {"New": {}},
        "rules": [{"action": "allow", "from": "group:Sales", "to": "anyone"}],
        "properties": {ADMIN_GROUP: "Admins"},
    });
    let report = node.api().key(&secret).post("/manifest", manifest).ok();
    assert_eq!(changes(&report), ["create groups New"]);
}

#[test]
fn an_administrator_who_renames_their_group_keeps_their_role_and_their_console_login() {
    let node = company();
    let mut console = node.browser();
    console.log_in("bob", PASSWORD).assert_status(303);

    let manifest = json!({"groups": {"Admins": null, "Root": {"members": {"bob": "member"}}}, "properties": {ADMIN_GROUP: "Root"}});
    assert_eq!(
        as_bob(&node).post("/manifest", manifest).ok()["lockout"],
        Value::Null
    );

    let manifest = json!({"groups": {"Root": {"members": {"bob": null}}, "Sales": {"members": {"bob": "member"}}}, "properties": {ADMIN_GROUP: "Sales"}});
    as_bob(&node).post("/manifest", manifest).ok();
    assert_eq!(console.open("groups").status, 200);
}

#[test]
fn a_lockout_needs_a_confirmation() {
    let node = company();
    let leave = json!({"groups": {"New": {}, "Admins": {"members": {"bob": null}}}});
    let dismiss = json!({"groups": {"Admins": {"members": {"bob": null}}}, "properties": {"admin.authorizedJIDs": ""}});

    as_bob(&node)
        .post("/manifest", leave.clone())
        .fails(LOCKOUT);
    as_bob(&node)
        .query("dryRun", true)
        .post("/manifest", leave.clone())
        .fails(LOCKOUT);
    node.api().post("/manifest", dismiss.clone()).fails(LOCKOUT);
    node.api().get("/groups/New").with_status(404);
    assert_eq!(
        node.api().post("/manifest/diff", dismiss).ok()["lockout"],
        "everybody"
    );

    let patch = json!({"members": {"bob": null}});
    let error = as_bob(&node).patch("/groups/Admins", patch).fails(LOCKOUT);
    assert!(
        error["message"]
            .str()
            .contains("your own administrative access")
    );

    let report = as_bob(&node)
        .query("confirmLockout", true)
        .post("/manifest", leave)
        .ok();
    assert_eq!(report["lockout"], "caller");
}

#[test]
fn settings_that_shut_the_caller_out_of_the_api_need_a_confirmation() {
    let node = company();

    for (key, value) in [
        ("plugin.restapi.allowedIPs", "192.0.2.1"),
        ("plugin.restapi.enabled", "false"),
    ] {
        let manifest = json!({"properties": {key: value}});
        assert_eq!(
            node.api().post("/manifest/diff", manifest.clone()).ok()["lockout"],
            "caller"
        );
        node.api().post("/manifest", manifest).fails(LOCKOUT);
    }
}

#[test]
fn likely_mistakes_get_a_warning() {
    let node = company();

    for (manifest, expected) in [
        (json!({"rooms": {"deal": null}}), r#"did you mean "deals"?"#),
        (
            json!({"properties": {"plugin.restapi.httpAuth": "secret"}}),
            "other credentials",
        ),
        (
            json!({"domain": "staging.example", "groups": {"Sales": {"members": {jid("bob"): "member"}}}}),
            "but is this cluster",
        ),
    ] {
        let report = node.api().post("/manifest/diff", manifest).ok();
        let warnings = report["warnings"].items();
        assert!(
            warnings.len() == 1 && warnings[0]["message"].str().contains(expected),
            "{report}"
        );
    }
}

#[test]
fn a_manifest_that_contradicts_itself_is_refused() {
    let node = company();

    let affiliations = json!({jid("ann"): "outcast", "ann@staging.example": "member"});
    let collision =
        json!({"domain": "staging.example", "rooms": {"deals": {"affiliations": affiliations}}});
    node.api().post("/manifest", collision).with_status(400);

    let without_owner =
        json!({"rooms": {"fresh": {"affiliations": {"admin": null, "ann": "member"}}}});
    node.api().post("/manifest", without_owner).with_status(409);
    node.api().get("/rooms/fresh").with_status(404);
}

#[test]
fn the_console_asks_before_a_lockout() {
    let node = company();
    let mut console = node.browser();
    console.log_in("bob", PASSWORD).assert_status(303);

    let question = console.submit("group?name=Admins", "remove", &[]).text();
    assert!(question.contains("Give up your own access?"), "{question}");
    as_bob(&node).get("/keys").ok();

    let (page, fields) = cluster_tests::browser::form(&question, "remove");
    let fields = Vec::from_iter(
        fields
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str())),
    );
    console.send(&page, &fields).assert_status(303);
    as_bob(&node).get("/keys").with_status(401);
}

#[test]
fn a_manifest_cannot_declare_what_its_deletions_undo() {
    let node = company();

    for manifest in [
        json!({"groups": {"Sales": null}, "rooms": {"deals": {"groupAffiliations": {"Sales": "owner"}}}}),
        json!({"groups": {"Admins": null}, "properties": {ADMIN_GROUP: "Admins"}}),
        json!({"rooms": {"deals": null}, "bookmarks": {"deals": {"everyone": true}}}),
    ] {
        let error = node.api().post("/manifest", manifest.clone()).value();
        assert_eq!(error["errors"].items().len(), 1, "{manifest}: {error}");
    }
    node.api().get("/rooms/deals").ok();
}

#[test]
fn pruning_shows_the_default_of_a_property_and_keeps_a_retention() {
    let node = company();

    let diff = node
        .api()
        .query("prune", true)
        .post("/manifest/diff", json!({"properties": {}}))
        .ok();
    assert_eq!(changes(&diff), ["delete properties xmpp.client.idle"]);
    assert_eq!(diff["changes"][0]["default"], "360000");
}

#[test]
fn the_local_addresses_of_another_cluster_get_this_domain() {
    let node = company();
    let manifest = json!({
        "domain": "staging.example",
        "services": {"teams": {}},
        "rooms": {"tea@teams.staging.example": {"affiliations": {"@staging.example": "member", "cid@partner.example": "owner"}}},
        "bookmarks": {"tea@teams.staging.example": {"users": {"ann@staging.example": true}}},
        "rules": [
            {"action": "deny", "from": "domain:staging.example", "to": "user:deals@conference.staging.example"},
            {"action": "deny", "from": "guests", "to": "domain:other.staging.example"},
        ],
        "properties": {"admin.authorizedJIDs": "admin@staging.example, ann@staging.example", "xmpp.domain": "staging.example"},
    });

    let report = node.api().post("/manifest", manifest.clone()).ok();
    assert_eq!(
        report["changes"].to_string().matches("staging").count(),
        1,
        "{report}"
    );
    assert!(
        report["warnings"][0]["message"]
            .str()
            .starts_with("other.staging.example is not translated")
    );

    let admins = node.api().get("/properties/admin.authorizedJIDs").ok();
    assert_eq!(admins["value"], format!("{},{}", jid("admin"), jid("ann")));
    assert_eq!(
        changes(&node.api().post("/manifest/diff", manifest).ok()),
        [""; 0]
    );
}

#[test]
fn edited_rules_keep_their_ids() {
    let node = company();
    let rules = || node.api().get("/communication-rules").ok()["rules"].take();
    let id = rules()[0]["id"].clone();

    let list = json!([{"action": "deny", "from": "guests", "to": "anyone"}, {"enabled": false, "from": "group:Sales", "to": "anyone"}]);
    node.api().post("/manifest", json!({"rules": list})).ok();
    assert_eq!(
        (&rules()[1]["id"], &rules()[1]["enabled"]),
        (&id, &json!(false))
    );

    node.api()
        .post(
            "/manifest",
            json!({"rules": [{"action": null, "from": "guests", "to": "anyone"}]}),
        )
        .ok();
    assert_eq!(rules().items().len(), 1);
}

#[test]
fn a_temporary_room_is_not_taken_over() {
    let node = TestNode::start();
    node.openfire()
        .post("/chatrooms", json!({"roomName": "later"}))
        .ok();

    let error = node
        .api()
        .post("/manifest", json!({"rooms": {"later": {}}}))
        .with_status(400);
    assert!(error["message"].str().contains("temporary room"));
}

#[test]
fn contacts_who_move_to_another_shared_group_never_lose_each_other() {
    let node = TestNode::start();
    let (ann, bob) = (node.online(), node.online());
    let members = |role: Value| json!({&ann.name: role, &bob.name: role});
    let groups = json!({"Dev": {"shared": true, "members": members("member".into())}, "Ops": {"shared": true}});
    node.api().post("/manifest", json!({"groups": groups})).ok();
    ann.ask("get", "", "<query xmlns='jabber:iq:roster'/>");

    let groups = json!({"Dev": {"members": members(Value::Null)}, "Ops": {"members": members("member".into())}});
    node.api().post("/manifest", json!({"groups": groups})).ok();

    let mut stanzas = Vec::new();
    while !stanzas
        .iter()
        .any(|one: &Element| one.source.contains(">Ops<"))
    {
        stanzas.extend(ann.collect(iq().of_type("set")));
    }
    stanzas.extend(ann.settle());

    let is_loss = |one: &Element| {
        one.get("type") == Some("unavailable")
            || one.attrs_of("item", "subscription").contains(&"remove")
    };
    assert!(!stanzas.iter().any(is_loss), "{stanzas:?}");
}

#[test]
fn the_loser_of_concurrent_creations_is_told_to_try_again() {
    let node = TestNode::start();
    let apply = || node.api().post("/manifest", json!({"rooms": {"new": {}}}));

    let responses = std::thread::scope(|scope| {
        [(); 4]
            .map(|()| scope.spawn(apply))
            .map(|one| one.join().unwrap())
    });
    for response in responses
        .into_iter()
        .filter(|response| response.status != 200)
    {
        assert!(
            response.with_status(412)["message"]
                .str()
                .contains("try again")
        );
    }
    node.api().get("/rooms/new").ok();
}
