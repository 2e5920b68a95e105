//! Repairs presence and rooms after a link was broken or has changed its owner. The peer may have
//! restarted, or have written to a node as it died.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures_util::StreamExt;
use futures_util::stream::iter;
use hearth_base::jid::{BareJid, Domain, Jid};
use hearth_base::sync::Mutex;
use hearth_service::properties::FEDERATION_IS_OPEN;
use hearth_state::State;
use hearth_state::blocks::StanzaKind;
use hearth_state::directed_presence::Directed;
use hearth_state::federation::LinkId;
use hearth_state::rooms::Address;
use hearth_xml::{Element, StanzaText, ns};
use tokio::sync::Notify;

use super::denial;
use super::federation::Federation;
use crate::entry_points::foreign::presence::{self, Audience};
use crate::entry_points::foreign::set_directed;
use crate::foundations::delivery::outbox::{Item, Outgoing};
use crate::foundations::delivery::stanzas::unavailable;
use crate::foundations::routing::links::Link;
use crate::foundations::stanza_error::{condition_of, means_gone};
use crate::protocols::muc::not_an_occupant;

/// How many pings of one link are open at a time.
const CONCURRENT_PINGS: usize = 32;
/// How long the answers to probes may lag behind the answer to a later ping.
const PROBE_GRACE: std::time::Duration = std::time::Duration::from_secs(3);

/// The remote occupants that are about to be removed, by room and serial. Each takes a log entry.
#[derive(Default)]
pub(super) struct Evictions {
    due: Mutex<BTreeSet<(Address, u64)>>,
    added: Notify,
}

impl Evictions {
    pub(super) fn add(&self, occupants: impl IntoIterator<Item = (Address, u64)>) {
        self.due.lock().extend(occupants);
        self.added.notify_one();
    }

    fn next(&self) -> Option<(Address, u64)> {
        self.due.lock().pop_first()
    }
}

pub(super) async fn evict_occupants(federation: Arc<Federation>) {
    let evictions = &federation.evictions;
    loop {
        evictions.added.notified().await;
        while let Some((room, serial)) = evictions.next() {
            if let Err(error) = federation.service.rooms.evict_occupant(room, serial).await {
                tracing::warn!(%error, "cannot remove a remote occupant");
            }
        }
    }
}

/// The room and the serial of each occupant that a link serves.
pub(super) fn occupants<'s>(
    state: &'s State,
    link: &'s LinkId,
) -> impl Iterator<Item = &'s (Address, u64)> {
    let at_peer = state.rooms.remote.at(&link.remote);
    at_peer.filter(|(room, _)| room.service == link.local)
}

impl Federation {
    /// Tells users that their contacts behind a link are offline.
    pub(super) fn end_presence_from(&self, link: &LinkId) {
        if link.local == *self.service.domain() {
            self.pubsub.remote.mark_unconfirmed(&link.remote);
            self.end_unconfirmed_presence(&link.remote);
        }
    }

    /// Tells users that those clients of their contacts at a domain are offline which have sent no presence since they were
    /// marked as unconfirmed.
    fn end_unconfirmed_presence(&self, domain: &str) {
        let state = self.service.local();
        for (user, client) in self.pubsub.remote.take_unconfirmed(domain) {
            let sessions = state.sessions.of_jid(&user).filter(|one| {
                one.presence.available && state.session_allows(one, &client, StanzaKind::PresenceIn)
            });
            self.router.deliver(
                &Vec::from_iter(sessions.cloned()),
                &unavailable(&client).into(),
            );
        }
    }

    pub(super) fn evict_all(&self, link: &LinkId) {
        self.evictions
            .add(occupants(&self.service.local(), link).cloned());
    }
}

/// Requests the recovery of every link that is in use. One may have been denied while it had no owner.
pub(super) fn request_for_all(federation: &Arc<Federation>) {
    let state = federation.service.local();

    for link in links_in_use(&state, federation.service.domain()) {
        if federation.is_allowed(&state, &link) {
            federation
                .router
                .links
                .with_link(&link, Link::request_recovery);
        } else {
            denial::end_own_side(federation, &state, &link);
        }
    }
}

/// Requests the recovery of those of these links that are in use.
pub(super) fn request_for(federation: &Federation, links: &BTreeSet<LinkId>) {
    if links.is_empty() {
        return;
    }

    let state = federation.service.local();
    for link in links_in_use(&state, federation.service.domain()).intersection(links) {
        if federation.is_allowed(&state, link) {
            federation
                .router
                .links
                .with_link(link, Link::request_recovery);
        }
    }
}

/// Recovers the links that have been allowed since `before`, and ends those that have been denied.
pub(super) fn follow_rules(federation: &Arc<Federation>, before: &State, state: &State) {
    let is_same = before.federation.rules().eq(state.federation.rules())
        && FEDERATION_IS_OPEN.get(before) == FEDERATION_IS_OPEN.get(state);
    if is_same || !federation.router.links.is_owner() {
        return;
    }

    let own = federation.service.domain();
    for link in links_in_use(before, own).union(&links_in_use(state, own)) {
        let was_allowed = federation.is_allowed(before, link);
        let is_allowed = federation.is_allowed(state, link);

        if is_allowed && !was_allowed {
            federation
                .router
                .links
                .with_link(link, Link::request_recovery);
        } else if was_allowed && !is_allowed {
            denial::end_link(federation, before, link.clone());
        }
    }
}

/// The links over which contacts or rooms are connected.
fn links_in_use(state: &State, own: &Domain) -> BTreeSet<LinkId> {
    let available = state.sessions.iter().filter(|one| one.presence.available);
    let contacts = available.flat_map(|one| state.rosters.of(one.username()));
    let contacts = contacts.filter(|(jid, entry)| {
        jid.domain() != own.as_str()
            && (entry.subscription.has_to() || entry.subscription.has_from())
    });
    let directed = state
        .federation
        .directed
        .iter()
        .map(|one| one.to.bare.to_domain());
    let remotes = contacts.map(|(jid, _)| jid.to_domain()).chain(directed);
    let of_accounts = remotes.map(|remote| LinkId {
        remote,
        local: own.clone(),
    });

    let of_rooms = state.rooms.remote.domains().flat_map(|remote| {
        state.rooms.remote.at(remote).map(|(room, _)| LinkId {
            remote: remote.clone(),
            local: room.service.clone(),
        })
    });

    of_accounts.chain(of_rooms).collect()
}

/// The directed presence of our sessions that may have joined a room behind a link.
pub(super) fn remote_occupancies(state: &State, link: &LinkId) -> Vec<Directed> {
    let is_behind = |one: &Directed| LinkId::between(&one.session.jid, &one.to) == *link;
    let all = state.federation.directed.iter();
    all.filter(|one| one.to.resource.is_some() && is_behind(one))
        .collect()
}

/// Tells a client that it is no longer in a remote room.
pub(super) async fn leave_remote_room(federation: &Federation, directed: Directed) {
    let client = directed.session.jid.to_string();
    federation
        .router
        .respond(Some(not_an_occupant(&directed.to).with_attr("to", client)));
    let _ = set_directed(&federation.service, directed, false).await; // it also ends with the session
}

/// Starts the recovery of a connected link, if one was requested and the link's backlog has been sent.
pub(super) fn start_if_needed(federation: &Arc<Federation>, link: &Link) {
    if !link.needs_recovery.load(Ordering::Relaxed) || !link.backlog().is_empty() {
        return;
    }
    link.needs_recovery.store(false, Ordering::Relaxed);

    // Occupants who have missed presence must join again.
    let state = federation.service.local();
    let overflowed = std::mem::take(&mut link.backlog().overflowed);
    let missed = occupants(&state, &link.id).filter(|(room, _)| overflowed.contains(&room.jid()));
    federation.evictions.add(missed.cloned());

    tokio::spawn(recover(Arc::clone(federation), link.id.clone()));
}

/// A link from the main domain carries our users' presence and their stays in remote rooms. One from a chat service carries
/// the peer's occupants.
async fn recover(federation: Arc<Federation>, link: LinkId) {
    if link.local != *federation.service.domain() {
        return ping_occupants(&federation, &link).await;
    }

    federation.pubsub.remote.mark_unconfirmed(&link.remote);
    resend_presence(&federation, &link);
    tokio::join!(
        ping_remote_rooms(&federation, &link),
        end_lost_presence(&federation, &link)
    );
}

/// Collects the stanzas for the contacts at one domain.
pub(super) struct Collector<'c> {
    domain: &'c str,
    stanzas: RefCell<Vec<Outgoing>>,
}

impl<'c> Collector<'c> {
    pub(super) fn new(domain: &'c str) -> Self {
        Self {
            domain,
            stanzas: RefCell::default(),
        }
    }

    pub(super) fn finish(self) -> Vec<Outgoing> {
        self.stanzas.into_inner()
    }
}

impl Audience for Collector<'_> {
    fn includes(&self, domain: &str) -> bool {
        domain == self.domain
    }

    fn send(&self, _: &BareJid, _: &Jid, stanza: &Element) {
        self.stanzas
            .borrow_mut()
            .push(Outgoing::new(StanzaText::addressed(stanza).into()));
    }
}

/// Sends the presence of all sessions again, and probes their contacts.
fn resend_presence(federation: &Federation, link: &LinkId) {
    let service = Arc::clone(&federation.service);
    let remote = link.remote.clone();

    // The iterator is lazy: it reads the state when its turn on the link comes. So its presence is never older than what
    // was sent before it.
    let all = std::iter::once(()).flat_map(move |()| {
        let state = service.local();
        let collector = Collector::new(&remote);
        for session in state.sessions.iter() {
            presence::broadcast(
                &collector,
                &state,
                session,
                false,
                session.presence.available,
            );
        }
        collector.finish()
    });

    let [from, to] = [&link.local, &link.remote].map(|domain| BareJid::new(None, domain));
    federation.router.send_from_event(
        &federation.service.local(),
        federation.node.dispatched(),
        &from,
        &to.into(),
        Item::List(Box::new(all)),
    );
}

/// A server that has crashed sends no unavailable presence for its clients. They are those that it does
/// not mention in its answers to our probes.
async fn end_lost_presence(federation: &Federation, link: &LinkId) {
    let [from, to] = [&link.local, &link.remote].map(|domain| BareJid::new(None, domain).into());

    // The ping follows the probes, so its response shows that the peer has read them.
    let has_responded = federation
        .router
        .request(&from, &to, "get", ping())
        .await
        .is_ok();
    if has_responded {
        tokio::time::sleep(PROBE_GRACE).await;
        federation.end_unconfirmed_presence(&link.remote);
    }
}

fn ping() -> Element {
    Element::new("ping", ns::PING)
}

/// Asks the peer's rooms whether our users are still in them (XEP-0410), and tells those who are not.
async fn ping_remote_rooms(federation: &Federation, link: &LinkId) {
    let directed = remote_occupancies(&federation.service.local(), link);
    let check = |directed: Directed| async move {
        if has_left_room(federation, &directed.session.jid, &directed.to).await {
            leave_remote_room(federation, directed).await;
        }
    };

    iter(directed)
        .for_each_concurrent(CONCURRENT_PINGS, check)
        .await;
}

/// Pings a client's own occupant JID. Without a clear answer, the client counts as still in the room.
async fn has_left_room(federation: &Federation, client: &Jid, occupant: &Jid) -> bool {
    let router = &federation.router;
    let Ok(response) = router.request(client, occupant, "get", ping()).await else {
        return false;
    };

    match condition_of(&response) {
        Some("not-acceptable") => true,
        // Either the user has another nickname by now, or the room is gone.
        Some("item-not-found") => {
            let room = occupant.bare.clone().into();
            let query = Element::new("query", ns::DISCO_INFO);
            let info = router.request(client, &room, "get", query).await;
            info.is_ok_and(|info| condition_of(&info) == Some("item-not-found"))
        }
        _ => false,
    }
}

/// Removes the peer's occupants whose clients are gone.
async fn ping_occupants(federation: &Federation, link: &LinkId) {
    let all: Vec<_> = {
        let state = federation.service.local();
        let with_jid = |(address, serial): &(Address, u64)| {
            let occupant = state
                .rooms
                .get(&address.service, &address.room)?
                .occupant(*serial)?;
            Some((address.clone(), Arc::clone(occupant)))
        };
        occupants(&state, link).filter_map(with_jid).collect()
    };

    let checks = iter(all).for_each_concurrent(CONCURRENT_PINGS, |(room, occupant)| async move {
        let response = federation
            .router
            .request(&room.jid().into(), &occupant.session, "get", ping())
            .await;
        if response.is_ok_and(|response| means_gone(&response)) {
            federation.evictions.add([(room, occupant.serial)]);
        }
    });
    checks.await;
}
