//! Random changes.

use proptest::prelude::*;

use super::Change;
use crate::testing::arbitrary;
use crate::{Command, Part, communication_rules, groups, properties, rooms, shared_bookmarks};

#[inline]
pub fn command() -> BoxedStrategy<Command> {
    let part = prop_oneof![
        3 => groups::arbitrary::command().prop_map(Command::Groups),
        3 => rooms::arbitrary::command().prop_map(Command::Rooms),
        1 => shared_bookmarks::arbitrary::command().prop_map(Command::SharedBookmarks),
        1 => communication_rules::arbitrary::command().prop_map(Command::CommunicationRules),
        2 => properties::arbitrary::command().prop_map(Command::Properties),
        1 => arbitrary::admins().prop_map(Command::Properties),
    ];
    let request = (part, any::<bool>()).prop_map(|(command, is_audited)| Part {
        command,
        audit: is_audited.then(|| arbitrary::audit_entry("a part".into())),
        precondition: None,
    });

    (prop::collection::vec(request, 0..4), any::<bool>())
        .prop_map(|(requests, allows_lockout)| {
            Command::from(Change {
                requests,
                allows_lockout,
            })
        })
        .boxed()
}
