//! Limits what one party has in the log's queue, where everybody else's writes and reads would wait behind it.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use hearth_base::jid::BareJid;
use hearth_base::memory::{self, Reservation};
use hearth_base::sync::Mutex;
use hearth_base::telemetry::metrics::Bound;
use hearth_state::{Authority, Command, Proposal, messages, quotas};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A proposal that replicates and stores up to this much needs no share of the memory budget.
pub(super) const UNCOUNTED_BYTES: usize = 64 << 10;
/// What the unfinished proposals of one party at one node may replicate and store. A larger one goes alone.
const WINDOW_BYTES: u32 = 1 << 20;
/// What the smallest proposal counts as.
const MIN_BYTES: u32 = 2 << 10;
/// After a large proposal, a party with a full window pauses this many times as long as that took. The log is then idle often
/// enough for the writes, reads and heartbeats of others.
const COOLDOWN_FACTOR: u32 = 3;
const MAX_COOLDOWN: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Party {
    Caller(Authority),
    /// An account, a guest or another server.
    Sender(BareJid),
}

impl Party {
    /// `None` for the small proposals of sessions, of the server itself and of the shared secret, which never wait.
    pub(super) fn of(proposal: &Proposal, bytes: usize) -> Option<Self> {
        let sender = match (&proposal.authority, &proposal.command) {
            (Authority::Full, Command::Messages(messages::Command::ReceiveRemote(inbound))) => {
                Some(&inbound.peer)
            }
            (Authority::Full, _) if bytes <= UNCOUNTED_BYTES => return None,
            (Authority::Full, Command::Messages(messages::Command::Send { from, .. })) => {
                Some(&from.bare)
            }
            (Authority::Full, command) => quotas::payer(command).map(|(payer, _)| payer),
            _ => None,
        };
        Some(sender.map_or_else(
            || Self::Caller(proposal.authority.clone()),
            |sender| Self::Sender(sender.clone()),
        ))
    }
}

/// The windows of the parties that have unfinished proposals.
#[derive(Default)]
pub(super) struct Admission(Mutex<HashMap<Party, Weak<Semaphore>>>);

/// A proposal counts until this is dropped.
pub(super) struct Admitted {
    permit: Option<OwnedSemaphorePermit>,
    memory: Option<Reservation>,
}

impl Admitted {
    /// For how much longer to keep the permit, after the proposal has taken this long. Releases the memory.
    pub(super) fn cooldown(&mut self, took: Duration) -> Option<Duration> {
        // Only a large proposal has reserved memory.
        self.memory.take()?;

        let window = self.permit.as_ref()?.semaphore();
        let has_other_proposals = Arc::strong_count(window) > 1;
        let is_full = window.available_permits() == 0 && has_other_proposals;
        is_full.then(|| (took * COOLDOWN_FACTOR).min(MAX_COOLDOWN))
    }
}

impl Admission {
    /// Waits for the party's earlier proposals, and for memory.
    pub(super) async fn admit(&self, party: Party, bytes: usize) -> Admitted {
        let counted =
            u32::try_from(bytes).map_or(WINDOW_BYTES, |bytes| bytes.clamp(MIN_BYTES, WINDOW_BYTES));
        let window = self.window(&party);
        if window.available_permits() < counted as usize {
            Bound::Memory.hit();
        }

        // A window is never closed.
        let permit = window.acquire_many_owned(counted).await.ok();
        let memory = match bytes > UNCOUNTED_BYTES {
            true => Some(memory::PROPOSALS.reserve(party, bytes).await),
            false => None,
        };
        Admitted { permit, memory }
    }

    fn window(&self, party: &Party) -> Arc<Semaphore> {
        let mut windows = self.0.lock();
        if let Some(window) = windows.get(party).and_then(Weak::upgrade) {
            return window;
        }

        windows.retain(|_, window| window.strong_count() > 0);
        let window = Arc::new(Semaphore::new(WINDOW_BYTES as usize));
        windows.insert(party.clone(), Arc::downgrade(&window));
        window
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_party_waits_for_its_own_proposals_and_not_for_those_of_others() {
        let admission = Admission::default();
        let admit = |name: &str, bytes| {
            admission
                .admit(Party::Caller(Authority::Key(name.into())), bytes)
                .now_or_never()
        };
        let large = admit("flood", 6 << 20);
        assert!(large.is_some() && admit("flood", 100).is_none() && admit("other", 100).is_some());
        drop(large);
        let small: Vec<_> = std::iter::from_fn(|| admit("flood", 60 << 10)).collect();
        assert_eq!(small.len(), 17);
    }

    #[tokio::test]
    async fn only_a_party_with_further_proposals_rests_after_a_large_one() {
        let admission = Admission::default();
        let admit =
            || Box::pin(admission.admit(Party::Caller(Authority::Key("bulk".into())), 2 << 20));
        let took = Duration::from_millis(100);
        assert_eq!(admit().await.cooldown(took), None);
        let (mut first, mut second) = (admit().await, admit());
        assert!((&mut second).now_or_never().is_none());
        assert_eq!(first.cooldown(took), Some(3 * took));
    }
}
