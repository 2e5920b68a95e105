#![allow(clippy::unwrap_used)]

use hearth_base::secrets::Credential;
use proptest::prelude::*;

use super::*;
use crate::Ledger;
use crate::testing::{World, arbitrary, name};

/// SCRAM-SHA-1 credentials only, as imported from other servers.
fn weak(byte: u8) -> Verifier {
    Verifier::new(
        Credential::new(&[byte; 24], 4096, &[byte; 20], &[byte; 20]).unwrap(),
        None,
    )
}

fn strengthen(old: Verifier, new: Verifier) -> Command {
    let username = name("ann");
    Command::Strengthen(Strengthening { username, old, new })
}

#[test]
fn better_keys_come_only_in_the_place_of_those_that_were_checked() {
    let mut world = World::with_users(&["ann"]);
    let keys = |world: &World| world.state.users.get("ann").unwrap().verifier.clone();
    let set = |world: &mut World, keys| {
        let changes = Changes {
            verifier: Some(keys),
            ..Changes::default()
        };
        let username = name("ann");
        world.apply(Command::Update { username, changes });
    };
    let better = Verifier::nobody(5000);
    set(&mut world, weak(1));
    assert_eq!(world.state.users.without_sha256(), 1);
    let modified = world.state.users.get("ann").unwrap().modified;
    world.apply(strengthen(weak(2), better.clone()));
    assert_eq!(keys(&world), weak(1));
    let applied = world.apply(strengthen(weak(1), better.clone()));
    let is_audited = applied.ledger.iter().any(|put| put.ledger == Ledger::Audit);
    assert!(applied.events.is_empty() && !is_audited);
    assert_eq!(keys(&world), better);
    assert_eq!(world.state.users.get("ann").unwrap().modified, modified);
    assert_eq!(world.state.users.without_sha256(), 0);
    // The password was changed in the meantime.
    set(&mut world, weak(3));
    world.apply(strengthen(weak(1), better));
    assert_eq!(keys(&world), weak(3));
}

#[test]
fn every_seed_gives_an_account() {
    assert!(Users::default().any(b"seed").is_none());
    let world = World::with_users(&["ann", "zoe"]);
    let created = |seed: &[u8]| world.state.users.any(seed).unwrap().created;
    let [ann, zoe] = ["ann", "zoe"].map(|name| world.state.users.get(name).unwrap().created);
    assert_eq!(created(&[0; 32]), ann);
    assert_eq!(created(&[1; 32]), zoe);
    assert_eq!(created(&[25; 32]), ann, "wraps around to the first account");
}

proptest! {
    #![proptest_config(arbitrary::config(256))]

    #[test]
    fn accounts_without_the_better_keys_are_counted(proposals in arbitrary::proposals(60)) {
        let mut world = World::default();
        for (index, proposal) in (1..).zip(proposals) {
            world.state.apply(index, proposal.into());
        }
        let users = &world.state.users;
        let mut restored = Users::default();
        for record in users.records() {
            restored.restore(&record).unwrap();
        }
        let lacking = users.after(None).filter(|(_, user)| user.lacks_sha256()).count();
        prop_assert_eq!(users.without_sha256(), lacking);
        prop_assert_eq!(restored.without_sha256(), lacking);
    }
}
