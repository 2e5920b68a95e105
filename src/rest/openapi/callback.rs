//! Webhook deliveries, described as a callback of `POST /webhooks`.

use hearth_service::webhooks::WebhookDelivery;
use serde_json::{Value, json};

use super::schemas::Schemas;
use super::{content, headers};
use crate::bodies::JsonType;

/// The headers of Standard Webhooks.
const HEADERS: [(&str, &str); 3] = [
    (
        "webhook-id",
        "Identifies the delivery. A retry has the same id",
    ),
    (
        "webhook-timestamp",
        "When this attempt was sent, in seconds since 1970",
    ),
    (
        "webhook-signature",
        "The signatures, separated by spaces. There are two during a rotation",
    ),
];

pub(crate) fn delivery(schemas: &Schemas) -> Value {
    let body = content::json_only(schemas.response(JsonType::of::<WebhookDelivery>()));
    let parameters = HEADERS.map(|(name, about)| headers::parameter(name, about, true));
    let post = json!({
        "summary": "Deliver a batch of events",
        "parameters": parameters,
        "requestBody": { "required": true, "content": body },
        "responses": {
            "2XX": { "description": "The events were accepted" },
            "410": { "description": "Switches the webhook off" },
            "default": { "description": "The delivery is retried" },
        },
    });
    json!({ "delivery": { "{$request.body#/url}": { "post": post } } })
}
