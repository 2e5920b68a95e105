//! Limits what one party has in the log's queue, where everybody else's writes and reads would wait behind it.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use hearth_base::jid::BareJid;
use hearth_base::memory::{self, Reservation};
use hearth_state::{Authority, Command, Proposal, messages, quotas};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A proposal that replicates and stores up to this much needs no share of the memory budget.
const UNCOUNTED_BYTES: usize = 64 << 10;
/// What the unfinished proposals of one party at one node may replicate and store. A larger one goes alone.
const WINDOW_BYTES: u32 = 1 << 20;
/// What the smallest proposal counts as.
const MIN_BYTES: u32 = 2 << 10;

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

impl Admission {
    /// Waits for the party's earlier proposals, and for memory. The proposal counts until the result is dropped.
    pub(super) async fn admit(
        &self,
        party: Party,
        bytes: usize,
    ) -> (Option<OwnedSemaphorePermit>, Option<Reservation>) {
        let counted =
            u32::try_from(bytes).map_or(WINDOW_BYTES, |bytes| bytes.clamp(MIN_BYTES, WINDOW_BYTES));
        // A window is never closed.
        let turn = self.window(&party).acquire_many_owned(counted).await.ok();
        match bytes > UNCOUNTED_BYTES {
            true => (turn, Some(memory::PROPOSALS.reserve(party, bytes).await)),
            false => (turn, None),
        }
    }

    fn window(&self, party: &Party) -> Arc<Semaphore> {
        let mut windows = self.0.lock().unwrap_or_else(PoisonError::into_inner);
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
}
