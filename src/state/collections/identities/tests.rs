use super::arbitrary::{bind, login};
use super::*;
use crate::permissions::Permissions;
use crate::testing::{self, World, name};
use crate::{Authority, Outcome, Proposal, groups, keys, lockouts, properties, users};

const TOKEN: TokenHash = [1; 32];

fn log_in(world: &mut World, user: &str, subject: &str) -> Outcome {
    world
        .apply(Command::LogIn(login(name(user), subject)))
        .outcome
}

fn mismatch(user: &str) -> Outcome {
    Err(Refusal::IdentityMismatch(user.into()))
}

fn has_self_service(world: &World, user: &str, at: Timestamp) -> bool {
    let binding = world.state.identities.of(user);
    binding.is_some_and(|binding| binding.accepts(&TOKEN, at))
}

#[test]
fn an_account_has_one_identity_and_an_identity_one_account() {
    let mut world = World::with_users(&["ann", "bob"]);
    log_in(&mut world, "ann", "1").unwrap();
    log_in(&mut world, "ann", "1").unwrap();
    assert_eq!(log_in(&mut world, "ann", "2"), mismatch("ann"));
    assert_eq!(log_in(&mut world, "bob", "1"), mismatch("bob"));
    let unknown = log_in(&mut world, "cid", "3");
    assert_eq!(unknown, Err(Refusal::UserNotFound("cid".into())));
}

#[test]
fn a_binding_follows_a_rename_and_ends_with_the_account() {
    let mut world = World::with_users(&["ann"]);
    let first = login(name("ann"), "1");
    log_in(&mut world, "ann", "1").unwrap();
    world.rename("ann", "anne");
    let identities = &world.state.identities;
    assert_eq!(identities.user(&first.identity), Some(&name("anne")));
    assert!(identities.of("ann").is_none());
    let delete = users::Command::Delete(name("anne"));
    world.apply(delete).outcome.unwrap();
    assert_eq!(world.state.identities.user(&first.identity), None);

    // A login that found the old account by its binding does not get the new one.
    let create = testing::arbitrary::create("anne");
    world.apply(create).outcome.unwrap();
    let late = Login {
        may_bind: false,
        ..login(name("anne"), "1")
    };
    assert_eq!(world.apply(Command::LogIn(late)).outcome, mismatch("anne"));
}

#[test]
fn a_self_service_login_is_no_console_login_and_ends_with_a_lockout() {
    let mut world = World::with_users(&["ann"]);
    log_in(&mut world, "ann", "1").unwrap();
    let now = world.state.identities.of("ann").unwrap().last_login;
    assert!(has_self_service(&world, "ann", now));
    assert!(!has_self_service(
        &world,
        "ann",
        now.later(SELF_SERVICE_LIFETIME)
    ));
    assert!(world.state.logins.get(&TOKEN, now).is_none());
    let lock = lockouts::Command::Lock(name("ann"));
    world.apply(lock).outcome.unwrap();
    assert!(!has_self_service(&world, "ann", now));
    let locked = log_in(&mut world, "ann", "1");
    assert_eq!(locked, Err(Refusal::UserLocked("ann".into())));
}

#[test]
fn removing_a_binding_ends_the_console_login() {
    let mut world = World::with_users(&["ann"]);
    let console = Login {
        access: Access::Console,
        ..login(name("ann"), "1")
    };
    world.apply(Command::LogIn(console)).outcome.unwrap();
    assert_eq!(world.state.logins.of("ann").count(), 1);
    world.apply(Command::Unbind(name("ann"))).outcome.unwrap();
    assert_eq!(world.state.logins.of("ann").count(), 0);
    log_in(&mut world, "ann", "2").unwrap();
}

fn set(key: &str, value: &str) -> crate::Command {
    let (key, value) = (key.into(), value.into());
    properties::Command::Set { key, value }.into()
}

/// Each gives Ann, who is in the group Staff, a role.
fn grants() -> Vec<crate::Command> {
    let ann = BareJid::new(Some(&name("ann")), &testing::domain());
    let staff = hearth_base::groupjid::encode("Staff", &testing::domain()).to_string();
    let delegate = |administrator| {
        let permissions = Permissions {
            administrator,
            addresses: "192.0.2.1".into(),
            ..Permissions::default()
        };
        users::Command::SetDelegation(users::Delegation {
            jid: ann.clone(),
            permissions: Some(permissions),
        })
    };

    vec![
        set(properties::ADMINS, ann.as_str()),
        set(properties::ADMIN_GROUP, "Staff"),
        set(properties::MUC_SYSADMINS, ann.as_str()),
        set(
            properties::PUBSUB_SYSADMINS,
            &format!("bob@other.example, {staff}"),
        ),
        delegate(false).into(),
        delegate(true).into(),
    ]
}

fn world_with_staff() -> World {
    let mut world = World::with_users(&["ann"]);
    let join = groups::Command::Join {
        jid: BareJid::new(Some(&name("ann")), &testing::domain()),
        groups: vec!["Staff".into()],
    };
    world.apply(join).outcome.unwrap();
    world
}

fn log_in_with_password(world: &mut World) -> Outcome {
    let user = world.state.users.get("ann").unwrap();
    let login = Login {
        password: Some(Credential::of_account(user)),
        ..login(name("ann"), "1")
    };
    world.apply(Command::LogIn(login)).outcome
}

#[test]
fn every_role_needs_a_confirmed_binding_even_if_it_is_granted_later() {
    let unconfirmed = Err(Refusal::BindingUnconfirmed("ann".into()));
    let has_role = |world: &World| {
        let domain = testing::domain();
        world.state.has_role(&name("ann"), &domain, Timestamp(0))
    };

    for grant in grants() {
        for is_bound_before in [false, true] {
            let mut world = world_with_staff();
            assert!(!has_role(&world));
            if is_bound_before {
                log_in(&mut world, "ann", "1").unwrap();
            }

            world.apply(grant.clone()).outcome.unwrap();
            assert!(has_role(&world), "{grant:?}");
            assert_eq!(log_in(&mut world, "ann", "1"), unconfirmed, "{grant:?}");
            assert_eq!(world.state.identities.of("ann").is_some(), is_bound_before);

            log_in_with_password(&mut world).unwrap();
            log_in(&mut world, "ann", "1").unwrap();
        }
    }
}

#[test]
fn a_password_that_has_been_replaced_confirms_nothing() {
    let mut world = World::with_users(&["ann"]);
    let login = Login {
        password: Some(Credential::of_shared_secret(Some("another"))),
        ..login(name("ann"), "1")
    };
    let outcome = world.apply(Command::LogIn(login)).outcome;
    assert_eq!(outcome, Err(Refusal::CredentialsChanged));
}

#[test]
fn an_administrator_confirms_a_binding_but_replaces_none() {
    let mut world = World::with_users(&["admin", "ann"]);
    let exists = Err(Refusal::BindingExists("ann".into()));
    log_in(&mut world, "ann", "1").unwrap();
    assert_eq!(world.apply(bind(name("ann"), "2")).outcome, exists);
    assert_eq!(world.apply(bind(name("admin"), "1")).outcome, exists);

    world.apply(bind(name("ann"), "1")).outcome.unwrap();
    assert!(world.state.identities.of("ann").unwrap().is_confirmed());

    world.apply(bind(name("admin"), "2")).outcome.unwrap();
    assert_eq!(log_in(&mut world, "admin", "3"), mismatch("admin"));
    log_in(&mut world, "admin", "2").unwrap();
}

#[test]
fn a_binding_from_before_confirmations_stays() {
    let mut world = World::with_users(&["ann"]);
    let first = testing::arbitrary::command(Command::LogIn(login(name("ann"), "1")).into());
    let entry = crate::LogEntry {
        format: 7,
        ..first.into()
    };
    let index = world.state.index + 1;
    world.state.apply(index, entry).outcome.unwrap();

    world.apply(grants().remove(0)).outcome.unwrap();
    log_in(&mut world, "ann", "1").unwrap();
}

fn jwt_key(name: &str) -> keys::Command {
    keys::Command::CreateForJwt(keys::NewJwtKey {
        name: name.into(),
        permissions: Permissions::default(),
        jwt: keys::arbitrary::jwt("1"),
    })
}

#[test]
fn a_key_for_jwts_is_unique_and_never_gets_a_secret() {
    let mut world = World::default();
    world.apply(jwt_key("portal")).outcome.unwrap();
    let twice = world.apply(jwt_key("other")).outcome;
    assert_eq!(twice, Err(Refusal::JwtBoundToKey("portal".into())));
    let rotate = keys::Command::Rotate {
        name: "portal".into(),
        secret: keys::Digest::of("secret"),
        until: Timestamp(0),
        by: None,
    };
    let rotated = world.apply(rotate).outcome;
    assert_eq!(rotated, Err(Refusal::KeyHasNoSecret("portal".into())));
}

fn set_issuer() -> properties::Command {
    properties::Command::Set {
        key: "oidc.issuer".into(),
        value: "https://id.example.org".into(),
    }
}

#[test]
fn only_administrators_choose_an_issuer_or_unbind_an_administrator() {
    let commands: [crate::Command; 5] = [
        bind(name("ann"), "1").into(),
        set_issuer().into(),
        jwt_key("new").into(),
        Command::Unbind(name("admin")).into(),
        Command::LogIn(login(name("ann"), "1")).into(),
    ];
    for command in commands {
        let proposal = Proposal {
            authority: Authority::Key("portal".into()),
            ..testing::arbitrary::command(command)
        };
        let mut world = World::with_users(&["admin", "ann"]);
        let applied = world.state.apply(3, proposal.into());
        assert_eq!(applied.outcome, Err(Refusal::AdministratorsOnly));
    }
}

#[test]
fn settings_from_before_they_were_guarded_are_dropped() {
    let mut world = World::default();
    world.apply(set_issuer()).outcome.unwrap();
    let cx = Context::new(2, Timestamp(0), hearth_base::jid::Domain::localhost(), 3);
    let properties = &mut world.state.properties;
    let (from, to) = (crate::FormatRules::of(2), cx.rules());
    properties.on_effect(&cx, Effect::FormatRaised { from, to });
    assert_eq!(properties.value("oidc.issuer"), None);
}

#[test]
fn older_formats_cannot_hold_the_commands() {
    assert!(encoding::encode(2, &Command::LogIn(login(name("ann"), "1"))).is_err());
    assert!(encoding::encode(2, &jwt_key("portal")).is_err());
    assert!(encoding::encode(7, &bind(name("ann"), "1")).is_err());
}
