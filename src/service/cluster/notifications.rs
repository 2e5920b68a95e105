//! Tells operators when an incident begins and ends, by webhook and by XMPP message.

use std::collections::VecDeque;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::telemetry::health::Severity;
use hearth_base::worker::{Next, RunResult, Worker};
use hearth_cluster::Overview;
use hearth_cluster::health_report::Verdict;
use hearth_cluster::incidents::{Incidents, Transition};
use serde::Serialize;
use tokio::task::spawn_blocking;
use ureq::http::header;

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

enum Recipient {
    Webhook(String),
    Xmpp(String),
}

/// A recipient, and the notifications that it has not got yet.
struct Channel {
    recipient: Recipient,
    queue: Mutex<VecDeque<Arc<Notification>>>,
}

impl Channel {
    /// A webhook's URL may be a secret.
    fn name(&self) -> &str {
        match &self.recipient {
            Recipient::Webhook(_) => "webhook",
            Recipient::Xmpp(to) => to,
        }
    }

    fn is_webhook(&self) -> bool {
        matches!(self.recipient, Recipient::Webhook(_))
    }

    fn queue(&self) -> MutexGuard<'_, VecDeque<Arc<Notification>>> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn push(&self, notification: &Arc<Notification>) {
        let mut queue = self.queue();
        match queue.len() < MAX_QUEUED {
            true => queue.push_back(Arc::clone(notification)),
            false => tracing::warn!(
                recipient = self.name(),
                text = notification.text,
                "dropped a notification, because too many are undelivered"
            ),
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
        for (name, is_webhook) in [
            ("notification-webhook", true),
            ("notification-messages", false),
        ] {
            if self
                .channels
                .iter()
                .any(|channel| channel.is_webhook() == is_webhook)
            {
                self.backend.cluster.announcements().enable();
                let (notifier, worker) =
                    (Arc::clone(self), Worker::per_node(name).every(RETRY_DELAY));
                self.backend.workers().spawn(worker, move || {
                    Arc::clone(&notifier).deliver_queued(is_webhook)
                });
            }
        }
    }

    /// Queues a notification for each difference between the incidents and what operators were last told.
    pub(super) fn announce(&self, incidents: &Incidents, overview: &Overview, verdict: &Verdict) {
        if !overview.is_announcer() {
            return;
        }
        let (announcements, now) = (self.backend.cluster.announcements(), Instant::now());
        let (told, least) = (
            announcements.all(),
            self.backend.config().notifications.min_severity,
        );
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
            announcements.record(key.clone(), severity, message.clone());
            let transition = Transition {
                key: key.clone(),
                severity,
                message: message.clone(),
            };
            let node = overview
                .members
                .iter()
                .find(|member| Some(member.id) == key.node);
            let notification = Arc::new(Notification {
                check: Some(key.check.clone()),
                severity: severity.or_else(|| told.get(key)?.severity),
                node: node.map(|member| member.name.clone()),
                message: message.clone(),
                ..self.notification(
                    severity.map_or("resolved", |_| "firing"),
                    &transition.text(),
                )
            });
            self.channels
                .iter()
                .for_each(|channel| channel.push(&notification));
        }
    }

    /// Sends one notification to each recipient, without retries.
    pub(super) async fn test(&self) -> Vec<Delivery> {
        let notification = self.notification("test", "This is a test notification.");
        let deliveries = self.channels.iter().map(|channel| async {
            let error = self.deliver(channel, &notification).await.err();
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
    async fn deliver_queued(self: Arc<Self>, is_webhook: bool) -> RunResult {
        let mut errors = Vec::new();
        for channel in self
            .channels
            .iter()
            .filter(|channel| channel.is_webhook() == is_webhook)
        {
            while let Some(next) = { channel.queue().front().cloned() } {
                match self.deliver(channel, &next).await {
                    Ok(()) => {}
                    Err(error) if next.event_date.later(DAY) < Timestamp::now() => {
                        tracing::warn!(
                            recipient = channel.name(),
                            error,
                            text = next.text,
                            "gave up on a notification"
                        );
                    }
                    Err(error) => {
                        errors.push(format!("{}: {error}", channel.name()));
                        break;
                    }
                }
                channel.queue().pop_front();
            }
        }
        match errors.is_empty() {
            true => Ok(Next::After(QUEUE_INTERVAL)),
            false => Err(errors.join("; ").into()),
        }
    }

    async fn deliver(&self, channel: &Channel, notification: &Notification) -> Result<(), String> {
        match &channel.recipient {
            Recipient::Webhook(url) => {
                let body =
                    serde_json::to_string(notification).map_err(|error| error.to_string())?;
                let (backend, url) = (Arc::clone(&self.backend), url.clone());
                spawn_blocking(move || post(&backend, &url, &body))
                    .await
                    .map_err(|error| error.to_string())?
            }
            Recipient::Xmpp(to) => {
                let caller = Caller::new("the server", Ipv4Addr::LOCALHOST.into(), "notification");
                // A message can quote an error of another server.
                let body: String = notification
                    .text
                    .chars()
                    .filter(|c| hearth_base::xml::is_allowed(*c))
                    .collect();
                let message = OutgoingMessage {
                    to: Destination::Address(to),
                    from: None,
                    nick: None,
                    body: &body,
                };
                self.messages
                    .post(&caller, message)
                    .await
                    .map(drop)
                    .map_err(|error| error.to_string())
            }
        }
    }
}

/// Blocks.
fn post(backend: &Backend, url: &str, body: &str) -> Result<(), String> {
    let config = &backend.config().notifications;
    let agent = https::agent_for(url, config.webhook_ca.as_deref(), DELIVERY_TIMEOUT)?;
    let mut request = agent
        .post(url)
        .header(header::CONTENT_TYPE, "application/json");
    if let Some(authorization) = &config.webhook_authorization {
        request = request.header(header::AUTHORIZATION, authorization);
    }
    let response = request
        .send(body)
        .map_err(|error| error.to_string().replace(url, "the URL"))?;
    match response.status().is_success() {
        true => Ok(()),
        false => Err(format!("the receiver answered {}", response.status())),
    }
}
