#![allow(clippy::unwrap_used)]

use hearth_base::secrets::Verifier;

use super::*;
use crate::testing::{World, name};
use crate::{lockouts, users};

const PHONE: Uuid = Uuid::from_u128(7);

fn token(number: u64) -> Token {
    Token {
        number,
        binding: TokenBinding::Exporter,
        expires_at: Timestamp(5),
        count: None,
        key: None,
    }
}

/// A login of device `id` that optionally presents a token and is optionally issued one, both given
/// by number.
fn login(id: Uuid, presented: Option<u64>, issued: Option<u64>) -> DeviceLogin {
    DeviceLogin {
        id,
        software: None,
        name: Some("phone".into()),
        presented: presented.map(|number| PresentedToken {
            number,
            count: None,
            invalidate: false,
        }),
        issued: issued.map(token),
    }
}

fn log_in(world: &mut World, login: DeviceLogin) -> Result<(), Refusal> {
    let visit = SessionlessLogin {
        user: name("ann"),
        login,
        session: None,
    };
    world.apply(Command::LogIn(visit)).outcome.map(drop)
}

fn numbers(world: &World) -> Vec<u64> {
    let devices = world.state.devices.of("ann").iter();
    let tokens = devices.flat_map(Device::tokens);
    tokens.map(|token| token.number).collect()
}

#[test]
fn an_old_token_is_valid_until_the_new_one_is_used() {
    let mut world = World::with_users(&["ann"]);
    log_in(&mut world, login(PHONE, None, Some(1))).unwrap();
    log_in(&mut world, login(PHONE, Some(1), Some(2))).unwrap();
    assert_eq!(numbers(&world), [2, 1]);
    // The response with the new token was lost, so the client is issued another.
    log_in(&mut world, login(PHONE, Some(1), Some(3))).unwrap();
    assert_eq!(numbers(&world), [3, 1]);
    log_in(&mut world, login(PHONE, Some(3), None)).unwrap();
    assert_eq!(numbers(&world), [3]);
    for gone in [1, 2] {
        let again = log_in(&mut world, login(PHONE, Some(gone), Some(4)));
        assert_eq!(again, Err(Refusal::TokenEnded));
    }
    let other_device = login(Uuid::from_u128(8), Some(3), None);
    assert_eq!(log_in(&mut world, other_device), Err(Refusal::TokenEnded));
}

#[test]
fn a_login_with_a_counter_cannot_be_replayed() {
    let mut world = World::with_users(&["ann"]);
    log_in(&mut world, login(PHONE, None, Some(1))).unwrap();
    let mut with = |count, invalidate| {
        let mut login = login(PHONE, Some(1), None);
        login.presented = login.presented.map(|presented| PresentedToken {
            count,
            invalidate,
            ..presented
        });
        log_in(&mut world, login)
    };
    assert_eq!(with(Some(0), false), Ok(()));
    assert_eq!(with(Some(5), false), Ok(()));
    for again in [0, 4, 5] {
        assert_eq!(with(Some(again), false), Err(Refusal::TokenEnded));
    }
    assert_eq!(with(None, false), Ok(()));
    assert_eq!(with(Some(6), true), Ok(()));
    assert_eq!(with(Some(7), false), Err(Refusal::TokenEnded));
}

#[test]
fn lockout_deletion_rename_and_password_change_revoke_tokens() {
    let invalidations: [fn(&mut World); 4] = [
        |world| drop(world.apply(lockouts::Command::Lock(name("ann")))),
        |world| drop(world.apply(users::Command::Delete(name("ann")))),
        |world| world.rename("ann", "eve"),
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
    let devices = invalidations.map(|invalidation| {
        let mut world = World::with_users(&["ann", "bob"]);
        log_in(&mut world, login(PHONE, None, Some(1))).unwrap();
        invalidation(&mut world);
        let all = &world.state.devices;
        let left = ["ann", "eve"].map(|name| all.of(name));
        assert!(
            left.concat()
                .iter()
                .all(|device| device.token_expires_at().is_none())
        );
        left.map(<[Device]>::len)
    });
    assert_eq!(devices, [[1, 0], [0, 0], [0, 1], [1, 0]]);
}

#[test]
fn the_least_recently_used_device_is_evicted() {
    let _limits = crate::limit::reduce();
    let mut world = World::with_users(&["ann"]);
    for id in [1, 2, 3, 1, 4] {
        log_in(&mut world, login(Uuid::from_u128(id), None, None)).unwrap();
    }
    let ids = world.state.devices.of("ann").iter();
    let ids: Vec<u128> = ids.map(|device| device.id.as_u128()).collect();
    assert_eq!(ids, [1, 3, 4]);
}
