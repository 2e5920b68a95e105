#![allow(clippy::unwrap_used)]

use std::pin::pin;

use super::*;

const TRACE_ID: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const PARENT: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

fn of_client(traceparent: &str, request_id: &str) -> Context {
    Context::of_client(traceparent.as_bytes(), request_id.as_bytes(), false)
}

fn sampled() -> Trace {
    Trace::of(Context::of_client(b"", b"", true))
}

#[test]
fn a_client_continues_its_trace_but_does_not_decide_the_sampling() {
    let later_version = format!("cc{}-more", &PARENT[2..]);
    for header in [PARENT, later_version.as_str()] {
        let context = of_client(header, "");
        assert_eq!(context.request_id(), TRACE_ID);
        assert_eq!(
            context.parent_id.map(u64::from_be_bytes),
            Some(0x00f0_67aa_0ba9_02b7)
        );
        assert!(!context.is_sampled);
    }
}

#[test]
fn a_malformed_traceparent_starts_a_new_trace() {
    for header in [
        String::new(),
        "-".repeat(55),
        "é".repeat(40),
        PARENT[..54].to_owned(),
        PARENT.to_uppercase(),
        format!("{PARENT}-more"),
        format!("cc{}more", &PARENT[2..]),
        format!("ff{}", &PARENT[2..]),
        PARENT.replace(TRACE_ID, &"0".repeat(32)),
        PARENT.replace("00f067aa0ba902b7", &"0".repeat(16)),
    ] {
        let context = of_client(&header, "");
        assert_eq!(context.parent_id, None, "{header}");
        assert_ne!(context.trace_id_hex(), TRACE_ID, "{header}");
    }
}

#[test]
fn an_invalid_request_id_is_replaced_by_the_trace_id() {
    let (longest, too_long) = ("x".repeat(128), "x".repeat(129));
    assert_eq!(of_client(PARENT, &longest).request_id(), longest);
    for id in ["", "a b", "a\"b", "a\\b", "a\nb", "é", too_long.as_str()] {
        assert_eq!(of_client(PARENT, id).request_id(), TRACE_ID);
    }
}

#[test]
fn a_peer_continues_the_trace_with_its_id_and_sampling() {
    for is_sampled in [false, true] {
        let own = Context::of_client(b"", b"order-7", is_sampled);
        let sent = own.propagate([7; 8]);
        assert_eq!(sent.is_sampled(), is_sampled);
        let peer = Context::of_peer(&sent).unwrap();
        assert_eq!(
            (peer.trace_id, peer.parent_id, peer.is_sampled),
            (own.trace_id, Some([7; 8]), is_sampled)
        );
        assert_eq!(peer.request_id(), "order-7");
    }
    assert_eq!(phase(Phase::Forward).propagate(), Propagated::default());
    assert_eq!(Context::of_peer(&Propagated::default()), None);
}

#[test]
fn overlapping_phases_count_once_and_spans_are_bounded() {
    let mut trace = sampled();
    for start in [10, 15] {
        trace.timings.begin(Phase::Hashing, start);
    }
    trace.end(Phase::Hashing, [1; 8], 15..20);
    assert_eq!(trace.timings.total(Phase::Hashing, 22), Some(12));
    trace.end(Phase::Hashing, [1; 8], 10..30);
    trace.timings.begin(Phase::Hashing, 100);
    trace.end(Phase::Hashing, [1; 8], 100..105);
    assert_eq!(trace.timings.total(Phase::Hashing, 200), Some(25));
    assert_eq!(trace.timings.total(Phase::Commit, 200), None);
    (0..97).for_each(|_| trace.end(Phase::Commit, [1; 8], 1..2));
    assert_eq!((trace.timings.spans.len(), trace.timings.omitted), (64, 36));
}

#[test]
fn a_write_is_split_into_commit_and_apply() {
    let (mut trace, start) = (sampled(), now());
    trace.timings.begin(Phase::Commit, start);
    note_apply_start(5, 9);
    let end = now() + 1;
    trace.end_write(start..end, Some(7));
    let total = |phase| trace.timings.total(phase, end + 5).unwrap_or(0);
    assert_eq!(total(Phase::Commit) + total(Phase::Apply), end - start);
    let spans = &trace.timings.spans;
    assert_eq!(
        (spans[0].phase, spans[1].phase),
        (Phase::Commit, Phase::Apply)
    );
    assert_eq!(spans[0].time.end, spans[1].time.start);
    assert_eq!(spans[0].time.start..spans[1].time.end, start..end);
}

#[tokio::test]
async fn a_blocking_task_belongs_to_its_request() {
    let mut span = RequestSpan::new(Some(Trace::default()), Operation::Rpc("Test"), now());
    let work = pin!(async { (spawn_blocking(current_ids).await.unwrap(), current_ids()) });
    let (blocking, own) = span.scope(work).await;
    assert_eq!(blocking, own);
    assert_eq!(own.unwrap().0, span.request_id().unwrap());
    assert_eq!(current_ids(), None);
}

#[tokio::test]
async fn requests_that_share_a_thread_keep_their_own_ids() {
    let request = async |id: &str| {
        let trace = Trace::of(of_client("", id));
        let mut span = RequestSpan::new(Some(trace), Operation::Rpc("Test"), now());
        let work = pin!(async {
            tokio::task::yield_now().await;
            current_ids().unwrap().0
        });
        span.scope(work).await
    };
    let ids = tokio::join!(request("first"), request("second"));
    assert_eq!(ids, ("first".to_owned(), "second".to_owned()));
}
