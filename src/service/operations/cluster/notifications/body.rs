//! The JSON of a notification in each value of `notifications.webhook_format`.

use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::config::WebhookFormat;
use hearth_base::telemetry::health::Severity;
use hearth_cluster::incidents::Alert;
use serde_json::{Value, json};

use super::{Notification, TEST_MESSAGE};

/// How long Alertmanager keeps an alert that is not sent again. It outlasts a restart of all nodes.
const ALERT_LIFETIME: Duration = Duration::from_secs(3600);
/// Longer than Alertmanager's default `group_wait`, so that a test reaches its receivers.
const TEST_LIFETIME: Duration = Duration::from_secs(120);
/// Alertmanager ignores an end that is in the future by its own clock.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(10);

/// `now` is the time of this attempt to deliver it.
pub(super) fn render(format: WebhookFormat, notification: &Notification, now: Timestamp) -> Value {
    match format {
        WebhookFormat::Hearth => all_fields(notification),
        WebhookFormat::Text => json!({"text": notification.text()}),
        WebhookFormat::Alertmanager if notification.alerts.is_empty() => json!([{
            "labels": {"alertname": "HearthTest", "domain": notification.domain, "severity": "warning"},
            "annotations": {"summary": TEST_MESSAGE, "sender": notification.sender},
            "startsAt": now.to_stamp(),
            "endsAt": now.later(TEST_LIFETIME).to_stamp(),
        }]),
        WebhookFormat::Alertmanager => {
            let alerts = notification.alerts.iter();
            let alerts = alerts.flat_map(|alert| alertmanager_alerts(notification, alert, now));
            alerts.collect()
        }
    }
}

/// A notification in this format has one alert, or none if it is a test.
fn all_fields(notification: &Notification) -> Value {
    let alert = notification.alerts.first();
    json!({
        "id": alert.map(|alert| alert.key.id()),
        "text": notification.text(),
        "status": alert.map_or("test", Alert::status),
        "check": alert.map(|alert| &alert.key.check),
        "severity": alert.map(|alert| alert.severity),
        "node": alert.and_then(|alert| alert.node.as_ref()),
        "message": alert.map_or(TEST_MESSAGE, |alert| &alert.message),
        "domain": notification.domain,
        "sender": notification.sender,
        "eventDate": notification.time,
    })
}

/// Labels identify an alert, so they hold nothing that changes during an incident. A critical incident
/// therefore has a second alert, as with two thresholds in Prometheus.
fn alertmanager_alerts(notification: &Notification, alert: &Alert, now: Timestamp) -> Vec<Value> {
    let end = match alert.end {
        Some(end) => end.min(now.earlier(MAX_CLOCK_SKEW)),
        None => now.later(ALERT_LIFETIME),
    };
    let render = |severity: Severity| {
        json!({
            "labels": {
                "alertname": "HearthIncident",
                "domain": notification.domain,
                "id": alert.key.id(),
                "check": alert.key.check,
                // Alertmanager drops an empty label.
                "node": alert.node.as_deref().unwrap_or_default(),
                "severity": severity,
            },
            "annotations": {
                "summary": alert.message,
                "description": alert.remedy.as_deref().unwrap_or_default(),
                "severity": alert.severity,
                "sender": notification.sender,
            },
            "startsAt": alert.start.min(end).to_stamp(),
            "endsAt": end.to_stamp(),
        })
    };
    let thresholds = [Severity::Critical, Severity::Warning].into_iter();
    let reached = thresholds.filter(|threshold| alert.severity >= *threshold);
    reached.map(render).collect()
}
