//! The health check for webhooks that receive no events, or that nobody owns.

use hearth_base::clock::Timestamp;
use hearth_state::State;
use hearth_state::webhooks::Webhook;

use super::WebhookManager;
use super::WebhookStatus;

/// The longest delay of a delivery that is not reported, in seconds.
const MAX_DELAY: u64 = 600;

/// Names the webhooks that are disabled or far behind. Their URLs may hold secrets, so it uses ids.
pub(crate) fn problems(manager: &WebhookManager, state: &State) -> Option<String> {
    let now = Timestamp::now();
    let problems = state.webhooks.iter().filter_map(|(id, webhook)| {
        let problem = match manager.status(webhook, state) {
            WebhookStatus::Disabled => {
                "is disabled because its receiver answered 410 Gone, or its only user was deleted"
            }
            WebhookStatus::StaleEpoch => "is disabled since the cluster was restored or recovered",
            WebhookStatus::Suspended => {
                "is suspended because its owner has lost access; delete it, or run `hearth webhook take-over`"
            }
            WebhookStatus::Active if webhook.status.lag_seconds(now) > MAX_DELAY => {
                "has undelivered events older than 10 minutes"
            }
            WebhookStatus::Active if is_unowned(webhook) => {
                "delivers messages and has no recorded owner; check its URL, then delete it or run `hearth webhook take-over`"
            }
            WebhookStatus::Active => return None,
        };
        Some(format!("webhook {id} {problem}"))
    });
    let problems = problems.collect::<Vec<_>>().join("; ");
    (!problems.is_empty()).then(|| format!("{problems}; see `hearth webhook list`"))
}

/// Whether a webhook from an older release delivers messages whatever has become of its creator.
fn is_unowned(webhook: &Webhook) -> bool {
    webhook.owner.recorded().is_none() && webhook.settings.messages.is_some()
}
