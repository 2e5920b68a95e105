use hearth_state::rooms::{RoomOrigin, SETTINGS, Setting, Switch};
use serde_json::json;

use super::Desk;
use crate::harness::user::MUC;
use crate::harness::{Checked, DOMAIN, Json, TestNode, User, localpart};

fn switches() -> impl Iterator<Item = (&'static Setting, &'static Switch)> {
    SETTINGS
        .iter()
        .filter_map(|setting| Some((setting, setting.switch()?)))
}

/// The names of the switches that are on, according to Openfire's API.
fn on_in(node: &TestNode, room: &str) -> Vec<&'static str> {
    let entity = node
        .openfire()
        .get(&format!("/chatrooms/{}", localpart(room)))
        .ok();
    switches()
        .map(|(setting, _)| setting.name)
        .filter(|name| entity[name] == true)
        .collect()
}

fn configure(owner: &User, room: &str, on: &str) {
    let fields = switches().map(|(setting, switch)| {
        let [off, value] = switch
            .choice
            .map_or(["0", "1"], |choice| [choice.off, choice.on]);
        let value = if setting.name == on { value } else { off };
        format!(
            "<field var='{}'><value>{value}</value></field>",
            setting.form_field
        )
    });
    let form = format!(
        "<x xmlns='jabber:x:data' type='submit'>{}</x>",
        String::from_iter(fields)
    );
    owner.change(room, &format!("<query xmlns='{MUC}#owner'>{form}</query>"));
}

#[test]
fn each_switch_is_set_through_each_interface() {
    let node = TestNode::start();
    let owner = node.online();
    let mut desk = Desk::new(&node);

    for (setting, _) in switches() {
        let name = setting.name;
        let all_off = || {
            node.create_room_with(&owner.name, json!({"persistent": false, "logEnabled": false, "canOccupantsChangeSubject": false}))
        };
        let rooms = [(); 4].map(|()| all_off());

        let entity = json!({"roomName": localpart(&rooms[0])}).with(json!({name: true}));
        node.openfire()
            .put(&format!("/chatrooms/{}", localpart(&rooms[0])), entity)
            .ok();
        node.api()
            .patch(
                &format!("/rooms/{}", localpart(&rooms[1])),
                json!({name: true}),
            )
            .ok();
        configure(&owner, &rooms[2], name);

        desk.open(&format!("room?name={}&tab=settings", rooms[3]))
            .says(setting.label);
        desk.submit(
            "settings",
            &[("maxUsers", "0"), ("allowPM", "anyone"), (name, "on")],
        );
        desk.open(&format!("room?name={}&tab=history", rooms[3]))
            .says(&format!("{}: 'no' → 'yes'", setting.audit_name));

        for room in &rooms {
            assert_eq!(on_in(&node, room), [name], "{room}");
        }
    }
}

#[test]
fn new_rooms_have_the_defaults_that_the_manual_shows() {
    let node = TestNode::start();
    let room = |name: &str| format!("{name}@conference.{DOMAIN}");

    let creator = node.online();
    creator.join(&room("client"), "creator");
    Desk::new(&node)
        .open("new-room")
        .submit("create", &[("name", "console"), ("owner", "admin")]);
    node.api()
        .post("/manifest", json!({"rooms": {"document": {}}}))
        .ok();

    let of_client = [
        "publicRoom",
        "registrationEnabled",
        "canAnyoneDiscoverJID",
        "canChangeNickname",
        "logEnabled",
    ];
    assert_eq!(on_in(&node, &room("client")), of_client);
    for name in ["console", "document"] {
        assert_eq!(
            on_in(&node, &room(name)),
            [&["persistent"], &of_client[..]].concat()
        );
    }

    let manual = std::fs::read_to_string(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../docs/guides/rooms.md"
    ))
    .unwrap();
    for (setting, switch) in switches() {
        let origins = [RoomOrigin::Client, RoomOrigin::Administrator];
        let cells = origins.map(|origin| {
            if switch.on_for.contains(&origin) {
                "on"
            } else {
                "off"
            }
        });
        let row = format!("| `{}` | {} |", setting.name, cells.join(" | "));
        assert!(manual.contains(&row), "docs/guides/rooms.md lacks {row}");
    }
}
