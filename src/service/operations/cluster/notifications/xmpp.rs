//! Sends notifications as XMPP messages. A recipient that fails holds back only its own.

use std::collections::VecDeque;
use std::sync::Arc;

use futures_util::future::join_all;
use hearth_base::addresses::ClientAddress;
use hearth_base::clock::{DAY, Timestamp};

use super::{Delivery, Failure, Notification, unavailable};
use crate::Caller;
use crate::chat::messages::{Destination, MessageManager, OutgoingMessage};

/// For each recipient. A notification has at most a few tens of kilobytes.
const MAX_BACKLOG: usize = 200;

pub(super) struct Recipients {
    messages: Arc<MessageManager>,
    /// Each address, with the notifications that others have received and it has not.
    backlogs: Vec<(String, VecDeque<Arc<Notification>>)>,
}

impl Recipients {
    pub(super) fn new(messages: &Arc<MessageManager>, addresses: &[String]) -> Self {
        let backlogs = addresses.iter().map(|to| (to.clone(), VecDeque::new()));
        Self {
            messages: Arc::clone(messages),
            backlogs: backlogs.collect(),
        }
    }

    pub(super) async fn test(&self, notification: &Notification) -> Vec<Delivery> {
        let deliveries = self.backlogs.iter().map(|(to, _)| async {
            Delivery {
                recipient: to.clone(),
                error: post(&self.messages, to, notification).await.err(),
            }
        });
        join_all(deliveries.collect::<Vec<_>>()).await
    }

    /// Succeeds if any recipient has got it. [`Self::retry`] then serves the others.
    pub(super) async fn send(&mut self, notification: &Notification) -> Result<(), Failure> {
        let notification = Arc::new(notification.clone());
        for (_, backlog) in &mut self.backlogs {
            backlog.push_back(Arc::clone(&notification));
        }
        let result = self.retry().await;
        if self.backlogs.iter().any(|(_, backlog)| backlog.is_empty()) {
            return Ok(());
        }
        for (_, backlog) in &mut self.backlogs {
            backlog.pop_back();
        }
        result.map_err(unavailable)
    }

    /// The error names the recipients that still have a backlog.
    pub(super) async fn retry(&mut self) -> Result<(), String> {
        let mut errors = Vec::new();
        for (to, backlog) in &mut self.backlogs {
            while let Some(next) = backlog.front() {
                if let Err(error) = post(&self.messages, to, next).await {
                    if backlog.len() <= MAX_BACKLOG && Timestamp::now() < next.time.later(DAY) {
                        errors.push(format!("{to}: {error}"));
                        break;
                    }
                    let (recipient, text) = (to.as_str(), next.text());
                    tracing::warn!(recipient, error, text, "gave up on a notification");
                }
                backlog.pop_front();
            }
        }
        match errors.is_empty() {
            true => Ok(()),
            false => Err(errors.join("; ")),
        }
    }
}

async fn post(
    messages: &MessageManager,
    to: &str,
    notification: &Notification,
) -> Result<(), String> {
    let caller = Caller::new("the server", ClientAddress::LOCALHOST, "notification");
    // A message can quote an error of another server.
    let mut body = notification.text();
    body.retain(hearth_base::xml::is_allowed);
    let message = OutgoingMessage::new(Destination::Address(to), &body);
    let posted = messages.post(&caller, message).await;
    posted.map(drop).map_err(|error| error.to_string())
}
