//! Adds the ids of the current request to each log line.

use std::fmt;

use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

use super::trace;

/// Appends `request_id` and `trace_id` to the lines of another formatter. The ids are formatted only
/// when a line is written.
pub(super) enum WithRequestIds<F> {
    Json(F),
    Human(F),
}

impl<S, N, F> FormatEvent<S, N> for WithRequestIds<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let (Self::Json(inner) | Self::Human(inner)) = self;
        let Some((request_id, trace_id)) = trace::current_ids() else {
            return inner.format_event(context, writer, event);
        };
        let mut line = String::new();
        inner.format_event(context, Writer::new(&mut line), event)?;
        let line = line.trim_end();
        match (self, line.strip_suffix('}')) {
            (Self::Json(_), Some(fields)) => writeln!(
                writer,
                r#"{fields},"request_id":"{request_id}","trace_id":"{trace_id}"}}"#
            ),
            _ => writeln!(writer, "{line} request_id={request_id} trace_id={trace_id}"),
        }
    }
}
