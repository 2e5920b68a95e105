//! The deletion of an administrator or an API key suspends the keys that it has made.

use hearth_base::clock::Timestamp;
use hearth_base::scopes::Area;

use super::authority::{create, delegate, permissions};
use super::ownership::set_admins;
use crate::keys::{Command as Keys, Digest};
use crate::login_tokens::arbitrary::issue;
use crate::testing::{World, arbitrary, empty_with_format, name};
use crate::users::{Changes, Command as Users};
use crate::{Authority, Command, LogEntry, Outcome, Proposal, Refusal, nodes};

const AREAS: [Area; 3] = [Area::Keys, Area::Logins, Area::Users];

fn key(name: &str) -> Authority {
    Authority::Key(name.into())
}

fn admin(username: &str) -> Authority {
    Authority::Administrator(name(username))
}

/// Applies a command in the format that the cluster writes.
fn apply(world: &mut World, authority: Authority, command: impl Into<Command>) -> Outcome {
    let proposal = Proposal {
        id: None,
        authority,
        ..arbitrary::command(command.into())
    };
    let entry = LogEntry {
        format: world.state.nodes.format(),
        ..proposal.into()
    };

    let index = world.state.index + 1;
    world.state.apply(index, entry).outcome
}

#[track_caller]
fn must(world: &mut World, command: impl Into<Command>) {
    apply(world, Authority::Full, command).unwrap();
}

/// Ann has made `top`, which has made `middle`, which has made `bottom`. Bob has made `other`.
fn world_in(format: u8) -> World {
    let mut world = World {
        state: empty_with_format(format),
    };
    for user in ["ann", "bob", "cid"] {
        must(&mut world, arbitrary::create(user));
    }
    must(&mut world, set_admins("ann@example.org,bob@example.org"));

    for (by, name) in [
        (admin("ann"), "top"),
        (key("top"), "middle"),
        (key("middle"), "bottom"),
        (admin("bob"), "other"),
    ] {
        apply(&mut world, by, create(name, permissions(&AREAS))).unwrap();
    }
    world
}

fn world() -> World {
    world_in(hearth_base::formats::NEWEST)
}

fn suspended(world: &World) -> Vec<&str> {
    let keys = world.state.keys.iter().filter(|(_, key)| key.is_paused);
    keys.map(|(name, _)| name.as_str()).collect()
}

fn rotate(name: &str) -> Keys {
    Keys::Rotate {
        name: name.into(),
        secret: Digest::of("new"),
        until: Timestamp(0),
        by: None,
    }
}

#[test]
fn a_deletion_suspends_what_was_made_unless_it_keeps_it() {
    let cases: [(Command, &[&str]); 4] = [
        (Keys::Delete("top".into()).into(), &["bottom", "middle"]),
        (
            Users::Delete(name("ann")).into(),
            &["bottom", "middle", "top"],
        ),
        (Keys::DeleteKeepingKeys("top".into()).into(), &[]),
        (Users::DeleteKeepingKeys(name("ann")).into(), &[]),
    ];

    for (deletion, expected) in cases {
        let mut world = world();
        must(&mut world, deletion);
        assert_eq!(suspended(&world), expected);
    }
}

#[test]
fn a_key_escapes_neither_by_rotation_nor_by_deleting_its_maker() {
    let mut world = world();
    apply(&mut world, key("bottom"), rotate("top")).unwrap();
    apply(&mut world, admin("bob"), rotate("bottom")).unwrap();
    let hide = Keys::DeleteKeepingKeys("middle".into());
    apply(&mut world, key("top"), hide).unwrap();

    must(&mut world, Users::Delete(name("ann")));
    assert_eq!(suspended(&world), ["bottom", "top"]);
}

#[test]
fn the_keys_of_a_rotated_key_are_suspended_with_it() {
    let mut world = world();
    apply(&mut world, key("other"), rotate("middle")).unwrap();

    must(&mut world, Keys::DeleteWithIssued("other".into()));
    assert_eq!(suspended(&world), ["bottom"]);
}

#[test]
fn a_takeover_frees_one_key_before_or_after_the_deletion() {
    let mut world = world();
    apply(&mut world, admin("bob"), Keys::TakeOver("bottom".into())).unwrap();
    must(&mut world, Users::Delete(name("ann")));
    assert_eq!(suspended(&world), ["middle", "top"]);

    must(&mut world, Keys::TakeOver("top".into()));
    assert_eq!(suspended(&world), ["middle"]);
    must(&mut world, Users::Delete(name("bob")));
    assert_eq!(suspended(&world), ["bottom", "middle", "other"]);
}

#[test]
fn a_maker_follows_a_rename_and_a_reused_name_has_made_nothing() {
    let mut world = world();
    let rename = Users::Rename {
        from: name("bob"),
        to: name("rob"),
        raw_username: "rob".into(),
        changes: Changes::default(),
    };
    must(&mut world, rename);
    must(&mut world, arbitrary::create("bob"));
    must(&mut world, Users::Delete(name("bob")));

    must(&mut world, Keys::DeleteKeepingKeys("top".into()));
    must(&mut world, create("top", permissions(&AREAS)));
    must(&mut world, Keys::Delete("top".into()));
    assert!(suspended(&world).is_empty());

    must(&mut world, Users::Delete(name("rob")));
    assert_eq!(suspended(&world), ["other"]);
}

#[test]
fn only_an_administrator_without_limits_keeps_the_keys_of_an_account() {
    let mut world = world();
    must(&mut world, delegate("cid", Some(permissions(&AREAS))));
    let held = Keys::Create {
        name: "held".into(),
        permissions: permissions(&AREAS),
        secret: Digest::of("held"),
        by: Some(name("cid")),
    };
    must(&mut world, held);

    let delete = || Users::DeleteKeepingKeys(name("cid"));
    assert_eq!(
        apply(&mut world, key("top"), delete()),
        Err(Refusal::AdministratorsOnly)
    );
    apply(&mut world, admin("ann"), delete()).unwrap();
    assert!(suspended(&world).is_empty());
}

#[test]
fn the_tokens_of_a_suspended_key_do_not_revive_when_it_is_deleted() {
    let mut world = world();
    let cid = name("cid");
    let token = issue(cid.clone(), None, u64::from(u32::MAX));
    apply(&mut world, key("middle"), token).unwrap();
    let suspensions = |world: &World| {
        let tokens = world.state.login_tokens.of(&cid, Timestamp(0));
        Vec::from_iter(tokens.map(|token| token.is_suspended(&world.state.keys)))
    };
    assert_eq!(suspensions(&world), [false]);

    must(&mut world, Keys::Delete("top".into()));
    assert_eq!(suspensions(&world), [true]);
    must(&mut world, Keys::Delete("middle".into()));
    assert!(suspensions(&world).is_empty());
}

#[test]
fn only_deletions_after_the_upgrade_suspend_keys() {
    let mut world = world_in(7);
    must(&mut world, Users::Delete(name("bob")));
    must(&mut world, Keys::Delete("middle".into()));
    must(&mut world, nodes::Command::RaiseFormat(8));
    assert!(suspended(&world).is_empty());

    must(&mut world, Users::Delete(name("ann")));
    assert_eq!(suspended(&world), ["bottom", "top"]);
}
