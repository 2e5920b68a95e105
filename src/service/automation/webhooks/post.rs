//! Sends one webhook delivery, signed according to the Standard Webhooks specification.
//!
//! SSRF protection: the receiver's host is resolved and checked on every attempt, and the
//! connection uses exactly the checked address. Neither DNS rebinding nor a redirect can reach this
//! node's internal network.

use std::net::IpAddr;
use std::time::{Duration, SystemTime};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hearth_base::addresses::{AddressList, is_public};
use hearth_base::clock::Timestamp;
use hearth_base::config::Webhooks;
use hearth_state::webhooks::Webhook;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use ureq::Agent;
use ureq::config::Config;
use ureq::http::{Uri, header};
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::NextTimeout;

use crate::common::https;

/// Timeout of one delivery attempt.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(15);

/// The receiver's response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReceiverResponse {
    pub status: u16,
    /// The value of `Retry-After`, in seconds.
    pub retry_after: Option<u64>,
}

/// A DNS resolver that rejects addresses that are neither public nor allowlisted.
#[derive(Debug)]
struct FilteringResolver {
    allowed: AddressList,
    resolver: DefaultResolver,
}

impl FilteringResolver {
    fn allows(&self, address: IpAddr) -> bool {
        is_public(address) || self.allowed.contains(address)
    }
}

impl Resolver for FilteringResolver {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        let found = self.resolver.resolve(uri, config, timeout)?;
        match found.iter().find(|found| !self.allows(found.ip())) {
            Some(found) => {
                let message = format!(
                    "{} is neither a public address nor in webhooks.allow",
                    found.ip()
                );
                Err(ureq::Error::Other(message.into()))
            }
            None => Ok(found),
        }
    }
}

/// An HTTP client that follows no redirects and uses no proxies.
///
/// # Errors
/// No trusted certificates can be loaded.
pub(crate) fn agent(config: &Webhooks) -> Result<Agent, String> {
    let resolver = FilteringResolver {
        allowed: config.allowed(),
        resolver: DefaultResolver::default(),
    };
    https::agent(config.ca.as_deref(), DELIVERY_TIMEOUT, resolver)
}

/// Posts the body and blocks until the response arrives.
///
/// # Errors
/// The receiver is unreachable or times out.
pub(crate) fn post(
    agent: &Agent,
    webhook: &Webhook,
    id: &str,
    body: &str,
) -> Result<ReceiverResponse, String> {
    let now = Timestamp::now();
    let mut request = agent.post(webhook.settings.url.as_str());
    if let Some(authorization) = &webhook.settings.authorization {
        request = request.header(header::AUTHORIZATION, authorization.0.as_str());
    }
    let response = request
        .header(header::CONTENT_TYPE, "application/json")
        .header("webhook-id", id)
        .header("webhook-timestamp", now.seconds().to_string())
        .header("webhook-signature", signatures(webhook, now, id, body))
        .send(body)
        .map_err(|error| error.to_string())?;
    let after = response.headers().get(header::RETRY_AFTER);
    Ok(ReceiverResponse {
        status: response.status().as_u16(),
        retry_after: after.and_then(|after| retry_after(after.to_str().ok()?, now)),
    })
}

/// The seconds to wait for a `Retry-After` that is a number or a date (RFC 9110 §10.2.3).
fn retry_after(value: &str, now: Timestamp) -> Option<u64> {
    value.parse().ok().or_else(|| {
        let date = httpdate::parse_http_date(value).ok()?;
        let date = date.duration_since(SystemTime::UNIX_EPOCH).ok()?.as_secs();
        Some(date.saturating_sub(u64::try_from(now.seconds()).ok()?))
    })
}

/// One signature, or two while the secret is rotated.
fn signatures(webhook: &Webhook, now: Timestamp, id: &str, body: &str) -> String {
    let former = webhook
        .previous_key
        .as_ref()
        .filter(|(_, until)| now < *until);
    let keys = std::iter::once(&webhook.key).chain(former.map(|(key, _)| key));
    let sign = |key: &[u8]| {
        let mut mac = Hmac::<Sha256>::new_from_slice(key).ok()?;
        mac.update(format!("{id}.{}.{body}", now.seconds()).as_bytes());
        Some(format!(
            "v1,{}",
            STANDARD.encode(mac.finalize().into_bytes())
        ))
    };
    let all: Vec<String> = keys.filter_map(|key| sign(&key.0)).collect();
    all.join(" ")
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn private_addresses_are_rejected_unless_allowlisted() {
        let allows = |allowed: &str, address: &str| {
            let (allowed, resolver) = (AddressList::parse(allowed), DefaultResolver::default());
            FilteringResolver { allowed, resolver }.allows(address.parse().unwrap())
        };
        assert!(!allows("", "127.0.0.1") && !allows("", "::ffff:10.0.0.1"));
        assert!(allows("10.0.0.0/8", "10.0.0.1") && !allows("10.0.0.0/8", "127.0.0.1"));
    }
}
