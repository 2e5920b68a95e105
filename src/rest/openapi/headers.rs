//! The request and response headers of an operation.

use serde_json::{Map, Value, json};

use crate::error::ErrorKind;
use crate::routes::{Access, CONSISTENCY_PARAMETER, Endpoint, ResponseKind};

/// The response headers, each with its JSON type and description.
const RESPONSE_HEADERS: [(&str, &str, &str); 11] = [
    (
        "Content-Disposition",
        "string",
        "The suggested name of the downloaded file",
    ),
    (
        "ETag",
        "string",
        "The entity tag of a body of up to 1 MiB. It is sent below `/keys`, and if the request has `If-Match`, \
         `If-None-Match` or a bearer token",
    ),
    (
        "Hearth-Position",
        "string",
        "The position in the change feed that the response reflects. Openfire's API sends it only for \
         conditional and paginated requests, and for bearer tokens",
    ),
    (
        "Link",
        "string",
        "The URL of the next page, as `<…>; rel=\"next\"`. The last page has none",
    ),
    ("Location", "string", "The URL of the job"),
    (
        "RateLimit",
        "string",
        "The remaining requests of the API key, and the seconds until it has more",
    ),
    (
        "RateLimit-Policy",
        "string",
        "The rate limit of the API key",
    ),
    (
        "Retry-After",
        "integer",
        "How many seconds to wait before retrying",
    ),
    (
        "Warning",
        "string",
        "`299 - \"…\"`, if the request succeeded, but probably not as intended",
    ),
    (
        "WWW-Authenticate",
        "string",
        "Names the scope that the caller lacks (RFC 6750)",
    ),
    (
        "X-Hearth-Applied",
        "integer",
        "The log index that a local read reflects",
    ),
];

/// Whether the endpoint evaluates `If-Match` and `If-None-Match`.
pub(crate) fn is_conditional(endpoint: &Endpoint) -> bool {
    match endpoint.is_read() {
        true => !matches!(
            endpoint.gives,
            ResponseKind::Nothing | ResponseKind::Download
        ),
        false => endpoint.version.is_some(),
    }
}

/// Whether the endpoint accepts `X-Hearth-Consistency`.
fn reads_state(endpoint: &Endpoint) -> bool {
    endpoint.is_read() && endpoint.access == Access::Admin
}

pub(crate) fn parameter(name: &str, description: &str, is_required: bool) -> Value {
    json!({
        "name": name,
        "in": "header",
        "description": description,
        "required": is_required,
        "schema": { "type": "string" },
    })
}

/// The request headers, as parameters.
pub(crate) fn parameters(endpoint: &Endpoint) -> Vec<Value> {
    let mut all = Vec::new();
    if is_conditional(endpoint) {
        let about = "Respond with 412 unless the resource has one of these entity tags";
        let is_required = endpoint
            .reference
            .errors
            .iter()
            .any(|(kind, _)| *kind == ErrorKind::PreconditionRequired);
        all.push(parameter("If-Match", about, is_required));
        let about = match endpoint.is_read() {
            true => {
                "Respond with 304 if the resource has one of these entity tags. Send `\"\"` to get a first `ETag`"
            }
            false => {
                "Respond with 412 if the resource has one of these entity tags, or for `*` if it exists"
            }
        };
        all.push(parameter("If-None-Match", about, false));
    }
    if endpoint.supports_dry_run {
        let about =
            "Makes retries safe: a write with the same key is applied only once. 1 to 255 bytes";
        all.push(parameter("Idempotency-Key", about, false));
    }
    if reads_state(endpoint) {
        let about = CONSISTENCY_PARAMETER.about;
        let mut consistency = parameter("X-Hearth-Consistency", about, false);
        consistency["schema"]["enum"] = json!(["local"]);
        all.push(consistency);
    }
    if matches!(endpoint.gives, ResponseKind::Feed { .. }) {
        let about = "Resumes an event stream after this position. It takes precedence over `after`";
        all.push(parameter("Last-Event-ID", about, false));
    }
    all
}

/// The headers that a response with this status can have.
pub(crate) fn of_response(endpoint: &Endpoint, status: u16) -> Map<String, Value> {
    let is_read = reads_state(endpoint) && status < 400;
    let is_download = matches!(endpoint.gives, ResponseKind::Download);
    let is_feed = matches!(endpoint.gives, ResponseKind::Feed { .. });
    // The feed's own 410 is a regular response of its handler.
    let is_handled = is_read || is_feed && status == 410;
    let applicable = [
        ("Content-Disposition", is_download && status < 400),
        ("ETag", is_handled && !is_download && status != 204),
        ("Hearth-Position", is_read && !is_download && !is_feed),
        ("Link", is_read && endpoint.key.is_some()),
        ("Location", status == 202),
        ("RateLimit", status == 429),
        ("RateLimit-Policy", status == 429),
        ("Retry-After", matches!(status, 429 | 503)),
        ("Warning", status < 300),
        ("WWW-Authenticate", status == 403),
        ("X-Hearth-Applied", is_handled),
    ];
    let names = applicable.into_iter().filter(|(_, applies)| *applies);
    names.map(|(name, _)| reference(name)).collect()
}

/// An entry for the `headers` of a response.
pub(crate) fn reference(name: &str) -> (String, Value) {
    let target = format!("#/components/headers/{}", component_name(name));
    (name.to_owned(), json!({ "$ref": target }))
}

/// The definitions that responses refer to.
pub(crate) fn components() -> Map<String, Value> {
    let define = |(name, kind, description): (&str, &str, &str)| {
        let mut schema = json!({ "type": kind });
        if kind == "integer" {
            schema["format"] = "int64".into();
        }
        let header = json!({ "description": description, "schema": schema });
        (component_name(name), header)
    };
    RESPONSE_HEADERS.into_iter().map(define).collect()
}

fn component_name(header: &str) -> String {
    header.replace('-', "")
}
