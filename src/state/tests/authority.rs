//! Privilege escalation attempts by API keys and delegated administrators. The state machine
//! refuses all of them.

use hearth_base::clock::Timestamp;
use hearth_base::jid::BareJid;
use hearth_base::scopes::{Area, Scope};
use hearth_base::secrets::Verifier;

use crate::groups::Command as Groups;
use crate::keys::{Command as Keys, Digest};
use crate::lockouts::Command as Lockouts;
use crate::permissions::Permissions;
use crate::properties::{ADMIN_GROUP, ADMINS, AdminRoleChange, Command as Properties};
use crate::testing::{World, arbitrary, name};
use crate::users::{Changes, Command as Users, Delegation};
use crate::{Authority, Command, Outcome, Proposal, Refusal, Reply};

pub(super) fn apply(
    world: &mut World,
    authority: Authority,
    command: impl Into<Command>,
) -> Outcome {
    let proposal = Proposal {
        id: None,
        authority,
        ..arbitrary::command(command.into())
    };
    let index = world.state.index + 1;
    world.state.apply(index, proposal.into()).outcome
}

pub(super) fn permissions(areas: &[Area]) -> Permissions {
    let scope = |area: &Area| Scope {
        area: *area,
        writes: true,
    };
    Permissions {
        scopes: areas.iter().map(scope).collect(),
        ..Permissions::default()
    }
}

pub(super) fn create(name: &str, permissions: Permissions) -> Keys {
    Keys::Create {
        name: name.into(),
        permissions,
        secret: Digest::of(name),
        by: None,
    }
}

pub(super) fn delegate(username: &str, permissions: Option<Permissions>) -> Users {
    let jid = BareJid::parse(&format!("{username}@example.org")).unwrap();
    Users::SetDelegation(Delegation { jid, permissions })
}

/// Ann is an administrator and Bob is not. The key `root` and the delegated administrator Zed have
/// all scopes; the key `few` and the delegated administrator Kim have only some.
fn world() -> World {
    let mut world = World::with_users(&["ann", "bob", "zed", "kim"]);
    let admins = Properties::Set {
        key: ADMINS.into(),
        value: "ann@example.org, eve@example.org".into(),
    };
    world.apply(admins).outcome.unwrap();
    let all = Area::ALL.map(|(area, _)| area);
    world
        .apply(create("root", permissions(&all)))
        .outcome
        .unwrap();
    let few = permissions(&[Area::Keys, Area::Users]);
    world.apply(create("few", few.clone())).outcome.unwrap();
    for (name, permissions) in [("zed", permissions(&all)), ("kim", few)] {
        world
            .apply(delegate(name, Some(permissions)))
            .outcome
            .unwrap();
    }
    world
}

/// An API key and a delegated administrator with the same permissions.
fn callers(key: &str, delegated_admin: &str) -> [Authority; 2] {
    [
        Authority::Key(key.into()),
        Authority::DelegatedAdmin(name(delegated_admin)),
    ]
}

fn set(key: &str) -> Command {
    let (key, value) = (key.into(), "bob@example.org".into());
    Properties::Set { key, value }.into()
}

fn delete(key: &str) -> Command {
    let (key, lenient, refill) = (key.into(), true, Vec::new());
    Properties::Delete {
        key,
        lenient,
        refill,
    }
    .into()
}

fn new_password(username: &str) -> Command {
    let changes = Changes {
        verifier: Some(Verifier::dummy(4096)),
        ..Changes::default()
    };
    let username = name(username);
    Users::Update { username, changes }.into()
}

fn rename(from: &str, to: &str) -> Command {
    Users::Rename {
        from: name(from),
        to: name(to),
        raw_username: to.into(),
        changes: Changes::default(),
    }
    .into()
}

fn grant_admin(username: &str) -> Command {
    let jid = BareJid::parse(&format!("{username}@example.org")).unwrap();
    let is_admin = true;
    Properties::SetAdminRole(AdminRoleChange { jid, is_admin }).into()
}

#[test]
fn only_administrators_change_who_can_call_the_api() {
    for caller in callers("root", "zed") {
        assert_cannot_change_administrators(&caller);
    }
}

fn assert_cannot_change_administrators(caller: &Authority) {
    let mut world = world();
    for attempt in [
        grant_admin("bob"),
        set(ADMINS),
        set(" admin.authorizedJIDs."),
        delete("admin"),
        set("plugin.restapi.secret"),
        set("plugin.restapi.allowedIPs"),
        delete("plugin"),
        set("plugin.userservice.secret"),
        set("sasl.scram-sha-1.server-secret.nonexistent-users"),
        new_password("ann"),
        rename("ann", "bob2"),
        rename("bob", "eve"),
        arbitrary::create("eve"),
        Users::Delete(name("ann")).into(),
        Lockouts::Unlock(name("ann")).into(),
    ] {
        let outcome = apply(&mut world, caller.clone(), attempt.clone());
        assert_eq!(outcome, Err(Refusal::AdministratorsOnly), "{attempt:?}");
    }
    for harmless in [
        set("plugin.other"),
        set("administration"),
        new_password("bob"),
        rename("bob", "bob2"),
        arbitrary::create("cyd"),
        Lockouts::Lock(name("cyd")).into(),
    ] {
        let outcome = apply(&mut world, caller.clone(), harmless.clone());
        assert_eq!(outcome, Ok(Reply::Done), "{harmless:?}");
    }
}

#[test]
fn self_registration_cannot_claim_an_administrator_account() {
    let mut world = world();
    let outcome = apply(&mut world, Authority::Anonymous, arbitrary::create("eve"));
    assert_eq!(outcome, Err(Refusal::AdministratorsOnly));
    let outcome = apply(&mut world, Authority::Anonymous, arbitrary::create("cyd"));
    assert_eq!(outcome, Ok(Reply::Done));
}

#[test]
fn callers_cannot_grant_more_than_their_own_permissions() {
    for caller in callers("few", "kim") {
        assert_cannot_escalate(&caller);
    }
}

fn assert_cannot_escalate(caller: &Authority) {
    let mut world = world();
    let update = |name: &str, permissions| Keys::Update {
        name: name.into(),
        permissions,
        by: None,
    };
    let rotate = |name: &str| Keys::Rotate {
        name: name.into(),
        secret: Digest::of("new"),
        until: Timestamp(0),
        by: None,
    };
    let more = || permissions(&[Area::Users, Area::Rooms]);
    for attempt in [
        create("new", more()).into(),
        update("few", more()).into(),
        rotate("root").into(),
        update("root", permissions(&[Area::Users])).into(),
        Keys::Delete("root".into()).into(),
        delegate("bob", Some(more())).into(),
        // Setting Zed's password would give access to Zed's permissions.
        new_password("zed"),
        rename("zed", "zoe"),
    ] {
        let outcome = apply(&mut world, caller.clone(), attempt.clone());
        assert_eq!(outcome, Err(Refusal::ExceedsOwnPermissions), "{attempt:?}");
    }
    for harmless in [
        create("new", permissions(&[Area::Users])).into(),
        rotate("few").into(),
        update("new", permissions(&[Area::Keys])).into(),
        Keys::Delete("new".into()).into(),
        delegate("bob", Some(permissions(&[Area::Users]))).into(),
        new_password("kim"),
    ] {
        let outcome = apply(&mut world, caller.clone(), harmless.clone());
        assert_eq!(outcome, Ok(Reply::Done), "{harmless:?}");
    }
}

#[test]
fn a_restricted_key_can_only_create_restricted_keys() {
    let limited = Permissions {
        expires: Some(Timestamp(100)),
        addresses: "10.0.0.0/8, ::1".into(),
        ..permissions(&[Area::Keys])
    };
    let with = |expires: Option<i64>, addresses: &str| Permissions {
        expires: expires.map(Timestamp),
        addresses: addresses.into(),
        ..permissions(&[Area::Keys])
    };
    assert!(limited.covers(&with(Some(100), "10.1.0.0/16")));
    for more in [
        with(Some(101), "::1"),
        with(None, "::1"),
        with(Some(1), ""),
        with(Some(1), "10.0.0.0/7"),
        with(Some(1), "10.0.0.1, 11.0.0.1"),
    ] {
        assert!(!limited.covers(&more), "{more:?}");
    }
}

#[test]
fn an_expired_or_deleted_key_is_refused() {
    let mut world = world();
    let write = || set("harmless");
    let at = 1_700_000_000_000; // as in `arbitrary::command`
    for (name, expires) in [("old", at), ("new", at + 1)] {
        let permissions = Permissions {
            expires: Some(Timestamp(expires)),
            ..permissions(&[Area::Properties])
        };
        world.apply(create(name, permissions)).outcome.unwrap();
    }
    let mut by = |name: &str| apply(&mut world, Authority::Key(name.into()), write());
    assert_eq!(by("old"), Err(Refusal::KeyRevoked));
    assert_eq!(by("none"), Err(Refusal::KeyRevoked));
    assert_eq!(by("new"), Ok(Reply::Done));
}

#[test]
fn the_state_machine_checks_scopes() {
    let mut world = world();
    for caller in callers("few", "kim") {
        let refused = apply(&mut world, caller.clone(), set("harmless"));
        let needed = Scope {
            area: Area::Properties,
            writes: true,
        };
        assert_eq!(refused, Err(Refusal::LacksScope(needed)), "{caller:?}");
    }
}

#[test]
fn a_former_delegated_admin_is_refused() {
    let ends: [Command; 4] = [
        delegate("kim", None).into(),
        Lockouts::Lock(name("kim")).into(),
        Users::Delete(name("kim")).into(),
        delegate(
            "kim",
            Some(Permissions {
                expires: Some(Timestamp(1)),
                ..permissions(&[Area::Users])
            }),
        )
        .into(),
    ];
    for end in ends {
        let mut world = world();
        let kim = || Authority::DelegatedAdmin(name("kim"));
        let done = apply(&mut world, kim(), arbitrary::create("cyd"));
        assert_eq!(done, Ok(Reply::Done));
        world.apply(end.clone()).outcome.unwrap();
        let refused = apply(&mut world, kim(), arbitrary::create("dee"));
        assert_eq!(refused, Err(Refusal::DelegationRevoked), "{end:?}");
    }
}

#[test]
fn a_key_loses_the_permissions_that_its_delegated_creator_loses() {
    let [lock, unlock]: [Command; 2] =
        [Lockouts::Lock, Lockouts::Unlock].map(|to| to(name("kim")).into());
    let lacks = Refusal::LacksScope(Scope {
        area: Area::Users,
        writes: true,
    });
    let ends: [(Vec<Command>, _); 7] = [
        (
            vec![delegate("kim", Some(permissions(&[Area::Keys]))).into()],
            Some(lacks),
        ),
        (
            vec![delegate("kim", None).into()],
            Some(Refusal::KeyRevoked),
        ),
        (
            vec![Users::Delete(name("kim")).into()],
            Some(Refusal::KeyRevoked),
        ),
        (vec![lock.clone()], Some(Refusal::KeyRevoked)),
        (vec![lock, unlock], None),
        (vec![grant_admin("kim")], None),
        (
            vec![rename("kim", "kit"), delegate("kit", None).into()],
            Some(Refusal::KeyRevoked),
        ),
    ];
    for (ends, refusal) in ends {
        let mut world = world();
        let own = Keys::Create {
            name: "own".into(),
            permissions: permissions(&[Area::Users, Area::Keys]),
            secret: Digest::of("own"),
            by: Some(name("kim")),
        };
        world.apply(own).outcome.unwrap();
        for end in &ends {
            world.apply(end.clone()).outcome.unwrap();
        }
        let key = || Authority::Key("own".into());
        let outcome = apply(&mut world, key(), arbitrary::create("cyd"));
        assert_eq!(outcome.err(), refusal, "{ends:?}");

        // An administrator can take the key over, and give it back what it has lost.
        world.apply(Keys::TakeOver("own".into())).outcome.unwrap();
        let update = Keys::Update {
            name: "own".into(),
            permissions: permissions(&[Area::Users]),
            by: None,
        };
        world.apply(update).outcome.unwrap();
        let done = apply(&mut world, key(), arbitrary::create("dee"));
        assert_eq!(done, Ok(Reply::Done), "{ends:?}");
    }
}

#[test]
fn an_administrator_key_outlives_a_delegated_admin_who_updated_it() {
    let mut world = world();
    let update = Keys::Update {
        name: "few".into(),
        permissions: permissions(&[Area::Users]),
        by: Some(name("kim")),
    };
    world.apply(update).outcome.unwrap();
    world.apply(delegate("kim", None)).outcome.unwrap();
    let few = Authority::Key("few".into());
    let done = apply(&mut world, few, arbitrary::create("cyd"));
    assert_eq!(done, Ok(Reply::Done));
}

#[test]
fn an_administrator_cannot_be_a_delegated_admin() {
    let mut world = world();
    let refused = world.apply(delegate("ann", Some(permissions(&[Area::Users]))));
    let is_one = Refusal::IsAdministrator("ann".into());
    assert_eq!(refused.outcome, Err(is_one));
    world.apply(grant_admin("kim")).outcome.unwrap();
    let names = world
        .state
        .users
        .delegated_admins()
        .map(|(name, _)| name.clone());
    assert_eq!(names.collect::<Vec<_>>(), [name("zed")]);
}

#[test]
fn admin_group_members_are_administrators_and_keys_cannot_add_any() {
    let mut world = world();
    let jid = |name: &str| BareJid::parse(&format!("{name}@example.org")).unwrap();
    let groups = || vec!["Bosses".to_owned()];
    let join = |name| {
        let (jid, groups) = (jid(name), groups());
        Groups::Join { jid, groups }
    };
    let is_admin = |world: &World, name| {
        let domain = jid(name).to_domain();
        world
            .state
            .properties
            .admins(&domain)
            .any(|admin| admin == jid(name))
    };
    world.apply(join("bob")).outcome.unwrap();
    let (key, value) = (ADMIN_GROUP.into(), "Bosses".into());
    world.apply(Properties::Set { key, value }).outcome.unwrap();
    assert!(is_admin(&world, "bob") && is_admin(&world, "ann"));
    for caller in callers("root", "zed") {
        let joined = apply(&mut world, caller, join("kim"));
        assert_eq!(joined, Err(Refusal::AdministratorsOnly));
    }
    let (jid, groups) = (jid("bob"), groups());
    world.apply(Groups::Leave { jid, groups }).outcome.unwrap();
    world.apply(join("kim")).outcome.unwrap();
    assert!(!is_admin(&world, "bob") && is_admin(&world, "kim"));
    let refused = world.apply(Properties::SetAdminRole(AdminRoleChange {
        jid: BareJid::parse("kim@example.org").unwrap(),
        is_admin: false,
    }));
    assert!(matches!(
        refused.outcome,
        Err(Refusal::AdministratorByGroup(_))
    ));
    world.apply(delete(ADMIN_GROUP)).outcome.unwrap();
    assert!(!is_admin(&world, "kim") && is_admin(&world, "ann"));
}
