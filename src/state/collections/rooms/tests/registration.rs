//! Tests of registration, reserved nicknames and affiliation notices.

use super::*;

fn nick(text: &str) -> Resource {
    Resource::parse(text).unwrap()
}

fn register(username: &str, wanted: Option<&str>) -> Command {
    Command::Register(Registration {
        address: address(),
        user: bare(username),
        nick: wanted.map(nick),
        approval_request: "<message id='may-he'/>".into(),
    })
}

fn open_room(change: impl FnOnce(&mut Settings)) -> Fixture {
    let mut tea = definition(&[(Owner, "ann"), (Admin, "dan"), (Outcast, "eve")]);
    tea.settings.registration_enabled = true;
    tea.settings.can_change_nickname = true;
    change(&mut tea.settings);
    with(tea)
}

#[test]
fn a_registered_nickname_is_reserved_for_its_user() {
    let mut fixture = open_room(|_| ());
    fixture.execute(enter("fay", "Fay")).unwrap();
    let taken = |name: &str| Err(Refusal::NicknameTaken(name.into()));
    let in_use = fixture.execute(register("bob", Some("Fay")));
    assert_eq!(in_use, taken("Fay"));
    fixture.execute(register("bob", Some("Bobby"))).unwrap();
    assert_eq!(fixture.list(Member), ["bob"]);
    assert_eq!(fixture.execute(enter("cid", "Bobby")), taken("Bobby"));
    assert_eq!(fixture.execute(enter("fay", "Bobby")), taken("Bobby"));
    assert_eq!(
        fixture.execute(register("cid", Some("Bobby"))),
        taken("Bobby")
    );
    fixture.execute(enter("bob", "Other")).unwrap();
    fixture.execute(enter("bob", "Bobby")).unwrap();
    fixture.execute(register("bob", None)).unwrap();
    assert_eq!(fixture.list(Member), [""; 0]);
    fixture.execute(leave("bob")).unwrap();
    fixture.execute(enter("cid", "Bobby")).unwrap();
}

#[test]
fn an_admin_who_registers_stays_one() {
    let mut fixture = open_room(|_| ());
    fixture.execute(register("dan", Some("Danny"))).unwrap();
    fixture.execute(register("dan", None)).unwrap();
    assert_eq!(fixture.list(Admin), ["dan"]);
    assert_eq!(fixture.tea().affiliations.nicks().count(), 0);
}

#[test]
fn a_room_can_refuse_registrations() {
    let mut fixture = open_room(|_| ());
    let refused = fixture.execute(register("eve", Some("Eve")));
    assert_eq!(refused, Err(Refusal::NotAllowed));
    let mut fixture = open_room(|settings| settings.registration_enabled = false);
    let refused = fixture.execute(register("bob", Some("Bob")));
    assert_eq!(refused, Err(Refusal::NotAllowed));
}

#[test]
fn registration_with_a_members_only_room_needs_admin_approval() {
    let mut fixture = open_room(|settings| settings.members_only = true);
    let output = fixture.execute(register("bob", Some("Bob"))).unwrap();
    let notified = output.effects.iter().filter_map(|effect| match effect {
        Effect::MessageOffered(message) => Some((message.to.to_string(), &*message.stanza)),
        _ => None,
    });
    let approval_request = "<message id='may-he'/>";
    let notified: Vec<_> = notified.collect();
    assert_eq!(
        notified,
        [
            ("ann@example.org".into(), approval_request),
            ("dan@example.org".into(), approval_request)
        ]
    );
    assert_eq!(fixture.list(Member), [""; 0]);
    let approve = moderate(
        "dan",
        ModerationAction::Affiliation(bare("bob"), Some(Member)),
    );
    assert_eq!(invited(fixture.execute(approve).unwrap()).len(), 1);
    let reserve = moderate(
        "dan",
        ModerationAction::Nickname(bare("bob"), Some(nick("Bob"))),
    );
    fixture.execute(reserve).unwrap();
    assert_eq!(fixture.tea().affiliations.holder("Bob"), Some(&bare("bob")));
    // Members can change their nickname without approval.
    fixture.execute(register("bob", Some("Robert"))).unwrap();
    assert_eq!(fixture.tea().affiliations.holder("Bob"), None);
}

#[test]
fn a_room_can_enforce_reserved_nicknames() {
    let mut fixture = open_room(|settings| settings.login_restricted_to_nickname = true);
    fixture.execute(register("bob", Some("Bob"))).unwrap();
    let entered = events(fixture.execute(enter("bob", "Other")).unwrap());
    let [
        RoomEvent::Entered {
            occupant,
            is_renamed: true,
            ..
        },
    ] = &*entered
    else {
        panic!("{entered:?}")
    };
    assert_eq!(occupant.nick, "Bob");
    let changed = fixture.execute(enter("bob", "Other"));
    assert_eq!(changed, Err(Refusal::NicknameFixed));
    fixture.execute(enter("fay", "Anything")).unwrap();
}

#[test]
fn occupants_are_notified_of_affiliation_changes_of_non_occupants() {
    let mut fixture = open_room(|_| ());
    let changed = |output| {
        let outside = |event| match event {
            RoomEvent::AffiliationChanged(user) => Some(user),
            _ => None,
        };
        let all = events(output).into_iter().filter_map(outside);
        all.collect::<Vec<_>>()
    };
    let unheard = fixture.execute(grant(Member, &["fay"], false)).unwrap();
    assert_eq!(changed(unheard), [""; 0], "the room has no occupants");
    fixture.execute(enter("bob", "Bob")).unwrap();
    let heard = fixture.execute(grant(Member, &["bob", "cid", "fay"], false));
    assert_eq!(changed(heard.unwrap()), [bare("cid")]);
    let heard = fixture.execute(revoke(Member, named("cid"))).unwrap();
    assert_eq!(changed(heard), [bare("cid")]);
    let renamed = fixture.on_effect(Effect::UserRenamed {
        from: local("fay"),
        to: local("flo"),
    });
    let expected = [bare("fay"), bare("flo")];
    assert_eq!(changed(renamed), expected);
}

#[test]
fn an_occupants_invitation_to_a_members_only_room_grants_membership() {
    let mut fixture = open_room(|settings| settings.members_only = true);
    fixture.execute(enter("ann", "Ann")).unwrap();
    let invite = |names: &[&str], by: Option<&str>| Command::Invite {
        address: address(),
        names: names.iter().map(|username| named(username)).collect(),
        reason: None,
        by: by.map(|by| (session(by), serial(by))),
    };
    fixture.execute(invite(&["bob"], None)).unwrap();
    assert_eq!(fixture.list(Member), [""; 0], "the API only invites");
    fixture
        .execute(invite(&["bob", "eve"], Some("ann")))
        .unwrap();
    assert_eq!(
        (fixture.list(Member), fixture.list(Outcast)),
        (vec!["bob".into()], vec!["eve".into()])
    );
    fixture.execute(enter("bob", "Bob")).unwrap();
}

#[test]
fn a_user_who_blocks_the_inviter_gets_no_invitation() {
    let mut fixture = open_room(|_| {});
    fixture.execute(enter("ann", "Ann")).unwrap();
    fixture.world.apply(create("bob")).outcome.unwrap();
    let block = blocks::Command::Block {
        username: local("bob"),
        jids: vec![bare("ann").into()],
    };
    fixture.world.apply(block).outcome.unwrap();
    let invite = Command::Invite {
        address: address(),
        names: vec![named("bob"), named("cid")],
        reason: Some("Tea?".into()),
        by: Some((session("ann"), serial("ann"))),
    };
    let invitees: Vec<_> = invited(fixture.execute(invite).unwrap())
        .into_iter()
        .map(|(to, _)| to)
        .collect();
    assert_eq!(invitees, ["cid@example.org"]);
}

#[test]
fn group_membership_changes_apply_to_occupants() {
    let mut tea = definition(&[(Owner, "ann"), (Member, "Crew")]);
    tea.settings.members_only = true;
    let mut fixture = with(tea);
    fixture.execute(enter("cid", "Cid")).unwrap();
    fixture.execute(enter("dan", "Dan")).unwrap();
    let applied = fixture.world.apply(groups::Command::Leave {
        jid: bare("cid"),
        groups: vec!["Crew".into()],
    });
    let left = applied.events.iter().filter_map(|event| match event {
        Event::Room {
            event: RoomEvent::Left(occupant, reason),
            ..
        } => Some((&*occupant.nick, *reason)),
        _ => None,
    });
    let left: Vec<_> = left.collect();
    assert_eq!(left, [("Cid", LeaveReason::NoLongerMember)]);
    fixture.check_indexes();
}
