//! The stanzas of a link that bypass the log, in the memory of its owner.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use hearth_base::jid::{BareJid, Jid};
use hearth_base::memory::{self, Reservation};
use hearth_state::federation::LinkId;
use hearth_xml::StanzaText;
use tokio::time::Instant;

use crate::foundations::delivery::coalescing::{self, ENTRY_BYTES, FIRST_COALESCING_BYTES};
use crate::foundations::delivery::outbox::Item;

/// The limit on the stanzas from clients.
const MAX_ROUTED_BYTES: usize = 4 << 20;
/// A backlog of this cost needs no share of the memory budget.
const UNCOUNTED_BYTES: usize = 256 << 10;
/// How long a stanza from a client waits. Its sender has the error within 30 seconds.
const ROUTED_TIMEOUT: Duration = Duration::from_secs(25);

pub(crate) struct Pending {
    /// It follows what the log has queued up to this index.
    pub index: u64,
    pub since: Instant,
    pub content: Content,
    pub(super) cost: usize,
}

pub(crate) enum Content {
    /// A fully addressed IQ, chat state or directed presence. It is not sent twice.
    Routed(Arc<StanzaText>),
    /// What an event has caused. It waits for as long as messages do.
    Event {
        /// The room, account or service that sends it.
        source: BareJid,
        to: Jid,
        item: Item,
    },
}

impl Pending {
    pub(crate) fn new(index: u64, content: Content) -> Self {
        let cost = ENTRY_BYTES
            + match &content {
                Content::Routed(stanza) => coalescing::cost(stanza),
                Content::Event { item, .. } => item.cost(),
            };
        Self {
            index,
            since: Instant::now(),
            content,
            cost,
        }
    }

    fn source(&self) -> Option<&BareJid> {
        match &self.content {
            Content::Routed(_) => None,
            Content::Event { source, .. } => Some(source),
        }
    }
}

pub(crate) struct Backlog {
    items: VecDeque<Pending>,
    /// The cost of all items, of the routed ones, and of all after the last coalescing.
    cost: usize,
    routed: usize,
    coalesced: usize,
    memory: Reservation,
    /// The sources whose events were dropped.
    pub overflowed: BTreeSet<BareJid>,
}

impl Backlog {
    pub(crate) fn new(link: &LinkId) -> Self {
        Self::with_memory(memory::OUTGOING.reservation(&link.remote))
    }

    fn with_memory(memory: Reservation) -> Self {
        Self {
            items: VecDeque::new(),
            cost: 0,
            routed: 0,
            coalesced: 0,
            memory,
            overflowed: BTreeSet::new(),
        }
    }

    /// Returns false if there is no room for a routed stanza. If there is none for an event, the sources that
    /// take the most lose theirs.
    pub(crate) fn push(&mut self, pending: Pending) -> bool {
        if pending.source().is_none() {
            if self.routed >= MAX_ROUTED_BYTES || !self.reserve(self.cost + pending.cost) {
                return false;
            }
            self.routed += pending.cost;
        }

        self.cost += pending.cost;
        self.items.push_back(pending);

        if self.cost >= FIRST_COALESCING_BYTES.max(2 * self.coalesced) {
            coalescing::coalesce(&mut self.items, |one| match &one.content {
                Content::Routed(_) => None,
                Content::Event { to, item, .. } => Some((to.clone(), &**item.stanza()?)),
            });
            self.recount();
        }
        if !self.reserve(self.cost) {
            self.drop_largest_sources();
        }
        true
    }

    fn reserve(&mut self, cost: usize) -> bool {
        self.memory.resize(
            cost.saturating_sub(UNCOUNTED_BYTES)
                .next_multiple_of(UNCOUNTED_BYTES),
        )
    }

    fn recount(&mut self) {
        let routed = self.items.iter().filter(|one| one.source().is_none());
        self.routed = routed.map(|one| one.cost).sum();
        self.cost = self.items.iter().map(|one| one.cost).sum();
        self.coalesced = self.cost;
    }

    /// Frees at least half of what the events take.
    fn drop_largest_sources(&mut self) {
        let mut costs = BTreeMap::<&BareJid, usize>::new();
        for (source, cost) in self
            .items
            .iter()
            .filter_map(|one| Some((one.source()?, one.cost)))
        {
            *costs.entry(source).or_default() += cost;
        }
        let mut costs = Vec::from_iter(costs);
        costs.sort_by_key(|(_, cost)| *cost);

        let mut dropped = BTreeSet::new();
        let mut freed = 0;
        while 2 * freed < self.cost - self.routed
            && let Some((source, cost)) = costs.pop()
        {
            dropped.insert(source.clone());
            freed += cost;
        }

        self.items
            .retain(|one| one.source().is_none_or(|source| !dropped.contains(source)));
        self.overflowed.append(&mut dropped);
        self.recount();
        self.reserve(self.cost);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// The first entry, if it precedes what the log entry at `index` has queued.
    pub(crate) fn pop_before(&mut self, index: u64) -> Option<Pending> {
        self.items.front().filter(|first| first.index < index)?;
        let first = self.items.pop_front()?;

        self.cost -= first.cost;
        if first.source().is_none() {
            self.routed -= first.cost;
        }
        self.coalesced = self.coalesced.min(self.cost);
        self.reserve(self.cost);

        if self.items.is_empty() {
            self.items = VecDeque::new(); // frees the buffer of a burst
        }
        Some(first)
    }

    /// Removes the routed stanzas that have waited too long, and returns them.
    pub(crate) fn expire(&mut self) -> Vec<Arc<StanzaText>> {
        let is_old = |one: &Pending| one.since.elapsed() >= ROUTED_TIMEOUT;
        match self.routed > 0 && self.items.front().is_some_and(is_old) {
            true => self.remove(|one| one.source().is_none() && is_old(one)),
            false => Vec::new(),
        }
    }

    /// Empties the backlog, and returns its routed stanzas.
    pub(crate) fn clear(&mut self) -> Vec<Arc<StanzaText>> {
        self.overflowed.clear();
        self.remove(|_| true)
    }

    /// Returns the routed stanzas among the removed entries.
    fn remove(&mut self, is_selected: impl Fn(&Pending) -> bool) -> Vec<Arc<StanzaText>> {
        let mut routed = Vec::new();
        self.items.retain(|one| {
            let is_removed = is_selected(one);
            if is_removed && let Content::Routed(stanza) = &one.content {
                routed.push(Arc::clone(stanza));
            }
            !is_removed
        });
        self.recount();
        self.reserve(self.cost);
        routed
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_base::memory::Pool;
    use hearth_xml::{Element, ns};

    use super::*;

    fn presence(room: &str, nick: usize) -> Pending {
        let source = BareJid::parse(&format!("{room}@conference.example.org")).unwrap();
        let stanza =
            Element::new("presence", ns::CLIENT).with_attr("from", format!("{source}/{nick}"));
        let (to, item) = (
            Jid::parse("bob@partner.example/pc").unwrap(),
            Item::Stanza(stanza.into()),
        );
        Pending::new(1, Content::Event { source, to, item })
    }

    #[test]
    fn changes_of_status_never_overflow_and_an_overflow_affects_only_its_room() {
        static POOL: Pool = Pool::new(1 << 20);
        let mut backlog = Backlog::with_memory(POOL.reservation(1));
        backlog.push(presence("quiet", 0));
        (0..20_000).for_each(|change| assert!(backlog.push(presence("busy", change % 10))));
        assert!(backlog.overflowed.is_empty());
        (0..20_000).for_each(|nick| assert!(backlog.push(presence("busy", nick))));
        assert_eq!(
            Vec::from_iter(backlog.overflowed.iter().map(BareJid::node)),
            [Some("busy")]
        );
        assert_eq!(
            backlog.pop_before(2).unwrap().source().unwrap().node(),
            Some("quiet")
        );
    }
}
