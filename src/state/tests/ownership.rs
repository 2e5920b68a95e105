//! The ownership rule for API keys, webhooks, jobs and login tokens, and the first administrator.

use hearth_base::clock::Timestamp;
use hearth_base::jid::Jid;
use hearth_base::position::{Epoch, Position};
use hearth_base::scopes::Area;
use uuid::Uuid;

use super::authority::{apply, create, delegate, permissions};
use crate::cleanups::CLEANUP_SLICE_SIZE;
use crate::issuer::Issuer;
use crate::keys::{Command as Keys, Digest};
use crate::login_tokens::arbitrary::issue;
use crate::properties::{ADMINS, Command as Properties, SHARED_SECRET};
use crate::testing::{World, arbitrary, domain, empty_with_format, name};
use crate::{
    Authority, Command, Credential, LogEntry, Proposal, Refusal, jobs, nodes, sessions, users,
    webhooks,
};

const AREAS: [Area; 3] = [Area::Keys, Area::Logins, Area::Users];

fn key(name: &str) -> Authority {
    Authority::Key(name.into())
}

pub(super) fn issuer(authority: Authority) -> Issuer {
    Issuer {
        name: "issuer".into(),
        authority,
    }
}

/// The key `top` has issued `middle`, which has issued `bottom`. `other` is unrelated.
fn world() -> World {
    let mut world = World::with_users(&["ann"]);
    for (by, name) in [
        (Authority::Full, "top"),
        (key("top"), "middle"),
        (key("middle"), "bottom"),
        (Authority::Full, "other"),
    ] {
        apply(&mut world, by, create(name, permissions(&AREAS))).unwrap();
    }
    world
}

fn key_names(world: &World) -> Vec<&str> {
    world
        .state
        .keys
        .iter()
        .map(|(name, _)| name.as_str())
        .collect()
}

pub(super) fn webhook(owner: Authority) -> webhooks::Command {
    webhooks::Command::Create {
        settings: webhooks::Settings {
            url: "https://receiver.example/in".into(),
            authorization: None,
            messages: None,
            kinds: Vec::new(),
        },
        owner: webhooks::Owner::new(issuer(owner), None),
        key: webhooks::SigningKey([7; 32].into()),
        position: Position {
            epoch: Epoch::of(Uuid::nil()),
            index: 0,
            event: None,
        },
    }
}

fn webhook_owners(world: &World) -> Vec<Authority> {
    world
        .state
        .webhooks
        .iter()
        .map(|(_, one)| one.owner.issuer.authority.clone())
        .collect()
}

pub(super) fn set_admins(value: &str) -> Properties {
    Properties::Set {
        key: ADMINS.into(),
        value: value.into(),
    }
}

fn admins(world: &World) -> Vec<String> {
    world
        .state
        .properties
        .admins(&domain())
        .map(|jid| jid.to_string())
        .collect()
}

/// A state that has applied these commands in format 3, and has then been upgraded.
fn upgraded(commands: Vec<Command>) -> World {
    let mut world = World {
        state: empty_with_format(3),
    };
    for (index, command) in (1..).zip(
        commands
            .into_iter()
            .chain([nodes::Command::RaiseFormat(4).into()]),
    ) {
        let mut entry = LogEntry {
            format: 3,
            ..arbitrary::command(command).into()
        };
        (entry.proposal.id, entry.proposal.at.0) = (None, i64::try_from(index).unwrap());
        world.state.apply(index, entry).outcome.unwrap();
    }
    world
}

#[test]
fn revoking_a_key_revokes_what_it_issued_through_other_keys() {
    let mut world = world();
    for by in ["bottom", "other"] {
        world.apply(webhook(key(by))).outcome.unwrap();
        let job = jobs::NewJob {
            issuer: issuer(key(by)),
            stops_at_failure: false,
        };
        world.apply(jobs::Command::Begin(job)).outcome.unwrap();
        apply(&mut world, key(by), issue(name("ann"), None, 9_000)).unwrap();
    }
    world.apply(Keys::Delete("middle".into())).outcome.unwrap();
    assert_eq!(key_names(&world), ["bottom", "other", "top"]);
    world
        .apply(Keys::DeleteWithIssued("top".into()))
        .outcome
        .unwrap();
    assert_eq!(key_names(&world), ["other"]);
    assert_eq!(webhook_owners(&world), [key("other")]);
    let stopped = world.state.jobs.iter().map(|(_, job)| job.is_finished());
    assert_eq!(Vec::from_iter(stopped), [true, false]);
    let ann = name("ann");
    let tokens = world.state.login_tokens.of(&ann, Timestamp(0));
    let issuers = tokens.map(|token| token.provenance.clone().unwrap().issuer.authority);
    assert_eq!(Vec::from_iter(issuers), [key("other")]);
}

#[test]
fn a_later_key_of_the_same_name_has_issued_nothing() {
    let mut world = world();
    world.apply(webhook(key("top"))).outcome.unwrap();
    world.apply(Keys::Delete("top".into())).outcome.unwrap();
    world
        .apply(create("top", permissions(&AREAS)))
        .outcome
        .unwrap();
    assert_eq!(webhook_owners(&world), [Authority::Deleted]);
    world
        .apply(Keys::DeleteWithIssued("top".into()))
        .outcome
        .unwrap();
    assert_eq!(key_names(&world), ["bottom", "middle", "other"]);
}

#[test]
fn a_key_is_revoked_with_every_key_that_knows_its_secret() {
    let mut world = world();
    let rotate = |name: &str| Keys::Rotate {
        name: name.into(),
        secret: Digest::of("new"),
        until: Timestamp(0),
        by: None,
    };
    apply(&mut world, key("top"), rotate("other")).unwrap();
    apply(&mut world, key("bottom"), rotate("middle")).unwrap();
    world
        .apply(Keys::DeleteWithIssued("top".into()))
        .outcome
        .unwrap();
    assert!(key_names(&world).is_empty());
}

#[test]
fn issued_keys_lose_the_scopes_that_their_issuer_loses() {
    let mut world = world();
    let fewer = permissions(&[Area::Keys]);
    let update = Keys::Update {
        name: "top".into(),
        permissions: fewer.clone(),
        by: None,
    };
    world.apply(update).outcome.unwrap();
    let scopes = |name| world.state.keys.get(name).unwrap().permissions.clone();
    assert_eq!(
        [scopes("bottom"), scopes("other")],
        [fewer, permissions(&AREAS)]
    );
}

#[test]
fn a_key_cannot_change_or_delete_a_stronger_one() {
    let mut world = world();
    let weak = permissions(&[Area::Keys]);
    world.apply(create("weak", weak.clone())).outcome.unwrap();
    let update = Keys::Update {
        name: "top".into(),
        permissions: weak,
        by: None,
    };
    for command in [
        update,
        Keys::Delete("top".into()),
        Keys::DeleteWithIssued("top".into()),
    ] {
        assert_eq!(
            apply(&mut world, key("weak"), command),
            Err(Refusal::ExceedsOwnPermissions)
        );
    }
    apply(&mut world, key("top"), Keys::Delete("weak".into())).unwrap();
}

#[test]
fn the_tokens_and_sessions_of_a_revoked_key_end_in_slices_and_across_a_snapshot() {
    let (mut world, node) = (world(), Uuid::from_u128(1));
    world.start_node(node);
    let users: Vec<String> = (0..=CLEANUP_SLICE_SIZE)
        .map(|number| format!("user{number}"))
        .collect();
    for user in &users {
        world.apply(arbitrary::create(user));
        apply(
            &mut world,
            key("middle"),
            issue(name(user), None, u64::from(u32::MAX)),
        )
        .unwrap();
        let open = sessions::NewSession {
            login_token: Some(world.state.index),
            ..world.new_session(&format!("{user}@example.org/phone"), node)
        };
        world.apply(sessions::Command::Open(open)).outcome.unwrap();
    }
    world.open_session("ann@example.org/desk", node);
    world
        .apply(Keys::DeleteWithIssued("top".into()))
        .outcome
        .unwrap();
    world.state = crate::State {
        index: world.state.index,
        ..super::formats::restored(&world.state)
    };
    assert!(world.state.cleanups.next().is_some());
    while let Some(next) = world.state.cleanups.next() {
        world.apply(next).outcome.unwrap();
    }
    let left = world
        .state
        .sessions
        .iter()
        .map(|session| session.jid.clone());
    assert_eq!(
        Vec::from_iter(left),
        [Jid::parse("ann@example.org/desk").unwrap()]
    );
    let has_token = |user: &String| {
        world
            .state
            .login_tokens
            .of(&name(user), Timestamp(0))
            .next()
            .is_some()
    };
    assert!(!users.iter().any(has_token));
}

#[test]
fn a_write_of_a_former_administrator_is_refused() {
    let mut world = World::with_users(&["ann", "bob"]);
    let ann = || Authority::Administrator(name("ann"));
    world.apply(set_admins("ann@example.org"));
    apply(&mut world, ann(), arbitrary::create("cid")).unwrap();
    world.apply(set_admins("bob@example.org"));
    assert_eq!(
        apply(&mut world, ann(), arbitrary::create("dee")),
        Err(Refusal::AdministratorRevoked)
    );
}

#[test]
fn the_role_follows_an_account_in_any_spelling_and_an_empty_list_promotes_nobody() {
    let mut world = World::with_users(&["admin", "ann"]);
    world.apply(set_admins(" Ann@EXAMPLE.org "));
    world.rename("ann", "anna");
    assert_eq!(admins(&world), ["anna@example.org"]);
    world.apply(users::Command::Delete(name("anna")));
    assert!(admins(&world).is_empty());
    assert!(!world.state.properties.is_admin(&name("admin"), &domain()));
}

#[test]
fn an_upgrade_keeps_exactly_the_administrators() {
    assert_eq!(
        admins(&upgraded(vec![arbitrary::create("admin")])),
        ["admin@example.org"]
    );
    let listed = upgraded(vec![
        arbitrary::create("admin"),
        set_admins("ann@example.org").into(),
    ]);
    assert_eq!(admins(&listed), ["ann@example.org"]);
    let mut without = upgraded(Vec::new());
    without.apply(arbitrary::create("admin"));
    assert!(admins(&without).is_empty());
}

#[test]
fn an_upgrade_takes_webhooks_from_later_holders_of_a_name() {
    let owner = |user: &str| Authority::DelegatedAdmin(name(user));
    let world = upgraded(vec![
        arbitrary::create("ann"),
        arbitrary::create("bob"),
        delegate("ann", Some(permissions(&AREAS))).into(),
        webhook(owner("ann")).into(),
        webhook(owner("bob")).into(),
        webhook(Authority::Full).into(),
        users::Command::Delete(name("bob")).into(),
        arbitrary::create("bob"),
    ]);
    assert_eq!(
        webhook_owners(&world),
        [owner("ann"), Authority::Deleted, Authority::Full]
    );
    let recorded = world
        .state
        .webhooks
        .iter()
        .map(|(_, one)| one.owner.recorded().is_some());
    assert_eq!(Vec::from_iter(recorded), [true, true, false]);
}

#[test]
fn a_write_is_refused_once_its_credentials_have_been_replaced() {
    let mut world = world();
    world.apply(set_admins("ann@example.org"));
    let of_key = |world: &World, name| Credential::of_key(world.state.keys.get(name).unwrap());
    let callers = [
        (key("top"), of_key(&world, "top")),
        (key("other"), of_key(&world, "other")),
        (
            Authority::Administrator(name("ann")),
            Credential::of_account(world.state.users.get("ann").unwrap()),
        ),
        (Authority::Full, Credential::of_shared_secret(None)),
    ];
    let outcomes = |world: &World| {
        callers.clone().map(|(authority, credential)| {
            let proposal = Proposal {
                authority,
                credential: Some(credential),
                ..arbitrary::command(arbitrary::create("new"))
            };
            world
                .state
                .clone()
                .apply(1000, proposal.into())
                .outcome
                .err()
        })
    };
    let rotate = |until| Keys::Rotate {
        name: "other".into(),
        secret: Digest::of("new"),
        until: Timestamp(until),
        by: None,
    };
    let mut overlapping = World {
        state: world.state.clone(),
    };
    overlapping.apply(rotate(i64::MAX));
    assert_eq!(outcomes(&overlapping), [const { None }; 4]);

    world.apply(Keys::Delete("top".into()));
    world.apply(create("top", permissions(&AREAS)));
    world.apply(rotate(0));
    world.apply(users::Command::Delete(name("ann")));
    world.apply(arbitrary::create("ann"));
    world.apply(set_admins("ann@example.org"));
    world.apply(Properties::Set {
        key: SHARED_SECRET.into(),
        value: "new".into(),
    });
    assert_eq!(
        outcomes(&world),
        [const { Some(Refusal::CredentialsRevoked) }; 4]
    );
}
