//! Ends the presence and the room occupancy on both sides of a link that the rules no longer allow.
//!
//! The link itself carries nothing any more and may be closed, so these stanzas use a separate connection.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::jid::Jid;
use hearth_base::panics::{Protocol, contain};
use hearth_state::State;
use hearth_state::federation::{LinkId, Step};
use hearth_xml::StanzaText;
use tokio::time::{sleep, timeout};

use super::dial::{Dial, DialError, describe_end};
use super::federation::Federation;
use super::recovery::{Collector, leave_remote_room, occupants, remote_occupancies};
use crate::entry_points::foreign::presence;
use crate::foundations::connection::channel::StreamEnd;
use crate::foundations::delivery::stanzas::unavailable;
use crate::foundations::routing::links::Link;
use crate::protocols::muc::not_an_occupant;

const ATTEMPTS: usize = 3;
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// How long one attempt may take. Peers limit the rate at which they read.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(120);
/// How many stanzas are buffered at a time.
const BATCH_SIZE: usize = 100;

/// Ends what a link has carried. `before` is the last state in which it was allowed.
pub(super) fn end_link(federation: &Arc<Federation>, before: &State, link: LinkId) {
    let stanzas = unavailable_presence(before, &link);
    end_own_side(federation, before, &link);

    let runtime = &federation.node.runtime;
    let federation = Arc::clone(federation);
    runtime.spawn(async move {
        let told = contain(Protocol::Server, tell_peer(&federation, &link, &stanzas)).await;
        if let Ok(Err(reason)) = told {
            tracing::warn!(domain = %link.remote, %reason, "cannot tell a denied server that our users and rooms are unavailable");
        }

        // The link may have been allowed again meanwhile.
        if federation.is_allowed(&federation.service.local(), &link) {
            federation.router.links.with_link(&link, Link::request_recovery);
        }
    });
}

/// Shows the contacts behind the link as offline, removes its occupants from our rooms, and tells our users that they have
/// left its rooms.
pub(super) fn end_own_side(federation: &Arc<Federation>, state: &State, link: &LinkId) {
    federation.end_presence_from(link);
    federation.evict_all(link);

    let runtime = &federation.node.runtime;
    let federation = Arc::clone(federation);
    let occupancies = remote_occupancies(state, link);
    runtime.spawn(async move {
        for directed in occupancies {
            leave_remote_room(&federation, directed).await;
        }
    });
}

/// The stanzas that end our sessions' presence at the peer, and its users' stay in our rooms.
fn unavailable_presence(state: &State, link: &LinkId) -> Vec<Arc<StanzaText>> {
    let contacts = Collector::new(&link.remote);
    let sessions = state.sessions.iter();
    for session in sessions.filter(|one| one.jid.domain() == link.local.as_str()) {
        presence::broadcast(&contacts, state, session, session.presence.available, false);
    }

    let directed = state.federation.directed.iter();
    let directed = directed
        .filter(|one| LinkId::between(&one.session.jid, &one.to) == *link)
        .map(|one| unavailable(&one.session.jid).with_attr("to", one.to.to_string()));

    let removed = occupants(state, link).filter_map(|(address, serial)| {
        let occupant = state
            .rooms
            .get(&address.service, &address.room)?
            .occupant(*serial)?;
        let own = Jid::new(address.jid(), Some(occupant.nick.clone()));
        Some(not_an_occupant(&own).with_attr("to", occupant.session.to_string()))
    });

    let others = directed
        .chain(removed)
        .map(|stanza| Arc::new(StanzaText::addressed(&stanza)));
    contacts
        .finish()
        .into_iter()
        .map(|one| one.stanza)
        .chain(others)
        .collect()
}

async fn tell_peer(
    federation: &Federation,
    link: &LinkId,
    stanzas: &[Arc<StanzaText>],
) -> Result<(), String> {
    let mut reason = String::new();
    for _ in 0..ATTEMPTS {
        reason = match timeout(ATTEMPT_TIMEOUT, send(federation, link, stanzas)).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(error)) => error.failure.message.to_string(),
            Err(elapsed) => elapsed.to_string(),
        };
        sleep(RETRY_DELAY).await;
    }
    Err(reason)
}

async fn send(
    federation: &Federation,
    link: &LinkId,
    stanzas: &[Arc<StanzaText>],
) -> Result<(), DialError> {
    let Some(connector) = &federation.connector else {
        return Ok(());
    };
    if stanzas.is_empty() {
        return Ok(());
    }

    let (mut peer, _) = Dial::new(&federation.service, connector, link)
        .authenticated()
        .await?;

    for batch in stanzas.chunks(BATCH_SIZE) {
        for stanza in batch {
            peer.put_stanza(stanza, None);
        }
        let flushed = peer.channel.flush().await;
        flushed.map_err(|end| DialError::new(Step::Stream, describe_end(&end)))?;
    }

    peer.channel.close(&StreamEnd::ClosedByClient).await;
    Ok(())
}
