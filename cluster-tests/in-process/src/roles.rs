//! A role goes only to an account or a group that exists, here or in the directory.

use hearth_base::groupjid;
use hearth_base::jid::Domain;
use hearth_state::properties::{ADMIN_GROUP, ADMINS, JID_LISTS, MUC_SYSADMINS};
use serde_json::{Value, json};

use crate::harness::directory::{Condition, Directory, Entries};
use crate::harness::{Checked, DOMAIN, Json, TestNode, jid};
use crate::import::company::{Options, import};

fn group_jid(name: &str) -> String {
    groupjid::encode(name, &Domain::parse(DOMAIN).unwrap()).to_string()
}

fn set(node: &TestNode, key: &str, value: &str) -> cluster_tests::Response {
    let property = json!({"key": key, "value": value});
    node.openfire().post("/system/properties", property)
}

fn stored(node: &TestNode, key: &str) -> Value {
    let path = format!("/system/properties/{key}");
    node.openfire().get(&path).ok()["value"].clone()
}

#[test]
fn no_route_gives_a_role_to_a_name_that_nobody_has() {
    let node = TestNode::start();
    let typo = format!("{},{}", jid("admin"), jid("tobais"));
    let mut values = vec![(ADMINS, typo.clone()), (ADMIN_GROUP, "Nobody".into())];
    values.push((ADMINS, "admin@other.example".into()));
    for key in JID_LISTS {
        values.extend([(key, typo.clone()), (key, group_jid("Nobody"))]);
    }

    for (key, value) in values {
        let property = json!({"key": key, "value": value});
        for response in [
            set(&node, key, &value),
            node.api().patch("/properties", json!({key: value})),
            node.api()
                .post("/manifest", json!({"properties": {key: value}})),
        ] {
            assert!(
                response
                    .with_status(400)
                    .to_string()
                    .contains("there is no"),
                "{key}"
            );
        }
        if [ADMINS, ADMIN_GROUP].contains(&key) {
            node.openfire()
                .put(&format!("/system/properties/{key}"), property)
                .with_status(400);
        }
    }

    let line = json!({"property": {"key": ADMIN_GROUP, "value": "Nobody", "replaces": true}});
    import(&node, &[line], Options::default());
    assert_ne!(stored(&node, ADMIN_GROUP), "Nobody");

    let rights = json!({"administrator": true, "expires": null});
    node.api()
        .put("/users/tobais/rights", rights)
        .with_status(404);
    assert_eq!(stored(&node, ADMINS), jid("admin"));

    // A caller who may not grant the role does not learn which names exist.
    let (_, secret) = node.create_key(&["properties:write"]);
    let limited = node.api().key(&secret);
    limited
        .patch("/properties", json!({ADMINS: typo}))
        .with_status(403);
}

#[test]
fn a_role_names_its_group_as_it_is_stored() {
    let node = TestNode::start();
    let manifest = json!({"groups": {"Admins": {}}, "properties": {ADMIN_GROUP: "admins"}});
    node.api().post("/manifest", manifest).ok();
    let remote = "eve@other.example";
    set(
        &node,
        MUC_SYSADMINS,
        &format!("{remote},{}", group_jid("ADMINS")),
    )
    .ok();

    assert_eq!(stored(&node, ADMIN_GROUP), "Admins");
    assert_eq!(
        stored(&node, MUC_SYSADMINS),
        format!("{remote},{}", group_jid("Admins"))
    );
}

#[test]
fn writing_back_the_listed_default_names_no_administrator_group() {
    let node = TestNode::start();
    let default = stored(&node, ADMIN_GROUP);

    set(&node, ADMIN_GROUP, default.str()).ok();

    node.create_user("ann");
    let group = json!({"name": default, "members": ["ann"]});
    node.openfire().post("/groups", group).ok();
    assert_eq!(
        node.api()
            .get("/rights")
            .ok()
            .to_string()
            .matches("ann")
            .count(),
        0
    );
}

#[test]
fn the_directory_vouches_for_names_that_are_not_synced_yet() {
    let node = TestNode::start();
    let directory = Directory::start(&node, Entries::default());
    node.api().post("/directory/renewal", Value::Null).ok();
    directory.entries().users.insert(0, "ann".into());
    directory
        .entries()
        .groups
        .insert(0, ("Staff".into(), [0].into()));
    let admins = |name| format!("{},{}", jid("admin"), jid(name));

    let manifest = |name| json!({"properties": {ADMINS: admins(name)}});
    node.api().post("/manifest/diff", manifest("ann")).ok();
    node.api()
        .post("/manifest", manifest("bob"))
        .with_status(400);

    set(&node, ADMINS, &admins("ann")).ok();
    set(&node, ADMIN_GROUP, "staff").ok();
    set(&node, ADMINS, &admins("bob")).with_status(400);
    set(&node, ADMIN_GROUP, "Stuff").with_status(400);
    assert_eq!(stored(&node, ADMIN_GROUP), "Staff");

    // What is stored can be written back without asking anybody.
    directory.entries().condition = Condition::Down;
    set(&node, ADMINS, &admins("ann")).ok();
    set(&node, ADMIN_GROUP, "Staff").ok();
    set(&node, ADMINS, &admins("bob")).with_status(503);
}
