//! Random commands.

use proptest::prelude::*;

use super::*;

/// Uses a few keys, some of which are children of others.
#[inline]
pub fn command() -> BoxedStrategy<Command> {
    let key = || {
        prop_oneof![
            Just("a"),
            Just("a.b"),
            Just("a.b.c"),
            Just("ab"),
            Just("secret"),
            Just(WELCOME)
        ]
        .prop_map(String::from)
    };
    let value = || proptest::option::of("[xy]");
    let edit = (key(), value(), value()).prop_map(|(key, old, new)| Edit { key, old, new });
    prop_oneof![
        (key(), "[xyz]{0,3}").prop_map(|(key, value)| Command::Set { key, value }),
        any::<bool>().prop_map(|is_on| Command::Set {
            key: ARCHIVE_CHATS.into(),
            value: is_on.to_string()
        }),
        Just(Command::Set {
            key: WELCOME_ENABLED.into(),
            value: "true".into()
        }),
        (key(), "[xyz]{0,3}", any::<bool>()).prop_map(|(key, value, registered)| {
            Command::Update {
                key,
                value,
                registered,
            }
        }),
        (key(), any::<bool>()).prop_map(|(key, lenient)| Command::Delete {
            key,
            lenient,
            refill: vec![("secret".into(), "new".into())]
        }),
        proptest::collection::vec((key(), "[xyz]{0,3}"), 0..3).prop_map(Command::Seed),
        proptest::collection::vec(edit, 0..3).prop_map(Command::Edit),
        proptest::collection::vec((key(), value()), 0..3).prop_map(Command::Patch),
        (crate::sessions::arbitrary::jid(), any::<bool>()).prop_map(|(jid, is_admin)| {
            let jid = jid.bare;
            Command::SetAdminRole(AdminRoleChange { jid, is_admin })
        }),
    ]
    .boxed()
}
