//! The queues of this node's links to other servers.
//!
//! Events are not stored, and the cluster notices a dead owner only after some seconds. So the other gateways keep what they
//! would have sent in that time, and the new owner sends it.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hearth_base::sync::{Mutex, MutexGuard};
use hearth_state::federation::LinkId;
use tokio::sync::Notify;
use tokio::task::AbortHandle;

use super::backlog::{Backlog, Pending};

/// The maximum number of links. The queues of further ones wait until one is closed.
pub(crate) const MAX_LINKS: usize = 2_000;
/// The maximum cost of the stanzas that a gateway keeps for a takeover, in bytes.
const MAX_STANDBY_BYTES: usize = 8 << 20;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}

/// What the task of a link shares with the rest of the node.
pub(crate) struct Link {
    pub id: LinkId,
    backlog: Mutex<Backlog>,
    /// Notified when there is something to write.
    pub changed: Notify,
    /// Notified when a user waits for the link, and when the peer has connected to us.
    pub wanted: Notify,
    pub peer_is_back: Notify,
    /// Whether either side may have missed something.
    pub needs_recovery: AtomicBool,
}

impl Link {
    pub(crate) fn backlog(&self) -> MutexGuard<'_, Backlog> {
        lock(&self.backlog)
    }

    pub(crate) fn request_recovery(&self) {
        self.needs_recovery.store(true, Ordering::Relaxed);
    }
}

#[derive(Default)]
pub(crate) struct Links {
    ownership: Mutex<Ownership>,
    /// Notified when a link has no task yet.
    opened: Notify,
}

enum Ownership {
    Standby(Standby),
    Owner(HashMap<LinkId, (Arc<Link>, Option<AbortHandle>)>),
}

impl Default for Ownership {
    fn default() -> Self {
        Self::Standby(Standby::default())
    }
}

#[derive(Default)]
struct Standby {
    kept: VecDeque<(LinkId, Pending)>,
    cost: usize,
}

impl Standby {
    fn drop_oldest_while(&mut self, is_dropped: impl Fn(&Self, &Pending) -> bool) {
        while let Some((_, oldest)) = self.kept.front()
            && is_dropped(self, oldest)
        {
            self.cost -= oldest.cost;
            self.kept.pop_front();
        }
    }
}

impl Links {
    pub(crate) fn is_owner(&self) -> bool {
        matches!(*lock(&self.ownership), Ownership::Owner(_))
    }

    /// Whether this node is the owner, and has no connection for the link.
    pub(crate) fn is_idle(&self, id: &LinkId) -> bool {
        matches!(&*lock(&self.ownership), Ownership::Owner(links) if !links.contains_key(id))
    }

    pub(crate) fn all(&self) -> Vec<Arc<Link>> {
        match &*lock(&self.ownership) {
            Ownership::Owner(links) => links.values().map(|(link, _)| Arc::clone(link)).collect(),
            Ownership::Standby(_) => Vec::new(),
        }
    }

    /// Calls `change` with a link, which is opened if necessary, and wakes it. `None` if this node is not the owner, or has
    /// too many links.
    pub(crate) fn with_link<T>(&self, id: &LinkId, change: impl FnOnce(&Link) -> T) -> Option<T> {
        self.change_link(&mut lock(&self.ownership), id, change)
    }

    fn change_link<T>(
        &self,
        ownership: &mut Ownership,
        id: &LinkId,
        change: impl FnOnce(&Link) -> T,
    ) -> Option<T> {
        let Ownership::Owner(links) = ownership else {
            return None;
        };
        if !links.contains_key(id) && links.len() < MAX_LINKS {
            let link = Arc::new(Link {
                id: id.clone(),
                backlog: Mutex::new(Backlog::new(id)),
                changed: Notify::new(),
                wanted: Notify::new(),
                peer_is_back: Notify::new(),
                needs_recovery: AtomicBool::new(false),
            });
            links.insert(id.clone(), (link, None));
            self.opened.notify_one();
        }
        let (link, _) = links.get(id)?;
        let changed = change(link);
        link.changed.notify_one();
        Some(changed)
    }

    /// Calls `start` for each link that is opened. Never returns.
    pub(crate) async fn start_tasks(&self, start: impl Fn(Arc<Link>) -> AbortHandle) {
        loop {
            self.opened.notified().await;
            if let Ownership::Owner(links) = &mut *lock(&self.ownership) {
                for (link, task) in links.values_mut() {
                    task.get_or_insert_with(|| start(Arc::clone(link)));
                }
            }
        }
    }

    /// Queues what an event has caused, or keeps it for a takeover.
    pub(super) fn push_event(&self, id: LinkId, pending: Pending) {
        match &mut *lock(&self.ownership) {
            Ownership::Standby(standby) => {
                standby.cost += pending.cost;
                standby.kept.push_back((id, pending));
                standby.drop_oldest_while(|all, _| all.cost > MAX_STANDBY_BYTES);
            }
            owner => self.push_as_owner(owner, &id, pending),
        }
    }

    fn push_as_owner(&self, ownership: &mut Ownership, id: &LinkId, pending: Pending) {
        self.change_link(ownership, id, |link| {
            let mut backlog = link.backlog();
            backlog.push(pending);
            if !backlog.overflowed.is_empty() {
                link.request_recovery();
            }
        });
    }

    /// Removes a link, unless it has got work meanwhile.
    pub(crate) fn retire(&self, id: &LinkId, has_work: impl FnOnce() -> bool) -> bool {
        let mut ownership = lock(&self.ownership);
        let is_done = !has_work();
        if is_done && let Ownership::Owner(links) = &mut *ownership {
            links.remove(id);
        }
        is_done
    }

    /// Takes the links over or gives them up. Returns whether that is a change.
    pub(crate) fn set_owner(&self, is_owner: bool) -> bool {
        let mut ownership = lock(&self.ownership);
        match (&mut *ownership, is_owner) {
            (Ownership::Standby(standby), true) => {
                let kept = std::mem::take(&mut standby.kept);
                *ownership = Ownership::Owner(HashMap::new());
                for (id, pending) in kept {
                    self.push_as_owner(&mut ownership, &id, pending);
                }
            }
            (Ownership::Owner(links), false) => {
                links
                    .values()
                    .filter_map(|(_, task)| task.as_ref())
                    .for_each(AbortHandle::abort);
                *ownership = Ownership::default();
            }
            _ => return false,
        }
        true
    }

    /// Forgets what has been kept for a takeover for longer than `age`.
    pub(crate) fn expire_standby(&self, age: Duration) {
        if let Ownership::Standby(standby) = &mut *lock(&self.ownership) {
            standby.drop_oldest_while(|_, oldest| oldest.since.elapsed() > age);
        }
    }
}
