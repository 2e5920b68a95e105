//! Removes secrets from text that leaves the operator's hands, such as a bug report.
//!
//! There are two rules. A configuration value is shown only if it is known to be harmless, so a new
//! key is masked until it is listed here. Free text, which should hold no secret in the first place,
//! loses every known secret and the parts of URLs that can carry one.

use std::cmp::Reverse;
use std::net::SocketAddr;

use serde::Serialize;
use toml::{Table, Value};

use super::Secret;

/// What is shown instead of a secret.
pub const MASK: &str = "***";

/// Shorter secrets are not searched for in free text. They would match ordinary words, and the gap
/// would then reveal them.
const MIN_SECRET_BYTES: usize = 8;

/// The configuration keys whose text is shown. Numbers, flags and socket addresses always are.
const PUBLIC_KEYS: &[&str] = &[
    "cluster.accepted_secret_file",
    "cluster.advertise",
    "cluster.zone",
    "cluster.secret_file",
    "cluster.seeds",
    "console.hosts",
    "data_dir",
    "directory.ca",
    "domain",
    "log.filter",
    "log.format",
    "notifications.min_severity",
    "notifications.webhook_ca",
    "notifications.webhook_format",
    "notifications.xmpp",
    "oidc.ca",
    "proxies.trusted",
    "rest.cert",
    "rest.key",
    "telemetry.otlp_ca",
    "telemetry.otlp_endpoint",
    "telemetry.service_name",
    "federation.allow",
    "federation.ca",
    "webhooks.allow",
    "webhooks.ca",
    "xmpp.cert",
    "xmpp.key",
];

/// Masks secrets. It has no `Debug`, because it holds them.
#[derive(Default)]
pub struct Redactor {
    /// Longest first, because one secret may contain another.
    secrets: Vec<Secret>,
}

impl Redactor {
    /// Adds a secret to search for, also as a log line would escape it or normalize it as a
    /// username. Of a value such as `Bearer token`, the last word is a secret by itself.
    pub fn add_secret(&mut self, secret: &str) {
        let secret = secret.trim();
        let forms = [
            secret.to_owned(),
            secret.to_lowercase(),
            secret.replace('\\', "\\\\").replace('"', "\\\""),
            secret.rsplit(' ').next().unwrap_or_default().to_owned(),
        ];
        for (at, form) in forms.iter().enumerate() {
            if form.len() >= MIN_SECRET_BYTES && !forms[..at].contains(form) {
                let rank = Reverse(form.len());
                let place = self
                    .secrets
                    .partition_point(|known| Reverse(known.expose().len()) <= rank);
                self.secrets.insert(place, Secret::new(form.as_str()));
            }
        }
    }

    /// A configuration in TOML, with all text masked that is not known to be harmless. The masked
    /// values are added to the secrets.
    ///
    /// # Errors
    /// TOML cannot represent the configuration.
    pub fn configuration(&mut self, config: &impl Serialize) -> Result<String, toml::ser::Error> {
        let mut table = Table::try_from(config)?;
        for (key, value) in table.iter_mut() {
            self.mask_value(key, value);
        }
        Ok(self.text(&toml::to_string(&table)?))
    }

    fn mask_value(&mut self, key: &str, value: &mut Value) {
        match value {
            Value::Table(table) => {
                for (name, value) in table.iter_mut() {
                    self.mask_value(&format!("{key}.{name}"), value);
                }
            }
            Value::Array(values) => {
                for value in values {
                    self.mask_value(key, value);
                }
            }
            Value::String(text) if !is_public(key, text) => {
                self.add_secret(text);
                *text = MASK.to_owned();
            }
            _ => {}
        }
    }

    /// The text without the known secrets, and with each URL reduced to its scheme, host and port.
    pub fn text(&self, text: &str) -> String {
        // Secrets come first: one that contains a space or a quote would end a URL early.
        let mut text = text.to_owned();
        for secret in &self.secrets {
            if text.contains(secret.expose()) {
                text = text.replace(secret.expose(), MASK);
            }
        }
        mask_urls(&text)
    }
}

fn is_public(key: &str, text: &str) -> bool {
    text.is_empty() || PUBLIC_KEYS.contains(&key) || text.parse::<SocketAddr>().is_ok()
}

/// Masks the credentials, path and query of every URL. JSON and TOML stay valid.
fn mask_urls(text: &str) -> String {
    let (mut masked, mut rest) = (String::with_capacity(text.len()), text);
    while let Some((before, after)) = rest.split_once("://") {
        let end = after.find(|c: char| c.is_whitespace() || c == '"');
        let url = after[..end.unwrap_or(after.len())]
            .trim_end_matches(['.', ',', ':', ';', ')', '\'', '\\']);
        masked.push_str(before);
        masked.push_str("://");
        masked.push_str(&mask_url(url));
        rest = &after[url.len()..];
    }
    masked + rest
}

/// `url` is the part after the scheme.
fn mask_url(url: &str) -> String {
    let (authority, path) = url.split_at(url.find(['/', '?', '#']).unwrap_or(url.len()));
    let (user, host) = match authority.rsplit_once('@') {
        Some((_, host)) => (format!("{MASK}@"), host),
        None => (String::new(), authority),
    };
    // After an unescaped slash in a password, what looks like the host is part of the credentials.
    if path.contains('@') || !is_host_and_port(host) {
        return MASK.to_owned();
    }
    match path {
        "" | "/" => format!("{user}{host}{path}"),
        _ => format!("{user}{host}/{MASK}"),
    }
}

fn is_host_and_port(text: &str) -> bool {
    let host = match text.rsplit_once(':') {
        Some((host, port)) if port.parse::<u16>().is_ok() => host,
        _ => text,
    };
    match host.strip_prefix('[') {
        Some(address) => address.ends_with(']'),
        None => host
            .chars()
            .all(|c| c.is_alphanumeric() || matches!(c, '.' | '-' | '_')),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::config::Config;

    #[test]
    fn a_url_keeps_only_its_scheme_host_and_port() {
        for (text, expected) in [
            ("no URL", "no URL"),
            ("ldaps://dc.org:636: down", "ldaps://dc.org:636: down"),
            ("http://[::1]:4318/", "http://[::1]:4318/"),
            ("(https://a.org/T0/x), b", "(https://a.org/***), b"),
            ("https://a.org?token=x", "https://a.org/***"),
            ("https://ann:p@ss@a.org:1", "https://***@a.org:1"),
            ("https://ann:12/34@a.org", "https://***"),
            ("https://ann:password", "https://***"),
            ("a://b/c d://é/ü", "a://b/*** d://é/***"),
            (r#"{"e":"\"h://a/x\""}"#, r#"{"e":"\"h://a/***\""}"#),
            ("://", "://"),
        ] {
            assert_eq!(mask_urls(text), expected);
            assert_eq!(mask_urls(expected), expected);
        }
    }

    #[test]
    fn known_secrets_are_masked_in_every_form() {
        let mut redactor = Redactor::default();
        for secret in ["Overlap-1", "Overlap-1-more", "Bearer t0ken-t0ken"] {
            redactor.add_secret(secret);
        }
        for secret in ["with\"quote\n", "", "disk"] {
            redactor.add_secret(secret);
        }
        assert_eq!(
            redactor.text(r#"Overlap-1-more overlap-1 t0ken-t0ken with\"quote disk"#),
            "*** *** *** *** disk"
        );
    }

    #[test]
    fn the_text_of_an_unlisted_key_is_masked_and_becomes_a_secret() {
        let config = r#"
            data_dir = "/var/lib/hearth"
            [future]
            count = 3
            listen = "127.0.0.1:1"
            tokens = ["first-token"]
            headers = { authorization = "second-token" }
        "#;
        let mut redactor = Redactor::default();
        let config: Table = toml::from_str(config).unwrap();
        let shown = redactor.configuration(&config).unwrap();
        assert!(!shown.contains("-token"), "{shown}");
        for kept in ["/var/lib/hearth", "count = 3", "127.0.0.1:1"] {
            assert!(shown.contains(kept), "{shown}");
        }
        assert_eq!(redactor.text("first-token second-token"), "*** ***");
    }

    #[test]
    fn nothing_is_masked_in_the_default_configuration() {
        let config = Config::default();
        let shown = Redactor::default().configuration(&config).unwrap();
        assert_eq!(toml::from_str::<Config>(&shown).unwrap(), config);
    }
}
