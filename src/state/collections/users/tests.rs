#![allow(clippy::unwrap_used)]

use hearth_base::secrets::Credential;
use proptest::prelude::*;

use super::*;
use crate::Table;
use crate::testing::{World, arbitrary, name};

/// SCRAM-SHA-1 credentials only, as imported from other servers.
fn weak(byte: u8) -> Verifier {
    Verifier::new(
        Credential::new(&[byte; 24], 4096, &[byte; 20], &[byte; 20]).unwrap(),
        None,
    )
}

fn upgrade_hash(old: Verifier, new: Verifier) -> Command {
    let username = name("ann");
    Command::UpgradeHash(HashUpgrade { username, old, new })
}

#[test]
fn a_hash_upgrade_only_replaces_the_credentials_that_were_verified() {
    let mut world = World::with_users(&["ann"]);
    let verifier = |world: &World| world.state.users.get("ann").unwrap().verifier.clone();
    let set = |world: &mut World, verifier| {
        let changes = Changes {
            verifier: Some(verifier),
            ..Changes::default()
        };
        let username = name("ann");
        world.apply(Command::Update { username, changes });
    };
    let upgraded = Verifier::dummy(5000);
    set(&mut world, weak(1));
    assert_eq!(world.state.users.without_sha256(), 1);
    let modified = world.state.users.get("ann").unwrap().modified;
    world.apply(upgrade_hash(weak(2), upgraded.clone()));
    assert_eq!(verifier(&world), weak(1));
    let applied = world.apply(upgrade_hash(weak(1), upgraded.clone()));
    let is_audited = applied.table.iter().any(|put| put.table == Table::Audit);
    assert!(applied.events.is_empty() && !is_audited);
    assert_eq!(verifier(&world), upgraded);
    assert_eq!(world.state.users.get("ann").unwrap().modified, modified);
    assert_eq!(world.state.users.without_sha256(), 0);
    // The password was changed in the meantime.
    set(&mut world, weak(3));
    world.apply(upgrade_hash(weak(1), upgraded));
    assert_eq!(verifier(&world), weak(3));
}

#[test]
fn every_seed_gives_an_account() {
    assert!(Users::default().pick(b"seed").is_none());
    let world = World::with_users(&["ann", "zoe"]);
    let created = |seed: &[u8]| world.state.users.pick(seed).unwrap().created;
    let [ann, zoe] = ["ann", "zoe"].map(|name| world.state.users.get(name).unwrap().created);
    assert_eq!(created(&[0; 32]), ann);
    assert_eq!(created(&[1; 32]), zoe);
    assert_eq!(created(&[25; 32]), ann, "wraps around to the first account");
}

proptest! {
    #![proptest_config(arbitrary::config(256))]

    #[test]
    fn accounts_without_sha256_credentials_are_counted(proposals in arbitrary::proposals(60)) {
        let _limits = crate::limit::reduce();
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
