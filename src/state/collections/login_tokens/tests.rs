use hearth_base::jid::Jid;
use uuid::Uuid;

use super::arbitrary::issue;
use super::*;
use crate::sessions::{self, NewSession};
use crate::testing::{World, name};
use crate::{Outcome, lockouts, users};

const NODE: Uuid = Uuid::from_u128(1);
const HOUR: u64 = 3_600_000;

fn world() -> World {
    let mut world = World::with_users(&["ann", "bob"]);
    world.start_node(NODE);
    world
}

fn issued(world: &mut World, user: &str, label: Option<&str>, lifetime_ms: u64) -> u64 {
    match world.apply(issue(name(user), label, lifetime_ms)).outcome {
        Ok(Reply::Number(id)) => id,
        other => panic!("{other:?}"),
    }
}

fn ids(world: &World, user: &str) -> Vec<u64> {
    let tokens = world.state.login_tokens.stored(&name(user));
    tokens.iter().map(|token| token.id).collect()
}

fn open(world: &mut World, resource: &str, login_token: Option<u64>) -> Outcome {
    let new = NewSession {
        jid: Jid::parse(&format!("ann@example.org/{resource}")).unwrap(),
        node: NODE,
        incarnation: world.state.nodes.get(NODE).unwrap().incarnation,
        stream: 1,
        address: None,
        secure: true,
        anonymous: false,
        replace: true,
        limit: 10,
        carbons: false,
        device: None,
        login_token,
        account_created: None,
    };
    world.apply(sessions::Command::Open(new)).outcome
}

#[test]
fn a_further_token_replaces_the_oldest_but_never_an_app_password() {
    let _limits = crate::limit::reduce();
    let mut world = world();
    let named: Vec<u64> = (0..MAX_PER_USER.get())
        .map(|_| issued(&mut world, "ann", Some("phone"), HOUR))
        .collect();
    let refused = world.apply(issue(name("ann"), Some("tablet"), HOUR));
    assert!(matches!(refused.outcome, Err(Refusal::TooMany(_))));
    let unnamed: Vec<u64> = (0..=MAX_PER_USER.get())
        .map(|_| issued(&mut world, "ann", None, HOUR))
        .collect();
    assert_eq!(ids(&world, "ann"), [&named[..], &unnamed[1..]].concat());
}

#[test]
fn expired_tokens_of_other_users_are_removed() {
    let mut world = world();
    issued(&mut world, "bob", None, 1);
    issued(&mut world, "ann", None, HOUR);
    assert!(ids(&world, "bob").is_empty());
    assert_eq!(world.state.login_tokens.by_expiry.len(), 1);
}

#[test]
fn revoking_a_token_ends_its_sessions_and_no_others() {
    let mut world = world();
    let [one, other] = [(); 2].map(|()| issued(&mut world, "ann", None, HOUR));
    for (resource, token) in [("one", Some(one)), ("other", Some(other)), ("own", None)] {
        open(&mut world, resource, token).unwrap();
    }
    let (user, id) = (name("ann"), Some(one));
    let revoke = Command::Revoke(Revocation { user, id });
    world.apply(revoke.clone()).outcome.unwrap();
    let left = world.state.sessions.iter().map(|one| one.login_token);
    assert_eq!(left.collect::<Vec<_>>(), [Some(other), None]);
    assert_eq!(open(&mut world, "late", id), Err(Refusal::TokenEnded));
    let again = world.apply(revoke).outcome;
    assert_eq!(again, Err(Refusal::LoginTokenNotFound(one)));
}

#[test]
fn a_lockout_a_new_password_a_rename_and_a_deletion_revoke_all_tokens() {
    let changes = users::Changes {
        verifier: Some(Verifier::dummy(5000)),
        ..users::Changes::default()
    };
    let username = name("ann");
    let commands: [crate::Command; 4] = [
        lockouts::Command::Lock(name("ann")).into(),
        users::Command::Update { username, changes }.into(),
        users::Command::Delete(name("ann")).into(),
        users::Command::Rename {
            from: name("ann"),
            to: name("anna"),
            raw_username: "anna".into(),
            changes: users::Changes::default(),
        }
        .into(),
    ];
    for command in commands {
        let mut world = world();
        let id = issued(&mut world, "ann", Some("phone"), HOUR);
        open(&mut world, "phone", Some(id)).unwrap();
        world.apply(command).outcome.unwrap();
        assert!(world.state.login_tokens.by_user.is_empty());
        assert_eq!(world.state.sessions.len(), 0);
        assert!(world.apply(issue(name("ann"), None, HOUR)).outcome.is_err());
    }
}
