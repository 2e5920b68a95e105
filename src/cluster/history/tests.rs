#![allow(clippy::unwrap_used)]

use std::fs;

use hearth_base::clock::{DAY_MS, Timestamp};
use tempfile::TempDir;

use super::file::{FILE_BYTES, FILE_NAME, SLOT_BYTES};
use super::series::Summary;
use super::{Event, History, Period, Points, Series, Window, WindowError};

const MINUTE: i64 = 60_000;
/// A midnight in 2024.
const T0: i64 = 20_000 * DAY_MS;

fn started(dir: &TempDir, time: i64, version: &str) -> History {
    let history = History::open(dir.path(), Timestamp(time));
    history.start(Timestamp(time), version);
    history
}

fn sample(history: &History, time: i64, value: f64) {
    let sample = vec![Summary::of(value, 1.0); Series::ALL.len()];
    history.store().add_sample(Timestamp(time), &sample);
}

fn window(range: &str, step: Option<&str>, now: i64) -> Result<Window, WindowError> {
    let period = Period {
        range: Some(range),
        step,
        ..Period::default()
    };
    Window::of(period, Timestamp(now))
}

/// The last series, so that a record that is cut off is noticed.
fn points(history: &History, range: &str, now: i64) -> Points {
    let mut recording = history.store().read(window(range, None, now).unwrap());
    recording.series.pop().unwrap()
}

fn values(history: &History, range: &str, now: i64) -> Vec<f32> {
    let points = points(history, range, now);
    points.mean.into_iter().flatten().collect()
}

fn events(history: &History, kind: &str) -> Vec<String> {
    let window = window("30d", None, T0 + DAY_MS).unwrap();
    let events = history.store().read(window).events.into_iter();
    let events = events.filter(|event| event.kind == kind);
    events.map(|event| event.text).collect()
}

#[test]
fn thirty_days_are_kept_in_a_file_of_constant_size() {
    let dir = tempfile::tempdir().unwrap();
    let history = started(&dir, T0, "1");
    for day in 0..35 {
        for minute in 0..1440 {
            let value = day * 10 + minute % 2 * 2;
            sample(&history, T0 + day * DAY_MS + minute * MINUTE, value as f64);
        }
        history.save().unwrap();
        let size = fs::metadata(dir.path().join(FILE_NAME)).unwrap().len();
        assert!(size == FILE_BYTES as u64 && size < 1_000_000, "{size}");
    }
    let now = T0 + 35 * DAY_MS;
    let history = started(&dir, now, "1");
    let month = points(&history, "30d", now);
    assert_eq!(month.mean.len(), 1440);
    for (index, (mean, max)) in month.mean.iter().zip(&month.max).enumerate() {
        let base = (5 + index / 48) as f32 * 10.0;
        assert!((mean.unwrap() - base - 1.0).abs() < 0.01, "{index}");
        assert_eq!(*max, Some(base + 2.0));
    }
    assert_eq!(values(&history, "24h", now), [340.0, 342.0].repeat(720));
    assert_eq!(values(&history, "1h", now).len(), 60);
}

#[test]
fn a_restart_continues_the_current_step_and_downtime_is_a_gap() {
    let dir = tempfile::tempdir().unwrap();
    let history = started(&dir, T0, "1");
    sample(&history, T0, 1.0);
    history.save().unwrap();
    let history = started(&dir, T0 + 10_000, "1");
    sample(&history, T0 + 10_000, 3.0);
    let recent = points(&history, "15s", T0 + 15_000);
    assert_eq!(recent.mean, [Some(1.0), None, Some(3.0)]);
    assert_eq!(values(&history, "24h", T0 + MINUTE), [2.0]);
}

#[test]
fn crashes_shutdowns_and_upgrades_are_told_apart() {
    let dir = tempfile::tempdir().unwrap();
    started(&dir, T0, "1").save().unwrap();
    started(&dir, T0 + 1, "1").finish().unwrap();
    let history = started(&dir, T0 + 2, "2");
    let restarts = [
        "Started version 1",
        "Restarted after a crash or power loss",
        "Restarted after a clean shutdown",
    ];
    assert_eq!(events(&history, Event::RESTART), restarts);
    let upgrades = events(&history, Event::UPGRADE);
    assert_eq!(upgrades, ["Version changed from 1 to 2"]);
}

#[test]
fn each_election_is_recorded_once_and_displaces_no_restart() {
    let dir = tempfile::tempdir().unwrap();
    let history = started(&dir, T0, "1");
    for term in [1, 2, 2] {
        history.store().observe_leader(Timestamp(T0), 3, term);
    }
    history.save().unwrap();
    let history = started(&dir, T0, "1");
    history.store().observe_leader(Timestamp(T0), 3, 2);
    let elections = events(&history, Event::ELECTION);
    assert_eq!(elections, ["Node 3 became the leader in term 2"]);
    for term in 3..=1000 {
        history.store().observe_leader(Timestamp(T0), 1, term);
    }
    let elections = events(&history, Event::ELECTION);
    assert_eq!(elections.len(), 384);
    assert!(elections[383].ends_with("term 1000"));
    assert_eq!(events(&history, Event::RESTART).len(), 2);
}

#[test]
fn a_clock_that_jumps_does_not_wipe_the_history() {
    let dir = tempfile::tempdir().unwrap();
    let history = started(&dir, T0, "1");
    for step in 0..1440 {
        sample(&history, T0 + step * 30 * MINUTE, 1.0);
    }
    for wrong in [T0 + 4000 * DAY_MS, 0, -DAY_MS] {
        sample(&history, wrong, 9.0);
    }
    let kept = values(&history, "30d", T0 + 30 * DAY_MS);
    assert!(kept.len() >= 1437 && kept.iter().all(|value| *value == 1.0));
}

#[test]
fn damage_costs_only_the_records_that_it_hits_and_is_reported_once() {
    let damages: [fn(&mut Vec<u8>); 3] = [
        |bytes| bytes[100 * SLOT_BYTES + 9] ^= 1,
        |bytes| bytes[100 * SLOT_BYTES..101 * SLOT_BYTES].fill(0),
        |bytes| bytes.truncate(FILE_BYTES - 1),
    ];
    for damage in damages {
        let dir = tempfile::tempdir().unwrap();
        let history = started(&dir, T0, "1");
        sample(&history, T0, 7.0);
        history.finish().unwrap();
        let path = dir.path().join(FILE_NAME);
        let mut bytes = fs::read(&path).unwrap();
        damage(&mut bytes);
        fs::write(&path, bytes).unwrap();
        started(&dir, T0, "1").finish().unwrap();
        let history = started(&dir, T0, "1");
        let reports = events(&history, Event::DAMAGE);
        assert!(reports.len() == 1 && reports[0].contains(": 1 of its"));
        assert_eq!(values(&history, "1h", T0 + MINUTE), [7.0]);
    }
}

#[test]
fn an_unreadable_file_is_set_aside() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(FILE_NAME);
    fs::create_dir(&path).unwrap();
    started(&dir, T0, "1").finish().unwrap();
    assert!(path.is_file() && path.with_extension("unreadable").is_dir());
    assert_eq!(events(&started(&dir, T0, "1"), Event::DAMAGE).len(), 1);
}

#[test]
fn what_cannot_be_written_stays_in_memory_and_is_written_later() {
    let dir = tempfile::tempdir().unwrap();
    let history = started(&dir, T0, "1");
    history.save().unwrap();
    fs::remove_dir_all(dir.path()).unwrap();
    sample(&history, T0, 7.0);
    assert!(history.save().unwrap_err().to_string().contains(FILE_NAME));
    fs::create_dir(dir.path()).unwrap();
    history.save().unwrap();
    assert_eq!(values(&started(&dir, T0, "1"), "1h", T0 + MINUTE), [7.0]);
}

#[test]
fn the_default_step_is_the_finest_that_is_kept_and_bad_periods_are_refused() {
    let step =
        |range: &str, step: Option<&str>| window(range, step, T0 + 1234).map(Window::step_seconds);
    let defaults = ["1h", "6h", "24h", "7d", "30d"].map(|range| step(range, None).unwrap());
    assert_eq!(defaults, [5, 60, 60, 1800, 1800]);
    for range in ["", "h", "0h", "-1h", "1w", "60", "1é"] {
        assert_eq!(step(range, None), Err(WindowError::Duration("range")));
    }
    assert_eq!(step("4000000000d", None), Err(WindowError::TooLong));
    assert_eq!(step("7d", Some("1m")), Err(WindowError::Step(1800)));
    assert_eq!(step("1h", Some("7s")), Err(WindowError::Step(5)));
    assert_eq!(Window::requested(0, 1, 0), Err(WindowError::Step(5)));
    assert_eq!(Window::requested(0, i64::MAX, 5), Err(WindowError::Times));
    assert_eq!(Window::requested(0, T0, 5), Err(WindowError::TooManyPoints));
}

#[test]
fn a_quorum_that_was_lost_before_a_restart_is_regained_after_it() {
    let dir = tempfile::tempdir().unwrap();
    for (time, observations) in [(T0, [true, false]), (T0 + MINUTE, [true, true])] {
        let history = started(&dir, time, "1");
        for has_quorum in observations {
            history.store().observe_quorum(Timestamp(time), has_quorum);
        }
        history.save().unwrap();
    }
    let history = started(&dir, T0 + 2 * MINUTE, "1");
    assert_eq!(
        events(&history, Event::QUORUM),
        [
            "Lost contact with a majority",
            "Regained contact with a majority"
        ]
    );
}
