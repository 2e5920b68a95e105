use hearth_base::secrets::Verifier;

use super::UsedCredential::{Current, Former};
use super::*;
use crate::components::{self, Credentials, SharedSecret};
use crate::testing::{World, arbitrary, name};
use crate::{lockouts, nodes, properties, users};

fn network(number: usize) -> IpAddr {
    IpAddr::from(u32::try_from(number).unwrap().to_be_bytes())
}

fn ann() -> Principal {
    Principal::Account(name("ann"))
}

fn login(world: &World, principal: &Principal) -> Command {
    Command::Record(LoginBatch {
        generation: world.state.known_networks.generation(),
        logins: vec![(principal.clone(), network(1))],
    })
}

fn used(world: &World, principal: &Principal) -> Option<UsedCredential> {
    let networks = world.state.known_networks.of(principal)?;
    Some(networks.get(network(1))?.credential)
}

fn set_password(verifier: Verifier) -> users::Command {
    let changes = users::Changes {
        verifier: Some(verifier),
        ..users::Changes::default()
    };
    let username = name("ann");
    users::Command::Update { username, changes }
}

fn component(secret: &str) -> Credentials {
    Credentials {
        domain: components::arbitrary::domain(),
        secret: SharedSecret(secret.into()),
    }
}

#[test]
fn a_new_credential_ends_the_exemption_also_of_a_login_on_its_way_to_the_log() {
    let new_secret = properties::Command::Set {
        key: properties::SHARED_SECRET.into(),
        value: "new".into(),
    };
    let changes: [(Principal, crate::Command); 3] = [
        (ann(), set_password(Verifier::dummy(8192)).into()),
        (Principal::SharedSecret, new_secret.into()),
        (
            Principal::Component(components::arbitrary::domain()),
            components::Command::SetSecret(component("new")).into(),
        ),
    ];

    for (principal, change) in changes {
        let mut world = World::with_users(&["ann"]);
        world.apply(components::Command::Create(component("old")));
        let before = login(&world, &principal);
        world.apply(before.clone());
        assert_eq!(used(&world, &principal), Some(Current));

        world.apply(change).outcome.unwrap();
        world.apply(before);
        assert_eq!(used(&world, &principal), Some(Former));

        world.apply(login(&world, &principal));
        assert_eq!(used(&world, &principal), Some(Current));
    }
}

#[test]
fn a_later_account_with_the_same_name_inherits_nothing() {
    let mut world = World::with_users(&["ann"]);
    let before = login(&world, &ann());
    world.apply(before.clone());

    world.apply(users::Command::Delete(name("ann")));
    world.apply(login(&world, &ann()));
    world.apply(arbitrary::create("ann")).outcome.unwrap();
    world.apply(before);

    assert_eq!(used(&world, &ann()), None);
}

#[test]
fn an_unlock_and_every_password_reset_lift_the_throttle() {
    let mut world = World::with_users(&["ann"]);
    let lifts: [crate::Command; 3] = [
        lockouts::Command::Unlock(name("ann")).into(),
        set_password(Verifier::dummy(8192)).into(),
        set_password(Verifier::dummy(8192)).into(),
    ];

    for lift in lifts {
        let before = world.state.known_networks.lifts("ann");
        world.apply(lift).outcome.unwrap();
        assert!(world.state.known_networks.lifts("ann") > before);
    }
}

#[test]
fn networks_are_bounded_written_once_a_day_and_expire() {
    let after = |ms: u64| Timestamp(i64::try_from(ms).unwrap());
    let mut networks = Networks::default();

    let all = (0..3 * MAX_NETWORKS).map(|number| network(number % (MAX_NETWORKS + 9)));
    let written = all.filter(|one| networks.record(&ann(), *one, after(0)));
    assert_eq!(written.count(), MAX_NETWORKS);

    assert!(networks.record(&ann(), network(0), after(REFRESH_MS)));
    assert!(networks.record(&ann(), network(1000), after(REFRESH_MS)));
    assert_eq!(networks.iter().count(), MAX_NETWORKS);

    assert_eq!(networks.used(network(0), after(LIFETIME_MS)), Some(Current));
    assert_eq!(networks.used(network(2), after(LIFETIME_MS)), None);
}

#[test]
fn the_networks_of_an_upgraded_cluster_are_incomplete_for_one_lifetime() {
    let raised_from = |format| {
        let mut state = crate::testing::empty_with_format(format);
        let raise = nodes::Command::RaiseFormat(formats::NEWEST);
        let proposal = arbitrary::command(raise.into());
        let at = proposal.at;
        state.apply(1, proposal.into());

        let later = Timestamp(at.0 + i64::try_from(LIFETIME_MS).unwrap());
        [at, later].map(|now| state.known_networks.is_incomplete(now))
    };

    let first = FormatRules::first_format(FormatRules::records_known_networks);
    assert_eq!(raised_from(first - 1), [true, false]);
    assert_eq!(raised_from(formats::OLDEST), [false, false]);
}
