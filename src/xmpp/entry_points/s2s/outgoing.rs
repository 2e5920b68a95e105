//! The task of a link: connects while there is work, retries with backoff, and records what the peer has
//! confirmed.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use hearth_base::panics::{Protocol, contain};
use hearth_base::telemetry::LogRateLimit;
use hearth_service::domains::check_link;
use hearth_service::properties;
use hearth_state::federation::{Authentication, Failure, LinkState, Queued, Step};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::dial::{Dial, DialError};
use super::federation::Federation;
use super::returns::is_retained;
use super::stream::{Closed, Stream};
use super::window::{Origin, Unit, Window};
use crate::foundations::routing::links::Link;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

const MIN_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(60);
/// A new queued or routed stanza ends the link's backoff, but not sooner than this.
const WANTED_BACKOFF: Duration = Duration::from_secs(5);
/// So does a connection from the peer or a change of the rules, but not sooner than this.
const PEER_BACK_DELAY: Duration = Duration::from_millis(200);
/// Confirmations within this time share a log entry. A new owner sends those stanzas again.
const CONFIRM_DELAY: Duration = Duration::from_millis(200);

pub(super) struct LinkTask<'t> {
    pub federation: &'t Arc<Federation>,
    pub link: &'t Link,
    pub window: Window,
    /// The id up to which the replicated queue is confirmed or given up. [`run`] writes its changes to the log.
    done: &'t watch::Sender<u64>,
    /// Set while attempts fail.
    backoff: Option<Backoff>,
}

#[derive(Clone, Copy)]
struct Backoff {
    /// The delay before the next attempt.
    delay: Duration,
    /// When the first attempt failed, or when the stanzas in memory were last abandoned.
    since: Instant,
}

/// Serves a link until it has no work. Confirmations are written to the log alongside, so that sending does not wait for that.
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

/// Removes the stanzas up to the id `last` from the replicated queue, if it still has any of them.
async fn record_done(federation: &Federation, link: &Link, last: u64) {
    let is_queued = {
        let state = federation.service.local();
        let queue = state.federation.queues.get(&link.id);
        queue
            .and_then(|queue| queue.iter().next())
            .is_some_and(|first| first.id <= last)
    };

    if is_queued {
        let confirmed = federation.service.federation.confirm(link.id.clone(), last);
        let _ = confirmed.await; // it fails only if the node is stopping
    }
}

impl<'t> LinkTask<'t> {
    async fn run(mut self) {
        let federation = self.federation;
        let link = self.link;

        loop {
            record_done(federation, link, self.window.done()).await;

            let is_needed = || self.has_work() && !federation.node.is_stopping();
            if federation.router.links.retire(&link.id, is_needed) {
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

    /// Has the confirmed stanzas removed from the replicated queue soon, if there are new ones.
    pub(super) fn publish_done(&self) {
        self.done.send_if_modified(|done| {
            let before = std::mem::replace(done, self.window.done());
            before != *done
        });
    }

    fn has_work(&self) -> bool {
        let state = self.federation.service.local();
        let queue = state.federation.queues.get(&self.link.id);

        // On a denied link, a stanza is work because it must be returned. A retained one only waits.
        let is_allowed = self.federation.is_allowed(&state, &self.link.id);
        let is_due = |one: &Queued| is_allowed || !is_retained(&state, &self.link.id, one);

        queue.is_some_and(|queue| queue.after(self.window.cursor).any(|one| is_due(one)))
            || !self.window.is_empty()
            || !self.link.backlog().is_empty()
            || self.link.needs_recovery.load(Ordering::Relaxed)
    }

    /// Fails if the rules deny the link. If they allow it for push notifications only, drops all but its routed stanzas, and
    /// returns the queued ones to their senders.
    pub(super) async fn apply_rules(&mut self) -> Result<(), DialError> {
        let service = &self.federation.service;
        let id = &self.link.id;
        let check = |is_iq| check_link(&service.local(), service.domain(), id, is_iq);

        let Err(why) = check(false) else {
            return Ok(());
        };
        let allows_iqs = check(true).is_ok();
        if !allows_iqs {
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
        let federation = self.federation;
        let link = self.link;

        let (mut stream, authentication) = tokio::select! {
            connected = self.connect() => connected?,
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

        // Connecting alone does not reset the backoff, because the peer may end every stream before it confirms anything.
        if stream.has_confirmed || matches!(closed, Closed::Idle) {
            self.backoff = None;
        }
        self.rewind(closed).await
    }

    async fn connect(&mut self) -> Result<(Stream<'t>, Authentication), DialError> {
        let federation = self.federation;
        let service = &federation.service;
        let link = self.link;

        // Catch up with the log first: a node that was cut off may have been replaced as the owner.
        let read = service
            .lease()
            .while_valid(std::pin::pin!(service.read()))
            .await;
        read.map_err(|error| DialError::new(Step::Configuration, error.to_string()))?;
        federation.node.wait_until_dispatched().await;

        self.apply_rules().await?;
        let Some(connector) = &federation.connector else {
            return Err(DialError::permanent(
                Step::Configuration,
                "federation.listen is not set",
            ));
        };

        let (peer, authentication) = Dial::new(service, connector, &link.id)
            .authenticated()
            .await?;
        let stream = Stream::open(federation, &link.id, peer).await?;
        Ok((stream, authentication))
    }

    /// Drops what has been returned to its sender while the link was down.
    fn forget_returned(&mut self) {
        let state = self.federation.service.local();
        let queue = state.federation.queues.get(&self.link.id);
        let is_queued = |id| queue.is_some_and(|queue| queue.contains(id));
        self.window
            .take_ready(|unit| matches!(unit.origin, Origin::Queued(id) if !is_queued(id)));
    }

    /// Prepares the window for the next connection. Its routed stanzas are not sent again, but returned to their senders. Fails
    /// unless the last connection has ended as [`Closed::Idle`].
    async fn rewind(&mut self, closed: Closed) -> Result<(), DialError> {
        let rejected = self.window.rewind(matches!(closed, Closed::Rejected(_)));
        if let Some(unit) = rejected {
            let text =
                "the recipient's server has closed the connection twice on receiving this stanza";
            let error = StanzaError::new(StanzaCondition::PolicyViolation).with_text(text);
            self.give_up(unit, &error).await;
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

    /// After a permanent failure, returns the link's stanzas. After a temporary one, waits until the next attempt is due.
    async fn handle_failure(&mut self, error: DialError) {
        let Backoff { delay, since } = self.increase_backoff(&error);
        let DialError {
            failure,
            is_permanent,
        } = error;
        let step = failure.step;

        // Users are not told the addresses that DNS has returned.
        let text = match step {
            Step::Policy => failure.message.to_string(),
            _ => format!("no server was found for {}", self.link.id.remote),
        };

        // A status is replicated, and users can make up any number of domains that do not exist.
        if self.is_known() || !is_permanent {
            self.report_failure(failure).await;
        }

        if is_permanent {
            return self.return_all(step, text).await;
        }

        // This is for the stanzas in memory. Queued ones have their own timeout, which the leader enforces.
        let queue_seconds =
            properties::FEDERATION_QUEUE_SECONDS.get(&self.federation.service.local());
        if since.elapsed().as_secs() >= queue_seconds.into() {
            self.abandon(&StanzaCondition::RemoteServerTimeout.into());
            self.backoff = Some(Backoff {
                delay,
                since: Instant::now(),
            });
        }

        self.wait_for_retry(delay).await;
    }

    /// Doubles the delay, or begins a backoff. Only the first failure of a series is logged.
    fn increase_backoff(&mut self, error: &DialError) -> Backoff {
        let backoff = match self.backoff {
            Some(Backoff { delay, since }) => Backoff {
                delay: (delay * 2).min(MAX_BACKOFF),
                since,
            },
            None => {
                self.log_failure(error);
                Backoff {
                    delay: MIN_BACKOFF,
                    since: Instant::now(),
                }
            }
        };
        self.backoff = Some(backoff);
        backoff
    }

    fn log_failure(&self, error: &DialError) {
        static LIMIT: LogRateLimit = LogRateLimit::new();
        if error.failure.step == Step::Policy {
            return;
        }

        if !error.is_permanent || LIMIT.due().is_some() {
            let id = &self.link.id;
            let step = error.failure.step.name();
            let reason = &error.failure.message;
            tracing::warn!(domain = %id.remote, from = %id.local, step, %reason, "a link to another server has failed");
        }
    }

    /// Whether the link already has a status, or its domain a rule of its own.
    fn is_known(&self) -> bool {
        let state = self.federation.service.local();
        state.federation.status(&self.link.id).is_some()
            || state.federation.rule(&self.link.id.remote).is_some()
    }

    /// A link that the rules deny is reported as idle, not as failed.
    async fn report_failure(&self, failure: Failure) {
        let state = match failure.step {
            Step::Policy => LinkState::Idle,
            _ => LinkState::Failed(failure),
        };
        self.report(state).await;
    }

    /// Returns the link's stanzas to their senders, after it has failed for good at `step`.
    async fn return_all(&mut self, step: Step, text: String) {
        let error = StanzaError::new(StanzaCondition::RemoteServerNotFound).with_text(text);
        self.abandon(&error);
        self.backoff = None;

        let state = self.federation.service.local();
        let id = &self.link.id;
        let stays = |one: &Queued| step == Step::Policy && is_retained(&state, id, one);

        // `abandon` has moved the cursor back to what is done. The queue may still have that, but it must not be returned.
        self.federation
            .return_queued(id, |one| one.id > self.window.cursor && !stays(one), &error)
            .await;
    }

    /// Waits for `delay`, or less if there is a reason to try sooner.
    async fn wait_for_retry(&self, delay: Duration) {
        let link = self.link;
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
            () = self.federation.node.stopped() => {}
        }
    }

    /// Gives up the stanzas that are only in memory, removes the peer's occupants, and shows its users as offline. The
    /// queued stanzas stay, and are loaded again.
    fn abandon(&mut self, error: &StanzaError) {
        self.window.reset();
        let routed = self.link.backlog().clear();
        for stanza in routed {
            self.federation.router.return_routed(&stanza, error);
        }

        self.link.needs_recovery.store(false, Ordering::Relaxed);
        self.federation.evict_all(&self.link.id);
        self.federation.end_presence_from(&self.link.id);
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
