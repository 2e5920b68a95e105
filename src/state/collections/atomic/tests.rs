use hearth_base::jid::BareJid;
use proptest::prelude::*;

use super::*;
use crate::testing::{World, arbitrary, empty};
use crate::{CollectionId, State, groups, properties};

fn change(commands: impl IntoIterator<Item = crate::Command>, allows_lockout: bool) -> Change {
    let request = |command| Part {
        command,
        audit: None,
        precondition: None,
    };
    Change {
        requests: commands.into_iter().map(request).collect(),
        allows_lockout,
    }
}

fn records_of(state: &State, collection: CollectionId) -> Vec<Vec<u8>> {
    let own = state
        .records()
        .filter(|(number, _)| *number == collection as u8);
    own.map(|(_, record)| record).collect()
}

proptest! {
    #![proptest_config(arbitrary::config(64))]

    #[test]
    fn a_change_does_what_its_commands_do_or_nothing(history in arbitrary::proposals(30), command in super::arbitrary::command()) {
        let crate::Command::Atomic(Command::Apply(mut change)) = command else {
            unreachable!()
        };
        change.allows_lockout = true;
        let mut before = empty();
        for (index, proposal) in (1..).zip(history) {
            before.apply(index, proposal.into());
        }

        let mut separately = World { state: before.clone() };
        let mut commands = change.requests.iter().map(|request| request.command.clone());
        let refused = commands.position(|command| separately.apply(command).outcome.is_err());

        let mut together = World { state: before.clone() };
        let position = match together.apply(change).outcome {
            Err(Refusal::InChange((position, _))) => Some(position as usize),
            _ => None,
        };
        prop_assert_eq!(position, refused);

        let expected = if refused.is_some() { &before } else { &separately.state };
        for collection in [CollectionId::Groups, CollectionId::SharedBookmarks, CollectionId::Properties] {
            prop_assert_eq!(records_of(&together.state, collection), records_of(expected, collection));
        }
    }

    #[test]
    fn an_account_ends_within_a_change_as_it_does_alone(history in arbitrary::proposals(60), deletes in any::<bool>()) {
        let mut before = empty();
        for (index, proposal) in (1..).zip(history) {
            before.apply(index, proposal.into());
        }
        let ann = crate::testing::name("ann");
        let command = match deletes {
            true => crate::Command::Users(users::Command::Delete(ann)),
            false => crate::Command::Lockouts(lockouts::Command::Lock(ann)),
        };

        let mut alone = World { state: before.clone() };
        let mut within = World { state: before };
        let is_applied = alone.apply(command.clone()).outcome.is_ok();
        prop_assert_eq!(within.apply(change([command], true)).outcome.is_ok(), is_applied);

        use CollectionId::*;
        for collection in [Users, Lockouts, Groups, Rooms, Rosters, Sessions, Properties, Keys, Logins, Cleanups] {
            prop_assert_eq!(records_of(&within.state, collection), records_of(&alone.state, collection));
        }
    }
}

#[test]
fn a_change_that_leaves_no_administrator_must_allow_that() {
    let mut world = World::with_users(&["admin", "ann"]);
    let list = |value: &str| {
        let (key, value) = (properties::ADMINS.into(), value.into());
        crate::Command::from(properties::Command::Set { key, value })
    };

    let outcome = world
        .apply(change([list("nobody@example.org")], false))
        .outcome;
    assert_eq!(
        outcome,
        Err(Refusal::AdminLockout(AdminLockout::NoAdministrator))
    );

    let replaced = change([list("nobody@example.org"), list("ann@example.org")], false);
    assert!(world.apply(replaced).outcome.is_ok());
    assert!(
        world
            .apply(change([list("nobody@example.org")], true))
            .outcome
            .is_ok()
    );
}

#[test]
fn a_deletion_or_a_lock_in_a_change_spares_the_last_administrator() {
    let name = crate::testing::name;
    let delete = |user| crate::Command::Users(users::Command::Delete(name(user)));
    let lock = |user| crate::Command::Lockouts(lockouts::Command::Lock(name(user)));

    for (first, last) in [(delete("ann"), lock("bob")), (lock("ann"), delete("bob"))] {
        let mut world = World::with_users(&["ann", "bob"]);
        let (key, value) = (
            properties::ADMINS.into(),
            "ann@example.org,bob@example.org".into(),
        );
        world
            .apply(properties::Command::Set { key, value })
            .outcome
            .unwrap();

        world.apply(change([first], false)).outcome.unwrap();
        assert_eq!(
            world.apply(change([last], false)).outcome,
            Err(Refusal::AdminLockout(AdminLockout::NoAdministrator))
        );
    }
}

#[test]
fn a_change_cannot_contain_another() {
    let inner = crate::Command::from(Change::default());
    let outcome = World::default().apply(change([inner], true)).outcome;
    assert_eq!(
        outcome,
        Err(Refusal::InChange((0, Box::new(Refusal::NotAtomic))))
    );
}

#[test]
fn a_patch_of_one_member_is_small_in_the_log() {
    let patch = groups::Patch {
        name: "All".into(),
        members: vec![(
            BareJid::parse("ann@example.org").unwrap(),
            Some(groups::Role::Member),
        )],
        ..groups::Patch::default()
    };
    let change = change([groups::Command::Patch(Box::new(patch)).into()], true);

    let entry = crate::LogEntry::from(arbitrary::command(change.into()));
    assert!(entry.encode().unwrap().len() < 200);
}
