#![allow(clippy::unwrap_used)]

use super::*;
use crate::testing::{World, name};
use crate::{lockouts, users};

const LIMITS: Limits = Limits {
    total: 100,
    day: 60,
};

/// Uploads a file for a user. `at` is in seconds.
fn add(world: &mut World, owner: &str, id: u8, size: u64, at: i64) -> Result<(), Refusal> {
    let file = File {
        id: FileId([id; 16]),
        owner: Owner::User(name(owner)),
        name: "a.txt".into(),
        media_type: "text/plain".into(),
        size,
        hash: FileHash([id; 32]),
        uploaded: Timestamp(at * 1000),
    };
    let command = Command::Add(Upload {
        file,
        limits: LIMITS,
    });
    world.apply(command).outcome.map(drop)
}

fn owners(world: &World) -> Vec<(&str, u64)> {
    let files = world.state.files.iter();
    files
        .map(|(_, file)| (file.owner.name(), file.size))
        .collect()
}

#[test]
fn files_follow_their_owner() {
    let mut world = World::with_users(&["ann", "bob"]);
    assert!(add(&mut world, "cid", 1, 1, 0).is_err());
    add(&mut world, "ann", 1, 10, 0).unwrap();
    add(&mut world, "bob", 2, 20, 0).unwrap();
    world.rename("ann", "anna");
    assert_eq!(owners(&world), [("anna", 10), ("bob", 20)]);
    assert_eq!(world.state.files.of(&Owner::User(name("anna"))).count(), 1);
    world.apply(users::Command::Delete(name("anna")));
    let kept = world.state.files.with_id(&FileId([1; 16])).unwrap();
    assert!(matches!(kept.owner, Owner::Domain(_)));
    assert_eq!(world.state.files.bytes(), 30);
    let upload = world
        .state
        .files
        .admit(&kept.owner, LIMITS.day, &LIMITS, Timestamp(0));
    assert_eq!(upload, Ok(()), "it uses none of the server's daily quota");
    world.apply(lockouts::Command::Lock(name("bob")));
    assert_eq!(
        add(&mut world, "bob", 3, 1, 0),
        Err(Refusal::UserLocked("bob".into()))
    );
}

#[test]
fn a_file_that_is_sent_again_counts_once() {
    let mut world = World::with_users(&["ann", "bob"]);
    add(&mut world, "ann", 1, 10, 0).unwrap();
    add(&mut world, "ann", 1, 10, 0).unwrap();
    assert_eq!(world.state.files.bytes(), 10);
    assert_eq!(
        add(&mut world, "bob", 1, 10, 0),
        Err(FileRefusal::AlreadyExists.into())
    );
}

#[test]
fn uploads_have_a_daily_limit_per_user_and_a_global_limit() {
    let world = &mut World::with_users(&["ann", "bob"]);
    add(world, "ann", 1, 30, 0).unwrap();
    add(world, "ann", 2, 30, 1).unwrap();
    // The retry time is when enough earlier uploads are more than a day old.
    let full = |at: i64| {
        Err(Refusal::from(FileRefusal::DailyQuotaExceeded(
            Timestamp(at * 1000).later(DAY),
        )))
    };
    assert_eq!(add(world, "ann", 3, 30, 2), full(0));
    assert_eq!(add(world, "ann", 3, 31, 2), full(1));
    let later = Timestamp(1000).later(DAY);
    let files = &world.state.files;
    assert_eq!(
        files.admit(&Owner::User(name("ann")), 40, &LIMITS, later),
        Ok(())
    );
    assert_eq!(
        files.admit(&Owner::User(name("bob")), 41, &LIMITS, later),
        Err(FileRefusal::Full)
    );
    add(world, "bob", 4, 40, 2).unwrap();
    let numbers: Vec<u64> = world.state.files.iter().map(|(number, _)| number).collect();
    let removed = world.apply(Command::Remove(numbers)).outcome;
    assert_eq!(removed, Ok(Reply::Count(3)));
    assert_eq!((world.state.files.bytes(), world.state.files.len()), (0, 0));
}

#[test]
fn a_file_id_round_trips_and_is_redacted_in_debug_output() {
    let id = FileId([171; 16]);
    assert_eq!(id.to_string().parse(), Ok(id));
    assert_eq!("../../secrets.toml".parse::<FileId>(), Err(()));
    assert!(!format!("{id:?}").contains("ab"));
}
