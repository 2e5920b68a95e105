use std::net::Ipv4Addr;

use hearth_base::secrets::Verifier;

use super::*;
use crate::permissions::Permissions;
use crate::properties::{self, ADMINS};
use crate::testing::{World, name};
use crate::{lockouts, users};

fn begin(world: &mut World, token: u8, username: &str) -> Result<(), Refusal> {
    let begin = Command::Begin {
        token: [token; 32],
        username: name(username),
        address: Ipv4Addr::LOCALHOST.into(),
    };
    world.apply(begin).outcome.map(drop)
}

/// The tokens of all logins, including expired ones.
fn tokens(world: &World) -> Vec<u8> {
    world.state.logins.by_token.keys().map(|t| t[0]).collect()
}

fn set_admins(world: &mut World, admins: &str) {
    let (key, value) = (ADMINS.into(), admins.into());
    let set = properties::Command::Set { key, value };
    world.apply(set).outcome.unwrap();
}

#[test]
fn logout_lockout_deletion_demotion_and_password_change_end_a_login() {
    let ends: [fn(&mut World); 5] = [
        |world| drop(world.apply(Command::End([1; 32]))),
        |world| drop(world.apply(lockouts::Command::Lock(name("ann")))),
        |world| drop(world.apply(users::Command::Delete(name("ann")))),
        |world| set_admins(world, "bob@example.org"),
        |world| {
            let changes = users::Changes {
                verifier: Some(Verifier::dummy(8192)),
                ..users::Changes::default()
            };
            let username = name("ann");
            let update = users::Command::Update { username, changes };
            world.apply(update).outcome.unwrap();
        },
    ];
    for end in ends {
        let mut world = World::with_users(&["ann", "bob"]);
        set_admins(&mut world, "ann@example.org,bob@example.org");
        begin(&mut world, 1, "ann").unwrap();
        begin(&mut world, 2, "bob").unwrap();
        assert_eq!(tokens(&world), [1, 2]);
        end(&mut world);
        assert_eq!(tokens(&world), [2]);
    }
}

#[test]
fn a_delegated_administrators_login_depends_on_their_permissions_not_the_admin_list() {
    let mut world = World::with_users(&["ann", "bob"]);
    let set_permissions = |world: &mut World, permissions| {
        let jid = BareJid::parse("ann@example.org").unwrap();
        let set_permissions = users::Command::SetDelegation(users::Delegation { jid, permissions });
        world.apply(set_permissions).outcome.unwrap();
    };
    set_permissions(&mut world, Some(Permissions::default()));
    begin(&mut world, 1, "ann").unwrap();
    set_admins(&mut world, "bob@example.org");
    assert_eq!(tokens(&world), [1]);
    set_permissions(&mut world, None);
    assert_eq!(tokens(&world), [0_u8; 0]);
}

#[test]
fn login_is_refused_for_missing_and_locked_accounts() {
    let mut world = World::with_users(&["ann"]);
    let gone = begin(&mut world, 1, "bob");
    assert_eq!(gone, Err(Refusal::UserNotFound("bob".into())));
    world.apply(lockouts::Command::Lock(name("ann")));
    let locked = begin(&mut world, 1, "ann");
    assert_eq!(locked, Err(Refusal::UserLocked("ann".into())));
}

#[test]
fn too_many_logins_evict_the_least_recently_used() {
    let _limits = crate::limit::reduce();
    let mut world = World::with_users(&["ann"]);
    for token in 1..=3 {
        begin(&mut world, token, "ann").unwrap();
    }
    world.apply(Command::Touch([1; 32])).outcome.unwrap();
    begin(&mut world, 4, "ann").unwrap();
    assert_eq!(tokens(&world), [1, 3, 4]);
}

#[test]
fn a_login_expires_when_idle_and_after_twelve_hours() {
    let login = |since, used| Login {
        username: name("ann"),
        address: Ipv4Addr::LOCALHOST.into(),
        since: Timestamp(since),
        last_used: Timestamp(used),
    };
    assert_eq!(login(0, 0).expires_at(), Timestamp(IDLE_TIMEOUT_MS));
    assert_eq!(login(0, MAX_AGE_MS - 1).expires_at(), Timestamp(MAX_AGE_MS));
}
