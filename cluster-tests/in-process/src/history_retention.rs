//! The archive's retention also applies to the discussion history of a room.

use std::time::Duration;

use serde_json::json;

use crate::harness::{Checked, Clock, Element, Json, TestNode, body, jid, localpart};

const DAY: Duration = Duration::from_secs(86_400);

#[test]
fn no_reader_of_the_history_gets_an_expired_message() {
    let clock = Clock::exclusive();
    for is_purge_blocked in [false, true] {
        println!("case: an undelivered message blocks the purge: {is_purge_blocked}");
        let node = TestNode::start();
        node.set_retention("conversation.maxAge", "30");
        let (ann, absent) = (node.online(), node.account());
        if is_purge_blocked {
            ann.message(&jid(&absent), &body("waiting")).settle();
        }

        let room = node.create_room(&ann.jid);
        ann.join(&room, "Ann");
        ann.say(&room, "old", &body("outdated"));
        clock.advance(20 * DAY);
        ann.say(&room, "new", &body("current"));
        clock.advance(12 * DAY);
        node.run_worker("archive-retention");

        let name = localpart(&room);
        let history = node
            .openfire()
            .get(&format!("/chatrooms/{name}/chathistory"))
            .ok();
        assert_eq!(history["message"].each("body"), json!(["current"]));

        let on_joining = node.online().join(&room, "Bob");
        assert_eq!(
            Vec::from_iter(on_joining.iter().map(Element::body)),
            [Some("current")]
        );

        for path in ["/export".to_owned(), format!("/users/{}/export", ann.name)] {
            let export = node.api().accept("*/*").get(&path).text();
            assert!(
                export.contains("current") && !export.contains("outdated"),
                "{path}"
            );
        }
    }
}
