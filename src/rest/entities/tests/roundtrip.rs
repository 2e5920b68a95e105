//! Property tests: every entity round-trips, and no input makes a parser panic.

use std::borrow::Cow;
use std::fmt::Debug;

use proptest::collection::vec;
use proptest::option::of;
use proptest::prelude::*;

use crate::entities::*;

/// Text that XML can hold.
fn text() -> impl Strategy<Value = String> {
    "[a-z\\t\\n\\r &<>\"'\u{7f}é中\u{1F600}\u{FFFD}]{0,8}"
}

/// Text that XML can hold in an attribute: a tab would be read as a space.
fn attribute() -> impl Strategy<Value = String> {
    "[a-z\\n\\r &<>\"'\u{7f}é中\u{1F600}]{0,8}"
}

fn texts() -> impl Strategy<Value = Option<Vec<String>>> {
    of(vec(text(), 0..3))
}

prop_compose! {
    fn property()(key in of(attribute()), value in of(attribute())) -> Property<'static> {
        Property { key: key.map(Cow::Owned), value: value.map(Cow::Owned) }
    }
}

prop_compose! {
    fn user()(
        username in of(text()),
        name in of(text()),
        email in of(text()),
        password in of(text()),
        properties in of(vec(property(), 0..3)),
    ) -> User<'static> {
        User {
            username: username.map(Cow::Owned),
            name: name.map(Cow::Owned),
            email: email.map(Cow::Owned),
            password: password.map(Secret::from),
            properties: properties.map(UserProperties::Parsed),
        }
    }
}

prop_compose! {
    fn group()(
        name in of(text()),
        description in of(text()),
        admins in texts(),
        members in texts(),
        shared in of(any::<bool>()),
    ) -> Group {
        Group { name, description, admins, members, shared }
    }
}

prop_compose! {
    fn roster_item()(
        jid in of(text()),
        nickname in of(text()),
        subscription_type in any::<i32>(),
        groups in texts(),
    ) -> RosterItem {
        RosterItem { jid, nickname, subscription_type, groups }
    }
}

prop_compose! {
    fn room()(
        (room_name, subject, allow_pm) in (of(text()), of(text()), of(text())),
        password in of(text()),
        millis in of(0..253_402_300_800_000_i64),
        max_users in any::<Option<i32>>(),
        flags in any::<[Option<bool>; 3]>(),
        lists in (texts(), texts(), texts()),
    ) -> ChatRoom<'static> {
        let texts = |texts: Option<Vec<String>>| Some(texts?.into_iter().map(Into::into).collect());
        ChatRoom {
            room_name: room_name.map(Into::into),
            subject: subject.map(Into::into),
            allow_pm: allow_pm.map(Into::into),
            password: password.map(Secret::from),
            creation_date: millis.map(Date),
            max_users,
            persistent: flags[0],
            members_only: flags[1],
            moderated: flags[2],
            owners: texts(lists.0),
            broadcast_presence_roles: texts(lists.1),
            outcast_groups: texts(lists.2),
            ..ChatRoom::default()
        }
    }
}

/// Writes, reads and compares, in both formats.
fn assert_round_trip<E: Entity + Readable + PartialEq + Debug>(
    entity: &E,
) -> Result<(), TestCaseError> {
    let limits = Limits::default();
    for format in [Format::Xml, Format::Json] {
        let bytes = encode(entity, format);
        let found = E::decode(&bytes, format, &limits);
        prop_assert_eq!(found.as_ref().map(Option::as_ref), Ok(Some(entity)));
    }
    Ok(())
}

fn read_everything(bytes: &[u8]) {
    let limits = Limits::default();
    for format in [Format::Xml, Format::Json] {
        let _ = NewUsers::decode(bytes, format, &limits);
        let _ = Group::decode(bytes, format, &limits);
        let _ = RosterItem::decode(bytes, format, &limits);
        let _ = ChatRooms::decode(bytes, format, &limits);
        let _ = ChatRoom::decode(bytes, format, &limits);
        let _ = AffiliationList::Owners.decode(bytes, format, &limits);
    }
    let _ = vcard::read(bytes, &limits);
}

proptest! {
    #[test]
    fn users_round_trip(user in user()) {
        assert_round_trip(&user)?;
    }

    #[test]
    fn lists_round_trip(users in vec(user(), 1..4), names in vec(text(), 1..4)) {
        assert_round_trip(&Users { users: Some(users) })?;
        assert_round_trip(&UserGroups { groupnames: Some(names.clone()) })?;
        assert_round_trip(&Owners { owners: Some(names) })?;
    }

    #[test]
    fn groups_round_trip(group in group()) {
        assert_round_trip(&group)?;
    }

    #[test]
    fn roster_items_round_trip(item in roster_item()) {
        assert_round_trip(&item)?;
    }

    #[test]
    fn rooms_round_trip(room in room()) {
        assert_round_trip(&room)?;
        assert_round_trip(&ChatRooms { chat_rooms: Some(vec![room]) })?;
    }

    #[test]
    fn small_entities_round_trip(property in property(), body in of(text()), jids in texts(), hidden: bool) {
        assert_round_trip(&property)?;
        assert_round_trip(&Message { body: body.clone() })?;
        assert_round_trip(&Invitation { reason: body.clone() })?;
        assert_round_trip(&Invitations { reason: body.clone(), jids_to_invite: jids })?;
        assert_round_trip(&ChatService { service_name: body, description: None, hidden })?;
    }

    #[test]
    fn arbitrary_bytes_cause_no_panic(bytes in vec(any::<u8>(), 0..200)) {
        read_everything(&bytes);
    }

    #[test]
    fn arbitrary_markup_causes_no_panic(markup in "(<|>|/|user|users|=|\"|'|&|;|#x?|[0-9]| |!|\\[|\\]|CDATA|--|\\?|xml|é){0,40}") {
        read_everything(markup.as_bytes());
        read_everything(format!("<user>{markup}</user>").as_bytes());
    }

    #[test]
    fn arbitrary_json_causes_no_panic(json in "(\\{|\\}|\\[|\\]|:|,|\"|\\\\|u[0-9a-fD]{4}|users?|null|true|-|[0-9]|e|\\.| |é){0,40}") {
        read_everything(json.as_bytes());
        read_everything(format!("{{\"user\":{json}}}").as_bytes());
    }
}
