//! What a write of a room through Openfire's API does with omitted fields, and how it reads names.
//!
//! Before format 8 the proposing node applies these rules, so most tests run in both formats.

use serde_json::{Value, json};

use crate::harness::{Api, Checked, Json, TestNode, eventually, jid};

const BOARD: &str = "/chatrooms/board";
const NOT_ALLOWED: (u16, &str) = (409, "NotAllowedException");
const NO_GROUP: (u16, &str) = (404, "GroupNotFoundException");
const INVALID: (u16, &str) = (400, "IllegalArgumentException");

fn company(config: &str) -> TestNode {
    let node = TestNode::configured(config);
    for name in ["ann", "bob", "eve", "emil.berg", "sales"] {
        node.create_user(name);
    }
    for name in ["Interns", "Owners", "sales"] {
        node.openfire().post("/groups", json!({"name": name})).ok();
    }
    node
}

fn in_both_formats(test: impl Fn(&TestNode, &Api)) {
    for config in ["", "[cluster]\nformat = 7"] {
        let node = company(config);
        test(&node, &node.openfire());
    }
}

fn board(fields: Value) -> Value {
    json!({"roomName": "board"}).with(fields)
}

fn safeguards() -> Value {
    json!({
        "password": "sesame", "maxUsers": 9, "persistent": true, "logEnabled": true, "loginRestrictedToNickname": true,
        "membersOnly": true, "moderated": true, "broadcastPresenceRoles": ["moderator"], "allowPM": "none",
        "owners": [jid("ann")], "ownerGroups": ["Owners"], "members": [jid("bob")],
        "outcasts": [jid("eve")], "outcastGroups": ["Interns"],
    })
}

#[track_caller]
fn assert_board_has(api: &Api, fields: &Value) {
    let room = api.get(BOARD).ok();
    for (name, value) in fields.as_object().unwrap() {
        assert_eq!(&room[name], value, "{name}");
    }
}

#[test]
fn an_omission_never_weakens_a_room() {
    in_both_formats(|_, api| {
        let nulls = safeguards().as_object().unwrap().clone();
        let nulls = Value::from_iter(nulls.into_iter().map(|(name, _)| (name, Value::Null)));
        let xml = "<chatRoom xmlns:i='http://www.w3.org/2001/XMLSchema-instance'><roomName>board</roomName>\
            <password i:nil='true'/><outcasts i:nil='true'/></chatRoom>";
        let bulk = json!({"chatRooms": [{"roomName": "board"}]});

        let writes: [&dyn Fn() -> _; 5] = [
            &|| api.put(BOARD, board(json!({}))),
            &|| api.put(BOARD, board(nulls.clone())),
            &|| api.send("PUT", BOARD, Some(("application/xml", xml.as_bytes()))),
            &|| api.post("/chatrooms", board(json!({}))),
            &|| api.post("/chatrooms/bulk", bulk.clone()),
        ];
        for write in writes {
            let whole = safeguards().with(json!({"publicRoom": true, "description": "old"}));
            let response = api.put(BOARD, board(whole));
            assert_eq!((response.status, response.header("warning")), (200, None));

            let response = write();
            response.ok();
            assert_board_has(api, &safeguards());
            assert_board_has(api, &json!({"publicRoom": false, "description": null}));

            let warning = response.header("warning").unwrap();
            for name in safeguards().as_object().unwrap().keys() {
                assert!(warning.contains(name.as_str()), "{name}: {warning}");
            }
        }
    });
}

#[test]
fn a_put_changes_what_it_names() {
    in_both_formats(|_, api| {
        api.put(BOARD, board(safeguards())).ok();

        // Any list removes the omitted members, and a name in it leaves the bans.
        api.put(BOARD, board(json!({"admins": ["eve"]}))).ok();
        assert_board_has(
            api,
            &json!({
                "owners": [jid("ann")], "admins": [jid("eve")], "members": [], "outcasts": [], "outcastGroups": ["Interns"],
            }),
        );

        let cleared = json!({
            "password": "", "maxUsers": 0, "logEnabled": false, "membersOnly": false, "broadcastPresenceRoles": [],
            "ownerGroups": [], "outcastGroups": [],
        });
        api.put(BOARD, board(cleared.clone())).ok();
        assert_board_has(api, &cleared);
    });
}

#[test]
fn a_creation_does_not_open_an_existing_room() {
    in_both_formats(|_, api| {
        for _ in 0..2 {
            api.post("/chatrooms", board(safeguards())).with_status(201);
        }

        for fields in [
            json!({"membersOnly": false}),
            json!({"password": ""}),
            json!({"persistent": false}),
            json!({"outcasts": []}),
            json!({"outcastGroups": []}),
            json!({"members": ["eve"]}),
        ] {
            api.post("/chatrooms", board(fields.clone()))
                .fails(NOT_ALLOWED);

            let bulk = json!({"chatRooms": [board(fields), {"roomName": "tea"}]});
            let results = api.post("/chatrooms/bulk", bulk).ok();
            assert_eq!(results["failure"].each("roomName"), json!(["board"]));
            assert_eq!(results["success"].each("roomName"), json!(["tea"]));
        }
        assert_board_has(api, &safeguards());
    });
}

#[test]
fn the_line_of_a_job_sees_what_the_earlier_ones_have_done() {
    let node = company("");
    let api = node.openfire();
    let room = safeguards().with(json!({"outcasts": ["new.hire"], "outcastGroups": ["New"]}));
    let lines = [
        json!({"method": "POST", "path": "users", "body": {"username": "new.hire", "password": "correct-horse"}}),
        json!({"method": "POST", "path": "groups", "body": {"name": "New"}}),
        json!({"method": "POST", "path": "chatrooms", "body": board(room.clone())}),
        json!({"method": "PUT", "path": "chatrooms/board", "body": board(json!({"description": "done"}))}),
    ];

    let lines = lines.map(|line| line.to_string()).join("\n");
    let body = Some(("application/x-ndjson", lines.as_bytes()));
    node.api().send("POST", "/jobs", body).ok();
    eventually("the last line has run", || {
        api.get(BOARD).value()["description"] == "done"
    });
    assert_board_has(&api, &room.with(json!({"outcasts": [jid("new.hire")]})));
}

#[test]
fn a_new_name_is_an_existing_account_or_group() {
    in_both_formats(|node, api| {
        let typed = json!({
            "persistent": true, "members": ["sales"], "outcasts": ["emil.berg", "spam.example"], "outcastGroups": [" interns"],
        });
        api.put(BOARD, board(typed)).ok();
        assert_board_has(
            api,
            &json!({
                "members": [jid("sales")], "memberGroups": [],
                "outcasts": [jid("emil.berg"), "spam.example"], "outcastGroups": ["Interns"],
            }),
        );

        api.post("/chatrooms/board/admins/group/OWNERS", Value::Null)
            .ok();
        let patch = json!({"groupAffiliations": {"Sales": "member", "interns": null}});
        node.api().patch("/rooms/board", patch).ok();
        assert_board_has(
            api,
            &json!({"adminGroups": ["Owners"], "memberGroups": ["sales"], "outcastGroups": []}),
        );

        // None of these would do what its writer meant.
        api.put(BOARD, board(json!({"ownerGroups": ["Onwers"]})))
            .fails(NO_GROUP);
        api.put(BOARD, board(json!({"outcasts": ["Interns"]})))
            .fails(INVALID);
        api.post("/chatrooms/board/outcasts/interns", Value::Null)
            .fails(INVALID);
        let ban = json!({"affiliations": {"Interns": "outcast"}});
        node.api().patch("/rooms/board", ban).fails(INVALID);
        let twice = json!({"members": ["eve"], "outcasts": [jid("eve")]});
        api.put(BOARD, board(twice)).fails(NOT_ALLOWED);
    });
}

#[test]
fn a_stored_domain_stays_one_when_an_account_gets_its_name() {
    in_both_formats(|node, api| {
        let domains = json!({"members": ["partner.example", "intranet"]});
        let typed = json!({"persistent": true, "members": ["partner.example", "intranet."]});
        api.put(BOARD, board(typed)).ok();
        node.create_user("partner.example");

        api.put(BOARD, api.get(BOARD).ok()).ok();
        assert_board_has(api, &domains);
        api.put("/chatrooms/board/members", domains.clone()).ok();
        api.post("/chatrooms/board/members", domains.clone()).ok();
        assert_board_has(api, &domains);

        api.delete("/chatrooms/board/members/partner.example").ok();
        assert_board_has(api, &json!({"members": ["intranet"]}));
    });
}

#[test]
fn the_default_owner_is_an_administrator() {
    in_both_formats(|node, api| {
        // A bare name does not conflict with the default owner.
        api.post("/chatrooms", board(json!({"members": ["admin"]})))
            .ok();
        assert_board_has(api, &json!({"owners": [jid("admin")], "members": []}));

        api.put("/users/admin", json!({"username": "operator"}))
            .ok();
        node.create_user("admin");
        api.post("/chatrooms", json!({"roomName": "tea"})).ok();
        let manifest = json!({"rooms": {"coffee": {}}});
        node.api().post("/manifest", manifest).ok();
        for room in ["tea", "coffee"] {
            let owners = api.get(&format!("/chatrooms/{room}/owners")).ok();
            assert_eq!(owners["owners"], json!([jid("operator")]));
        }
    });
}

#[test]
fn a_manifest_with_a_group_in_another_case_converges() {
    let node = company("");
    let manifest = json!({"rooms": {"board": {"groupAffiliations": {"interns": "outcast"}}}});
    let apply = || {
        let api = node.api().query("prune", true);
        api.post("/manifest", manifest.clone()).ok();
        node.openfire().get(BOARD).ok()
    };

    let first = apply();
    assert_eq!(first["outcastGroups"], json!(["Interns"]));
    assert_eq!(apply(), first);
}

#[test]
fn a_contact_without_a_domain_is_the_account_of_that_name() {
    let node = company("");
    let api = node.openfire();
    let contacts = || api.get("/users/ann/roster").ok()["rosterItem"].each("jid");

    for name in ["emil.berg", "partner.example"] {
        api.post("/users/ann/roster", json!({"jid": name})).ok();
    }
    assert_eq!(contacts(), json!([jid("emil.berg"), "partner.example"]));

    node.create_user("partner.example");
    api.delete("/users/ann/roster/partner.example").ok();
    assert_eq!(contacts(), json!([jid("emil.berg")]));
    api.delete("/users/ann/roster/emil.berg").ok();
}
