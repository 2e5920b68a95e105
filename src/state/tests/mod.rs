//! Determinism tests across all collections: the same log entries must produce the same state,
//! however they are applied.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod authority;
mod cases;
mod formats;
mod golden;
mod limits;
mod makers;
mod name_reuse;
mod ownership;
mod preconditions;
mod reach;
mod refusals;
mod service_admins;
mod wrapping;

use hearth_base::clock::Timestamp;
use hearth_base::formats::NEWEST;
use hearth_base::jid::Domain;
use proptest::prelude::*;
use uuid::Uuid;

use super::{
    CollectionId, Context, LogEntry, Output, Proposal, Refusal, RequestId, State, Step, components,
    encoding, federation, jobs, requests, users,
};
use crate::testing::{World, arbitrary, empty, name};

/// All records except cached request outcomes.
fn records(state: &State) -> Vec<(u8, Vec<u8>)> {
    let all = state.records();
    all.filter(|(collection, _)| *collection != 0).collect()
}

fn applied(proposals: &[Proposal]) -> State {
    let mut state = empty();
    for (index, proposal) in (1..).zip(proposals) {
        state.apply(index, proposal.clone().into());
    }
    state
}

proptest! {
    #![proptest_config(arbitrary::config(256))]

    #[test]
    fn a_proposal_round_trips_through_the_log_encoding(proposal in arbitrary::proposal(), proposed_after in any::<u64>()) {
        let entry = LogEntry { format: NEWEST, proposed_after, proposal };
        prop_assert_eq!(&LogEntry::decode(&entry.encode().unwrap()).unwrap(), &entry);
    }

    #[test]
    fn a_snapshot_and_the_rest_of_the_log_give_the_whole_state(proposals in arbitrary::proposals(60), cut in 0_usize..60) {
        let _limits = crate::limit::reduce();
        let cut = cut.min(proposals.len());
        let before = applied(&proposals[..cut]);
        let mut restored = State { index: before.index, ..empty() };
        for (collection, record) in before.records() {
            restored.restore(collection, &record).unwrap();
        }
        prop_assert_eq!(before.checksum(), restored.checksum());
        for (index, proposal) in (cut as u64 + 1..).zip(&proposals[cut..]) {
            let outcome = restored.apply(index, proposal.clone().into()).outcome;
            prop_assert_eq!(restored.requests.recall(proposal.id.unwrap(), proposal.fingerprint), Some(outcome));
        }
        prop_assert_eq!(applied(&proposals).checksum(), restored.checksum());
    }

    #[test]
    fn a_retry_gets_the_first_outcome_and_changes_nothing(proposals in arbitrary::proposals(40), again in 0_usize..40) {
        let _limits = crate::limit::reduce();
        prop_assume!(!proposals.is_empty());
        let mut state = empty();
        let mut outcomes = Vec::new();
        for (index, proposal) in (1..).zip(&proposals) {
            outcomes.push(state.apply(index, proposal.clone().into()).outcome);
        }
        let again = again % proposals.len();
        let before = records(&state);
        let retried = state.apply(1000, proposals[again].clone().into());
        prop_assert_eq!(&retried.outcome, &outcomes[again]);
        prop_assert!(retried.events.is_empty() && retried.table.is_empty());
        prop_assert_eq!(before, records(&state));
    }

    #[test]
    fn an_id_cannot_be_used_for_another_request(proposal in arbitrary::proposal()) {
        let mut state = empty();
        let mine = Proposal { fingerprint: Some([1; 16]), ..proposal.clone() };
        state.apply(1, mine.into());
        let other = Proposal { fingerprint: Some([2; 16]), ..proposal };
        prop_assert_eq!(state.apply(2, other.into()).outcome, Err(Refusal::RequestMismatch));
    }

    #[test]
    fn a_refused_command_changes_nothing_and_is_not_audited(proposals in arbitrary::proposals(60)) {
        let _limits = crate::limit::reduce();
        let mut state = empty();
        for (index, proposal) in (1..).zip(&proposals) {
            let before = state.clone();
            let applied = state.apply(index, proposal.clone().into());
            if applied.outcome.is_err() {
                prop_assert_eq!(records(&before), records(&state));
                prop_assert!(applied.events.is_empty() && applied.table.is_empty());
            } else if proposal.audit.is_some() {
                // After a rewind, the ids continue from a higher number.
                let is_rewind = matches!(proposal.command, crate::Command::Nodes(crate::nodes::Command::RecordRewind(_)));
                let parts = match &proposal.command {
                    crate::Command::Atomic(crate::atomic::Command::Apply(change)) => change.requests.iter().flat_map(|one| &one.audit).count(),
                    _ => 0,
                };
                match is_rewind {
                    true => prop_assert_eq!(state.audit.count(), before.audit.count() + 1),
                    false => prop_assert_eq!(state.audit.last(), before.audit.last() + 1 + parts as u64),
                }
            }
        }
    }

    /// An account of the same name must not inherit anything.
    #[test]
    fn a_deleted_user_leaves_nothing_behind(proposals in arbitrary::proposals(60)) {
        let _limits = crate::limit::reduce();
        let mut world = World { state: applied(&proposals) };
        // Requests queued in a job may name any user, just like requests that have not been sent
        // yet.
        let numbers: Vec<u64> = world.state.jobs.iter().map(|(number, _)| number).collect();
        for number in numbers {
            world.apply(jobs::Command::Stop(number));
        }
        world.apply(arbitrary::create("ann"));
        let before = world.state.federation.queues.clone();
        world.apply(users::Command::Delete(name("ann"))).outcome.unwrap();
        for (link, queue) in before.iter() {
            for queued in queue.iter() {
                let expected = before.sender(link, queued.id).filter(|jid| jid.as_str() != "ann@example.org");
                prop_assert_eq!(world.state.federation.queues.sender(link, queued.id), expected);
            }
        }
        // Stanzas for other servers name the user until they are delivered. Among them are those that
        // end the user's subscriptions.
        let links: Vec<_> = world.state.federation.queues.iter().map(|(link, _)| link.clone()).collect();
        for link in links {
            world.apply(federation::Command::Confirm((link, u64::MAX))).outcome.unwrap();
        }
        for (domain, _) in world.state.components.clone().iter() {
            world.apply(components::Command::ConfirmCancellations((domain.clone(), (u64::MAX, 0)))).outcome.unwrap();
        }
        let audit = CollectionId::Audit as u8;
        for (collection, record) in records(&world.state).into_iter().filter(|(collection, _)| *collection != audit) {
            let jid = b"ann@example.org";
            prop_assert!(!record.windows(jid.len()).any(|window| window == jid), "collection {collection} still names the account: {record:?}");
        }
    }

    /// A transaction delivers an effect only to the collections listed as its followers, so an
    /// unlisted collection that handles it would never receive it.
    #[test]
    fn only_followers_react_to_an_effect(proposals in arbitrary::proposals(60), effect in arbitrary::effect()) {
        let _limits = crate::limit::reduce();
        let mut state = applied(&proposals);
        let cx = Context::new(1000, Timestamp(0), Domain::parse("example.org").unwrap(), NEWEST);
        let others = CollectionId::ALL.iter().filter(|collection| !effect.followers().contains(collection));
        for collection in others {
            let before = records(&state);
            let result = state.perform(&cx, Step::follow(*collection, effect.clone()));
            prop_assert_eq!(result, Ok(Output::default()), "{:?}", collection);
            prop_assert_eq!(before, records(&state), "{:?}", collection);
        }
    }

    #[test]
    fn random_bytes_do_not_panic_the_decoders(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        let _ = LogEntry::decode(&bytes);
        let mut state = empty();
        for collection in 0..20 {
            let _ = state.restore(collection, &bytes);
        }
    }
}

#[test]
fn a_retry_that_comes_too_late_is_refused() {
    let mut state = empty();
    let entry = |id: u64| LogEntry {
        format: NEWEST,
        proposed_after: 1,
        proposal: Proposal {
            id: Some(RequestId(Uuid::from_u128(id.into()))),
            ..arbitrary::command(arbitrary::create("ann"))
        },
    };
    let kept = requests::MAX_INTERNAL_OUTCOMES as u64;
    let outcomes = (2..2 + kept).map(|index| state.apply(index, entry(index)).outcome);
    assert_eq!(outcomes.filter(Result::is_ok).count(), 1);
    let first = state.apply(2 + kept, entry(2)).outcome;
    assert!(first.is_ok(), "its outcome is still known");
    let new = state.apply(3 + kept, entry(1)).outcome;
    assert_eq!(new, Err(Refusal::UserExists("ann".into())));
    let forgotten = state.apply(4 + kept, entry(2)).outcome;
    assert_eq!(forgotten, Err(Refusal::TooLate));
}

#[test]
fn corrupt_bytes_are_rejected() {
    use encoding::DecodeError;
    let decode = encoding::decode::<u64>;
    assert_eq!(decode(&[1, 7]), Ok(7));
    assert_eq!(decode(&[99, 7]), Err(DecodeError::Format(99)));
    assert!(matches!(decode(&[1, 7, 0]), Err(DecodeError::Corrupt(_))));
    assert!(matches!(decode(&[]), Err(DecodeError::Corrupt(_))));
}
