//! The JSON body that a webhook's receiver gets.
//!
//! The names and doc comments of these types appear in the OpenAPI document.

use schemars::JsonSchema;
use serde::Serialize;

use crate::automation::feed::{ChangeEvent, ChangesLostEvent, FeedEvent, MessageEvent};

/// The body of a webhook delivery.
#[derive(Serialize, JsonSchema)]
pub struct WebhookDelivery {
    /// The events, oldest first.
    pub events: Vec<WebhookEvent>,
    /// The position after the last event.
    pub next: String,
}

/// An event in a webhook delivery.
#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
pub enum WebhookEvent {
    Change(Box<ChangeEvent>),
    Lost(ChangesLostEvent),
    Message(Box<MessageEvent>),
}

impl From<FeedEvent> for WebhookEvent {
    fn from(event: FeedEvent) -> Self {
        match event {
            FeedEvent::Change(event) => Self::Change(event),
            FeedEvent::Message(event) => Self::Message(event),
        }
    }
}
