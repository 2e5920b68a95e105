//! The metrics history, request tracing, and exporting traces to an OpenTelemetry collector.

use std::collections::BTreeMap;
use std::path::PathBuf;

use http::{HeaderName, HeaderValue, Uri};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::secrets::Secret;

const TRACES_PATH: &str = "/v1/traces";
/// Headers that the exporter sets itself.
const RESERVED_HEADERS: [&str; 3] = ["content-length", "content-type", "transfer-encoding"];

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Telemetry {
    /// Whether this node records its metrics history.
    pub history: bool,
    /// Whether requests have ids and timed phases, which the slow request log and the export need.
    pub tracing: bool,
    /// The base URL of an OTLP/HTTP receiver. Absent: traces are not exported.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub otlp_endpoint: Option<String>,
    /// Headers for the receiver, usually credentials.
    #[serde(skip_serializing_if = "OtlpHeaders::is_empty")]
    pub otlp_headers: OtlpHeaders,
    /// A file with the CA certificates to trust, in PEM. Absent: the system's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub otlp_ca: Option<PathBuf>,
    /// The share of requests that are exported, from 0 to 1.
    pub sample_ratio: f64,
    /// The resource attribute `service.name`.
    pub service_name: String,
}

impl Default for Telemetry {
    fn default() -> Self {
        Self {
            history: true,
            tracing: true,
            otlp_endpoint: None,
            otlp_headers: OtlpHeaders::default(),
            otlp_ca: None,
            sample_ratio: 0.01,
            service_name: "hearth".to_owned(),
        }
    }
}

impl Telemetry {
    /// The URL that traces are posted to.
    pub fn traces_url(&self) -> Option<String> {
        let endpoint = self.otlp_endpoint.as_deref()?.trim_end_matches('/');
        let base = endpoint.strip_suffix(TRACES_PATH).unwrap_or(endpoint);
        Some(format!("{base}{TRACES_PATH}"))
    }

    pub fn uses_tls(&self) -> bool {
        let endpoint = self.otlp_endpoint.as_deref();
        endpoint.is_some_and(|endpoint| endpoint.starts_with("https://"))
    }

    /// The first invalid key, and what is wrong with it. No message repeats a possible secret.
    pub(super) fn check(&self) -> Result<(), (&'static str, String)> {
        let invalid = |key: &'static str, reason: &str| Err((key, reason.to_owned()));
        if !(0.0..=1.0).contains(&self.sample_ratio) {
            return invalid("telemetry.sample_ratio", "must be between 0 and 1");
        }
        if self.service_name.trim().is_empty() {
            return invalid("telemetry.service_name", "must not be empty");
        }
        if let Some(endpoint) = &self.otlp_endpoint
            && !is_plain_url(endpoint)
        {
            return invalid(
                "telemetry.otlp_endpoint",
                "must be an http:// or https:// URL without credentials, query or fragment, such as \"http://localhost:4318\"",
            );
        }
        if self.otlp_endpoint.is_some() && !self.tracing {
            return invalid("telemetry.otlp_endpoint", "needs telemetry.tracing = true");
        }
        if self.otlp_ca.is_some() && !self.uses_tls() {
            return invalid(
                "telemetry.otlp_ca",
                "needs an https:// URL in telemetry.otlp_endpoint",
            );
        }
        for (name, value) in self.otlp_headers.iter() {
            let reason = match HeaderName::from_bytes(name.as_bytes()) {
                Err(_) => "has an invalid header name".to_owned(),
                Ok(name) if RESERVED_HEADERS.contains(&name.as_str()) => {
                    format!("must not set {name}")
                }
                Ok(name) if HeaderValue::from_str(value.expose()).is_err() => {
                    format!("has an invalid value for {name}")
                }
                Ok(_) => continue,
            };
            return Err(("telemetry.otlp_headers", reason));
        }
        Ok(())
    }
}

fn is_plain_url(text: &str) -> bool {
    let is_http = text.starts_with("http://") || text.starts_with("https://");
    let has_address = |url: Uri| match (url.host(), url.authority()) {
        (Some(host), Some(all)) => {
            !host.is_empty() && (all.as_str() == host || all.port_u16().is_some())
        }
        _ => false,
    };
    is_http && !text.contains(['@', '?', '#']) && text.parse::<Uri>().is_ok_and(has_address)
}

/// HTTP headers whose values are secret. They serialise as `***`, because the effective
/// configuration is shown to operators.
#[derive(Clone, Debug, Default)]
pub struct OtlpHeaders(BTreeMap<String, Secret>);

impl OtlpHeaders {
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Secret)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value))
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl PartialEq for OtlpHeaders {
    fn eq(&self, other: &Self) -> bool {
        let own = self.iter().map(|(name, value)| (name, value.expose()));
        own.eq(other.iter().map(|(name, value)| (name, value.expose())))
    }
}

impl Serialize for OtlpHeaders {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_map(self.0.keys().map(|name| (name, "***")))
    }
}

impl<'de> Deserialize<'de> for OtlpHeaders {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        // The original error would quote the value.
        let headers = BTreeMap::<String, Secret>::deserialize(from);
        headers.map(Self).map_err(|_| {
            D::Error::custom("must be a table of strings, such as { authorization = \"...\" }")
        })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::path::Path;

    use crate::config::Config;

    fn read(line: &str) -> Result<Config, String> {
        Config::read(&format!("[telemetry]\n{line}\n"), Path::new("h.toml"))
            .map_err(|error| error.to_string())
    }

    #[test]
    fn the_path_for_traces_is_added_once() {
        for path in ["", "/", "/v1/traces"] {
            let config = read(&format!("otlp_endpoint = 'http://[::1]:4318{path}'")).unwrap();
            let url = config.telemetry.traces_url().unwrap();
            assert_eq!(url, "http://[::1]:4318/v1/traces");
        }
    }

    #[test]
    fn errors_name_the_key_but_no_secret() {
        for line in [
            "sample_ratio = 1.5",
            "sample_ratio = nan",
            "service_name = ' '",
            "otlp_endpoint = 'localhost:4318'",
            "otlp_endpoint = 'http://localhost:99999'",
            "otlp_endpoint = 'http://ann:hunter2@localhost'",
            "otlp_endpoint = 'http://localhost?key=hunter2'",
            "otlp_endpoint = 'http://localhost'\ntracing = false",
            "otlp_ca = 'ca.pem'",
            "otlp_headers = 'key=hunter2'",
            "otlp_headers = hunter2",
            "otlp_headers = { 'key: hunter2' = '' }",
            "otlp_headers = { key = \"hunter2\\n\" }",
            "otlp_headers = { Content-Type = 'hunter2' }",
        ] {
            let error = read(line).unwrap_err();
            let key = format!("telemetry.{}: ", line.split(' ').next().unwrap());
            assert!(error.contains(&key), "{error}");
            assert!(!error.contains("hunter2"), "{error}");
        }
    }

    #[test]
    fn header_values_are_masked() {
        let config = read("otlp_headers = { authorization = 'hunter2' }").unwrap();
        let shown = format!("{config:?}{}", toml::to_string(&config).unwrap());
        assert!(shown.contains("authorization = \"***\"") && !shown.contains("hunter2"));
    }
}
