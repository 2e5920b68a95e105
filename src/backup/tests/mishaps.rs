//! One example of each thing that can go wrong with a target, a disk or a clock.

use std::fs;
use std::time::Duration;

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::formats::NEWEST;
use hearth_state::files::FileHash;
use uuid::Uuid;

use super::Site;
use super::examples::{followed, next_day};
use crate::marker::{self, Marker};
use crate::{Follower, Goal, undone_by, verify};

fn assert_latest_is_restored(site: &Site) {
    let (_, contents) = site.restore(Goal::Latest).unwrap();
    let cluster = site.cluster.lock();
    assert_eq!(contents, cluster.contents_at(cluster.state.index));
}

fn upload(site: &Site, follower: &mut Follower) {
    site.cluster.lock().upload();
    follower.catch_up();
}

fn with_two_bases() -> (Site, Follower) {
    let (site, mut follower) = followed();
    next_day(&site);
    upload(&site, &mut follower);
    upload(&site, &mut follower);

    assert_eq!(site.files("/base/").len(), 2);
    (site, follower)
}

#[test]
fn a_rollback_begins_a_history_that_wins_although_its_index_and_time_are_lower() {
    let (site, mut follower) = followed();
    (0..5).for_each(|_| upload(&site, &mut follower));
    let (abandoned, abandoned_contents) = site.restore(Goal::Latest).unwrap();

    site.cluster.lock().roll_back(3, true);
    follower.catch_up();
    upload(&site, &mut follower);

    let (latest, _) = site.restore(Goal::Latest).unwrap();
    assert!(latest.index < abandoned.index && latest.time < abandoned.time);
    assert_latest_is_restored(&site);

    let mut options = site.options(Goal::Latest);
    let (restoration, _) = site.restore_with(&options).unwrap();
    assert_eq!(undone_by(&site.archive(), &restoration).unwrap(), [""; 0]);

    options.choice.history = Some(1);
    assert_eq!(site.restore_with(&options).unwrap().1, abandoned_contents);
    assert_eq!(verify(&site.archive(), true).unwrap().problems, [""; 0]);
}

#[test]
fn a_restored_cluster_is_the_latest_although_its_clock_is_behind() {
    for behind in [DAY, Duration::from_secs(3)] {
        let (site, mut follower) = followed();
        let successor = Uuid::from_u128(2);
        let mut cluster = site.cluster.lock();
        cluster.now = cluster.now.earlier(behind);
        cluster.rewind(3, successor);
        drop(cluster);
        follower.catch_up();

        let (restoration, _) = site.restore_with(&site.options(Goal::Latest)).unwrap();
        assert_eq!(restoration.point().cluster, successor);
        assert_eq!(undone_by(&site.archive(), &restoration).unwrap(), [""; 0]);
    }
}

#[test]
fn what_follows_a_hole_is_not_called_harmless() {
    let (site, _) = followed();
    fs::remove_file(&site.files("/log/")[1]).unwrap();
    let reached = site.archive().catalog.periods()[0].last_index;

    let (restoration, _) = site
        .restore_with(&site.options(Goal::Index(reached)))
        .unwrap();
    let [line] = undone_by(&site.archive(), &restoration)
        .unwrap()
        .try_into()
        .unwrap();
    assert!(line.ends_with("cannot be listed"), "{line}");
}

#[test]
fn an_archive_without_links_is_continued_with_linked_files() {
    let site = Site::new(6);
    let mut follower = site.follower();
    (0..3).for_each(|_| upload(&site, &mut follower));
    site.remove_links();
    let marker = || fs::read_to_string(site.dir.path().join(marker::KEY)).unwrap();
    assert!(marker().contains(r#""version":1"#));
    assert_latest_is_restored(&site);

    site.cluster.lock().raise_format(NEWEST);
    upload(&site, &mut site.follower());

    assert_eq!(site.error(), None);
    assert_eq!(
        [site.files("/base/").len(), site.files("-none-").len()],
        [1, 1]
    );
    assert!(marker().contains(r#""version":2"#));
    assert_latest_is_restored(&site);
}

#[test]
fn a_hole_is_reported_and_filled_from_the_cluster() {
    for (folder, is_emptied) in [("/log/", false), ("/log/", true), ("/files/", false)] {
        let (site, mut follower) = followed();
        site.cluster.lock().upload();
        follower.step();
        let newest = site.files(folder).pop().unwrap();
        match is_emptied {
            true => fs::write(newest, "").unwrap(),
            false => fs::remove_file(newest).unwrap(),
        }
        let reached = site.cluster.lock().state.index - 1;
        site.cluster.lock().upload();

        follower.force_check();
        let report = site.cluster.lock().last_report.clone().unwrap();
        assert_eq!(
            (report.archived, report.error.is_some()),
            (Some(reached), true)
        );

        follower.force_check();
        assert_eq!((site.error(), site.files("/base/").len()), (None, 1));
        assert_latest_is_restored(&site);
    }
}

#[test]
fn an_idle_follower_lists_two_folders_in_a_minute() {
    let (site, mut follower) = followed();
    site.cluster
        .lock()
        .write(hearth_state::audit::Command::WriteEntry);
    follower.force_check();

    site.faults.lock().requests = 0;
    follower.force_check();
    assert_eq!(site.faults.lock().requests, 2);
}

#[test]
fn a_restore_passes_over_a_damaged_base_and_says_so() {
    let (site, _) = with_two_bases();
    let newest = site.files("/base/").pop().unwrap();
    let intact = fs::read(&newest).unwrap();

    // In the state, which the replay reads, and in the files, which only the last pass does.
    for length in [intact.len() / 4, intact.len() - 50] {
        fs::write(&newest, &intact[..length]).unwrap();
        assert_latest_is_restored(&site);

        let (restoration, _) = site.restore_with(&site.options(Goal::Latest)).unwrap();
        let [note] = restoration.left_out.try_into().unwrap();
        assert!(note.contains(newest.to_str().unwrap()), "{note}");
    }
}

#[test]
fn a_restore_prefers_a_complete_base() {
    let (site, _) = with_two_bases();
    let newest = site.files("/base/").pop().unwrap();
    fs::write(newest.with_extension("incomplete"), "").unwrap();

    let (restoration, _) = site.restore_with(&site.options(Goal::Latest)).unwrap();
    assert!(restoration.left_out[0].ends_with("is incomplete"));
}

#[test]
fn a_damaged_upload_is_left_out_only_on_request() {
    let (site, _) = followed();
    let damaged = site.files("/files/").remove(1);
    fs::write(&damaged, "other content").unwrap();

    let refusal = site.restore(Goal::Latest).unwrap_err().to_string();
    assert!(refusal.contains("--skip-damaged-uploads"), "{refusal}");

    let mut options = site.options(Goal::Latest);
    options.skips_damaged_uploads = true;
    let (restoration, contents) = site.restore_with(&options).unwrap();

    let cluster = site.cluster.lock();
    let mut expected = cluster.contents_at(cluster.state.index);
    let is_damaged = |hash: &FileHash| damaged.to_string_lossy().ends_with(&hash.to_string());
    expected.files.retain(|hash, _| !is_damaged(hash));
    assert_eq!(
        (
            contents,
            restoration.left_out.len(),
            restoration.missing_files
        ),
        (expected, 1, 0)
    );
}

#[test]
fn an_upload_that_no_node_can_supply_is_reported_and_fetched_later() {
    let (site, mut follower) = followed();
    site.cluster.lock().has_unavailable_files = true;
    upload(&site, &mut follower);
    assert!(site.error().unwrap().contains("lacks an uploaded file"));

    site.cluster.lock().has_unavailable_files = false;
    site.follower().force_check();
    assert_eq!(site.error(), None);
    assert_latest_is_restored(&site);
}

#[test]
fn a_misdated_base_changes_no_restore_to_a_time_and_stops_no_later_base() {
    for hours in [-9000, -2, 2, 9000] {
        let (site, mut follower) = followed();
        next_day(&site);
        site.cluster.lock().base_clock_error = hours * 3_600_000;
        site.cluster.lock().upload();
        let before_base = Timestamp(site.cluster.lock().now.0 - 1);
        follower.catch_up();
        upload(&site, &mut follower);
        let after_base = site.cluster.lock().now;

        for time in [before_base, after_base] {
            let (_, contents) = site.restore(Goal::Time(time)).unwrap();
            let cluster = site.cluster.lock();
            assert_eq!(
                contents,
                cluster.contents_at(cluster.index_at(time)),
                "{hours}"
            );
        }

        (0..2).for_each(|_| next_day(&site));
        upload(&site, &mut follower);
        assert_eq!(site.files("/base/").len(), 3, "{hours}");
    }
}

#[test]
fn a_failed_expiry_is_reported_until_one_succeeds() {
    let (mut site, _) = with_two_bases();
    next_day(&site);
    site.keep = Some(DAY / 2);
    site.faults.lock().undeletable = Some("");

    let mut follower = site.follower();
    follower.catch_up();
    assert!(
        site.error()
            .unwrap()
            .contains("cannot delete expired files")
    );

    // One report without the error would end the cluster's finding.
    let mut follower = site.follower();
    for _ in 0..3 {
        follower.step_with_upkeep();
        assert!(site.error().is_some());
    }

    site.faults.lock().undeletable = None;
    follower.catch_up();
    assert_eq!(site.error(), None);
}

#[test]
fn a_base_that_cannot_be_deleted_is_still_reported_when_its_log_is_gone() {
    let (mut site, _) = followed();
    for id in [2, 3].map(Uuid::from_u128) {
        let index = site.cluster.lock().state.index;
        site.cluster.lock().rewind(index, id);
        site.follower().catch_up();
    }
    site.keep = Some(DAY);
    site.faults.lock().undeletable = Some("0001/base/");
    (0..3).for_each(|_| next_day(&site));

    let mut follower = site.follower();
    for _ in 0..2 {
        follower.catch_up();
        assert_eq!(site.files("0001/log/").len(), 0);
        assert!(
            site.error()
                .unwrap()
                .contains("cannot delete expired files")
        );
    }
}

#[test]
fn a_copy_of_an_archive_gets_an_id_of_its_own() {
    let (site, _) = followed();
    let copy = Site::new(NEWEST);
    let original = Marker::read(&site.target()).unwrap().unwrap();

    let cluster = site.cluster.lock().id;
    let id = |site: &Site, label| {
        Marker::expected(Some(&original), &site.target(), label, cluster)
            .unwrap()
            .id
    };
    assert_eq!(id(&site, "the same volume on another host"), original.id);
    assert_ne!(id(&copy, "another host"), original.id);
}

#[test]
fn an_empty_marker_stops_neither_a_restore_nor_a_follower() {
    let (site, _) = followed();
    fs::write(site.dir.path().join(marker::KEY), "").unwrap();
    assert_latest_is_restored(&site);

    site.follower().catch_up();
    assert!(Marker::read(&site.target()).unwrap().is_some());
}
