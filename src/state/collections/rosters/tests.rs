#![allow(clippy::unwrap_used, clippy::type_complexity)]

use proptest::prelude::*;

use super::*;
use crate::testing::{World, name};
use crate::{Event, groups, users};

fn jid(text: &str) -> BareJid {
    BareJid::parse(text).unwrap()
}

/// `ann` stands for `ann@example.org`.
fn user(text: &str) -> BareJid {
    match text.contains('@') {
        true => jid(text),
        false => jid(&format!("{text}@example.org")),
    }
}

fn world() -> World {
    World::with_users(&["ann", "bob", "cyd"])
}

fn share(world: &mut World, group: &str, members: &[&str]) {
    let definition = groups::Definition {
        shared: true,
        members: Some(members.iter().map(|name| user(name)).collect()),
        ..groups::Definition::default()
    };
    let create = groups::Command::Create {
        name: group.into(),
        definition,
    };
    world.apply(create).outcome.unwrap();
}

fn entry(nickname: Option<&str>, groups: &[&str], subscription: Subscription) -> Contact {
    Contact {
        nickname: nickname.map(Box::from),
        groups: groups.iter().map(|group| Box::from(*group)).collect(),
        subscription,
        ..Contact::default()
    }
}

fn apply(world: &mut World, command: Command) -> Result<Vec<Event>, Refusal> {
    let applied = world.apply(command);
    applied.outcome.map(|_| applied.events)
}

fn add(
    world: &mut World,
    owner: &str,
    contact: &str,
    entry: Contact,
) -> Result<Vec<Event>, Refusal> {
    let (owner, contact) = (user(owner), user(contact));
    let add = Command::Add {
        owner,
        contact,
        entry,
    };
    apply(world, add)
}

fn remove(world: &mut World, owner: &str, contact: &str) -> Result<Vec<Event>, Refusal> {
    let (owner, contact) = (user(owner), user(contact));
    apply(world, Command::Remove { owner, contact })
}

/// Changes Bob in Ann's roster.
fn update(
    world: &mut World,
    nickname: Option<&str>,
    groups: Option<&[&str]>,
    replace: bool,
) -> Result<Vec<Event>, Refusal> {
    let groups = groups.map(|groups| groups.iter().map(|group| Box::from(*group)).collect());
    let update = Command::Update {
        owner: user("ann"),
        contact: user("bob"),
        nickname: nickname.map(Box::from),
        groups,
        subscription: Subscription::None,
        replace,
    };
    apply(world, update)
}

/// Ann has Bob in her roster as Tobi, in the group Crew, with the subscription `both`.
fn ann_knows_bob() -> World {
    let mut world = world();
    let tobi = entry(Some("Tobi"), &["Crew"], Subscription::Both);
    add(&mut world, "ann", "bob", tobi).unwrap();
    world
}

fn contact(world: &World, owner: &str, contact: &str) -> Option<Contact> {
    let found = world.state.rosters.contact(owner, &user(contact));
    found.map(|entry| Contact::clone(entry))
}

fn owners(rosters: &Rosters, contact: &str) -> Vec<String> {
    let owners = rosters.index.owners_with(&user(contact), usize::MAX);
    owners.iter().map(ToString::to_string).collect()
}

#[test]
fn only_users_have_contacts() {
    let refused = add(&mut world(), "eve", "bob", Contact::default());
    assert_eq!(refused, Err(Refusal::UserNotFound("eve".into())));
}

#[test]
fn a_contact_is_added_once() {
    let mut world = ann_knows_bob();
    let refused = add(&mut world, "ann", "bob", Contact::default());
    assert_eq!(refused, Err(Refusal::ContactExists(user("bob"))));
}

#[test]
fn a_contact_of_a_shared_group_is_not_added_again() {
    let mut world = world();
    share(&mut world, "Crew", &["ann", "cyd"]);
    let refused = add(&mut world, "ann", "cyd", Contact::default());
    assert_eq!(refused, Err(Refusal::ContactExists(user("cyd"))));
}

#[test]
fn a_group_of_a_contact_cannot_have_the_name_of_a_shared_group() {
    let mut world = world();
    share(&mut world, "Crew", &[]);
    let in_crew = entry(None, &["Crew"], Subscription::None);
    let refused = add(&mut world, "ann", "cyd", in_crew);
    assert_eq!(refused, Err(Refusal::SharedGroup("Crew".into())));
}

#[test]
fn an_empty_nickname_becomes_the_contacts_name_if_the_user_is_subscribed() {
    use Subscription::{Both, From, To};
    let cases = [
        ("bob", Some(""), Both, Some("Bob Holt")),
        ("bob", Some(""), From, Some("")),
        ("bob", None, Both, None),
        ("cyd", Some(""), To, Some("cyd")),
        ("bob@elsewhere.org", Some(""), To, Some("bob@elsewhere.org")),
    ];
    for (peer, nickname, subscription, expected) in cases {
        let mut world = world();
        let named = users::Command::Update {
            username: name("bob"),
            changes: users::Changes {
                name: Some(Some("Bob Holt".into())),
                ..users::Changes::default()
            },
        };
        world.apply(named).outcome.unwrap();
        add(&mut world, "ann", peer, entry(nickname, &[], subscription)).unwrap();
        let stored = contact(&world, "ann", peer).unwrap();
        assert_eq!(
            stored.nickname.as_deref(),
            expected,
            "{peer} {subscription:?}"
        );
    }
}

#[test]
fn an_update_leaves_or_replaces_what_is_not_given() {
    let mut world = ann_knows_bob();
    share(&mut world, "Team", &[]);
    let bob = |world: &World| contact(world, "ann", "bob").unwrap();
    update(&mut world, None, None, false).unwrap();
    assert_eq!(
        bob(&world),
        entry(Some("Tobi"), &["Crew"], Subscription::None)
    );
    update(&mut world, None, Some(&["Pals", "Team"]), false).unwrap();
    assert_eq!(
        bob(&world),
        entry(Some("Tobi"), &["Pals"], Subscription::None)
    );
    update(&mut world, None, None, true).unwrap();
    assert_eq!(bob(&world), Contact::default());
}

#[test]
fn a_contact_of_a_shared_group_can_be_changed_but_not_leave_it() {
    let mut world = world();
    let unknown = update(&mut world, None, None, false);
    assert_eq!(unknown, Err(Refusal::ContactNotFound(user("bob"))));
    share(&mut world, "Team", &["ann", "bob"]);
    let leaves = Err(Refusal::SharedGroup("Team".into()));
    assert_eq!(update(&mut world, None, Some(&["Pals"]), false), leaves);
    assert_eq!(update(&mut world, None, None, true), leaves);
    assert_eq!(remove(&mut world, "ann", "bob"), leaves);
    update(&mut world, Some("B"), Some(&["Pals", "Team"]), false).unwrap();
    let stored = entry(Some("B"), &["Pals"], Subscription::None);
    assert_eq!(contact(&world, "ann", "bob"), Some(stored));
}

#[test]
fn a_contact_is_removed_once() {
    let mut world = ann_knows_bob();
    remove(&mut world, "ann", "bob").unwrap();
    let refused = remove(&mut world, "ann", "bob");
    assert_eq!(refused, Err(Refusal::ContactNotFound(user("bob"))));
    assert_eq!(owners(&world.state.rosters, "bob"), [""; 0]);
}

#[test]
fn removing_a_contact_ends_the_subscriptions_on_both_sides() {
    use Subscription::{Both, From, None, To};
    for (had, theirs, left) in [
        (Both, Both, None),
        (To, Both, To),
        (From, Both, From),
        (None, Both, Both),
        (Both, None, None),
    ] {
        let mut world = world();
        add(&mut world, "ann", "bob", entry(Option::None, &[], had)).unwrap();
        add(&mut world, "bob", "ann", entry(Some("A"), &[], theirs)).unwrap();
        let events = remove(&mut world, "ann", "bob").unwrap();
        let stored = contact(&world, "bob", "ann");
        assert_eq!(
            stored,
            Some(entry(Some("A"), &[], left)),
            "{had:?} {theirs:?}"
        );
        let own = Event::RosterChanged {
            owner: name("ann"),
            contact: user("bob"),
            previous: had,
        };
        assert_eq!(events.last(), Some(&own));
        let is_notified = |event: &&Event| matches!(event, Event::RosterChanged { owner, .. } if **owner == *"bob");
        assert_eq!(
            events.iter().any(|event| is_notified(&event)),
            left != theirs
        );
    }
}

#[test]
fn a_full_roster_refuses_new_contacts() {
    let mut world = world();
    for n in 0..CONTACTS_MAX {
        let contact = user(&format!("u{n}"));
        world
            .state
            .rosters
            .put(&name("ann"), &contact, Contact::default());
    }
    let full = Err(Refusal::RosterFull(name("ann")));
    assert_eq!(add(&mut world, "ann", "bob", Contact::default()), full);
    share(&mut world, "Team", &["ann", "bob"]);
    assert_eq!(update(&mut world, None, Some(&["Team"]), false), full);
}

#[test]
fn a_renamed_user_is_renamed_in_every_roster() {
    let mut world = ann_knows_bob();
    for contact in ["bob", "cyd"] {
        add(&mut world, "bob", contact, Contact::default()).unwrap();
    }
    world.rename("bob", "rob");
    let tobi = entry(Some("Tobi"), &["Crew"], Subscription::Both);
    assert_eq!(contact(&world, "ann", "rob"), Some(tobi));
    let rosters = &world.state.rosters;
    let own: Vec<_> = rosters.of("rob").map(|(jid, _)| jid.to_string()).collect();
    assert_eq!(own, ["cyd@example.org", "rob@example.org"]);
    assert_eq!(rosters.of("bob").count(), 0);
    assert_eq!(owners(rosters, "bob"), [""; 0]);
}

#[test]
fn a_deleted_user_is_removed_from_every_roster() {
    let mut world = ann_knows_bob();
    let seen = entry(None, &[], Subscription::To);
    add(&mut world, "bob", "cyd@elsewhere.org", seen).unwrap();
    let events = world.apply(users::Command::Delete(name("bob"))).events;
    assert_eq!(world.state.rosters.records().count(), 0);
    let changed = Event::RosterChanged {
        owner: name("ann"),
        contact: user("bob"),
        previous: Subscription::Both,
    };
    assert!(events.contains(&changed));
}

fn send(world: &mut World, from: &str, to: &str, stanza: SubscriptionStanza) -> Vec<Event> {
    let send = Command::Send {
        owner: user(from),
        contact: user(to),
        stanza,
        children: Some("<nick/>".into()),
    };
    apply(world, send).unwrap()
}

fn subscription(world: &World, owner: &str, peer: &str) -> Option<Subscription> {
    contact(world, owner, peer).map(|entry| entry.subscription)
}

/// Describes the delivered stanzas and the roster changes, in order.
fn describe_events(events: &[Event]) -> Vec<String> {
    let describe = |event: &Event| match event {
        Event::Subscription { to, stanza, .. } => format!("{stanza:?} to {to}"),
        Event::RosterChanged { owner, .. } => format!("list of {owner}"),
        other => format!("{other:?}"),
    };
    events.iter().map(describe).collect()
}

#[test]
fn a_subscription_handshake_updates_both_rosters() {
    use SubscriptionStanza::{Subscribe, Subscribed, Unsubscribe};
    let mut world = world();
    let events = send(&mut world, "ann", "bob", Subscribe);
    assert_eq!(
        describe_events(&events),
        ["Subscribe to bob", "list of ann"]
    );
    assert!(contact(&world, "ann", "bob").unwrap().pending_out);
    assert_eq!(
        contact(&world, "bob", "ann"),
        None,
        "a request is no contact"
    );
    assert_eq!(world.state.rosters.requests("bob").count(), 1);
    let again = send(&mut world, "ann", "bob", Subscribe);
    assert_eq!(describe_events(&again), [""; 0]);

    let events = send(&mut world, "bob", "ann", Subscribed);
    let expected = ["Subscribed to ann", "list of ann", "list of bob"];
    assert_eq!(describe_events(&events), expected);
    assert_eq!(subscription(&world, "ann", "bob"), Some(Subscription::To));
    assert_eq!(subscription(&world, "bob", "ann"), Some(Subscription::From));
    assert_eq!(world.state.rosters.requests("bob").count(), 0);

    send(&mut world, "ann", "bob", Unsubscribe);
    assert_eq!(subscription(&world, "ann", "bob"), Some(Subscription::None));
    assert_eq!(subscription(&world, "bob", "ann"), Some(Subscription::None));
}

#[test]
fn a_pre_approval_approves_the_request_automatically() {
    use SubscriptionStanza::{Subscribe, Subscribed};
    let mut world = world();
    let events = send(&mut world, "bob", "ann", Subscribed);
    assert_eq!(describe_events(&events), ["list of bob"]);
    let events = send(&mut world, "ann", "bob", Subscribe);
    let expected = [
        "list of bob",
        "list of ann",
        "Subscribed to ann",
        "list of ann",
    ];
    assert_eq!(describe_events(&events), expected);
    assert_eq!(subscription(&world, "ann", "bob"), Some(Subscription::To));
    assert!(!contact(&world, "bob", "ann").unwrap().pre_approved);
}

#[test]
fn removing_a_contact_withdraws_the_pending_request() {
    let mut world = world();
    send(&mut world, "ann", "bob", SubscriptionStanza::Subscribe);
    let events = remove(&mut world, "ann", "bob").unwrap();
    assert_eq!(
        describe_events(&events),
        ["Unsubscribe to bob", "list of ann"]
    );
    assert_eq!(world.state.rosters.records().count(), 0);
}

#[test]
fn a_user_who_is_seen_through_a_group_can_request_the_reverse_subscription() {
    use SubscriptionStanza::{Subscribe, Subscribed};
    let mut world = world();
    // Everybody sees Ann, who does not see Bob.
    let definition = groups::Definition {
        shared: true,
        members: Some(vec![user("ann")]),
        sharing: Some(groups::Sharing {
            display_name: Some("Head".into()),
            with_everybody: true,
            ..groups::Sharing::default()
        }),
        ..groups::Definition::default()
    };
    let name = "Board".into();
    let create = groups::Command::Create { name, definition };
    world.apply(create).outcome.unwrap();
    assert_eq!(
        describe_events(&send(&mut world, "bob", "ann", Subscribe)),
        [""; 0]
    );
    send(&mut world, "ann", "bob", Subscribe);
    assert_eq!(world.state.rosters.requests("bob").count(), 1);
    send(&mut world, "bob", "ann", Subscribed);
    assert_eq!(subscription(&world, "ann", "bob"), Some(Subscription::To));
    assert_eq!(subscription(&world, "bob", "ann"), Some(Subscription::From));

    // The group's display name is reserved, but its own name is not.
    let refused = Err(Refusal::SharedGroup("Head".into()));
    assert_eq!(remove(&mut world, "bob", "ann"), refused);
    let in_head = entry(None, &["Head"], Subscription::None);
    assert_eq!(add(&mut world, "bob", "cyd", in_head), refused);
    let in_board = entry(None, &["Board"], Subscription::None);
    assert!(add(&mut world, "bob", "cyd", in_board).is_ok());
}

#[test]
fn a_blocked_users_subscription_request_is_dropped() {
    let mut world = world();
    let block = crate::blocks::Command::Block {
        username: name("bob"),
        jids: vec![user("ann").into()],
    };
    world.apply(block).outcome.unwrap();
    let events = send(&mut world, "ann", "bob", SubscriptionStanza::Subscribe);
    assert_eq!(describe_events(&events), ["list of ann"]);
    assert_eq!(world.state.rosters.requests("bob").count(), 0);
}

#[test]
fn pending_requests_are_limited() {
    let mut world = world();
    for n in 0..REQUESTS_MAX {
        let requester = user(&format!("u{n}"));
        let rosters = &mut world.state.rosters;
        rosters.set_request(&name("bob"), &requester, Some("".into()));
    }
    let subscribe = Command::Send {
        owner: user("ann"),
        contact: user("bob"),
        stanza: SubscriptionStanza::Subscribe,
        children: None,
    };
    assert!(matches!(
        apply(&mut world, subscribe),
        Err(Refusal::TooMany(_))
    ));
}

#[test]
fn a_client_cannot_set_a_subscription() {
    let mut world = ann_knows_bob();
    share(&mut world, "Team", &[]);
    let set = Command::Set {
        owner: user("ann"),
        contact: user("bob"),
        nickname: Some("B".into()),
        groups: vec!["Pals".into(), "Team".into()],
    };
    apply(&mut world, set).unwrap();
    let stored = entry(Some("B"), &["Pals"], Subscription::Both);
    assert_eq!(contact(&world, "ann", "bob"), Some(stored));
}

proptest! {
    /// Rosters that are only changed by subscription stanzas always mirror each other.
    #[test]
    fn both_sides_agree(stanzas in proptest::collection::vec((any::<bool>(), arbitrary::stanza()), 0..30)) {
        let mut world = world();
        for (is_ann, stanza) in stanzas {
            let (from, to) = if is_ann { ("ann", "bob") } else { ("bob", "ann") };
            send(&mut world, from, to, stanza);
            for (one, other) in [("ann", "bob"), ("bob", "ann")] {
                let entry = contact(&world, one, other).unwrap_or_default();
                let theirs = contact(&world, other, one).unwrap_or_default();
                let has_request = world.state.rosters.request(other, &user(one)).is_some();
                prop_assert_eq!(entry.subscription.has_to(), theirs.subscription.has_from());
                prop_assert_eq!(entry.pending_out, has_request);
                prop_assert!(!(entry.pending_out && entry.subscription.has_to()));
                prop_assert!(!(entry.pre_approved && entry.subscription.has_from()));
            }
        }
    }

    #[test]
    fn the_index_matches_the_rosters(commands in proptest::collection::vec(arbitrary::command(), 0..40)) {
        let mut world = world();
        for command in commands {
            world.apply(command);
        }
        world.rename("ann", "dan");
        let rosters = &world.state.rosters;
        let mut restored = Rosters::default();
        for record in rosters.records() {
            restored.restore(&record).unwrap();
        }
        for peer in ["ann", "bob", "cyd", "dan", "ann@elsewhere.org"] {
            let has = |owner: &&str| {
                let is_contact = rosters.contact(owner, &user(peer)).is_some();
                is_contact || rosters.request(owner, &user(peer)).is_some()
            };
            let scanned: Vec<_> = ["bob", "cyd", "dan"].into_iter().filter(has).collect();
            prop_assert_eq!(owners(rosters, peer), &*scanned);
            prop_assert_eq!(owners(&restored, peer), scanned);
        }
        prop_assert!(rosters.records().eq(restored.records()));
    }
}

#[test]
fn an_imported_roster_replaces_only_its_owners_roster() {
    let mut world = world();
    let list = |contact: &str, subscription| ImportedRoster {
        owner: name("ann"),
        contacts: vec![(user(contact), entry(None, &["Work"], subscription))],
        requests: vec![(user("cyd"), "".into())],
    };
    let lists = vec![list("bob", Subscription::Both)];
    apply(&mut world, Command::Replace(lists)).unwrap();
    let of = |world: &World, owner: &str| {
        let rosters = &world.state.rosters;
        let contacts = rosters.of(owner).map(|(jid, _)| jid.to_string());
        contacts.collect::<Vec<_>>()
    };
    assert_eq!(of(&world, "ann"), ["bob@example.org"]);
    assert!(of(&world, "bob").is_empty());
    let lists = vec![list("cyd", Subscription::To)];
    apply(&mut world, Command::Replace(lists)).unwrap();
    assert_eq!(of(&world, "ann"), ["cyd@example.org"]);
}

#[test]
fn a_namesake_in_another_domain_has_no_roster() {
    let mut world = world();
    add(&mut world, "ann", "bob", Contact::default()).unwrap();
    let refused = add(&mut world, "ann@elsewhere.org", "cyd", Contact::default());
    assert_eq!(
        refused,
        Err(Refusal::UserNotFound("ann@elsewhere.org".into()))
    );
    let count = |owner| {
        world
            .state
            .rosters
            .of_jid(&crate::testing::domain(), &user(owner))
            .count()
    };
    assert_eq!((count("ann"), count("ann@elsewhere.org")), (1, 0));
}
