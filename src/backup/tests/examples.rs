use std::fs;

use hearth_base::clock::DAY;
use hearth_base::formats::NEWEST;
use hearth_state::testing::{arbitrary, domain, name};
use hearth_state::{lockouts, nodes, users};
use uuid::Uuid;

use super::Site;
use crate::undone::compare;
use crate::{ArchiveError, Follower, Goal, verify};

/// A base, and then three segments with an upload each.
pub(super) fn followed() -> (Site, Follower) {
    let site = Site::new(NEWEST);
    let mut follower = site.follower();
    follower.catch_up();

    for _ in 0..3 {
        site.cluster.lock().upload();
        follower.catch_up();
    }
    (site, follower)
}

pub(super) fn next_day(site: &Site) {
    let mut cluster = site.cluster.lock();
    cluster.now = cluster.now.later(DAY);
}

#[test]
fn no_missing_or_corrupt_file_goes_unnoticed() {
    let (site, _) = followed();

    let newest_segment = site.files("/log/").pop().unwrap();

    for path in site.files("") {
        let intact = fs::read(&path).unwrap();
        let mut flipped = intact.clone();
        flipped[intact.len() / 2] ^= 1;

        for damaged in [None, Some(&flipped[..]), Some(&intact[..intact.len() - 1])] {
            match damaged {
                Some(bytes) => fs::write(&path, bytes).unwrap(),
                // Nothing in an archive shows that it was once longer.
                None if path == newest_segment => continue,
                None => fs::remove_file(&path).unwrap(),
            }

            assert!(site.restore(Goal::Latest).is_err(), "{}", path.display());
            assert_ne!(
                verify(&site.archive(), false).unwrap().problems,
                [""; 0],
                "{}",
                path.display()
            );
        }
        fs::write(&path, intact).unwrap();
    }
}

#[test]
fn a_gap_is_reported_and_followed_by_a_new_base() {
    let (site, mut follower) = followed();
    let lost = site.cluster.lock().state.index + 1;
    site.cluster.lock().upload();
    site.cluster.lock().upload();
    site.cluster.lock().purge();
    follower.catch_up();

    let found = verify(&site.archive(), true).unwrap();
    assert_eq!(
        (found.periods.len(), found.gaps.len(), found.problems.len()),
        (2, 1, 0)
    );
    assert!(
        site.cluster
            .lock()
            .said
            .iter()
            .any(|line| line.starts_with("gap: "))
    );
    assert!(matches!(
        site.restore(Goal::Index(lost)),
        Err(ArchiveError::Unreachable(_))
    ));
}

#[test]
fn an_idle_cluster_gets_no_further_base() {
    let (site, mut follower) = followed();
    for _ in 0..4 {
        next_day(&site);
        site.cluster.lock().write(nodes::Command::PinState);
        follower.catch_up();
        site.cluster.lock().write(nodes::Command::RecordBackup);
    }

    assert_eq!(site.files("/base/").len(), 2);
}

#[test]
fn expiry_keeps_the_last_days_and_always_the_last_chain() {
    let site = Site {
        keep: Some(2 * DAY),
        ..Site::new(NEWEST)
    };
    let mut follower = site.follower();
    for _ in 0..6 {
        next_day(&site);
        site.cluster.lock().upload();
        follower.catch_up();
    }

    let [period] = site.archive().catalog.periods()[..] else {
        panic!("several periods");
    };
    assert!(period.from.later(2 * DAY) <= period.to && period.to < period.from.later(4 * DAY));

    (0..9).for_each(|_| next_day(&site));
    follower.catch_up();
    assert_eq!(site.files("").len(), 1);
    site.restore(Goal::Latest).unwrap();
}

#[test]
fn only_the_chains_of_clusters_that_were_replaced_expire() {
    let (mut site, _) = followed();
    site.keep = Some(DAY);
    let [first, second, third] = [1, 2, 3].map(Uuid::from_u128);

    // The third cluster knows nothing of the first.
    for id in [second, third] {
        let index = site.cluster.lock().state.index;
        site.cluster.lock().rewind(index, id);
        site.follower().catch_up();
    }

    let unrelated = Site::new(NEWEST);
    let unrelated_id = Uuid::from_u128(4).to_string();
    unrelated.cluster.lock().id = Uuid::from_u128(4);
    unrelated.follower().catch_up();
    let folder = |site: &Site| site.dir.path().join(&unrelated_id);
    fs::rename(folder(&unrelated), folder(&site)).unwrap();
    let foreign = site.files(&unrelated_id);

    (0..3).for_each(|_| next_day(&site));
    site.follower().catch_up();
    assert_eq!(site.files(&unrelated_id), foreign);
    for replaced in [first, second] {
        assert_eq!(site.files(&format!("{replaced}/")).len(), 0);
    }
}

#[test]
fn a_drill_expires_nothing_of_the_cluster_that_it_was_restored_from() {
    let (mut site, mut follower) = followed();
    for _ in 0..3 {
        next_day(&site);
        site.cluster.lock().upload();
        follower.catch_up();
    }
    let files = site.files("");

    let index = site.cluster.lock().state.index;
    site.cluster.lock().rewind(index, Uuid::from_u128(2));
    site.keep = Some(DAY);
    site.follower().catch_up();
    assert!(files.iter().all(|file| file.exists()));
}

#[test]
fn an_index_that_two_clusters_have_used_needs_a_choice() {
    let (site, mut follower) = followed();
    let shared = site.cluster.lock().state.index;
    site.cluster.lock().rewind(shared - 2, Uuid::from_u128(2));
    next_day(&site);
    follower.catch_up();

    assert_eq!(
        site.restore(Goal::Latest).unwrap().0.cluster,
        Uuid::from_u128(2)
    );
    assert!(matches!(
        site.restore(Goal::Index(shared)),
        Err(ArchiveError::Ambiguous(_))
    ));
    assert_eq!(
        site.restore(Goal::Index(shared - 1)).unwrap().0.cluster,
        Uuid::from_u128(1)
    );
}

#[test]
fn what_a_restore_undoes_is_listed_under_the_restored_names() {
    let mut world = hearth_state::testing::World::with_users(&["ann", "bob", "cid", "dee"]);
    let restored = world.state.clone();

    world.rename("ann", "anna");
    world
        .apply(lockouts::Command::Lock(name("anna")))
        .outcome
        .unwrap();
    world.apply(hearth_state::audit::Command::EraseDetails(name("bob")));
    world
        .apply(users::Command::Delete(name("bob")))
        .outcome
        .unwrap();
    world
        .apply(users::Command::Delete(name("cid")))
        .outcome
        .unwrap();
    world.apply(arbitrary::create("eve")).outcome.unwrap();

    let expected = [
        "the erasure of the account bob",
        "the lockout of the account ann",
        "the deletion of the account cid",
    ];
    assert_eq!(compare(&restored, &world.state, &domain()), expected);
}

#[test]
fn a_restore_lists_revoked_components_and_changed_federation_rules() {
    use hearth_state::components::{Command, Credentials, SharedSecret};
    use hearth_state::federation::{self, Policy, Rule};

    let named = |name: &str| hearth_base::jid::Domain::parse(name).unwrap();
    let credentials = |name: &str, secret: &str| Credentials {
        domain: named(name),
        secret: SharedSecret(secret.into()),
    };
    let mut world = hearth_state::testing::World::with_users(&[]);
    for name in ["bot.example.org", "kept.example.org", "sms.example.org"] {
        world
            .apply(Command::Create(credentials(name, "old")))
            .outcome
            .unwrap();
    }
    let restored = world.state.clone();

    let deny = Rule {
        policy: Policy::Deny,
        dialback: false,
    };
    let changes: [hearth_state::Command; 3] = [
        Command::Delete(named("bot.example.org")).into(),
        Command::SetSecret(credentials("sms.example.org", "new")).into(),
        federation::Command::SetRule((named("spam.example"), deny)).into(),
    ];
    for change in changes {
        world.apply(change).outcome.unwrap();
    }

    let expected = [
        "the deletion of the component bot.example.org",
        "the new secret of the component sms.example.org",
        "a change of the federation rules",
    ];
    assert_eq!(compare(&restored, &world.state, &domain()), expected);
}

#[test]
fn an_unrelated_cluster_does_not_enter_the_archive() {
    let (site, mut follower) = followed();
    let files = site.files("");
    site.cluster.lock().id = Uuid::from_u128(2);

    follower.force_check();
    assert!(site.error().unwrap().contains("unrelated cluster"));
    assert_eq!(site.files(""), files);
    assert_eq!(
        site.cluster.lock().last_report.clone().unwrap().archived,
        None
    );
}

#[test]
fn another_recipient_gets_a_chain_of_its_own_and_none_is_refused() {
    let mut site = Site::new(NEWEST);
    for bases in 1..=2 {
        site.recipients = vec![age::x25519::Identity::generate().to_public()];
        site.follower().catch_up();
        assert_eq!(site.files("/base/").len(), bases);
    }

    site.recipients.clear();
    site.follower().step();
    assert!(site.error().unwrap().contains("--recipient"));
}

#[test]
fn a_time_after_an_entry_from_a_fast_clock_is_not_guessed() {
    let (site, mut follower) = followed();
    let right = site.cluster.lock().now;
    next_day(&site);
    site.cluster.lock().upload();
    site.cluster.lock().now = right;
    site.cluster.lock().upload();
    follower.catch_up();

    let now = site.cluster.lock().now;
    assert!(
        site.restore(Goal::Time(now))
            .unwrap_err()
            .to_string()
            .contains("--to-index")
    );
    assert_eq!(site.restore(Goal::Latest).unwrap().0.time, now);
}

#[test]
fn a_restore_lists_what_it_undoes_of_every_later_cluster() {
    let site = Site::new(NEWEST);
    let mut follower = site.follower();
    for user in ["ann", "bob"] {
        site.cluster.lock().write(arbitrary::create(user));
    }
    follower.catch_up();
    let restored = site.cluster.lock().state.clone();
    site.cluster
        .lock()
        .write(lockouts::Command::Lock(name("ann")));
    follower.catch_up();

    let successor = Uuid::from_u128(2);
    site.cluster.lock().rewind(restored.index, successor);
    follower.catch_up();
    site.cluster
        .lock()
        .write(lockouts::Command::Lock(name("bob")));
    follower.catch_up();

    let mut options = site.options(Goal::Index(restored.index));
    options.choice.cluster = Some(Uuid::from_u128(1));
    let (restoration, _) = site.restore_with(&options).unwrap();
    let expected = [
        "the lockout of the account ann",
        "the lockout of the account bob",
    ];
    assert_eq!(
        crate::undone_by(&site.archive(), &restoration).unwrap(),
        expected
    );
}
