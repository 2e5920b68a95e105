//! Tests of registration, reserved nicknames and affiliation notices.

use super::*;

fn nick(text: &str) -> Resource {
    Resource::parse(text).unwrap()
}

fn register(who: &str, wanted: Option<&str>) -> Command {
    Command::Register(Registration {
        address: address(),
        user: bare(who),
        nick: wanted.map(nick),
        question: "<message id='may-he'/>".into(),
    })
}

fn open_room(change: impl FnOnce(&mut Settings)) -> Lobby {
    let mut tea = definition(&[(Owner, "ann"), (Admin, "dan"), (Outcast, "eve")]);
    tea.settings.registration_enabled = true;
    tea.settings.can_change_nickname = true;
    change(&mut tea.settings);
    with(tea)
}

#[test]
fn a_registered_nickname_is_kept_for_its_user() {
    let mut lobby = open_room(|_| ());
    lobby.execute(enter("fay", "Fay")).unwrap();
    let taken = |name: &str| Err(Refusal::NicknameTaken(name.into()));
    let in_use = lobby.execute(register("bob", Some("Fay")));
    assert_eq!(in_use, taken("Fay"));
    lobby.execute(register("bob", Some("Bobby"))).unwrap();
    assert_eq!(lobby.list(Member), ["bob"]);
    assert_eq!(lobby.execute(enter("cid", "Bobby")), taken("Bobby"));
    assert_eq!(lobby.execute(enter("fay", "Bobby")), taken("Bobby"));
    assert_eq!(
        lobby.execute(register("cid", Some("Bobby"))),
        taken("Bobby")
    );
    lobby.execute(enter("bob", "Other")).unwrap();
    lobby.execute(enter("bob", "Bobby")).unwrap();
    lobby.execute(register("bob", None)).unwrap();
    assert_eq!(lobby.list(Member), [""; 0]);
    lobby.execute(leave("bob")).unwrap();
    lobby.execute(enter("cid", "Bobby")).unwrap();
}

#[test]
fn an_admin_who_registers_stays_one() {
    let mut lobby = open_room(|_| ());
    lobby.execute(register("dan", Some("Danny"))).unwrap();
    lobby.execute(register("dan", None)).unwrap();
    assert_eq!(lobby.list(Admin), ["dan"]);
    assert_eq!(lobby.tea().affiliations.nicks().count(), 0);
}

#[test]
fn a_room_can_refuse_registrations() {
    let mut lobby = open_room(|_| ());
    let refused = lobby.execute(register("eve", Some("Eve")));
    assert_eq!(refused, Err(Refusal::NotAllowed));
    let mut lobby = open_room(|settings| settings.registration_enabled = false);
    let refused = lobby.execute(register("bob", Some("Bob")));
    assert_eq!(refused, Err(Refusal::NotAllowed));
}

#[test]
fn the_admins_of_a_room_for_members_are_asked() {
    let mut lobby = open_room(|settings| settings.members_only = true);
    let output = lobby.execute(register("bob", Some("Bob"))).unwrap();
    let asked = output.effects.iter().filter_map(|effect| match effect {
        Effect::MessageOffered(message) => Some((message.to.to_string(), &*message.stanza)),
        _ => None,
    });
    let question = "<message id='may-he'/>";
    let asked: Vec<_> = asked.collect();
    assert_eq!(
        asked,
        [
            ("ann@example.org".into(), question),
            ("dan@example.org".into(), question)
        ]
    );
    assert_eq!(lobby.list(Member), [""; 0]);
    let approve = moderate("dan", NewRank::Affiliation(bare("bob"), Some(Member)));
    assert_eq!(invited(lobby.execute(approve).unwrap()).len(), 1);
    let reserve = moderate("dan", NewRank::Nickname(bare("bob"), Some(nick("Bob"))));
    lobby.execute(reserve).unwrap();
    assert_eq!(lobby.tea().affiliations.holder("Bob"), Some(&bare("bob")));
    // Members can change their nickname without approval.
    lobby.execute(register("bob", Some("Robert"))).unwrap();
    assert_eq!(lobby.tea().affiliations.holder("Bob"), None);
}

#[test]
fn a_room_can_insist_on_reserved_nicknames() {
    let mut lobby = open_room(|settings| settings.login_restricted_to_nickname = true);
    lobby.execute(register("bob", Some("Bob"))).unwrap();
    let entered = events(lobby.execute(enter("bob", "Other")).unwrap());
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
    let changed = lobby.execute(enter("bob", "Other"));
    assert_eq!(changed, Err(Refusal::NicknameFixed));
    lobby.execute(enter("fay", "Anything")).unwrap();
}

#[test]
fn occupants_hear_of_new_affiliations_outside() {
    let mut lobby = open_room(|_| ());
    let changed = |output| {
        let outside = |event| match event {
            RoomEvent::AffiliationChanged(who, what) => Some((who, what)),
            _ => None,
        };
        let all = events(output).into_iter().filter_map(outside);
        all.collect::<Vec<_>>()
    };
    let unheard = lobby.execute(grant(Member, &["fay"], false)).unwrap();
    assert_eq!(changed(unheard), [], "the room has no occupants");
    lobby.execute(enter("bob", "Bob")).unwrap();
    let heard = lobby.execute(grant(Member, &["bob", "cid", "fay"], false));
    assert_eq!(changed(heard.unwrap()), [(bare("cid"), Some(Member))]);
    let heard = lobby.execute(revoke(Member, named("cid"))).unwrap();
    assert_eq!(changed(heard), [(bare("cid"), None)]);
    let renamed = lobby.on_effect(Effect::UserRenamed {
        from: local("fay"),
        to: local("flo"),
    });
    let expected = [(bare("fay"), None), (bare("flo"), Some(Member))];
    assert_eq!(changed(renamed), expected);
}

#[test]
fn whoever_is_invited_to_a_room_for_members_becomes_one() {
    let mut lobby = open_room(|settings| settings.members_only = true);
    lobby.execute(enter("ann", "Ann")).unwrap();
    let invite = |names: &[&str], by: Option<&str>| Command::Invite {
        address: address(),
        names: names.iter().map(|who| named(who)).collect(),
        reason: None,
        by: by.map(|by| (session(by), serial(by))),
    };
    lobby.execute(invite(&["bob"], None)).unwrap();
    assert_eq!(lobby.list(Member), [""; 0], "the API only invites");
    lobby.execute(invite(&["bob", "eve"], Some("ann"))).unwrap();
    assert_eq!(
        (lobby.list(Member), lobby.list(Outcast)),
        (vec!["bob".into()], vec!["eve".into()])
    );
    lobby.execute(enter("bob", "Bob")).unwrap();
}

#[test]
fn who_blocks_the_inviter_hears_nothing() {
    let mut lobby = open_room(|_| {});
    lobby.execute(enter("ann", "Ann")).unwrap();
    lobby.world.apply(create("bob")).outcome.unwrap();
    let block = blocks::Command::Block {
        username: local("bob"),
        jids: vec![bare("ann").into()],
    };
    lobby.world.apply(block).outcome.unwrap();
    let invite = Command::Invite {
        address: address(),
        names: vec![named("bob"), named("cid")],
        reason: Some("Tea?".into()),
        by: Some((session("ann"), serial("ann"))),
    };
    let told: Vec<_> = invited(lobby.execute(invite).unwrap())
        .into_iter()
        .map(|(to, _)| to)
        .collect();
    assert_eq!(told, ["cid@example.org"]);
}

#[test]
fn who_joins_or_leaves_a_group_changes_inside_too() {
    let mut tea = definition(&[(Owner, "ann"), (Member, "Crew")]);
    tea.settings.members_only = true;
    let mut lobby = with(tea);
    lobby.execute(enter("cid", "Cid")).unwrap();
    lobby.execute(enter("dan", "Dan")).unwrap();
    let applied = lobby.world.apply(groups::Command::Leave {
        jid: bare("cid"),
        groups: vec!["Crew".into()],
    });
    let left = applied.events.iter().filter_map(|event| match event {
        Event::Room {
            event: RoomEvent::Left(who, why),
            ..
        } => Some((&*who.nick, *why)),
        _ => None,
    });
    let left: Vec<_> = left.collect();
    assert_eq!(left, [("Cid", LeaveReason::NoLongerMember)]);
    lobby.check_indexes();
}
