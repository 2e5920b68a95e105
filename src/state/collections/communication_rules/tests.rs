#![allow(clippy::unwrap_used)]

use proptest::prelude::*;

use super::*;
use crate::testing::{World, domain, name};
use crate::{groups, users};

fn jid(text: &str) -> BareJid {
    hearth_base::userref::user_reference(text, &domain()).unwrap()
}

fn rule(from: Party, to: Party) -> Arc<Rule> {
    Arc::new(Rule {
        action: Action::Deny,
        from,
        to,
        is_enabled: true,
        description: String::new(),
    })
}

fn pupils() -> Party {
    Party::Group("Pupils".into())
}

fn enrol(world: &mut World, user: &str) {
    let groups = vec!["Pupils".into()];
    world
        .apply(groups::Command::Join {
            jid: jid(user),
            groups,
        })
        .outcome
        .unwrap();
}

/// `ann` and `bob` are pupils. The rules have the ids 1, 2 and so on.
fn school(rules: Vec<Arc<Rule>>) -> World {
    let mut world = World::with_users(&["ann", "bob", "tom"]);
    enrol(&mut world, "ann");
    enrol(&mut world, "bob");
    world.apply(Command::Replace(rules)).outcome.unwrap();
    world
}

fn matching(world: &World, from: &str, to: &str) -> Option<u64> {
    let (state, to) = (&world.state, jid(to));
    let target = match to.domain() {
        "conference.example.org" => Target::Room(&to),
        _ => Target::Peer(&to),
    };
    let found = state
        .communication_rules
        .first_match(&state.groups, &domain(), &jid(from), target);
    found.map(|(id, _)| *id)
}

#[test]
fn the_first_enabled_rule_that_matches_decides() {
    let mut world = school(vec![
        rule(pupils(), Party::User(jid("tom"))),
        rule(pupils(), Party::Anyone),
    ]);
    let pairs = [
        ("ann", "tom"),
        ("ann", "bob"),
        ("tom", "ann"),
        ("ann", "ann"),
    ];
    assert_eq!(
        pairs.map(|(from, to)| matching(&world, from, to)),
        [Some(1), Some(2), None, None]
    );
    for (index, is_enabled, expected) in [(Some(0), None, 2), (None, Some(false), 1)] {
        let changes = Changes {
            index,
            is_enabled,
            ..Changes::default()
        };
        world.apply(Command::Update((2, changes.into())));
        assert_eq!(matching(&world, "ann", "tom"), Some(expected));
    }
}

#[test]
fn a_domain_covers_its_subdomains_and_a_local_room_must_be_named() {
    let to = |name| rule(Party::Anyone, Party::Domain(Domain::parse(name).unwrap()));
    let room = Party::User(jid("staff@conference.example.org"));
    let world = school(vec![
        to("other.net"),
        to("org"),
        to("example.org"),
        rule(pupils(), Party::Anyone),
        rule(pupils(), room),
    ]);
    for (to, expected) in [
        ("a@rooms.other.net", Some(1)),
        ("a@another.net", Some(4)),
        ("a@other.org", Some(2)),
        ("bob", Some(3)),
        ("a@irc.example.org", Some(4)),
        ("class@conference.example.org", None),
        ("staff@conference.example.org", Some(5)),
    ] {
        assert_eq!(matching(&world, "ann", to), expected, "{to}");
    }
}

#[test]
fn rules_follow_accounts_and_groups_and_not_their_names() {
    let mut world = school(vec![
        rule(Party::User(jid("tom")), Party::Anyone),
        rule(pupils(), Party::Anyone),
    ]);
    world.rename("tom", "tim");
    assert_eq!(
        ["tom", "tim"].map(|from| matching(&world, from, "bob")),
        [None, Some(1)]
    );
    world.apply(users::Command::Delete(name("tim")));
    world.apply(groups::Command::Delete("Pupils".into()));
    world
        .apply(crate::testing::arbitrary::create("cyd"))
        .outcome
        .unwrap();
    enrol(&mut world, "cyd");
    // The rule stays with the last members, and the new group inherits nothing.
    assert_eq!(matching(&world, "ann", "bob"), Some(2));
    assert_eq!(matching(&world, "cyd", "bob"), None);
    let left = rule(Party::MissingGroup("Pupils".into()), Party::Anyone);
    assert_eq!(world.state.communication_rules.list(), [(2, left)]);
}

#[test]
fn a_refused_or_repeated_list_changes_nothing() {
    let one = rule(pupils(), pupils());
    let mut world = school(vec![one.clone()]);
    for (rules, is_accepted) in [
        (vec![rule(pupils(), Party::User(jid("nobody")))], false),
        (vec![rule(Party::Group("pupils".into()), pupils())], false),
        (vec![one.clone(); MAX_RULES + 1], false),
        (vec![one.clone()], true),
    ] {
        assert_eq!(
            world.apply(Command::Replace(rules)).outcome.is_ok(),
            is_accepted
        );
        assert_eq!(world.state.communication_rules.list(), [(1, one.clone())]);
    }
}

const ADDRESSES: [&str; 9] = [
    "ann@example.org",
    "bob@example.org",
    "tom@example.org",
    "example.org",
    "a@irc.example.org",
    "staff@conference.example.org",
    "a@other.org",
    "a@rooms.other.org",
    "a@another.org",
];

fn any_rule() -> impl Strategy<Value = Arc<Rule>> {
    let domains = ["org", "example.org", "conference.example.org", "other.org"];
    let mut parties = vec![
        Party::Anyone,
        Party::Guests,
        pupils(),
        Party::MissingGroup("Pupils".into()),
    ];
    parties.extend(domains.map(|name| Party::Domain(Domain::parse(name).unwrap())));
    parties.extend(ADDRESSES.map(|text| Party::User(BareJid::parse(text).unwrap())));
    let party = prop::sample::select(parties);
    (party.clone(), party, any::<[bool; 2]>()).prop_map(|(from, to, [is_enabled, allows])| {
        Arc::new(Rule {
            is_enabled,
            action: if allows { Action::Allow } else { Action::Deny },
            ..Rule::clone(&rule(from, to))
        })
    })
}

proptest! {
    #[test]
    fn the_rules_of_a_sender_decide_like_the_whole_list(rules in prop::collection::vec(any_rule(), 0..60)) {
        let mut world = school(rules);
        for group in [PresumedGroup::Named, PresumedGroup::Deleted] {
            world.apply(Command::AddPresumed((group("Pupils".into()), vec![jid("tom")])));
        }
        let (state, own) = (world.state, domain());
        let guest = jid("00000175-0000-8000-8000-000000000000");
        prop_assert!(guest.is_guest());
        let mut jids = vec![guest];
        jids.extend(ADDRESSES.map(|text| BareJid::parse(text).unwrap()));
        for from in &jids {
            let selected = state.communication_rules.of_sender(&state.groups, &own, from);
            for target in jids.iter().flat_map(|to| [Target::Peer(to), Target::Room(to)]) {
                let expected = state.communication_rules.first_match(&state.groups, &own, from, target);
                prop_assert_eq!(selected.first_match(target), expected);
            }
        }
    }
}

#[test]
fn a_check_visits_only_the_first_rule_for_each_party_of_the_recipient() {
    let to = |n| match n % 2 {
        0 => pupils(),
        _ => Party::User(jid(&format!("u{n}@other.net"))),
    };
    let state = school((0..MAX_RULES).map(|n| rule(pupils(), to(n))).collect()).state;
    let ann = jid("ann");
    let selected = state
        .communication_rules
        .of_sender(&state.groups, &domain(), &ann);
    let visited = ["bob", "tom", "u999@other.net"].map(|to| selected.candidates(&jid(to)).count());
    assert_eq!(visited, [1, 0, 1]);
}
