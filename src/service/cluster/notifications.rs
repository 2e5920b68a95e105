//! Tells operators when an incident begins and ends, by webhook and by XMPP message.

use std::collections::{BTreeMap, VecDeque};
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::telemetry::health::Severity;
use hearth_base::worker::{Next, RunResult, Worker};
use hearth_cluster::health_report::Verdict;
use hearth_cluster::incidents::{IncidentKey, Incidents, Transition};
use hearth_cluster::{Announcement, Medium, Overview};
use serde::Serialize;
use tokio::task::spawn_blocking;
use ureq::http::{StatusCode, header};

use crate::messages::{Destination, MessageManager, OutgoingMessage};
use crate::{Backend, Caller, https};

const DELIVERY_TIMEOUT: Duration = Duration::from_secs(10);
const QUEUE_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// For each recipient. A notification has at most a few kilobytes.
const MAX_QUEUED: usize = 200;

/// The body of the webhook request. Chat systems with incoming webhooks show `text`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Notification {
    text: String,
    /// `firing`, `resolved` or `test`.
    status: &'static str,
    check: Option<String>,
    severity: Option<Severity>,
    node: Option<String>,
    message: String,
    domain: String,
    sender: String,
    event_date: Timestamp,
}

/// A notification that waits for its delivery, and what the other nodes learn of it afterwards.
struct Queued {
    notification: Notification,
    key: IncidentKey,
    announcement: Announcement,
}

/// Why a notification was not delivered.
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

enum Recipient {
    Webhook(String),
    Xmpp(String),
}

/// A recipient, and the notifications that it has not got yet.
struct Channel {
    recipient: Recipient,
    queue: Mutex<VecDeque<Arc<Queued>>>,
}

impl Channel {
    /// A webhook's URL may be a secret.
    fn name(&self) -> &str {
        match &self.recipient {
            Recipient::Webhook(_) => "webhook",
            Recipient::Xmpp(to) => to,
        }
    }

    fn medium(&self) -> Medium {
        match self.recipient {
            Recipient::Webhook(_) => Medium::Webhook,
            Recipient::Xmpp(_) => Medium::Xmpp,
        }
    }

    fn queue(&self) -> MutexGuard<'_, VecDeque<Arc<Queued>>> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn push(&self, queued: &Arc<Queued>) {
        let mut queue = self.queue();
        queue.push_back(Arc::clone(queued));
        if queue.len() > MAX_QUEUED
            && let Some(oldest) = queue.pop_front()
        {
            tracing::warn!(
                recipient = self.name(),
                text = oldest.notification.text,
                "dropped a notification, because too many are undelivered"
            );
        }
    }
}

/// The result of a test notification for one recipient.
pub struct Delivery {
    pub recipient: String,
    pub error: Option<String>,
}

pub(super) struct Notifier {
    backend: Arc<Backend>,
    messages: Arc<MessageManager>,
    channels: Vec<Channel>,
}

impl Notifier {
    pub(super) fn new(backend: &Arc<Backend>, messages: &Arc<MessageManager>) -> Arc<Self> {
        let config = &backend.config().notifications;
        let webhook = config.webhook_url.clone().map(Recipient::Webhook);
        let recipients = webhook
            .into_iter()
            .chain(config.xmpp.iter().cloned().map(Recipient::Xmpp));
        Arc::new(Self {
            backend: Arc::clone(backend),
            messages: Arc::clone(messages),
            channels: recipients
                .map(|recipient| Channel {
                    recipient,
                    queue: Mutex::default(),
                })
                .collect(),
        })
    }

    /// Messages wait for a quorum, so the webhook has a worker of its own.
    pub(super) fn start(self: &Arc<Self>) {
        for medium in Medium::ALL {
            if self.channels(medium).next().is_some() {
                let (notifier, worker) = (
                    Arc::clone(self),
                    Worker::per_node(medium.worker()).every(RETRY_DELAY),
                );
                self.backend
                    .workers()
                    .spawn(worker, move || Arc::clone(&notifier).deliver_queued(medium));
            }
        }
    }

    fn channels(&self, medium: Medium) -> impl Iterator<Item = &Channel> {
        self.channels
            .iter()
            .filter(move |channel| channel.medium() == medium)
    }

    /// The last notification about each incident that any node has delivered, or that this one has queued.
    fn told(&self, medium: Medium) -> BTreeMap<IncidentKey, Announcement> {
        let mut told = self.backend.cluster.announcements().all(medium);
        for queued in self
            .channels(medium)
            .flat_map(|channel| channel.queue().clone())
        {
            if told
                .get(&queued.key)
                .is_none_or(|last| last.time < queued.announcement.time)
            {
                told.insert(queued.key.clone(), queued.announcement.clone());
            }
        }
        told
    }

    /// Queues a notification for each difference between the incidents and what operators were last told.
    pub(super) fn announce(
        &self,
        medium: Medium,
        incidents: &Incidents,
        overview: &Overview,
        verdict: &Verdict,
    ) {
        if !overview.is_announcer(medium) {
            return;
        }
        let (told, now) = (self.told(medium), Instant::now());
        let least = self.backend.config().notifications.min_severity;
        let begun = incidents.lasting(now).filter(|(key, incident)| {
            incident.severity >= least
                && told.get(*key).and_then(|last| last.severity) < Some(incident.severity)
        });
        let begun = begun.map(|(key, incident)| (key, Some(incident.severity), &incident.message));
        let ended = told.iter().filter(|(key, last)| {
            last.severity.is_some() && incidents.is_over(key, overview, verdict, now)
        });
        for (key, severity, message) in ended
            .map(|(key, last)| (key, None, &last.message))
            .chain(begun)
        {
            let earliest = told
                .get(key)
                .map_or(0, |last| last.time.0.saturating_add(1));
            let announcement = Announcement {
                severity,
                message: message.clone(),
                time: Timestamp::now().max(Timestamp(earliest)),
            };
            let transition = Transition {
                key: key.clone(),
                severity,
                message: message.clone(),
            };
            let node = overview
                .members
                .iter()
                .find(|member| Some(member.id) == key.node);
            let notification = Notification {
                check: Some(key.check.clone()),
                severity: severity.or_else(|| told.get(key)?.severity),
                node: node.map(|member| member.name.clone()),
                message: message.clone(),
                ..self.notification(
                    severity.map_or("resolved", |_| "firing"),
                    &transition.text(),
                )
            };
            let queued = Arc::new(Queued {
                notification,
                key: key.clone(),
                announcement,
            });
            self.channels(medium)
                .for_each(|channel| channel.push(&queued));
        }
    }

    /// Sends one notification to each recipient, without retries.
    pub(super) async fn test(&self) -> Vec<Delivery> {
        let notification = self.notification("test", "This is a test notification.");
        let deliveries = self.channels.iter().map(|channel| async {
            let error = self
                .deliver(channel, &notification)
                .await
                .err()
                .map(Failure::text);
            Delivery {
                recipient: channel.name().to_owned(),
                error,
            }
        });
        futures_util::future::join_all(deliveries.collect::<Vec<_>>()).await
    }

    fn notification(&self, status: &'static str, message: &str) -> Notification {
        let (cluster, domain, now) = (
            &self.backend.cluster,
            self.backend.domain().to_string(),
            Timestamp::now(),
        );
        let own = cluster
            .members()
            .into_iter()
            .find(|member| member.uuid == self.backend.node);
        let sender = own.map_or_else(|| self.backend.host.clone(), |member| member.name);
        Notification {
            text: format!(
                "{message}\nHearth at {domain}, node {sender}, {}",
                now.to_stamp()
            ),
            status,
            check: None,
            severity: None,
            node: None,
            message: message.to_owned(),
            domain,
            sender,
            event_date: now,
        }
    }

    /// A recipient that fails holds back only its own notifications, for up to a day.
    async fn deliver_queued(self: Arc<Self>, medium: Medium) -> RunResult {
        let mut errors = Vec::new();
        for channel in self.channels(medium) {
            if let Some(error) = self.deliver_to(channel).await {
                errors.push(format!("{}: {error}", channel.name()));
            }
        }
        match errors.is_empty() {
            true => Ok(Next::After(QUEUE_INTERVAL)),
            false => Err(errors.join("; ").into()),
        }
    }

    /// Returns the last error. A rejected notification holds back only those about the same incident.
    async fn deliver_to(&self, channel: &Channel) -> Option<String> {
        let (announcements, medium) = (self.backend.cluster.announcements(), channel.medium());
        let (waiting, mut rejected, mut error) = (channel.queue().clone(), Vec::new(), None);
        for next in &waiting {
            if rejected.contains(&&next.key) {
                continue;
            }
            // Another node may have taken over meanwhile. XMPP has several recipients, of which this may be the only one that waits.
            let is_outdated = |last: &Announcement| {
                last.severity == next.announcement.severity || last.time > next.announcement.time
            };
            if medium == Medium::Xmpp
                || !announcements
                    .all(medium)
                    .get(&next.key)
                    .is_some_and(is_outdated)
            {
                match self.deliver(channel, &next.notification).await {
                    Ok(()) => {
                        announcements.record(medium, next.key.clone(), next.announcement.clone())
                    }
                    Err(failure) if next.announcement.time.later(DAY) < Timestamp::now() => {
                        tracing::warn!(
                            recipient = channel.name(),
                            error = failure.text(),
                            text = next.notification.text,
                            "gave up on a notification"
                        );
                    }
                    Err(Failure::Rejected(text)) => {
                        rejected.push(&next.key);
                        error = Some(text);
                        continue;
                    }
                    Err(Failure::Unavailable(text)) => return Some(text),
                }
            }
            channel.queue().retain(|queued| !Arc::ptr_eq(queued, next));
        }
        error
    }

    async fn deliver(&self, channel: &Channel, notification: &Notification) -> Result<(), Failure> {
        match &channel.recipient {
            Recipient::Webhook(url) => {
                let body = serde_json::to_string(notification).map_err(unavailable)?;
                let (backend, url) = (Arc::clone(&self.backend), url.clone());
                spawn_blocking(move || post(&backend, &url, &body))
                    .await
                    .map_err(unavailable)?
            }
            Recipient::Xmpp(to) => {
                let caller = Caller::new("the server", Ipv4Addr::LOCALHOST.into(), "notification");
                // A message can quote an error of another server.
                let body: String = notification
                    .text
                    .chars()
                    .filter(|c| hearth_base::xml::is_allowed(*c))
                    .collect();
                let message = OutgoingMessage::new(Destination::Address(to), &body);
                self.messages
                    .post(&caller, message)
                    .await
                    .map(drop)
                    .map_err(unavailable)
            }
        }
    }
}

/// Blocks.
fn post(backend: &Backend, url: &str, body: &str) -> Result<(), Failure> {
    let config = &backend.config().notifications;
    let agent = https::agent_for(url, config.webhook_ca.as_deref(), DELIVERY_TIMEOUT)
        .map_err(unavailable)?;
    let mut request = agent
        .post(url)
        .header(header::CONTENT_TYPE, "application/json");
    if let Some(authorization) = &config.webhook_authorization {
        request = request.header(header::AUTHORIZATION, authorization);
    }
    let response = request
        .send(body)
        .map_err(|error| unavailable(error.to_string().replace(url, "the URL")))?;
    let (status, text) = (
        response.status(),
        format!("the receiver answered {}", response.status()),
    );
    match status {
        _ if status.is_success() => Ok(()),
        _ if status.is_client_error() && status != StatusCode::TOO_MANY_REQUESTS => {
            Err(Failure::Rejected(text))
        }
        _ => Err(Failure::Unavailable(text)),
    }
}
