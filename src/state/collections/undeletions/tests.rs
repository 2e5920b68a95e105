//! The checks of an undeletion when it is applied. What returns is tested on a whole node.
#![allow(clippy::unwrap_used)]

use hearth_base::clock::Timestamp;
use hearth_base::jid::BareJid;

use super::*;
use crate::testing::{World, name};
use crate::{groups, users};

fn zoe(vcard: &str) -> Account {
    Account {
        name: name("zoe"),
        user: Arc::clone(World::with_users(&["zoe"]).state.users.get("zoe").unwrap()),
        deletion: 1,
        archive: Some(1),
        locked: Some(Timestamp(5)),
        last_seen: Some(Timestamp(4)),
        vcard: Some(vcard.into()),
        private: Vec::new(),
        binding: None,
        is_excluded_from_sso: false,
    }
}

fn command(account: Account, links: Vec<Link>, planned_at: u64) -> crate::Command {
    let new = Undeletion {
        object: Object::Account(Box::new(account)),
        nodes: Vec::new(),
        links,
    };
    Command::Undelete((Arc::new(new), planned_at)).into()
}

/// Undeletes the locked account `zoe`.
pub(crate) fn undelete(
    contacts: impl IntoIterator<Item = BareJid>,
    vcard: &str,
    planned_at: u64,
) -> crate::Command {
    let contact = |jid| Link::Contact {
        owner: name("zoe"),
        jid,
        contact: Arc::default(),
    };
    let links = contacts.into_iter().map(contact).collect();
    command(zoe(vcard), links, planned_at)
}

#[test]
fn a_plan_is_refused_once_a_name_has_changed_hands() {
    let changes: [fn(&mut World); 4] = [
        |world| world.rename("ann", "anna"),
        |world| drop(world.apply(users::Command::Delete(name("ann")))),
        |world| drop(world.apply(groups::Command::Delete("Crew".into()))),
        |world| drop(world.apply(crate::testing::arbitrary::create("zoe"))),
    ];
    for change in changes {
        let mut world = World::with_users(&["ann"]);
        world.apply(groups::Command::Create {
            name: "Crew".into(),
            definition: groups::Definition::default(),
        });
        let command = undelete([], "", world.state.index);
        change(&mut world);
        assert_eq!(
            world.apply(command).outcome,
            Err(Refusal::PreconditionFailed)
        );
    }
}

#[test]
fn a_directory_account_is_locked_and_has_no_password_until_a_sync_finds_it() {
    let entry = users::Entry {
        dn: "uid=zoe".into(),
        ..users::Entry::default()
    };
    let cached = hearth_base::secrets::Verifier::dummy(7000);
    let mut account = Account {
        locked: None,
        ..zoe("")
    };
    let user = Arc::make_mut(&mut account.user);
    (user.entry, user.verifier) = (Some(Arc::new(entry.clone())), cached.clone());
    let mut world = World::default();
    world
        .apply(command(account, Vec::new(), 0))
        .outcome
        .unwrap();
    assert!(world.state.lockouts.contains("zoe"));
    assert_ne!(world.state.users.get("zoe").unwrap().verifier, cached);

    let users = vec![users::DirectoryUser {
        username: name("zoe"),
        name: None,
        email: None,
        entry,
        vcard: None,
    }];
    world.apply(users::Command::SyncFromDirectory(users::SyncBatch {
        users,
        adopts_local: false,
    }));
    assert!(!world.state.lockouts.contains("zoe"));
}

#[test]
fn an_account_returns_in_one_entry_once_its_cleanup_has_ended() {
    let mut world = World::default();
    let contacts = (0..600).map(|n| BareJid::parse(&format!("u{n}@example.org")).unwrap());
    let command = undelete(contacts, "", u64::MAX);
    world.apply(command.clone()).outcome.unwrap();
    world.apply(users::Command::Delete(name("zoe")));
    let refusal = Refusal::CleanupPending("zoe".into());
    assert_eq!(world.apply(command.clone()).outcome, Err(refusal));

    world.apply(world.state.cleanups.next().unwrap());
    world.apply(command).outcome.unwrap();
    assert!(world.state.lockouts.contains("zoe"));
    assert_eq!(world.state.rosters.of("zoe").count(), 600);
}
