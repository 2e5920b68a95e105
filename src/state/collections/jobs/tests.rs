#![allow(clippy::unwrap_used)]

use hearth_base::formats;

use super::*;
use crate::Authority;
use crate::keys::Command as Key;
use crate::permissions::Permissions;
use crate::testing::{World, arbitrary};

/// Lines that create these users, in chunks of two.
fn chunks(names: &[&str]) -> Vec<Chunk> {
    let line = |(number, name): (u64, &&str)| Line {
        number,
        requests: Ok(vec![crate::Part {
            command: arbitrary::create(name),
            audit: None,
            precondition: None,
        }]),
    };
    let lines: Vec<Line> = (1..).zip(names).map(line).collect();
    let chunk = |lines: &[Line]| Chunk {
        count: lines.len() as u64,
        lines: encoding::encode(formats::NEWEST, &lines).unwrap().into(),
    };
    lines.chunks(2).map(chunk).collect()
}

fn begin(world: &mut World, names: &[&str], stops_at_failure: bool, authority: Authority) -> u64 {
    let begun = world.apply(Command::Begin(NewJob {
        issuer: Issuer {
            name: "ann".into(),
            authority,
        },
        stops_at_failure,
    }));
    let Ok(Reply::Number(job)) = begun.outcome else {
        unreachable!("{begun:?}")
    };
    let add = NewChunks {
        job,
        offset: 0,
        chunks: chunks(names),
    };
    world.apply(Command::Add(add.clone())).outcome.unwrap();
    let again = world.apply(Command::Add(add)).outcome;
    assert_eq!(again, Err(Refusal::PreconditionFailed));
    world.apply(Command::Start(job)).outcome.unwrap();
    job
}

fn status(world: &World, job: u64) -> (Phase, u64, u64) {
    let job = world.state.jobs.get(job).unwrap();
    (job.phase, job.done, job.failed)
}

#[test]
fn each_line_is_executed_once_however_often_the_job_is_advanced() {
    let mut world = World::with_users(&["cyd"]);
    let job = begin(
        &mut world,
        &["ann", "bob", "cyd", "dan", "eve"],
        false,
        Authority::Full,
    );
    let step = |world: &mut World| {
        world.apply(Command::RunNextChunk(job)).outcome.unwrap();
        status(world, job)
    };
    assert_eq!(step(&mut world), (Phase::Running, 2, 0));
    let copied = |state: &crate::State| {
        let mut copy = crate::State::default();
        for (collection, record) in state.records() {
            copy.restore(collection, &record).unwrap();
        }
        copy.checksum()
    };
    assert_eq!(copied(&world.state), world.state.checksum());
    assert_eq!(step(&mut world), (Phase::Running, 4, 1));
    assert_eq!(step(&mut world), (Phase::Done, 5, 1));
    assert_eq!(step(&mut world), (Phase::Done, 5, 1));
    assert_eq!(world.state.users.len(), 5);
    let failures: Vec<_> = world.state.jobs.failures(job).collect();
    let refusal = Refusal::UserExists("cyd".into());
    assert_eq!(failures, [(3, &Arc::new(Failure::Refused(refusal)))]);
    assert_eq!(world.state.jobs.pending_bytes, 0);
}

#[test]
fn a_failure_can_stop_a_job() {
    let mut world = World::with_users(&["ann"]);
    let job = begin(&mut world, &["ann", "bob", "dan"], true, Authority::Full);
    world.apply(Command::RunNextChunk(job)).outcome.unwrap();
    assert_eq!(status(&world, job), (Phase::Stopped, 1, 1));
    assert_eq!(
        (world.state.users.len(), world.state.jobs.pending_bytes),
        (1, 0)
    );
}

#[test]
fn a_job_stops_when_its_api_key_is_deleted() {
    let mut world = World::default();
    let create = Key::Create {
        by: None,
        name: "portal".into(),
        permissions: Permissions {
            scopes: ["users:write".parse().unwrap()].into(),
            ..Permissions::default()
        },
        secret: crate::keys::Digest::of("secret"),
    };
    world.apply(create).outcome.unwrap();
    let authority = Authority::Key("portal".into());
    let job = begin(&mut world, &["ann", "bob", "dan"], false, authority);
    world.apply(Command::RunNextChunk(job)).outcome.unwrap();
    assert_eq!(status(&world, job), (Phase::Running, 2, 0));
    world.apply(Key::Delete("portal".into())).outcome.unwrap();
    world.apply(Command::RunNextChunk(job)).outcome.unwrap();
    assert_eq!(status(&world, job), (Phase::Stopped, 3, 1));
    assert!(!world.state.users.contains("dan"));
}
