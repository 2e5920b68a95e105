//! Posts notifications to `notifications.webhook_url`.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use hearth_base::clock::Timestamp;
use hearth_base::config::Notifications;
use tokio::task::spawn_blocking;
use ureq::http::{StatusCode, header};

use super::{Failure, Notification, body, unavailable};
use crate::Backend;
use crate::common::https;

const DELIVERY_TIMEOUT: Duration = Duration::from_secs(10);
/// How often open alerts are repeated to Alertmanager, which forgets them when it restarts.
pub(super) const REFRESH_INTERVAL: Duration = Duration::from_secs(15);

/// Makes one attempt. The instances of Alertmanager do not pass alerts on, so each gets it, but any one of them notifies.
pub(super) async fn send(
    backend: &Arc<Backend>,
    notification: &Notification,
) -> Result<(), Failure> {
    let results = send_to_each(backend, notification).await;
    let unset = || Err(unavailable("notifications.webhook_url is not set"));
    results.into_iter().reduce(Result::or).unwrap_or_else(unset)
}

/// The result for each URL.
pub(super) async fn send_to_each(
    backend: &Arc<Backend>,
    notification: &Notification,
) -> Vec<Result<(), Failure>> {
    let config = &backend.config().notifications;
    let body = body::render(config.webhook_format, notification, Timestamp::now()).to_string();

    let urls = config.webhook_url.iter().flat_map(|urls| urls.as_slice());
    let posts = urls.map(|url| {
        let (config, url, body) = (config.clone(), url.clone(), body.clone());
        let posted = spawn_blocking(move || post(&config, &url, &body));
        async { posted.await.map_err(unavailable)? }
    });
    join_all(Vec::from_iter(posts)).await
}

/// Blocks. The URLs of the receiver and of the proxy are credentials, so no error repeats them.
fn post(config: &Notifications, url: &str, body: &str) -> Result<(), Failure> {
    let (proxy, ca) = (
        config.webhook_proxy.as_deref(),
        config.webhook_ca.as_deref(),
    );
    let agent = https::agent_for(url, proxy, ca, DELIVERY_TIMEOUT).map_err(unavailable)?;
    let mut request = agent
        .post(url)
        .header(header::CONTENT_TYPE, "application/json");
    if let Some(authorization) = &config.webhook_authorization {
        request = request.header(header::AUTHORIZATION, authorization);
    }
    let response = request.send(body).map_err(|error| {
        let text = error.to_string().replace(url, "the URL");
        Failure::Unavailable(match proxy {
            Some(proxy) => format!("through the proxy: {}", text.replace(proxy, "its URL")),
            None => text,
        })
    })?;
    let status = response.status();
    let text = format!("the receiver answered {status}");
    match status {
        _ if status.is_success() => Ok(()),
        StatusCode::BAD_REQUEST | StatusCode::UNPROCESSABLE_ENTITY => Err(Failure::Rejected(
            format!("{text}; check that notifications.webhook_format suits it"),
        )),
        StatusCode::TOO_MANY_REQUESTS => Err(Failure::Unavailable(text)),
        _ if status.is_client_error() => Err(Failure::Rejected(text)),
        _ => Err(Failure::Unavailable(text)),
    }
}
