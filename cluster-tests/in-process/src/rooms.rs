//! Joining a room (XEP-0045 §7.2).

use serde_json::json;

use crate::harness::user::MUC;
use crate::harness::{TestNode, jid, presence};

/// slixmpp recognises the refusal by that element, and otherwise waits until its timeout.
#[test]
fn a_refused_join_echoes_the_muc_element_without_the_password() {
    let node = TestNode::start();
    let user = node.online();
    let room = node.create_room_with(&jid("admin"), json!({"password": "right"}));
    user.send(&format!(
        "<presence to='{room}/ann'><x xmlns='{MUC}'><password>wrong</password></x></presence>"
    ));
    let refusal = user.expect(presence().of_type("error"));
    assert_eq!(refusal.error(), Some("not-authorized"));
    assert!(!refusal.child_in(MUC, "x").has("password"));
}
