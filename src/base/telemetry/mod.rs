//! Sets up logging: human-readable lines on a terminal, JSON elsewhere.
//!
//! Secrets are masked by their own types, so they cannot reach the log.

pub mod health;
pub mod journal;
pub mod metrics;
pub mod output;
mod rate_limit;
pub mod recent;
mod request_ids;
pub mod system_facts;
pub mod trace;
mod usage;

use std::io::IsTerminal;

pub use rate_limit::LogRateLimit;
use request_ids::WithRequestIds;
use tracing::{Level, Subscriber};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::writer::MakeWriterExt;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
pub use usage::Usage;

use crate::config::{Log, LogFormat};

/// The environment variable that overrides `log.filter`.
pub(crate) const FILTER_VARIABLE: &str = "HEARTH_LOG";

#[derive(Debug, thiserror::Error)]
pub enum TelemetryError {
    /// The filter is not valid.
    #[error("{from}: {reason}")]
    BadFilter {
        /// The environment variable or configuration key that the filter came from.
        from: &'static str,
        reason: String,
    },
    /// Logging was set up before.
    #[error("logging is already set up")]
    AlreadyStarted,
}

/// Sets up logging for the whole process, once.
///
/// # Errors
/// The filter is not valid, or logging was set up before.
pub fn start(log: &Log) -> Result<(), TelemetryError> {
    let from_environment = std::env::var(FILTER_VARIABLE).ok();
    let filter = filter(from_environment.as_deref(), log)?;
    trace::set_slow_threshold(log.slow_request_ms);
    let terminal = std::io::stderr().is_terminal();
    let recent = recent::RecentLog.with_max_level(Level::WARN);
    subscriber(
        style(log.format, terminal),
        filter,
        journal::ErrorOutput::new().and(recent),
    )
    .try_init()
    .map_err(|_| TelemetryError::AlreadyStarted)
}

/// Prepended to every filter. actix-http logs an error when a client disconnects or sends invalid
/// HTTP, and rustls logs a warning when Java clients disconnect. Neither is a server problem. ureq
/// would trace URLs and requests, which can hold secrets. To see them, name the target in the filter.
const BASE_FILTER: &str = "rustls::common_state=error,actix_http::h1=off,ureq=off";

/// An empty variable counts as absent.
fn filter(variable: Option<&str>, log: &Log) -> Result<Targets, TelemetryError> {
    let (from, text) = match variable {
        Some(text) if !text.trim().is_empty() => (FILTER_VARIABLE, text),
        _ => ("log.filter", log.filter.as_str()),
    };
    parse_filter(text).map_err(|reason| TelemetryError::BadFilter { from, reason })
}

/// A word that is no level would be read as a target, and silence everything else.
pub(crate) fn parse_filter(text: &str) -> Result<Targets, String> {
    let mut directives = vec![BASE_FILTER];
    for directive in text.split(',') {
        let is_target = directive.contains(['=', ':', '_']) || directive == "hearth";
        directives.push(match directive {
            // The name of that level in the journal.
            "warning" => "warn",
            _ if is_target || directive.parse::<LevelFilter>().is_ok() => directive,
            _ => return Err(format!("{directive:?} is none of the levels error, warn, info, debug and trace; a target needs one, as in {directive}=debug")),
        });
    }
    let filter = directives.join(",");
    filter.parse().map_err(|error| format!("{error}"))
}

/// The format of the lines, after `auto` was resolved.
#[derive(Clone, Copy, Debug, PartialEq)]
enum OutputStyle {
    Colored,
    Plain,
    Json,
}

fn style(format: LogFormat, terminal: bool) -> OutputStyle {
    match (format, terminal) {
        (LogFormat::Auto | LogFormat::Human, true) => OutputStyle::Colored,
        (LogFormat::Human, false) => OutputStyle::Plain,
        (LogFormat::Auto, false) | (LogFormat::Json, _) => OutputStyle::Json,
    }
}

fn subscriber<W>(
    style: OutputStyle,
    filter: Targets,
    writer: W,
) -> Box<dyn Subscriber + Send + Sync>
where
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    let filtered = tracing_subscriber::registry().with(filter);
    let lines = tracing_subscriber::fmt::layer().with_writer(writer);
    match style {
        OutputStyle::Json => {
            let lines = lines.json().flatten_event(true);
            Box::new(filtered.with(lines.map_event_format(WithRequestIds::Json)))
        }
        OutputStyle::Colored | OutputStyle::Plain => {
            let has_colours = style == OutputStyle::Colored;
            let format = tracing_subscriber::fmt::format().with_ansi(has_colours);
            let lines = lines.with_ansi(has_colours);
            Box::new(filtered.with(lines.event_format(WithRequestIds::Human(format))))
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::io::Write;
    use std::sync::Arc;

    use super::*;
    use crate::sync::Mutex;

    #[derive(Clone, Default)]
    struct Capture(Arc<Mutex<Vec<u8>>>);

    impl Write for Capture {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().write(bytes)
        }
        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    fn logged(style: OutputStyle, filter: &str) -> String {
        let capture = Capture::default();
        let writer = capture.clone();
        let subscriber = subscriber(style, filter.parse().unwrap(), move || writer.clone());
        tracing::subscriber::with_default(subscriber, || {
            tracing::info!(port = 9090, secret = ?crate::secrets::Secret::new("hunter2"), "listening");
            tracing::debug!("details");
        });
        let bytes = capture.0.lock().clone();
        String::from_utf8(bytes).unwrap()
    }

    #[test]
    fn json_is_one_object_per_line() {
        let lines = logged(OutputStyle::Json, "info");
        let line: serde_json::Value = serde_json::from_str(&lines).unwrap();
        assert_eq!(
            (&line["message"], &line["port"], &line["level"]),
            (&"listening".into(), &9090.into(), &"INFO".into())
        );
        assert!(!lines.contains("hunter2"));
    }

    #[tokio::test]
    async fn the_lines_of_a_request_have_its_ids_whatever_the_filter() {
        let trace_id = "4bf92f3577b34da6a3ce929d0e0e4736";
        let from = trace::Propagated {
            traceparent: format!("00-{trace_id}-00f067aa0ba902b7-00"),
            request_id: "order-7".to_owned(),
        };
        let mut span = trace::RequestSpan::of_rpc("Test", &from).unwrap();
        let log = |style| logged(style, "off,hearth_base::telemetry::tests=info");
        let lines = std::pin::pin!(async { [OutputStyle::Json, OutputStyle::Plain].map(log) });
        let [json, plain] = span.scope(lines).await;
        let line: serde_json::Value = serde_json::from_str(&json).unwrap();
        assert_eq!(line["request_id"], "order-7");
        assert_eq!(line["trace_id"], trace_id);
        assert!(plain.ends_with(&format!(" request_id=order-7 trace_id={trace_id}\n")));
    }

    #[test]
    fn human_output_has_colours_only_on_a_terminal() {
        let plain = logged(OutputStyle::Plain, "debug");
        assert!(
            plain.contains("listening") && plain.contains("port=9090") && plain.contains("details")
        );
        assert!(
            !plain.contains('\u{1b}') && logged(OutputStyle::Colored, "info").contains('\u{1b}')
        );
    }

    #[test]
    fn the_format_follows_the_terminal_unless_configured() {
        assert_eq!(style(LogFormat::Auto, true), OutputStyle::Colored);
        assert_eq!(style(LogFormat::Auto, false), OutputStyle::Json);
        assert_eq!(style(LogFormat::Human, false), OutputStyle::Plain);
        assert_eq!(style(LogFormat::Json, true), OutputStyle::Json);
    }

    #[test]
    fn the_variable_has_precedence_and_errors_name_the_source() {
        let log = Log {
            filter: "hearth=oops".to_owned(),
            ..Log::default()
        };
        let parsed = filter(Some("warn"), &log).unwrap().to_string();
        let tracing = filter(Some("trace"), &log).unwrap();
        assert!(!tracing.would_enable("ureq_proto::util", &Level::TRACE));
        assert_eq!(parsed, format!("{BASE_FILTER},warn"));
        assert!(
            filter(Some(" "), &log)
                .unwrap_err()
                .to_string()
                .starts_with("log.filter: ")
        );
        assert!(
            filter(Some("a=oops"), &Log::default())
                .unwrap_err()
                .to_string()
                .starts_with("HEARTH_LOG: ")
        );
    }
}
