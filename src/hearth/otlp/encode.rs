//! Converts spans to OTLP messages, following the OpenTelemetry semantic conventions.
//!
//! Paths, queries and client addresses are left out, because they identify users. The only text from
//! a client is its request id.

use std::time::{SystemTime, UNIX_EPOCH};

use hearth_base::config::Config;
use hearth_base::telemetry::trace::export::FinishedSpan;
use hearth_base::telemetry::trace::{self, Operation, Outcome, Phase};
use hearth_base::{ids, version};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::common::v1::{AnyValue, InstrumentationScope, KeyValue};
use opentelemetry_proto::tonic::resource::v1::Resource;
use opentelemetry_proto::tonic::trace::v1::span::SpanKind;
use opentelemetry_proto::tonic::trace::v1::status::StatusCode;
use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, ScopeSpans, Span, Status};

/// Describes this node.
pub(super) fn resource(config: &Config) -> Resource {
    let instance = config.cluster.advertised();
    let instance = instance.unwrap_or_else(|| ids::process().to_string());
    Resource {
        attributes: vec![
            text("service.name", config.telemetry.service_name.as_str()),
            text("service.version", version::VERSION),
            text("service.instance.id", instance),
            text("host.name", crate::node::host_name()),
        ],
        ..Resource::default()
    }
}

pub(super) fn request(resource: &Resource, batch: &[FinishedSpan]) -> ExportTraceServiceRequest {
    let origin = clock_origin();
    let scope_spans = ScopeSpans {
        scope: Some(InstrumentationScope {
            name: "hearth".to_owned(),
            version: version::VERSION.to_owned(),
            ..InstrumentationScope::default()
        }),
        spans: batch.iter().flat_map(|one| spans(one, origin)).collect(),
        ..ScopeSpans::default()
    };
    ExportTraceServiceRequest {
        resource_spans: vec![ResourceSpans {
            resource: Some(resource.clone()),
            scope_spans: vec![scope_spans],
            ..ResourceSpans::default()
        }],
    }
}

/// The Unix time in nanoseconds at which the clock of the spans was zero.
// `Timestamp` is cluster time in milliseconds. Spans need nanoseconds, on the clock that the other
// services in a trace use.
#[allow(clippy::disallowed_methods)]
fn clock_origin() -> u64 {
    let unix = SystemTime::now().duration_since(UNIX_EPOCH);
    let unix = u64::try_from(unix.unwrap_or_default().as_nanos()).unwrap_or_default();
    unix.saturating_sub(trace::now())
}

/// The span of a request, followed by those of its phases.
fn spans(finished: &FinishedSpan, origin: u64) -> Vec<Span> {
    let context = &finished.context;
    let error = error_type(finished.outcome);
    let mut attributes = attributes(finished);
    attributes.extend(error.as_deref().map(|error| text("error.type", error)));
    let own = Span {
        trace_id: context.trace_id.to_vec(),
        span_id: context.span_id.to_vec(),
        parent_span_id: context.parent_id.map(Vec::from).unwrap_or_default(),
        name: finished.operation.to_string(),
        kind: SpanKind::Server as i32,
        start_time_unix_nano: origin + finished.time.start,
        end_time_unix_nano: origin + finished.time.end,
        attributes,
        status: error.map(|_| Status {
            code: StatusCode::Error as i32,
            message: String::new(),
        }),
        ..Span::default()
    };
    let children = finished.phases.iter().map(|child| Span {
        trace_id: context.trace_id.to_vec(),
        span_id: child.span_id.to_vec(),
        parent_span_id: context.span_id.to_vec(),
        name: child.phase.name().to_owned(),
        kind: match child.phase {
            Phase::Forward => SpanKind::Client as i32,
            _ => SpanKind::Internal as i32,
        },
        start_time_unix_nano: origin + child.time.start,
        end_time_unix_nano: origin + child.time.end,
        ..Span::default()
    });
    std::iter::once(own).chain(children).collect()
}

fn attributes(finished: &FinishedSpan) -> Vec<KeyValue> {
    let mut all = Vec::new();
    match finished.operation {
        Operation::Http { method, route } => {
            all.push(text("http.request.method", method.unwrap_or("_OTHER")));
            all.extend(route.map(|route| text("http.route", route.to_string())));
        }
        Operation::Rpc(_) => {
            all.push(text("rpc.system.name", "grpc"));
            all.push(text("rpc.method", finished.operation.to_string()));
        }
    }
    if let Outcome::Status(status) = finished.outcome {
        all.push(number("http.response.status_code", status.into()));
    }
    if let Some(id) = &finished.context.given_id {
        all.push(text("hearth.request.id", id.as_str()));
    }
    if finished.omitted_phases > 0 {
        let omitted = finished.omitted_phases.into();
        all.push(number("hearth.phases.omitted", omitted));
    }
    all
}

/// A 4xx status is the client's error, not the server's.
fn error_type(outcome: Outcome) -> Option<String> {
    match outcome {
        Outcome::Status(status) => (status >= 500).then(|| status.to_string()),
        Outcome::Succeeded => None,
        Outcome::Failed => Some("_OTHER".to_owned()),
        Outcome::Cancelled => Some("cancelled".to_owned()),
    }
}

fn text(key: &str, value: impl Into<String>) -> KeyValue {
    attribute(key, Value::StringValue(value.into()))
}

fn number(key: &str, value: i64) -> KeyValue {
    attribute(key, Value::IntValue(value))
}

fn attribute(key: &str, value: Value) -> KeyValue {
    KeyValue {
        key: key.to_owned(),
        value: Some(AnyValue { value: Some(value) }),
        ..KeyValue::default()
    }
}

#[cfg(test)]
mod tests {
    use hearth_base::telemetry::trace::{Context, PhaseSpan, Route};

    use super::*;

    fn finished(status: u16) -> FinishedSpan {
        FinishedSpan {
            context: Context {
                trace_id: [1; 16],
                span_id: [2; 8],
                parent_id: Some([3; 8]),
                is_sampled: true,
                given_id: None,
            },
            operation: Operation::Http {
                method: Some("PUT"),
                route: Some(Route("/v1", "/users/{username}")),
            },
            outcome: Outcome::Status(status),
            time: 10..50,
            phases: vec![PhaseSpan {
                phase: Phase::Forward,
                span_id: [4; 8],
                time: 20..30,
            }],
            omitted_phases: 0,
        }
    }

    #[test]
    fn phases_are_children_of_the_request() {
        let all = spans(&finished(200), 1000);
        assert_eq!(all[0].name, "PUT /v1/users/{username}");
        assert_eq!(all[0].parent_span_id, [3_u8; 8]);
        assert_eq!(all[1].parent_span_id, all[0].span_id);
        assert_eq!(all[1].start_time_unix_nano, 1020);
    }

    #[test]
    fn only_a_server_error_fails_a_span() {
        assert!(spans(&finished(404), 0)[0].status.is_none());
        assert!(spans(&finished(503), 0)[0].status.is_some());
    }
}
