//! Tells operators when an incident begins and ends, by webhook and by XMPP message.
//!
//! Each round of health checks derives what is due from the incident records. This file delivers that.
//!
//! ```text
//! body      the formats of the webhook's requests
//! webhook   sends them
//! xmpp      sends messages to each recipient
//! ```

mod body;
mod webhook;
mod xmpp;

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::clock::Timestamp;
use hearth_base::config::WebhookFormat;
use hearth_base::telemetry::health::{Check, Severity};
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_cluster::Overview;
use hearth_cluster::health_report::Verdict;
use hearth_cluster::incidents::{Alert, IncidentKey, Medium, Round, Tracker};
use tokio::sync::watch;

use super::silences::is_silenced;
use crate::Backend;
use crate::chat::messages::MessageManager;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// What an older round has found may no longer be true, for example after the process was paused.
const MAX_ROUND_AGE: Duration = Duration::from_secs(12);
/// How long a node whose delivery has failed leaves the sending to the others.
const HANDOVER_TIME: Duration = Duration::from_secs(30);
/// Keeps a message within the limits of chat systems.
const MAX_GROUP_SIZE: usize = 10;
const TEST_MESSAGE: &str = "This is a test notification.";

#[derive(Clone, Debug)]
struct Notification {
    /// They have one cause and one status. A test has none.
    alerts: Vec<Alert>,
    domain: String,
    sender: String,
    time: Timestamp,
}

impl Notification {
    fn new(backend: &Backend, alerts: Vec<Alert>) -> Self {
        let mut members = backend.cluster.members().into_iter();
        let own = members.find(|member| member.uuid == backend.node);
        Self {
            alerts,
            domain: backend.domain().to_string(),
            sender: own.map_or_else(|| backend.host.clone(), |member| member.name),
            time: Timestamp::now(),
        }
    }

    fn text(&self) -> String {
        let lines = match self.alerts.is_empty() {
            true => TEST_MESSAGE.to_owned(),
            false => Vec::from_iter(self.alerts.iter().map(Alert::text)).join("\n"),
        };
        let (domain, sender, time) = (&self.domain, &self.sender, self.time.to_stamp());
        let worst = self.alerts.first().filter(|alert| alert.end.is_none());
        let remedy = worst.and_then(|alert| alert.remedy.as_ref());
        let remedy = remedy.map_or_else(String::new, |remedy| format!("\n{remedy}"));
        format!("{lines}{remedy}\nHearth at {domain}, node {sender}, {time}")
    }
}

/// Why a notification was not delivered.
#[derive(Debug)]
enum Failure {
    /// The receiver may still accept others.
    Rejected(String),
    Unavailable(String),
}

impl Failure {
    fn text(self) -> String {
        let (Self::Rejected(text) | Self::Unavailable(text)) = self;
        text
    }
}

fn unavailable(error: impl ToString) -> Failure {
    Failure::Unavailable(error.to_string())
}

/// The result of a test notification for one recipient.
pub struct Delivery {
    pub recipient: String,
    pub error: Option<String>,
}

/// What one round of health checks has found to be due.
pub(super) struct Due {
    began: Instant,
    overview: Overview,
    /// Each with the time of the announcement that it follows.
    alerts: Vec<(Medium, Alert, Option<Timestamp>)>,
}

pub(super) struct Notifier {
    backend: Arc<Backend>,
    messages: Arc<MessageManager>,
    due: watch::Sender<Option<Arc<Due>>>,
}

impl Notifier {
    pub(super) fn new(backend: &Arc<Backend>, messages: &Arc<MessageManager>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            messages: Arc::clone(messages),
            due: watch::Sender::default(),
        })
    }

    /// Messages wait for a quorum, so the webhook has a worker of its own.
    pub(super) fn start(&self) {
        for medium in self.media() {
            let sender = Sender {
                backend: Arc::clone(&self.backend),
                medium,
                due: self.due.subscribe(),
                recipients: self.recipients(),
                failure: None,
                refreshed: None,
                repeated: Vec::new(),
            };
            let worker = Worker::per_node(medium.worker()).every(RETRY_DELAY);
            self.backend.workers().spawn(worker, sender);
        }
    }

    fn media(&self) -> impl Iterator<Item = Medium> {
        let config = &self.backend.config().notifications;
        Medium::ALL.into_iter().filter(|medium| match medium {
            Medium::Webhook => config.webhook_url.is_some(),
            Medium::Xmpp => !config.xmpp.is_empty(),
        })
    }

    fn recipients(&self) -> xmpp::Recipients {
        xmpp::Recipients::new(&self.messages, &self.backend.config().notifications.xmpp)
    }

    /// Whether operators want an alarm for such a finding. Ends are always sent.
    pub(super) fn is_wanted(&self, key: &IncidentKey, severity: Severity) -> bool {
        self.media().next().is_some()
            && severity >= self.backend.config().notifications.min_severity
            && Check::named(&key.check).is_none_or(Check::notifies)
            && !is_silenced(&self.backend, &key.check, key.node)
    }

    pub(super) fn find_due(&self, tracker: &Tracker, round: &Round<'_>) -> Due {
        let (records, mut alerts) = (self.backend.cluster.incident_store().records(), Vec::new());
        for medium in self.media() {
            for alert in records.pending(medium, tracker, round) {
                let follows = records.announced_at(medium, &alert.key);
                alerts.push((medium, alert, follows));
            }
        }
        Due {
            began: round.instant,
            overview: round.overview.clone(),
            alerts,
        }
    }

    pub(super) fn announce(&self, due: Due) {
        self.due.send_replace(Some(Arc::new(due)));
    }

    /// Sends one notification to each recipient, without retries.
    pub(super) async fn test(&self) -> Vec<Delivery> {
        let notification = Notification::new(&self.backend, Vec::new());
        let recipients = self.recipients();
        let (posts, messages) = tokio::join!(
            webhook::send_to_each(&self.backend, &notification),
            recipients.test(&notification)
        );

        // A URL may be a secret, so its position names it.
        let has_several = posts.len() > 1;
        let webhooks = posts
            .into_iter()
            .zip(1..)
            .map(|(result, position)| Delivery {
                recipient: match has_several {
                    true => format!("webhook {position}"),
                    false => "webhook".to_owned(),
                },
                error: result.err().map(Failure::text),
            });
        webhooks.chain(messages).collect()
    }
}

/// The worker of one medium. While it reports an error, the nodes prefer another one as the announcer.
struct Sender {
    backend: Arc<Backend>,
    medium: Medium,
    due: watch::Receiver<Option<Arc<Due>>>,
    recipients: xmpp::Recipients,
    /// The last attempt, if it has failed.
    failure: Option<(Instant, String)>,
    refreshed: Option<Instant>,
    /// The alerts that this node has repeated and not ended.
    repeated: Vec<Alert>,
}

impl Task for Sender {
    async fn run(&mut self) -> RunResult {
        let due = self.due.borrow().clone();
        if let Some(due) = due {
            self.attempt(&due).await;
        }
        let backlog = self.recipients.retry().await;
        match (&self.failure, self.medium) {
            (Some((_, error)), Medium::Webhook) => Err(format!("webhook: {error}").into()),
            (Some((_, error)), Medium::Xmpp) => Err(error.clone().into()),
            (None, _) => Ok(backlog.map(|()| Next::After(POLL_INTERVAL))?),
        }
    }
}

impl Sender {
    async fn attempt(&mut self, due: &Due) {
        // After a failure, another node may have taken over since the round.
        let current = match self.failure {
            Some(_) => Some(self.backend.cluster.overview(false).await),
            None => None,
        };
        if due.began.elapsed() > MAX_ROUND_AGE {
            return;
        }
        let overview = current.as_ref().unwrap_or(&due.overview);
        let (alerts, repeated) = (self.undelivered(due), self.to_repeat(overview));
        self.end_stale_repetitions(&repeated).await;
        let has_work = !alerts.is_empty() || !repeated.is_empty();
        if !overview.is_announcer(self.medium) {
            self.failure
                .take_if(|(at, _)| !has_work || at.elapsed() >= HANDOVER_TIME);
            return;
        }
        let result = match alerts.is_empty() {
            true => self.refresh(repeated).await,
            false => self.deliver(alerts).await,
        };
        self.failure = result.err().map(|error| (Instant::now(), error.text()));
    }

    fn undelivered(&self, due: &Due) -> Vec<Alert> {
        let records = self.backend.cluster.incident_store().records();
        let own = due.alerts.iter().filter(|(medium, alert, follows)| {
            *medium == self.medium && records.announced_at(*medium, &alert.key) == *follows
        });
        own.map(|(_, alert, _)| alert.clone()).collect()
    }

    fn has_format(&self, format: WebhookFormat) -> bool {
        self.medium == Medium::Webhook
            && self.backend.config().notifications.webhook_format == format
    }

    /// Alertmanager resolves the alerts that are not repeated.
    fn to_repeat(&self, overview: &Overview) -> Vec<Alert> {
        if !self.has_format(WebhookFormat::Alertmanager) {
            return Vec::new();
        }

        let verdict = Verdict::of(overview, overview.shows_quorum(), Timestamp::now());
        let records = self.backend.cluster.incident_store().records();
        let firing = records.firing(self.medium, &overview.members).into_iter();
        firing.map(|alert| alert.with_remedy(&verdict)).collect()
    }

    /// A node that is cut off revives alerts that the others have ended, so it ends them again once it knows.
    async fn end_stale_repetitions(&mut self, firing: &[Alert]) {
        let is_firing = |alert: &Alert| firing.iter().any(|one| one.key == alert.key);
        let stale = self.repeated.iter().filter(|alert| !is_firing(alert));
        let end = Some(Timestamp::now());
        let ends = Vec::from_iter(stale.cloned().map(|alert| Alert { end, ..alert }));
        if !ends.is_empty() {
            let notification = Notification::new(&self.backend, ends);
            if webhook::send(&self.backend, &notification).await.is_ok() {
                self.repeated.retain(is_firing);
            }
        }
    }

    async fn refresh(&mut self, firing: Vec<Alert>) -> Result<(), Failure> {
        let is_due = |at: Instant| at.elapsed() >= webhook::REFRESH_INTERVAL;
        if !firing.is_empty() && self.refreshed.is_none_or(is_due) {
            self.repeated.clone_from(&firing);
            webhook::send(&self.backend, &Notification::new(&self.backend, firing)).await?;
            self.refreshed = Some(Instant::now());
        }
        Ok(())
    }

    /// A rejected notification holds back no other.
    async fn deliver(&mut self, alerts: Vec<Alert>) -> Result<(), Failure> {
        // That body describes a single incident, and receivers pair its requests by their fields.
        let size = match self.has_format(WebhookFormat::Hearth) {
            true => 1,
            false => MAX_GROUP_SIZE,
        };
        let mut result = Ok(());
        for group in group_by_cause(alerts, size) {
            let notification = Notification::new(&self.backend, group);
            let sent = match self.medium {
                Medium::Webhook => webhook::send(&self.backend, &notification).await,
                Medium::Xmpp => self.recipients.send(&notification).await,
            };
            match sent {
                Ok(()) => self.mark_delivered(&notification).await,
                Err(Failure::Rejected(_)) => result = sent,
                Err(Failure::Unavailable(_)) => return sent,
            }
        }
        result
    }

    async fn mark_delivered(&mut self, notification: &Notification) {
        let store = self.backend.cluster.incident_store();
        for alert in &notification.alerts {
            self.repeated.retain(|one| one.key != alert.key);
            let mut records = store.records();
            records.mark_delivered(self.medium, alert, notification.time);
        }
        // The health checks try again, and report a failure.
        drop(store.save().await);
    }
}

/// Ends come first, and within a group the most severe alert.
fn group_by_cause(mut alerts: Vec<Alert>, size: usize) -> Vec<Vec<Alert>> {
    let group = |alert: &Alert| (alert.end.is_none(), alert.key.group().to_owned());
    alerts.sort_by_cached_key(|alert| (group(alert), Reverse(alert.severity)));
    let groups = alerts.chunk_by(|one, other| group(one) == group(other));
    let limited = groups.flat_map(|group| group.chunks(size));
    limited.map(<[Alert]>::to_vec).collect()
}
