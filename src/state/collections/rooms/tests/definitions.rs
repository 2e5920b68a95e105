//! Tests of room definitions, grants and invitations.

use super::*;

#[test]
fn a_definition_creates_a_room_and_then_replaces_it() {
    let mut fixture = with(definition(&[
        (Owner, "ann"),
        (Member, "Crew"),
        (Member, "bob"),
    ]));
    assert_eq!(fixture.list(Owner), ["ann"]);
    assert_eq!(fixture.list(Member), ["#Crew", "bob"]);
    let created = fixture.tea().created;
    assert_eq!(fixture.tea().modified, created);

    let mut again = definition(&[(Owner, "bob"), (Outcast, "eve")]);
    again.settings.natural_name = Some("Tea Room".into());
    fixture.execute(define(again)).unwrap();
    assert_eq!(fixture.list(Owner), ["bob"]);
    assert_eq!(fixture.list(Member), [""; 0]);
    assert_eq!(fixture.list(Outcast), ["eve"]);
    assert_eq!(fixture.tea().created, created);
    assert!(fixture.tea().modified > created);
    assert_eq!(fixture.rooms().len(), 1);
}

#[test]
fn a_definition_can_set_the_dates() {
    let fixture = with(Definition {
        created: Some(Timestamp(5)),
        modified: Some(Timestamp(6)),
        ..definition(&[(Owner, "bob")])
    });
    let tea = fixture.tea();
    assert_eq!((tea.created, tea.modified), (Timestamp(5), Timestamp(6)));
}

#[test]
fn a_bad_definition_is_refused() {
    let mut fixture = Fixture::new();
    let twice = [
        (Owner, "ann"),
        (Admin, "bob"),
        (Member, "ann"),
        (Outcast, "bob"),
    ];
    let both = vec!["ann@example.org".to_owned(), "bob@example.org".to_owned()];
    let mut unknown = definition(&[(Owner, "ann")]);
    unknown.affiliations[0].name = nobody();
    let forbidden = Definition {
        permitted: false,
        ..definition(&[(Owner, "ann")])
    };
    let mut elsewhere = definition(&[(Owner, "ann")]);
    elsewhere.address.service = Domain::parse("chat.example.org").unwrap();
    for (definition, refusal) in [
        (definition(&twice), Refusal::AffiliatesTwice(both)),
        (unknown, Refusal::NotAnEntity("a b".into())),
        (forbidden, Refusal::RoomForbidden("tea".into())),
        (definition(&[]), Refusal::LastOwner),
        (definition(&[(Member, "ann")]), Refusal::LastOwner),
        (
            elsewhere,
            Refusal::ServiceNotFound("chat.example.org".into()),
        ),
    ] {
        assert_eq!(fixture.execute(define(definition)).unwrap_err(), refusal);
    }
    assert_eq!(fixture.rooms().len(), 0);
}

#[test]
fn a_missing_service_is_created_with_the_room() {
    let mut fixture = Fixture::new();
    let mut room = Definition {
        service: Some("Chat".into()),
        ..definition(&[(Owner, "ann")])
    };
    assert_eq!(fixture.execute(define(room.clone())).unwrap().effects, []);
    room.address.service = Domain::parse("chat.example.org").unwrap();
    let needed = Effect::ServiceNeeded {
        service: room.address.service.clone(),
        name: "Chat".into(),
    };
    assert_eq!(fixture.execute(define(room)).unwrap().effects, [needed]);
}

#[test]
fn a_retired_name_cannot_be_used_again() {
    let mut fixture = with(definition(&[(Owner, "ann")]));
    fixture.execute(destroy(address(), true)).unwrap();
    let again = fixture.execute(define(definition(&[(Owner, "ann")])));
    assert_eq!(again.unwrap_err(), Refusal::RoomForbidden("tea".into()));
}

#[test]
fn a_bulk_definition_applies_the_valid_entries() {
    let mut fixture = Fixture::new();
    let each = Command::DefineEach(vec![
        definition(&[(Owner, "ann")]),
        definition(&[(Owner, "ann"), (Admin, "ann")]),
        definition(&[(Owner, "bob")]),
    ]);
    let twice = Refusal::AffiliatesTwice(vec!["ann@example.org".into()]);
    let reply = fixture.execute(each).unwrap().reply;
    assert_eq!(reply, Some(Reply::Each(vec![None, Some(twice), None])));
    assert_eq!(fixture.list(Owner), ["bob"]);
}

#[test]
fn a_grant_adds_to_a_list_or_replaces_it() {
    let mut fixture = with(definition(&[(Owner, "ann"), (Admin, "bob")]));
    fixture
        .execute(grant(Member, &["Crew", "bob", "eve"], false))
        .unwrap();
    assert_eq!(fixture.list(Admin), [""; 0]);
    assert_eq!(fixture.list(Member), ["#Crew", "bob", "eve"]);
    fixture
        .execute(grant(Member, &["eve", "fay"], true))
        .unwrap();
    assert_eq!(fixture.list(Member), ["eve", "fay"]);
    fixture.execute(grant(Member, &[], true)).unwrap();
    assert_eq!(fixture.list(Member), [""; 0]);
}

#[test]
fn a_grant_invites_those_who_are_new_but_no_outcasts() {
    let mut fixture = with(definition(&[(Owner, "ann"), (Member, "bob")]));
    let to = |username: &str| {
        let reason = "You are member of room tea";
        (format!("{username}@example.org"), reason.to_owned())
    };
    let granted = fixture.execute(grant(Member, &["Crew", "bob", "eve"], false));
    assert_eq!(invited(granted.unwrap()), ["cid", "dan", "eve"].map(to));
    let banned = fixture.execute(grant(Outcast, &["eve"], false));
    assert_eq!(invited(banned.unwrap()), []);
}

#[test]
fn the_last_owner_cannot_be_removed() {
    let mut fixture = with(definition(&[(Owner, "ann")]));
    for command in [
        grant(Admin, &["ann"], false),
        grant(Owner, &[], true),
        revoke(Owner, named("ann")),
    ] {
        assert_eq!(fixture.execute(command).unwrap_err(), Refusal::LastOwner);
    }
    fixture.execute(grant(Owner, &["Crew"], true)).unwrap();
    let last = fixture.execute(revoke(Owner, named("Crew")));
    assert_eq!(last.unwrap_err(), Refusal::LastOwner);
    let former = fixture.execute(revoke(Owner, named("ann")));
    assert_eq!(former.unwrap_err(), Refusal::NotAffiliated("owner".into()));
}

#[test]
fn a_room_whose_only_owner_is_deleted_gets_another_one() {
    let mut fixture = with(definition(&[(Owner, "bob"), (Member, "ann")]));
    let deleted = fixture.on_effect(Effect::UserDeleted(local("bob")));
    let rooms = vec![address()];
    assert!(
        matches!(&deleted.effects[..], [Effect::RoomsOrphaned(all), Effect::AccessEnded(..)] if *all == rooms)
    );
    let owner = bare("ann");
    fixture.on_effect(Effect::RoomsInherited { rooms, owner });
    assert_eq!(
        (fixture.list(Owner), fixture.list(Member)),
        (vec!["ann".into()], vec![])
    );
    fixture.execute(grant(Owner, &["eve"], false)).unwrap();
    let deleted = fixture.on_effect(Effect::UserDeleted(local("eve")));
    assert!(matches!(deleted.effects[..], [Effect::AccessEnded(..)]));
}

#[test]
fn a_refusal_names_first_the_entity_then_the_service_then_the_room() {
    let mut fixture = Fixture::new();
    let nowhere = Address {
        service: Domain::parse("chat.example.org").unwrap(),
        ..address()
    };
    let grant = |address: &Address, name| {
        Command::Grant(Grant {
            address: address.clone(),
            affiliation: Member,
            names: vec![name],
            replace: false,
            invite: false,
        })
    };
    let invite = Command::Invite {
        address: nowhere.clone(),
        names: vec![nobody()],
        reason: None,
        by: None,
    };
    let missing = UserOrGroup::Group("Nobody".into());
    for (command, refusal) in [
        (
            grant(&nowhere, nobody()),
            Refusal::NotAnEntity("a b".into()),
        ),
        (
            grant(&nowhere, missing),
            Refusal::GroupNotFound("Nobody".into()),
        ),
        (invite, Refusal::NotAnEntity("a b".into())),
        (
            grant(&nowhere, named("ann")),
            Refusal::ServiceNotFound("chat.example.org".into()),
        ),
        (
            destroy(nowhere.clone(), false),
            Refusal::ServiceNotFound("chat.example.org".into()),
        ),
        (
            grant(&address(), named("ann")),
            Refusal::RoomNotFound("tea".into()),
        ),
    ] {
        assert_eq!(fixture.execute(command).unwrap_err(), refusal);
    }
}

#[test]
fn a_definition_invites_all_who_are_new_but_the_creator() {
    let to = |(username, what): (&str, &str)| {
        let reason = format!("You are {what} of room tea");
        (format!("{username}@example.org"), reason)
    };
    let inviting = |lists: &[(Affiliation, &str)]| {
        define(Definition {
            invite: true,
            ..definition(lists)
        })
    };
    let mut fixture = Fixture::new();
    let first = [
        (Owner, "ann"),
        (Owner, "bob"),
        (Admin, "cid"),
        (Member, "dan"),
        (Outcast, "eve"),
    ];
    let created = fixture.execute(inviting(&first)).unwrap();
    assert_eq!(
        invited(created),
        [("cid", "admin"), ("bob", "owner"), ("dan", "member")].map(to)
    );
    let second = [
        (Owner, "ann"),
        (Owner, "bob"),
        (Admin, "dan"),
        (Member, "eve"),
    ];
    let replaced = fixture.execute(inviting(&second)).unwrap();
    assert_eq!(
        invited(replaced),
        [("dan", "admin"), ("eve", "member")].map(to)
    );
}

#[test]
fn an_invitation_is_also_a_message_to_users_of_this_server() {
    let mut tea = definition(&[(Owner, "ann")]);
    tea.settings.password = Some(Password::new("kettle"));
    let mut fixture = with(tea);
    let away = UserOrGroup::Jid(Jid::parse("zoe@other.example/desk").unwrap());
    let invite = Command::Invite {
        address: address(),
        names: vec![
            named("Crew"),
            named("dan"),
            away,
            UserOrGroup::Jid(session("ann")),
        ],
        reason: Some("Tea is <served>".into()),
        by: None,
    };
    let output = fixture.execute(invite).unwrap();
    let message = |effect: &Effect| match effect {
        Effect::MessageOffered(message) => Some((message.to.to_string(), message.stanza.clone())),
        _ => None,
    };
    let (to, stanzas): (Vec<_>, Vec<_>) = output.effects.iter().filter_map(message).unzip();
    let expected = [
        "ann@example.org/phone",
        "cid@example.org",
        "dan@example.org",
    ];
    assert_eq!(to, expected);
    let end = "<reason>Tea is &lt;served&gt;</reason></invite><password>kettle</password>";
    assert!(stanzas[0].contains(end), "{}", stanzas[0]);
    let all: Vec<_> = invited(output).into_iter().map(|(to, _)| to).collect();
    let expected = [
        "ann@example.org/phone",
        "cid@example.org",
        "dan@example.org",
    ];
    assert_eq!(all, expected);
}
