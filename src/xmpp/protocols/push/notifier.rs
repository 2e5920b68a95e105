//! Publishes the push notifications that are due. The leader does it, and a mark stays in the state until
//! the push service has answered, so none is lost with a node.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::jid::{BareJid, Jid, Localpart};
use hearth_base::telemetry::health::Check;
use hearth_base::telemetry::metrics::xmpp as metrics;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_service::domains::Unroutable;
use hearth_service::properties::{PUSH_INCLUDES_BODY, PUSH_INCLUDES_SENDER};
use hearth_state::messages::push::{Due, PushResult, Target};
use hearth_xml::{Element, forms, ns};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::foundations::delivery::archive;
use crate::foundations::server::Server;
use crate::foundations::stanza_error::condition_of;

/// How long the first message of a burst waits for the rest.
const GATHER_TIME: Duration = Duration::from_millis(250);
/// The pause between two notifications to one device. After failures it doubles up to the maximum.
const MIN_PAUSE: Duration = Duration::from_secs(5);
const MAX_PAUSE: Duration = Duration::from_secs(300);
/// The limits on open requests, so that one slow service does not hold up the others.
const MAX_OPEN: usize = 5_000;
const MAX_OPEN_PER_SERVICE: usize = 500;
/// A service that has failed for this long raises the health check.
const WARNING_AGE: Duration = Duration::from_secs(60);
/// Push services take any text as a sign that the user should be alerted.
const PLACEHOLDER: &str = "New message";
const MAX_BODY_CHARS: usize = 255;
/// The errors that are about the registration. Services report their own faults as permanent errors too, as
/// fpush does with `bad-request`.
const REJECTIONS: [&str; 7] = [
    "item-not-found",
    "forbidden",
    "policy-violation",
    "not-authorized",
    "not-allowed",
    "registration-required",
    "gone",
];

pub(crate) fn start(server: &Arc<Server>) {
    let notifier = Notifier {
        server: Arc::clone(server),
        open: JoinSet::new(),
        devices: HashMap::new(),
        services: HashMap::new(),
        results: Vec::new(),
        link_owner: None,
        leading_since: None,
    };
    let worker = Worker::leader_only("push")
        .checks(&[Check::Push])
        .every(Duration::from_secs(1));
    server.service.workers().spawn(worker, notifier);
}

/// How an attempt has ended: the result for the log, or why it has to be repeated.
struct Attempt {
    device: (Localpart, u64),
    service: Jid,
    outcome: Result<PushResult, String>,
}

struct Device {
    /// `None` while a request is open.
    next: Option<Instant>,
    pause: Duration,
}

#[derive(Default)]
struct PushService {
    open: usize,
    /// Since when it has failed, when it did last, and why.
    failure: Option<(Instant, Instant, String)>,
}

struct Notifier {
    server: Arc<Server>,
    open: JoinSet<Attempt>,
    /// The devices that were notified recently, by user and registration.
    devices: HashMap<(Localpart, u64), Device>,
    services: HashMap<Jid, PushService>,
    /// Not in the log yet.
    results: Vec<PushResult>,
    /// The incarnation of the gateway that the open requests were given to.
    link_owner: Option<u64>,
    leading_since: Option<Instant>,
}

impl Task for Notifier {
    async fn run(&mut self) -> RunResult {
        if self
            .server
            .service
            .local()
            .messages
            .push
            .due()
            .next()
            .is_some()
        {
            sleep(GATHER_TIME).await;
        }
        while let Some(attempt) = self.open.try_join_next() {
            self.finish(attempt?);
        }
        self.server.service.push.record(&self.results).await?;
        self.results.clear();
        self.leading_since.get_or_insert_with(Instant::now);
        self.follow_link_owner();
        self.send_due();
        self.report();
        Ok(if self.open.is_empty() {
            Next::Idle
        } else {
            Next::After(GATHER_TIME)
        })
    }

    async fn woken(&mut self) {
        self.server.push_due.notified().await;
    }

    /// A new leader knows that a service still fails only after [`WARNING_AGE`].
    fn has_checked(&self, _: Next) -> bool {
        self.services.is_empty()
            || self
                .leading_since
                .is_some_and(|since| since.elapsed() > WARNING_AGE + MAX_PAUSE)
    }

    fn step_down(&mut self) {
        self.leading_since = None;
        self.open = JoinSet::new();
        self.devices.clear();
        self.services.clear();
        self.results.clear();
    }
}

impl Notifier {
    fn finish(
        &mut self,
        Attempt {
            device,
            service,
            outcome,
        }: Attempt,
    ) {
        let (now, service) = (Instant::now(), self.services.entry(service).or_default());
        service.open = service.open.saturating_sub(1);
        let before = self
            .devices
            .get(&device)
            .map_or(Duration::ZERO, |one| one.pause);
        let pause = match outcome {
            Ok(result) => {
                let counter = if result.is_rejected {
                    &metrics::PUSH_REJECTED
                } else {
                    &metrics::PUSH_ACCEPTED
                };
                counter.add(1);
                service.failure = None;
                self.results.push(result);
                Duration::ZERO
            }
            Err(reason) => {
                metrics::PUSH_FAILED.add(1);
                let since = service.failure.take().map_or(now, |(since, ..)| since);
                service.failure = Some((since, now, reason));
                (before * 2).clamp(MIN_PAUSE, MAX_PAUSE)
            }
        };
        let next = Some(now + pause.max(MIN_PAUSE));
        self.devices.insert(device, Device { next, pause });
    }

    /// Requests are lost with the owner of the links, so they are repeated without waiting for a timeout.
    fn follow_link_owner(&mut self) {
        let state = self.server.service.local();
        let owner = state.link_owner().map(|owner| owner.incarnation);
        if std::mem::replace(&mut self.link_owner, owner) != owner {
            self.open = JoinSet::new();
            self.services.values_mut().for_each(|one| one.open = 0);
            self.devices
                .retain(|_, one| one.next.is_some() && one.pause.is_zero());
        }
    }

    fn send_due(&mut self) {
        let (state, now) = (self.server.service.local(), Instant::now());
        for (user, registration, due) in state.messages.push.due() {
            let (key, target) = ((user.clone(), registration.id), &registration.target);
            let device = self.devices.get(&key);
            if device.is_some_and(|one| one.next.is_none_or(|next| next > now)) {
                continue;
            }
            let pause = device.map_or(Duration::ZERO, |one| one.pause);
            let service = self.services.entry(target.service.clone()).or_default();
            if service.open < MAX_OPEN_PER_SERVICE && self.open.len() < MAX_OPEN {
                service.open += 1;
                self.devices
                    .insert(key.clone(), Device { next: None, pause });
                let attempt = notify(Arc::clone(&self.server), key, Arc::clone(target), due);
                self.open.spawn_on(attempt, &self.server.node.runtime);
            }
        }
        self.devices
            .retain(|_, one| one.next.is_none_or(|next| next + MIN_PAUSE > now));
    }

    fn report(&mut self) {
        let is_recent = |(_, last, _): &(Instant, Instant, String)| last.elapsed() < 2 * MAX_PAUSE;
        self.services
            .retain(|_, one| one.open > 0 || one.failure.as_ref().is_some_and(is_recent));
        let failures = self
            .services
            .iter()
            .filter_map(|(jid, one)| Some((jid, one.failure.as_ref()?)));
        let lasting = failures.filter(|(_, (since, last, _))| *last - *since >= WARNING_AGE);
        let warning = lasting
            .min_by_key(|(_, (since, ..))| *since)
            .map(|(jid, (.., reason))| {
                format!(
                    "the push service {} takes no notifications: {reason}",
                    jid.bare
                )
            });
        self.server
            .service
            .findings()
            .set_warning(Check::Push, warning);
    }
}

async fn notify(
    server: Arc<Server>,
    (user, id): (Localpart, u64),
    target: Arc<Target>,
    due: Due,
) -> Attempt {
    let is_rejected = match super::check_push_service(&server.router, &target.service) {
        // Its registrations end like those that a service rejects.
        Err(Unroutable::Denied(_)) => Ok(true),
        _ => publish(&server, &target, due).await,
    };
    let result = |is_rejected| PushResult {
        user: user.clone(),
        id,
        index: due.index,
        is_rejected,
    };
    Attempt {
        outcome: is_rejected.map(result),
        device: (user, id),
        service: target.service.clone(),
    }
}

/// Returns whether the service has refused the notification. The error is the reason to try again.
async fn publish(server: &Server, target: &Target, due: Due) -> Result<bool, String> {
    let from = BareJid::new(None, server.service.domain()).into();
    let payload = publication(target, summary(server, due).await);
    let response = server
        .router
        .request(&from, &target.service, "set", payload)
        .await;
    let response = &response.map_err(|error| error.condition.name())?;
    let kind = response
        .child("error", ns::CLIENT)
        .map(|error| error.attr("type"));
    match (
        kind,
        condition_of(response).unwrap_or("undefined-condition"),
    ) {
        _ if response.attr("type") != Some("error") => Ok(false),
        (kind, condition) if kind != Some(Some("wait")) && REJECTIONS.contains(&condition) => {
            Ok(true)
        }
        (_, condition) => Err(condition.chars().take(MAX_BODY_CHARS).collect()),
    }
}

/// It reveals the sender and the text only if the properties say so.
async fn summary(server: &Server, due: Due) -> Element {
    let [has_sender, has_body] =
        [&PUSH_INCLUDES_SENDER, &PUSH_INCLUDES_BODY].map(|one| one.get(&server.service.local()));
    let mut message = None;
    if let Some(number) = due.message.filter(|_| has_sender || has_body) {
        let mut archived = archive::read_next(&server.service, &mut vec![number])
            .await
            .unwrap_or_default();
        message = archived.pop().map(|(_, archived)| archived.message);
    }
    let sender = message
        .as_ref()
        .filter(|_| has_sender)
        .map(|one| one.from.to_string());
    let stanza = message
        .filter(|_| has_body)
        .map(|one| crate::foundations::delivery::stanzas::message_text(&one, &[]));
    let stanza = stanza.and_then(|text| Element::stored(&text.to_document()).ok());
    let body = stanza.and_then(|one| {
        Some(
            one.child("body", ns::CLIENT)?
                .text()
                .chars()
                .take(MAX_BODY_CHARS)
                .collect(),
        )
    });
    forms::submission(
        "urn:xmpp:push:summary",
        [
            ("message-count", vec!["1".to_owned()]),
            ("last-message-sender", Vec::from_iter(sender)),
            (
                "last-message-body",
                vec![body.unwrap_or_else(|| PLACEHOLDER.to_owned())],
            ),
        ],
    )
}

fn publication(target: &Target, summary: Element) -> Element {
    let notification = Element::new("notification", ns::PUSH).with_child(summary);
    let publish = Element::new("publish", ns::PUBSUB)
        .with_attr("node", &*target.node)
        .with_child(Element::new("item", ns::PUBSUB).with_child(notification));
    let options = target.options.as_deref();
    let options = options
        .map(|form| Element::new("publish-options", ns::PUBSUB).with_serialized(form.to_owned()));
    Element::new("pubsub", ns::PUBSUB)
        .with_child(publish)
        .with_children(options)
}
