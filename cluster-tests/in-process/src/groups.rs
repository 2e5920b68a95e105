//! A write to a user or a group keeps what it omits, and a name means the group that its writer meant.

use std::time::Duration;

use cluster_tests::wait_for;
use serde_json::{Value, json};

use crate::harness::{Checked, Json, TestNode, jid};
use crate::import::company::{Options, import};

const BOTH_FORMATS: [&str; 2] = ["", "[cluster]\nformat = 7"];
const NO_GROUP: (u16, &str) = (404, "GroupNotFoundException");
const NO_USER: (u16, &str) = (404, "UserNotFoundException");

/// A node with the user `ann`, and the empty groups `Sales` and `Support`.
fn company(config: &str) -> TestNode {
    let node = TestNode::configured(config);
    node.create_user("ann");
    for name in ["Sales", "Support"] {
        node.openfire().post("/groups", json!({"name": name})).ok();
    }
    node
}

fn all_groups(node: &TestNode) -> Value {
    node.openfire().get("/groups").ok()["groups"].each("name")
}

fn groups_of_ann(node: &TestNode) -> Value {
    node.openfire().get("/users/ann/groups").ok()["groupnames"].clone()
}

#[test]
fn omitted_properties_stay_and_an_empty_list_removes_them() {
    let node = company("");
    let api = node.openfire();
    let properties = json!([{"key": "desk", "value": "12"}]);

    for (media_type, body, stays) in [
        ("application/json", r#"{"password": "another one"}"#, true),
        ("application/json", r#"{"properties": null}"#, true),
        ("application/json", r#"{"properties": false}"#, true),
        ("application/xml", "<user><name>Ann</name></user>", true),
        ("application/json", r#"{"properties": []}"#, false),
        ("application/xml", "<user><properties/></user>", false),
    ] {
        api.put("/users/ann", json!({"properties": properties}))
            .ok();

        let response = api.send("PUT", "/users/ann", Some((media_type, body.as_bytes())));
        response.ok();

        let warning = response.header("warning").unwrap_or_default();
        assert_eq!(warning.contains("kept properties"), stays, "{body}");
        assert_eq!(
            api.get("/users/ann").ok()["properties"] == properties,
            stays,
            "{body}"
        );
    }

    // Where nothing is kept, there is nothing to warn of.
    assert_eq!(
        api.put("/users/ann", json!({"name": "A"}))
            .header("warning"),
        None
    );

    api.put("/users/ann", json!({"properties": properties}))
        .ok();
    let renamed = api.put("/users/ann", json!({"username": "anna"}));
    assert!(
        renamed
            .header("warning")
            .unwrap()
            .contains("kept properties")
    );
    assert_eq!(api.get("/users/anna").ok()["properties"], properties);
}

#[test]
fn a_group_stays_shared_unless_the_request_turns_that_off() {
    for config in BOTH_FORMATS {
        let node = company(config);
        let api = node.openfire();

        for (media_type, body, stays) in [
            ("application/json", r#"{"description": "x"}"#, true),
            ("application/json", r#"{"shared": null}"#, true),
            ("application/xml", "<group><name>Sales</name></group>", true),
            ("application/json", r#"{"shared": false}"#, false),
            (
                "application/xml",
                "<group><shared>false</shared></group>",
                false,
            ),
        ] {
            api.put("/groups/Sales", json!({"shared": true})).ok();

            let response = api.send("PUT", "/groups/Sales", Some((media_type, body.as_bytes())));
            response.ok();

            let warning = response.header("warning").unwrap_or_default();
            assert_eq!(warning.contains("kept shared"), stays, "{body}");
            assert_eq!(api.get("/groups/Sales").ok()["shared"], stays, "{body}");
        }

        let sharing = json!({"shared": true, "sharedWithEverybody": true});
        node.api().put("/groups/Sales", sharing).ok();
        node.api()
            .put("/groups/Sales", json!({"description": "y"}))
            .ok();
        let group = node.api().get("/groups/Sales").ok();
        assert_eq!(
            [&group["shared"], &group["sharedWithEverybody"]],
            [true, true]
        );
    }
}

#[test]
fn a_name_in_another_case_is_the_same_group_in_its_routes() {
    let node = company("");
    let api = node.openfire();

    api.post("/users/ann/groups/sales", Value::Null).ok();
    let names = json!({"groupnames": [" SUPPORT ", "New", "new "]});
    api.post("/users/ann/groups", names).ok();
    assert_eq!(groups_of_ann(&node), json!(["New", "Sales", "Support"]));

    api.delete("/users/ann/groups/NEW").ok();
    assert_eq!(groups_of_ann(&node), json!(["Sales", "Support"]));

    // What a client has read can be written back, on the condition that it has not changed.
    let read = node
        .api()
        .header("If-None-Match", "\"other\"")
        .get("/groups/sales");
    let unchanged = node.api().header("If-Match", read.header("etag").unwrap());
    let edited = read.ok().with(json!({"description": "Sells"}));
    unchanged.put("/groups/SALES", edited.clone()).ok();
    unchanged.put("/groups/SALES", edited).with_status(412);
    node.api()
        .patch("/groups/sales", json!({"shared": true}))
        .ok();
    let sales = api.get("/groups/%20sales").ok();
    assert_eq!([&sales["name"], &sales["description"]], ["Sales", "Sells"]);
    assert_eq!(sales["shared"], true);

    api.post("/groups", json!({"name": "sales "}))
        .with_status(409);
    let creating = node.api().header("If-None-Match", "*");
    creating.patch("/groups/sales", json!({})).with_status(412);
    api.delete("/groups/sales").fails(NO_GROUP);
    api.put("/groups/Sales", json!({"name": "sales"}))
        .with_status(400);
    assert_eq!(all_groups(&node), json!(["New", "Sales", "Support"]));
}

#[test]
fn a_name_in_another_case_is_the_same_group_in_other_items() {
    let node = company("");
    let api = node.api();
    let bookmark = format!("/bookmarks/{}", node.create_room("ann"));
    let audiences = || api.get("/groups/Sales").ok()["sharedWithGroups"].clone();

    api.put(
        "/groups/Sales",
        json!({"sharedWithGroups": ["support", "sales"]}),
    )
    .ok();
    assert_eq!(audiences(), json!(["Support"]));
    api.patch("/groups/Sales", json!({"sharedWithGroups": ["SUPPORT"]}))
        .ok();
    assert_eq!(audiences(), json!(["Support"]));
    api.patch(
        "/groups/Sales",
        json!({"sharedWithGroups": {"support": null}}),
    )
    .ok();
    assert_eq!(audiences(), json!([]));

    api.put(&bookmark, json!({"groups": ["sales"]})).ok();
    api.patch(&bookmark, json!({"groups": {"support ": true}}))
        .ok();
    assert_eq!(
        api.get(&bookmark).ok()["groups"],
        json!(["Sales", "Support"])
    );

    let rule = json!({"action": "deny", "from": "group:sales", "to": "group: support"});
    api.post("/communication-rules", rule).ok();
    let rule = &api.get("/communication-rules").ok()["rules"][0];
    assert_eq!(
        [&rule["from"], &rule["to"]],
        ["group:Sales", "group:Support"]
    );

    node.console()
        .submit("user?name=ann", "join", &[("group", "SALES")]);
    assert_eq!(groups_of_ann(&node), json!(["Sales"]));
    api.post("/messages", json!({"group": "sales", "body": "hello"}))
        .ok();
}

#[test]
fn a_manifest_in_another_case_changes_the_same_groups_once() {
    let node = company("");
    let manifest = json!({
        "groups": {
            "sales": {"members": {"ann": "member"}, "sharedWithGroups": {"support": true, "new": true}},
            "SUPPORT": {},
            "New": {},
        },
        "rooms": {"deals": {"groupAffiliations": {"sales": "owner"}}},
        "bookmarks": {"deals": {"groups": {"support": true}}},
        "rules": [{"action": "deny", "from": "group:support", "to": "anyone"}],
    });
    let apply = |manifest: Value| node.api().query("prune", true).post("/manifest", manifest);

    apply(manifest.clone()).ok();
    assert_eq!(all_groups(&node), json!(["New", "Sales", "Support"]));
    assert_eq!(groups_of_ann(&node), json!(["Sales"]));
    assert_eq!(apply(manifest).ok()["changes"], json!([]));

    let apply = |groups: Value| node.api().post("/manifest", json!({"groups": groups}));
    assert_eq!(apply(json!({"new": null})).ok()["changes"], json!([]));
    for twins in [
        json!({"Sales": {}, "sales": {}}),
        json!({"Other": {}, "other": {}}),
    ] {
        assert!(
            apply(twins)
                .with_status(400)
                .to_string()
                .contains("also declared")
        );
    }
}

#[test]
fn imported_twins_stay_and_need_their_exact_names() {
    let node = company("");
    let twin = json!({"name": "SALES", "shared": false, "admins": [], "members": []});
    import(&node, &[json!({"group": twin})], Options::default());
    let api = node.openfire();

    api.post("/users/ann/groups/SALES", Value::Null).ok();
    let error = api
        .post("/users/ann/groups/sales", Value::Null)
        .with_status(400);

    assert!(
        error["message"].str().contains(r#""SALES" and "Sales""#),
        "{error}"
    );
    api.get("/groups/sales").with_status(400);
    assert_eq!(groups_of_ann(&node), json!(["SALES"]));
    assert!(node.finding("group_names").contains("SALES"));

    api.delete("/groups/SALES").ok();
    assert_eq!(api.get("/groups/SALES").ok()["name"], "Sales");
}

#[test]
fn a_group_can_change_its_case_but_not_become_a_twin() {
    let node = company("");
    let rename = |to| {
        node.console()
            .submit("group?name=Sales", "rename", &[("to", to)])
    };

    assert_eq!(rename("support").status, 409);
    rename("SALES");

    assert_eq!(all_groups(&node), json!(["SALES", "Support"]));
}

#[test]
fn only_a_list_can_name_a_user_without_an_account() {
    for config in BOTH_FORMATS {
        let node = company(config);
        let api = node.openfire();

        api.post("/users/carl/groups/Sales", Value::Null)
            .fails(NO_USER);
        api.post("/users/carl/groups", json!({"groupnames": ["New"]}))
            .fails(NO_USER);
        let conditional = node.openfire().header("If-Match", "*");
        conditional
            .post("/users/carl/groups/Sales", Value::Null)
            .fails(NO_USER);
        assert_eq!(all_groups(&node), json!(["Sales", "Support"]));

        api.put("/groups/Sales", json!({"members": ["carl", "emil.berg"]}))
            .ok();
        api.delete("/users/carl/groups/Sales").ok();
        api.post("/users/eve@other.example/groups/Sales", Value::Null)
            .ok();
        let members = json!([jid("emil.berg"), "eve@other.example"]);
        assert_eq!(api.get("/groups/Sales").ok()["members"], members);
    }
}

#[test]
fn a_line_of_a_job_sees_the_names_of_the_lines_before_it() {
    let node = company("");
    let admins = |name| json!({"key": "admin.authorizedJIDs", "value": jid(name)});
    let lines = [
        (
            "POST",
            "users",
            json!({"username": "bob", "password": "secret"}),
        ),
        ("POST", "groups", json!({"name": "Board", "shared": true})),
        ("POST", "users/bob/groups/board", Value::Null),
        ("PUT", "groups/BOARD", json!({"description": "Decides"})),
        ("POST", "system/properties", admins("bob")),
        ("DELETE", "users/ann", Value::Null),
        ("POST", "users/ann/groups/Sales", Value::Null),
        ("POST", "system/properties", admins("ann")),
    ];
    let line =
        |(method, path, body)| json!({"method": method, "path": path, "body": body}).to_string();
    let upload = lines.map(line).join("\n");

    let body = Some(("application/x-ndjson", upload.as_bytes()));
    let job = node
        .api()
        .query("onError", "continue")
        .send("POST", "/jobs", body)
        .ok();
    let path = format!("/jobs/{}", job["id"].str());
    wait_for("the job's last line", Duration::from_secs(10), || {
        let job = node.api().get(&path).ok();
        (job["done"] == 8).then_some(()).ok_or(job.to_string())
    });

    let failures = &node.api().get(&format!("{path}/failures")).ok()["failures"];
    assert_eq!(
        [failures.each("line"), failures.each("status")],
        [json!([7, 8]), json!([404, 400])]
    );
    let board = node.api().get("/groups/Board").ok();
    assert_eq!(
        [&board["members"], &board["shared"]],
        [&json!([jid("bob")]), &json!(true)]
    );
}
