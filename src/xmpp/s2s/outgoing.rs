//! The task of a link: connects while there is work, retries with backoff, and records what the peer has
//! confirmed.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use hearth_base::panics::{Protocol, contain};
use hearth_base::telemetry::LogRateLimit;
use hearth_service::domains::check_link;
use hearth_service::properties;
use hearth_state::federation::{LinkState, Queued, Step};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::dial::{Dial, DialError};
use super::federation::Federation;
use super::returns::is_retained;
use super::stream::{Closed, Stream};
use super::window::{Origin, Unit, Window};
use crate::routing::links::Link;
use crate::stanza_error::{StanzaCondition, StanzaError};

const MIN_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(60);
/// The backoff while users keep sending, and after the peer has connected to us.
const WANTED_BACKOFF: Duration = Duration::from_secs(5);
const PEER_BACK_DELAY: Duration = Duration::from_millis(200);
/// Confirmations within this time share a log entry. A new owner sends those stanzas again.
const CONFIRM_DELAY: Duration = Duration::from_millis(200);

pub(super) struct LinkTask<'t> {
    pub federation: &'t Arc<Federation>,
    pub link: &'t Link,
    pub window: Window,
    /// The id up to which the replicated queue is done.
    pub done: &'t watch::Sender<u64>,
    /// The delay before the next attempt, and since when attempts have failed.
    backoff: Option<(Duration, Instant)>,
}

pub(super) async fn run(federation: Arc<Federation>, link: Arc<Link>) {
    let (done, mut changes) = watch::channel(0);
    let record = async {
        while changes.changed().await.is_ok() {
            sleep(CONFIRM_DELAY).await;
            let last = *changes.borrow_and_update();
            record_done(&federation, &link, last).await;
        }
    };
    let task = LinkTask {
        federation: &federation,
        link: &link,
        window: Window::default(),
        done: &done,
        backoff: None,
    };
    tokio::select! {
        () = task.run() => {}
        () = record => {}
    }
}

async fn record_done(federation: &Federation, link: &Link, last: u64) {
    let is_queued = {
        let state = federation.service.local();
        let queue = state.federation.queues.get(&link.id);
        queue
            .and_then(|queue| queue.iter().next())
            .is_some_and(|first| first.id <= last)
    };
    if is_queued {
        let _ = federation
            .service
            .federation
            .confirm(link.id.clone(), last)
            .await; // the node is stopping
    }
}

impl LinkTask<'_> {
    async fn run(mut self) {
        let (federation, link) = (self.federation, self.link);
        loop {
            record_done(federation, link, self.window.done()).await;
            if federation.router.links.retire(&link.id, || {
                self.has_work() && !federation.node.is_stopping()
            }) {
                return;
            }

            let sent = match contain(Protocol::Server, self.connect_and_send()).await {
                Ok(sent) => sent,
                // The link outlives its connection, and sends the unconfirmed stanzas again.
                Err(panic) => self.rewind(Closed::Broken(panic.into())).await,
            };

            match sent {
                Ok(()) => self.report(LinkState::Idle).await,
                Err(error) => self.handle_failure(error).await,
            }
        }
    }

    fn has_work(&self) -> bool {
        let state = self.federation.service.local();
        let queue = state.federation.queues.get(&self.link.id);
        let is_allowed = check_link(
            &state,
            self.federation.service.domain(),
            &self.link.id,
            false,
        )
        .is_ok();
        let is_due = |one: &Queued| is_allowed || !is_retained(&state, &self.link.id, one);
        queue.is_some_and(|queue| queue.after(self.window.cursor).any(|one| is_due(one)))
            || !self.window.is_empty()
            || !self.link.backlog().is_empty()
            || self.link.needs_recovery.load(Ordering::Relaxed)
    }

    /// Fails if the rules no longer allow the link. Returns what they do not allow on it.
    pub(super) async fn apply_rules(&mut self) -> Result<(), DialError> {
        let (service, id) = (&self.federation.service, &self.link.id);
        let check = |is_iq| check_link(&service.local(), service.domain(), id, is_iq);
        let Err(why) = check(false) else {
            return Ok(());
        };
        if check(true).is_err() {
            return Err(DialError::permanent(Step::Policy, why.to_string()));
        }
        self.link.needs_recovery.store(false, Ordering::Relaxed);
        self.window.take_ready(|unit| unit.origin != Origin::Routed);
        let state = service.local();
        self.federation
            .return_queued(id, |one| !is_retained(&state, id, one), &why.into())
            .await;
        Ok(())
    }

    /// Serves one connection, until it is idle or fails.
    async fn connect_and_send(&mut self) -> Result<(), DialError> {
        let (federation, link) = (self.federation, self.link);
        let connect = async {
            // A node that was cut off may have been replaced as the owner.
            let read = federation
                .service
                .lease()
                .while_valid(std::pin::pin!(federation.service.read()))
                .await;
            read.map_err(|error| DialError::new(Step::Configuration, error.to_string()))?;
            federation.node.wait_until_dispatched().await;
            self.apply_rules().await?;
            let off = || DialError::permanent(Step::Configuration, "federation.listen is not set");
            let connector = federation.connector.as_ref().ok_or_else(off)?;
            let (peer, authentication) = Dial::new(&federation.service, connector, &link.id)
                .authenticated()
                .await?;
            Ok::<_, DialError>((
                Stream::open(federation, &link.id, peer).await?,
                authentication,
            ))
        };
        let (mut stream, authentication) = tokio::select! {
            connected = connect => connected?,
            () = federation.node.stopped() => return Ok(()),
        };
        let address = stream.address();
        tracing::info!(domain = %link.id.remote, from = %link.id.local, %address, "connected to another server");
        self.report(LinkState::Connected {
            incarnation: federation.incarnation(),
            address: (address.ip(), address.port()),
            authentication,
        })
        .await;
        self.forget_returned();
        let closed = stream.serve(self).await;
        if stream.has_confirmed || matches!(closed, Closed::Idle) {
            self.backoff = None;
        }
        self.rewind(closed).await
    }

    /// Drops what has been returned to its sender while the link was down.
    fn forget_returned(&mut self) {
        let state = self.federation.service.local();
        let queue = state.federation.queues.get(&self.link.id);
        let is_queued = |id| queue.is_some_and(|queue| queue.contains(id));
        self.window
            .take_ready(|unit| matches!(unit.origin, Origin::Queued(id) if !is_queued(id)));
    }

    async fn rewind(&mut self, closed: Closed) -> Result<(), DialError> {
        let rejected = self.window.rewind(matches!(closed, Closed::Rejected(_)));
        if let Some(unit) = rejected {
            let text =
                "the recipient's server has closed the connection twice on receiving this stanza";
            self.give_up(
                unit,
                &StanzaError::new(StanzaCondition::PolicyViolation).with_text(text),
            )
            .await;
            self.backoff = None;
        }
        for unit in self.window.take_ready(|unit| unit.origin == Origin::Routed) {
            self.federation
                .router
                .return_routed(&unit.stanza, &StanzaCondition::RemoteServerTimeout.into());
        }
        match closed {
            Closed::Idle => Ok(()),
            Closed::Broken(error) | Closed::Rejected(error) => {
                self.link.request_recovery();
                Err(error)
            }
        }
    }

    /// Returns one stanza that the peer cannot take.
    pub(super) async fn give_up(&mut self, unit: Unit, error: &StanzaError) {
        tracing::warn!(domain = %self.link.id.remote, bytes = unit.size(), "another server cannot take a stanza");
        match unit.origin {
            Origin::Queued(id) => {
                self.window.take_ready(|other| other.origin == unit.origin);
                self.federation
                    .return_queued(&self.link.id, |one| one.id == id, error)
                    .await;
            }
            Origin::Routed => self.federation.replace_oversized(&unit.stanza, error),
            Origin::Event => {}
        }
    }

    async fn handle_failure(
        &mut self,
        DialError {
            failure,
            is_permanent,
        }: DialError,
    ) {
        let (federation, link) = (self.federation, self.link);
        let (delay, since) = match self.backoff {
            Some((delay, since)) => ((delay * 2).min(MAX_BACKOFF), since),
            None if failure.step == Step::Policy => (MIN_BACKOFF, Instant::now()),
            None => {
                let (step, reason) = (failure.step.name(), &failure.message);
                static LIMIT: LogRateLimit = LogRateLimit::new();
                if !is_permanent || LIMIT.due().is_some() {
                    tracing::warn!(domain = %link.id.remote, from = %link.id.local, step, %reason, "a link to another server has failed");
                }
                (MIN_BACKOFF, Instant::now())
            }
        };
        self.backoff = Some((delay, since));
        // Users are not told the addresses that DNS has returned.
        let text = match failure.step {
            Step::Policy => failure.message.to_string(),
            _ => format!("no server was found for {}", link.id.remote),
        };
        let (state, step) = (federation.service.local(), failure.step);
        let is_known = state.federation.status(&link.id).is_some()
            || state.federation.rule(&link.id.remote).is_some();
        drop(state);
        // Users can make up any number of names that do not exist.
        if is_known || !is_permanent {
            let is_forbidden = step == Step::Policy;
            self.report(if is_forbidden {
                LinkState::Idle
            } else {
                LinkState::Failed(failure)
            })
            .await;
        }
        let queue_seconds = properties::FEDERATION_QUEUE_SECONDS.get(&federation.service.local());
        if is_permanent {
            let error = StanzaError::new(StanzaCondition::RemoteServerNotFound).with_text(text);
            self.abandon(&error);
            self.backoff = None;
            let state = federation.service.local();
            let stays = |one: &Queued| step == Step::Policy && is_retained(&state, &link.id, one);
            return federation
                .return_queued(
                    &link.id,
                    |one| one.id > self.window.cursor && !stays(one),
                    &error,
                )
                .await;
        }
        // Queued stanzas have their own timeout, which the leader enforces.
        if since.elapsed().as_secs() >= queue_seconds.into() {
            self.abandon(&StanzaCondition::RemoteServerTimeout.into());
            self.backoff = Some((delay, Instant::now()));
        }
        let wanted = async {
            sleep(WANTED_BACKOFF).await;
            link.wanted.notified().await;
        };
        let peer_is_back = async {
            sleep(PEER_BACK_DELAY).await;
            link.peer_is_back.notified().await;
        };
        tokio::select! {
            () = sleep(delay) => {}
            () = wanted => {}
            () = peer_is_back => {}
            () = federation.node.stopped() => {}
        }
    }

    /// Gives up what is only in memory, and the peer's occupants and presence. The queue is read again.
    fn abandon(&mut self, error: &StanzaError) {
        self.window.reset();
        let routed = self.link.backlog().clear();
        for stanza in routed {
            self.federation.router.return_routed(&stanza, error);
        }
        self.link.needs_recovery.store(false, Ordering::Relaxed);
        let (federation, id) = (self.federation, &self.link.id);
        federation.evict_all(id);
        federation.end_presence_from(id);
    }

    /// The status is for operators, so it must not hold up the link.
    async fn report(&self, state: LinkState) {
        let reported = self
            .federation
            .service
            .federation
            .set_status(&self.link.id, state);
        let _ = timeout(MIN_BACKOFF, reported).await;
    }
}
