//! A webhook keeps its reach when its owner ends or is replaced.

use hearth_base::formats::NEWEST;
use hearth_base::scopes::Area;

use super::authority::{apply, create, delegate, permissions};
use super::formats::restored;
use super::ownership::{issuer, set_admins, webhook};
use crate::keys::Command as Keys;
use crate::permissions::Permissions;
use crate::reach::Reach;
use crate::testing::{World, arbitrary, domain, empty_with_format, name};
use crate::{Authority, Command, Refusal, nodes, users, webhooks};

fn of_account(account: &str) -> Reach {
    Reach::Limited {
        scopes: [Area::Archive.read()].into(),
        account: Some(name(account)),
    }
}

fn of_areas(areas: &[Area]) -> Reach {
    Reach::of(Some(&permissions(areas)))
}

fn must(world: &mut World, command: impl Into<Command>) {
    world.apply(command).outcome.unwrap();
}

/// The account `help`, and a webhook of the key `vendor`.
fn with_vendor(format: u8, reach: &Reach) -> World {
    let mut world = World {
        state: empty_with_format(format),
    };
    must(&mut world, arbitrary::create("help"));
    must(
        &mut world,
        create("vendor", reach.to_permissions().unwrap()),
    );
    let mut command = webhook(Authority::Key("vendor".into()));
    if let webhooks::Command::Create { owner, .. } = &mut command {
        owner.since = world.state.keys.get("vendor").map(|key| key.created);
    }
    must(&mut world, command);
    world
}

/// The reach of the only webhook, after a snapshot.
fn reach(world: &World) -> Option<Reach> {
    let state = restored(&world.state);
    let (_, webhook) = state.webhooks.iter().next().unwrap();
    webhook.reach(&state, &domain())
}

fn takeover(world: &World, by: Authority, limit: Reach) -> webhooks::Command {
    let (id, _) = world.state.webhooks.iter().next().unwrap();
    webhooks::Command::TakeOverWithin((id, issuer(by), limit))
}

/// For the golden log, from `index` on. They leave one webhook with a recorded reach and one with a limit.
pub(super) fn golden_commands(index: u64) -> [Command; 6] {
    let (vendor, reach) = (Authority::Key("vendor".into()), of_account("help"));
    [
        webhook(Authority::Full).into(),
        arbitrary::create("help"),
        create("vendor", reach.to_permissions().unwrap()).into(),
        webhook(vendor).into(),
        Keys::Delete("vendor".into()).into(),
        webhooks::Command::TakeOverWithin((index, issuer(Authority::Full), reach)).into(),
    ]
}

#[test]
fn a_webhook_keeps_the_last_reach_of_a_deleted_key() {
    let mut world = with_vendor(NEWEST, &of_areas(&[Area::Users, Area::Groups]));
    let narrow = Keys::Update {
        name: "vendor".into(),
        permissions: permissions(&[Area::Groups]),
        by: None,
    };
    must(&mut world, narrow);
    for _ in 0..2 {
        must(&mut world, Keys::Delete("vendor".into()));
        must(&mut world, create("vendor", permissions(&[Area::Users])));
        assert_eq!(reach(&world), Some(of_areas(&[Area::Groups])));
    }
}

#[test]
fn the_reach_of_an_old_webhook_is_known_unless_its_key_was_deleted_before_the_upgrade() {
    let delete = Command::from(Keys::Delete("vendor".into()));
    let raise = Command::from(nodes::Command::RaiseFormat(NEWEST));
    for (commands, expected) in [
        ([&delete, &raise], None),
        ([&raise, &delete], Some(of_account("help"))),
    ] {
        let mut world = with_vendor(4, &of_account("help"));
        assert_eq!(reach(&world), Some(of_account("help")));
        for command in commands {
            must(&mut world, command.clone());
        }
        assert_eq!(reach(&world), expected);
    }
}

#[test]
fn a_webhook_keeps_the_reach_of_a_former_delegated_administrator() {
    for end in [delegate("ann", None), users::Command::Delete(name("ann"))] {
        let mut world = World::with_users(&["ann"]);
        must(
            &mut world,
            delegate("ann", Some(permissions(&[Area::Groups]))),
        );
        must(&mut world, webhook(Authority::DelegatedAdmin(name("ann"))));
        must(&mut world, end);
        assert_eq!(reach(&world), Some(of_areas(&[Area::Groups])));
    }
}

#[test]
fn a_limit_outlives_the_administrator_who_took_over() {
    for limit in [of_account("help"), Reach::Unlimited] {
        let mut world = with_vendor(NEWEST, &of_account("help"));
        must(&mut world, Keys::Delete("vendor".into()));
        must(&mut world, arbitrary::create("ann"));
        must(&mut world, set_admins("ann@example.org"));
        let command = takeover(&world, Authority::Administrator(name("ann")), limit.clone());
        must(&mut world, command);
        assert_eq!(reach(&world).as_ref(), Some(&limit));
        must(&mut world, users::Command::Delete(name("ann")));
        assert_eq!(reach(&world), Some(limit));
    }
}

#[test]
fn a_reach_follows_its_account_and_ends_with_it() {
    for is_taken_over in [false, true] {
        let mut world = with_vendor(NEWEST, &of_account("help"));
        must(&mut world, Keys::Delete("vendor".into()));
        if is_taken_over {
            let command = takeover(&world, Authority::Full, of_account("help"));
            must(&mut world, command);
        }
        world.rename("help", "desk");
        assert_eq!(reach(&world), Some(of_account("desk")));
        must(&mut world, users::Command::Delete(name("desk")));
        must(&mut world, arbitrary::create("desk"));
        assert_eq!(reach(&world), Some(Reach::NOTHING));
    }
}

#[test]
fn a_key_that_ends_with_its_account_leaves_no_reach_over_the_next_holder_of_the_name() {
    let mut world = with_vendor(NEWEST, &of_account("help"));
    must(&mut world, users::Command::Delete(name("help")));
    must(&mut world, arbitrary::create("help"));
    assert_eq!(reach(&world), None);
}

#[test]
fn a_takeover_needs_an_administrator_and_an_existing_account() {
    let mut world = with_vendor(NEWEST, &of_account("help"));
    for (by, account, refusal) in [
        (
            Authority::Key("vendor".into()),
            "help",
            Refusal::AdministratorsOnly,
        ),
        (
            Authority::Full,
            "nobody",
            Refusal::UserNotFound("nobody".into()),
        ),
    ] {
        let command = takeover(&world, Authority::Full, of_account(account));
        assert_eq!(apply(&mut world, by, command), Err(refusal));
    }
}

#[test]
fn an_intersection_allows_only_what_both_sides_allow() {
    let reads = |area: Area| {
        Reach::of(Some(&Permissions {
            scopes: [area.read()].into(),
            ..Permissions::default()
        }))
    };
    for (one, other, both) in [
        (Reach::Unlimited, of_account("ann"), of_account("ann")),
        (reads(Area::Archive), of_account("ann"), of_account("ann")),
        (of_account("bob"), of_account("ann"), Reach::NOTHING),
        (
            of_areas(&[Area::Users, Area::Groups]),
            reads(Area::Users),
            reads(Area::Users),
        ),
    ] {
        assert_eq!(one.intersection(&other), both);
        assert_eq!(other.intersection(&one), both);
    }
}
