//! When each check raises its finding, and when it stays quiet.

use super::*;

const NOW: Timestamp = Timestamp(1_800_000_000_000);
const DAY: u64 = 24 * 3600;

fn ago(seconds: u64) -> Timestamp {
    NOW.earlier(Duration::from_secs(seconds))
}

fn aged(seconds: u64) -> Lifecycle {
    Lifecycle {
        first_seen: Some(ago(seconds)),
        ..Lifecycle::default()
    }
}

#[test]
fn three_crashes_count_for_an_hour() {
    for (oldest, is_found) in [(3500, true), (3700, false)] {
        let lifecycle = Lifecycle {
            crashes: vec![ago(oldest), ago(60), NOW],
            ..aged(DAY)
        };
        assert_eq!(rules::crashes(&lifecycle, NOW).is_some(), is_found);
    }
}

#[test]
fn a_backup_is_missing_if_it_is_old_or_failed_but_not_in_a_new_installation() {
    for case @ (age, last, failure, is_found) in [
        (6 * DAY, None, None, false),
        (8 * DAY, None, None, true),
        (60, None, Some(10), true),
        (8 * DAY, Some(DAY), None, false),
        (4 * DAY, Some(3 * DAY), None, true),
        (8 * DAY, Some(DAY), Some(60), true),
        (8 * DAY, Some(60), Some(DAY), false),
    ] {
        let lifecycle = Lifecycle {
            last_backup_failure: failure.map(ago),
            ..aged(age)
        };
        let found = rules::backup(last.map(ago), &lifecycle, NOW);
        assert_eq!(found.is_some(), is_found, "{case:?}");
    }
}

#[test]
fn a_new_cluster_and_an_intended_single_node_need_no_redundancy() {
    for case @ (voters, expected, age, is_found) in [
        (1, 1, DAY, false),
        (1, 3, DAY, true),
        (2, 3, 5, false),
        (2, 3, 30, true),
        (2, 1, 300, false),
        (2, 1, DAY, true),
        (3, 5, DAY, false),
    ] {
        let found = rules::redundancy(voters, expected, &aged(age), NOW);
        assert_eq!(found.is_some(), is_found, "{case:?}");
    }
}

#[test]
fn the_sixth_unplanned_election_is_a_finding_until_the_first_is_old() {
    for is_planned in [false, true] {
        let (mut elections, start) = (Elections::default(), Instant::now());
        let mut observe = |term, minute: u64| {
            let now = start + Duration::from_secs(60 * minute);
            elections.observe(term, is_planned, now).is_some()
        };
        for term in 0..6 {
            assert!(!observe(Some(term), term) && !observe(None, term));
        }
        assert_eq!(observe(Some(6), 6), !is_planned);
        assert!(!observe(Some(6), 16));
    }
}

#[test]
fn only_a_lasting_rate_of_errors_with_a_quorum_is_a_finding() {
    // The minutes with a finding, given the errors among 100 requests in each minute.
    let raised = |failures: &[u64], has_quorum| {
        let (mut errors, mut totals) = (ServerErrors::default(), RequestCounts::default());
        let (start, mut minutes) = (Instant::now(), Vec::new());
        for (minute, failed) in (0..).zip(failures) {
            totals.all += 100;
            totals.failed += failed;
            let now = start + Duration::from_secs(60 * minute);
            minutes.extend(errors.observe(totals, has_quorum, now).map(|_| minute));
        }
        minutes
    };
    assert_eq!(raised(&[20, 20, 20, 0, 0, 0, 0, 0], true), [2, 3, 4, 5]);
    assert!(raised(&[5; 8], true).is_empty());
    assert!(raised(&[100, 100, 0, 0], true).is_empty());
    assert!(raised(&[100; 8], false).is_empty());
}
