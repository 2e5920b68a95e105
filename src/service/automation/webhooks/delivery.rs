//! Webhook delivery. The leader sends events to each receiver in order, one batch at a time,
//! and retries until the batch is accepted.
//!
//! Each webhook has a task. It commits the end of a batch before the first attempt, so every retry has the
//! same events and `webhook-id`, also at a new leader. Other progress is committed once a second.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use hearth_base::clock::Timestamp;
use hearth_base::ids::random_bytes;
use hearth_base::position::Position;
use hearth_base::telemetry::health::Check;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_state::webhooks::{Command as Change, DeliveryStatus, Failure, Progress, Webhook};
use hearth_state::{Command, State};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::sleep;
use ureq::Agent;

use super::WebhookManager;
use super::WebhookStatus;
use super::body::{WebhookDelivery, WebhookEvent};
use super::health::problems;
use super::post::{ReceiverResponse, agent, post};
use crate::automation::feed::{
    Batch, ChangesLostEvent, FollowError, PositionExpired, Subscription, Topic,
};
use crate::common::backend::Request;
use crate::{Caller, ServiceError};

/// How often delivery progress is committed to the Raft log.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum size of one delivery: events and bytes.
const BATCH_LIMITS: (usize, usize) = (50, 16 * 1024);
/// The initial and the maximum retry backoff, in seconds.
const BACKOFF_SECONDS: (u64, u64) = (5, 3600);
/// The longest `Retry-After` that is honoured, in seconds.
const RETRY_AFTER_MAX: u64 = 86_400;
/// How long a webhook may go without matching events before its position is advanced anyway.
const IDLE_CHECKPOINT_INTERVAL: Duration = Duration::from_secs(3600);

/// The delivery task of one webhook.
struct Sender {
    webhook: Arc<Webhook>,
    status: watch::Receiver<DeliveryStatus>,
    task: JoinHandle<()>,
}

impl Drop for Sender {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Sender {
    /// Whether the webhook is unchanged since the task started. Rotating its secret does not count
    /// as a change.
    fn is_for(&self, current: &Webhook) -> bool {
        self.webhook.tag == current.tag
    }
}

/// Starts the worker that delivers events while this node is the leader.
pub(crate) fn start_delivery(manager: &Arc<WebhookManager>) {
    let task = Dispatcher {
        manager: Arc::clone(manager),
        senders: BTreeMap::new(),
    };
    let worker = Worker::leader_only("webhook-delivery")
        .checks(&[Check::Webhooks])
        .every(PROGRESS_INTERVAL);
    manager.backend.workers().spawn(worker, task);
}

/// Keeps one sender running for each active webhook, and writes their progress to the log.
struct Dispatcher {
    manager: Arc<WebhookManager>,
    senders: BTreeMap<u64, Sender>,
}

impl Dispatcher {
    fn reconcile(&mut self, state: &State) {
        let manager = &self.manager;
        let is_active = |webhook: &Webhook| manager.status(webhook, state) == WebhookStatus::Active;
        self.senders.retain(|id, sender| {
            let current = state.webhooks.get(*id).filter(|current| is_active(current));
            current.is_some_and(|current| sender.is_for(current))
        });
        for (id, webhook) in state.webhooks.iter().filter(|(_, one)| is_active(one)) {
            let sender = || spawn_sender(manager, id, Arc::clone(webhook));
            self.senders.entry(id).or_insert_with(sender);
        }
    }

    /// The progress that has not been committed yet.
    fn progress(&self, state: &State) -> Vec<Progress> {
        let progress = self.senders.iter().filter_map(|(id, sender)| {
            let (status, tag) = (sender.status.borrow().clone(), sender.webhook.tag);
            let is_committed = state.webhooks.get(*id)?.status == status;
            let id = *id;
            (!is_committed).then_some(Progress { id, tag, status })
        });
        progress.collect()
    }
}

impl Task for Dispatcher {
    async fn run(&mut self) -> RunResult {
        if self.manager.feed.stopped().now_or_never().is_some() {
            return Ok(Next::Done);
        }
        if !self.manager.backend.lease().is_valid() {
            self.senders.clear();
            return Ok(Next::Skipped);
        }
        let state = self.manager.backend.local();
        self.reconcile(&state);
        let problems = problems(&self.manager, &state);
        self.manager
            .backend
            .findings()
            .set_warning(Check::Webhooks, problems);
        let progress = self.progress(&state);
        if !progress.is_empty() {
            let advance = Command::Webhooks(Change::RecordProgress(progress));
            self.manager
                .backend
                .execute(Request::untracked(advance))
                .await?;
        }
        Ok(Next::Idle)
    }

    async fn woken(&mut self) {
        self.manager.feed.stopped().await;
    }

    fn step_down(&mut self) {
        self.senders.clear();
    }
}

fn spawn_sender(manager: &Arc<WebhookManager>, id: u64, webhook: Arc<Webhook>) -> Sender {
    let (status_tx, status) = watch::channel(webhook.status.clone());
    let delivery = Delivery {
        manager: Arc::clone(manager),
        id,
        webhook: Arc::clone(&webhook),
        status_tx,
    };
    Sender {
        webhook,
        status,
        task: tokio::spawn(delivery.run()),
    }
}

struct Delivery {
    manager: Arc<WebhookManager>,
    id: u64,
    webhook: Arc<Webhook>,
    status_tx: watch::Sender<DeliveryStatus>,
}

impl Delivery {
    async fn run(self) {
        while self.load_progress().await.is_err() {
            sleep(PROGRESS_INTERVAL).await;
        }
        loop {
            let failure = self.status_tx.borrow().failure.clone();
            if let Some(failure) = failure {
                let wait = failure.retry_at.0.saturating_sub(Timestamp::now().0);
                sleep(Duration::from_millis(wait.try_into().unwrap_or(0))).await;
            }
            match self.deliver_next().await {
                Ok(()) if self.status_tx.borrow().is_disabled => return,
                Ok(()) => {}
                Err(error) => {
                    tracing::debug!(%error, "webhook delivery is waiting for the cluster");
                    sleep(PROGRESS_INTERVAL).await;
                }
            }
        }
    }

    /// A new leader may not have applied its predecessor's last progress when this task starts.
    async fn load_progress(&self) -> Result<(), ServiceError> {
        let state = self.manager.backend.read().await?;
        let current = state.webhooks.get(self.id);
        if let Some(current) = current.filter(|current| current.tag == self.webhook.tag) {
            self.status_tx.send_replace(current.status.clone());
        }
        Ok(())
    }

    /// Fixes the end of the batch in flight, and commits it unless the log has it already.
    async fn commit_batch(&self, end: Position) -> Result<(), ServiceError> {
        self.status_tx
            .send_modify(|status_tx| status_tx.batch_end = Some(end));
        let state = self.manager.backend.local();
        let stored = state
            .webhooks
            .get(self.id)
            .and_then(|webhook| webhook.status.batch_end);
        if stored == Some(end) {
            return Ok(());
        }
        drop(state);
        let progress = Progress {
            id: self.id,
            tag: self.webhook.tag,
            status: self.status_tx.borrow().clone(),
        };
        let advance = Command::Webhooks(Change::RecordProgress(vec![progress]));
        self.manager
            .backend
            .execute(Request::untracked(advance))
            .await
    }

    /// Waits for events and makes one delivery attempt.
    async fn deliver_next(&self) -> Result<(), FollowError> {
        let DeliveryStatus {
            position,
            batch_end,
            ..
        } = *self.status_tx.borrow();
        let topic = Topic::from(&self.webhook.settings);
        let mut reader = match self.manager.feed.subscribe(&topic, Some(position)).await {
            Err(FollowError::PositionExpired(lost)) => {
                // A retry of this event keeps its id. A pending batch is not one: it ends at an event
                // number or, in the message feed, past the position from which to continue.
                let gap_ends = lost.oldest.order()..=lost.now.order();
                let is_retry = |end: &Position| {
                    end.epoch == lost.now.epoch
                        && end.event.is_none()
                        && gap_ends.contains(&end.order())
                };
                let now = batch_end.filter(is_retry).unwrap_or(lost.now);
                let lost = PositionExpired { now, ..lost };
                self.commit_batch(now).await?;
                tracing::warn!(webhook = self.id, %position, "webhook events expired before delivery; sending changes.lost");
                let event = WebhookEvent::Lost(ChangesLostEvent::new(&lost, &position.to_string()));
                let next = DeliveryStatus::at(lost.now);
                let happened = Timestamp::now();
                self.send(&lost.now.to_string(), vec![event], next, happened)
                    .await;
                return Ok(());
            }
            reader => reader?,
        };
        let Some(mut batch) = self.collect(&mut reader).await? else {
            return Ok(());
        };
        let read = reader.position();
        let end = batch_end
            .filter(|end| end.order() < read.order())
            .unwrap_or(read);
        batch.truncate(end);
        if batch.events.is_empty() {
            // The event types or the owner's permissions have changed since the first attempt.
            self.status_tx.send_replace(DeliveryStatus::at(end));
            return Ok(());
        }
        self.commit_batch(end).await?;
        let id = batch.last_id().to_owned();
        let happened = batch.first_event_at.unwrap_or_else(Timestamp::now);
        let mut next = DeliveryStatus::at(end);
        next.waiting_since = batch.is_full().then_some(happened);
        let events = batch.events.into_iter().map(WebhookEvent::from);
        self.send(&id, events.collect(), next, happened).await;
        Ok(())
    }

    /// Waits for a batch of events. `None` if the webhook has lost access, or if it was idle for
    /// [`IDLE_CHECKPOINT_INTERVAL`] and only its position advanced.
    async fn collect(&self, reader: &mut Subscription) -> Result<Option<Batch>, FollowError> {
        let started = std::time::Instant::now();
        let mut batch = Batch::new(BATCH_LIMITS.0, BATCH_LIMITS.1);
        loop {
            let Some(caller) = self.owner() else {
                // The dispatcher ends this task at its next run, unless access is restored before.
                // Without this pause the task might never yield, and could not be aborted.
                sleep(PROGRESS_INTERVAL).await;
                return Ok(None);
            };
            let examined = reader.fill(&mut batch, &caller).await?;
            self.halt_if_outdated().await;
            // The batch may come from a newer state than the one that was checked above.
            if self
                .owner()
                .is_none_or(|now| now.permissions() != caller.permissions())
            {
                return Ok(None);
            }
            if batch.is_full() || (examined == 0 && !batch.events.is_empty()) {
                return Ok(Some(batch));
            }
            if examined == 0 {
                if started.elapsed() > IDLE_CHECKPOINT_INTERVAL {
                    let position = reader.position();
                    self.status_tx.send_modify(|status_tx| {
                        (status_tx.position, status_tx.batch_end) = (position, None)
                    });
                    return Ok(None);
                }
                tokio::select! {
                    () = reader.changed() => {}
                    () = sleep(IDLE_CHECKPOINT_INTERVAL) => {}
                }
            }
        }
    }

    /// The owner with their current permissions, if they may read what the webhook delivers.
    fn owner(&self) -> Option<Caller> {
        let state = self.manager.backend.local();
        self.manager
            .webhook_caller(state.webhooks.get(self.id)?, &state)
    }

    /// Never returns once the webhook has changed; the dispatcher replaces this task at its next run. The
    /// old filter may name an account that now belongs to somebody else.
    async fn halt_if_outdated(&self) {
        let current = self
            .manager
            .backend
            .local()
            .webhooks
            .get(self.id)
            .map(|one| one.tag);
        if current != Some(self.webhook.tag) {
            std::future::pending().await
        }
    }

    /// Makes one delivery attempt. If the receiver accepts it, `next` becomes the delivery status.
    async fn send(
        &self,
        id: &str,
        events: Vec<WebhookEvent>,
        next: DeliveryStatus,
        happened: Timestamp,
    ) {
        let delivery = WebhookDelivery {
            events,
            next: next.position.to_string(),
        };
        let body = crate::common::exact_json::to_string(&delivery);
        // Use the current secret, so that a rotation that preceded the event applies to it.
        let now = self.manager.backend.local().webhooks.get(self.id).cloned();
        let webhook = now.unwrap_or_else(|| Arc::clone(&self.webhook));
        let id = id.to_owned();
        let config = self.manager.backend.config().webhooks.clone();
        let send = move || {
            let agent: Agent = agent(&config)?;
            post(&agent, &webhook, &id, &body)
        };
        let result = tokio::task::spawn_blocking(send).await;
        let result = result.unwrap_or_else(|error| Err(error.to_string()));
        let (reason, retry_after) = match result {
            Ok(ReceiverResponse {
                status: 200..=299, ..
            }) => {
                self.status_tx.send_replace(next);
                return;
            }
            Ok(ReceiverResponse { status: 410, .. }) => {
                tracing::warn!(
                    webhook = self.id,
                    "webhook disabled: the receiver answered 410 Gone"
                );
                self.status_tx
                    .send_modify(|status_tx| status_tx.is_disabled = true);
                return;
            }
            Ok(response) => (
                format!("the receiver answered {}", response.status),
                response.retry_after,
            ),
            Err(error) => (error, None),
        };
        self.status_tx.send_modify(|status_tx| {
            let times = status_tx
                .failure
                .as_ref()
                .map_or(0, |failure| failure.attempts)
                + 1;
            let random = random_bytes::<1>().map_or(0, |[byte]| byte);
            let backoff = backoff(times, retry_after, random);
            let next = Timestamp::now().later(backoff);
            status_tx.failure = Some(Failure {
                reason,
                attempts: times,
                retry_at: next,
            });
            status_tx.waiting_since = status_tx.waiting_since.or(Some(happened));
        });
    }
}

/// Exponential backoff after `failures` failed attempts. Jitter avoids a thundering herd when a
/// receiver recovers.
fn backoff(failures: u32, retry_after: Option<u64>, random: u8) -> Duration {
    let (initial, max) = BACKOFF_SECONDS;
    let doubled = 2_u64
        .saturating_pow(failures.saturating_sub(1))
        .saturating_mul(initial);
    let backoff = Duration::from_secs(doubled.min(max));
    let backoff = backoff + backoff * u32::from(random) / 1024;
    let requested = Duration::from_secs(retry_after.unwrap_or(0).min(RETRY_AFTER_MAX));
    backoff.max(requested)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_doubles_up_to_an_hour() {
        let seconds = |times| backoff(times, None, 0).as_secs();
        assert_eq!(
            [1, 2, 3, 10, 11, 99].map(seconds),
            [5, 10, 20, 2560, 3600, 3600]
        );
        assert_eq!(backoff(1, Some(60), 0).as_secs(), 60);
        assert_eq!(backoff(1, Some(u64::MAX), 0).as_secs(), RETRY_AFTER_MAX);
        let longest = backoff(1, None, u8::MAX);
        assert!(longest > Duration::from_secs(6) && longest < Duration::from_secs(7));
    }
}
