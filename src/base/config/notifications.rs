//! The recipients of notifications about health findings.

use std::path::PathBuf;

use http::{HeaderValue, Uri};
use serde::{Deserialize, Serialize};

use crate::jid::Jid;
use crate::telemetry::health::Severity;

/// The body of the webhook's requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WebhookFormat {
    /// All fields of the notification.
    Hearth,
    /// Only the field `text`.
    Text,
    /// Alerts for version 2 of Alertmanager's API.
    Alertmanager,
}

/// One receiver, or all instances of an Alertmanager cluster.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(untagged, expecting = "a URL, or a list of URLs")]
pub enum WebhookUrls {
    One(String),
    Several(Vec<String>),
}

impl WebhookUrls {
    pub fn as_slice(&self) -> &[String] {
        match self {
            Self::One(url) => std::slice::from_ref(url),
            Self::Several(urls) => urls,
        }
    }
}

/// It has no derived `Debug`, because the URLs and the header are credentials.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Notifications {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub webhook_url: Option<WebhookUrls>,
    pub webhook_format: WebhookFormat,
    /// The URL of an HTTP proxy, which may have a username and a password.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub webhook_proxy: Option<String>,
    /// The value of the `Authorization` header.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub webhook_authorization: Option<String>,
    /// A file with the CA certificates to trust, in PEM. Absent: the system's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub webhook_ca: Option<PathBuf>,
    /// Usernames, and the bare JIDs of local users and rooms.
    pub xmpp: Vec<String>,
    pub min_severity: Severity,
    /// How long a finding must last before it is announced, and be gone before its end is.
    pub delay_s: u64,
}

impl Default for Notifications {
    fn default() -> Self {
        Self {
            webhook_url: None,
            webhook_format: WebhookFormat::Hearth,
            webhook_proxy: None,
            webhook_authorization: None,
            webhook_ca: None,
            xmpp: Vec::new(),
            min_severity: Severity::Warning,
            delay_s: 30,
        }
    }
}

impl std::fmt::Debug for Notifications {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Notifications")
            .field("xmpp", &self.xmpp)
            .finish_non_exhaustive()
    }
}

impl Notifications {
    /// The first invalid key, and what is wrong with it. No message repeats a possible secret.
    pub(super) fn check(&self) -> Result<(), (&'static str, String)> {
        let is_http = |url: Uri| {
            // `Uri` takes an invalid port for none.
            let has_port = url
                .authority()
                .zip(url.host())
                .is_some_and(|(all, host)| !all.as_str().ends_with(host));
            matches!(url.scheme_str(), Some("http" | "https"))
                && url.host().is_some_and(|host| !host.is_empty())
                && has_port == url.port().is_some()
        };

        if let Some(urls) = self.webhook_url.as_ref().map(WebhookUrls::as_slice) {
            let invalid = |problem: &str| Err(("notifications.webhook_url", problem.to_owned()));
            if urls.is_empty() || !urls.iter().all(|url| url.parse().is_ok_and(is_http)) {
                return invalid("must be an http:// or https:// URL");
            }
            // A receiver that misses a notification gets it again only in this format.
            if urls.len() > 1 && self.webhook_format != WebhookFormat::Alertmanager {
                return invalid(
                    "can list several URLs only with webhook_format = \"alertmanager\"",
                );
            }
        }

        // An unescaped `/`, `?` or `#` in the password would make the username the host.
        let is_proxy = |text: &String| {
            let is_origin = |url: Uri| url.path() == "/" && is_http(url);
            !text.contains(['?', '#']) && text.parse().is_ok_and(is_origin)
        };
        if !self.webhook_proxy.iter().all(is_proxy) {
            return Err((
                "notifications.webhook_proxy",
                "must be an http:// or https:// URL without a path; percent-encode special characters in its password".to_owned(),
            ));
        }
        if self
            .webhook_authorization
            .as_ref()
            .is_some_and(|value| HeaderValue::from_str(value).is_err())
        {
            return Err((
                "notifications.webhook_authorization",
                "is not a valid header value".to_owned(),
            ));
        }
        let is_valid = |to: &&String| match to.contains('@') {
            true => Jid::parse(to).is_ok_and(|jid| jid.resource.is_none()),
            false => crate::jid::Localpart::parse(to).is_ok(),
        };
        match self.xmpp.iter().find(|to| !is_valid(to)) {
            Some(to) => Err((
                "notifications.xmpp",
                format!("{to:?} is neither a username nor a bare JID"),
            )),
            None => Ok(()),
        }
    }
}
