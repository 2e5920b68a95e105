//! The logs page: the warnings and errors that the nodes keep in memory, merged and filtered.

use std::cmp::Reverse;

use chrono::DateTime;
use futures_util::future::join_all;
use hearth_base::clock::Timestamp;
use hearth_service::cluster::{MemberStatus, Overview};
use maud::{Markup, html};
use serde_json::{Map, Value};

use crate::context::call::Call;
use crate::context::content::PageContent;
use crate::context::errors::{PageError, Result};
use crate::ui::format::{count, exact_time, prose};
use crate::ui::period::Bounds;

#[derive(Debug, Default)]
struct Line {
    time: Option<Timestamp>,
    is_error: bool,
    message: String,
    /// The other fields, as `name=value`.
    fields: String,
}

impl Line {
    /// Reads either log format. A line of another shape is shown as it is.
    fn parse(text: &str) -> Self {
        let parsed = match text.starts_with('{') {
            true => Self::from_json(text),
            false => Self::from_plain(text),
        };
        parsed.unwrap_or_else(|| Self {
            message: text.to_owned(),
            ..Self::default()
        })
    }

    fn new(stamp: &str, level: &str, message: &str) -> Option<Self> {
        let time = DateTime::parse_from_rfc3339(stamp).ok()?;
        Some(Self {
            time: Some(Timestamp(time.timestamp_millis())),
            is_error: level == "ERROR",
            message: message.to_owned(),
            fields: String::new(),
        })
    }

    fn from_plain(text: &str) -> Option<Self> {
        let (stamp, rest) = text.split_once(' ')?;
        let (level, message) = rest.trim_start().split_once(' ')?;
        Self::new(stamp, level, message)
    }

    fn from_json(text: &str) -> Option<Self> {
        let Ok(mut fields) = serde_json::from_str::<Map<String, Value>>(text) else {
            // The node has shortened the line, which leaves its first fields intact.
            let (stamp, rest) = text
                .strip_prefix(r#"{"timestamp":""#)?
                .split_once(r#"","level":""#)?;
            let (level, rest) = rest.split_once("\",")?;
            return Self::new(stamp, level, rest);
        };
        let [stamp, level, message] =
            ["timestamp", "level", "message"].map(|name| fields.remove(name));
        let line = Self::new(stamp?.as_str()?, level?.as_str()?, message?.as_str()?)?;
        fields.remove("target");
        let others = fields.iter().map(|(name, value)| format!("{name}={value}"));
        Some(Self {
            fields: others.collect::<Vec<_>>().join(" "),
            ..line
        })
    }

    fn contains(&self, lowercase_words: &str) -> bool {
        let text = format!("{} {}", self.message, self.fields).to_lowercase();
        lowercase_words
            .split_whitespace()
            .all(|word| text.contains(word))
    }
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    // Lines would move while they are being read.
    if call.is_update {
        return Ok(PageContent::new("", Markup::default()));
    }
    let (overview, node) = (call.console.overview().await, call.query.get("node"));
    let members = overview.members.iter();
    let members: Vec<_> = members
        .filter(|member| node.is_empty() || member.id.to_string() == node)
        .collect();
    if members.is_empty() {
        return Err(PageError::not_found("node", node));
    }
    let only_errors = match call.query.get("level") {
        "" => false,
        "error" => true,
        _ => return Err(PageError::invalid("The level must be “error” or empty.")),
    };
    let words = call.query.get("find").to_lowercase();
    let period = Bounds::read(&call.query)?;
    let is_wanted = |line: &Line| {
        (line.is_error || !only_errors)
            && line.contains(&words)
            && line.time.is_none_or(|time| period.contains(time))
    };
    let main = html! {
        h1 { "Logs" }
        p.lead { "The recent warnings and errors of each node since its start, with repetitions collapsed. The complete log is in the node's journal or container output." }
        (filters(call, &overview, only_errors, period))
        (list(call, &members, is_wanted, usize::MAX).await)
    };
    Ok(PageContent::new("Logs", main))
}

/// The last few lines of one node.
pub(super) async fn of_node(call: &Call, member: &MemberStatus) -> Markup {
    const SHOWN_LINES: usize = 10;
    list(call, &[member], |_| true, SHOWN_LINES).await
}

fn filters(call: &Call, overview: &Overview, only_errors: bool, period: Bounds) -> Markup {
    html! {
        form.filters action="logs" role="search" aria-label="Log lines" {
            div { label for="words" { "Words" } input id="words" type="search" name="find" value=(call.query.get("find")) autocomplete="off"; }
            div { label for="node" { "Node" } select id="node" name="node" {
                option value="" { "All nodes" }
                @for member in &overview.members { option value=(member.id) selected[member.id.to_string() == call.query.get("node")] { (member.name) } }
            } }
            div { label for="level" { "Level" } select id="level" name="level" {
                option value="" { "Warnings and errors" }
                option value="error" selected[only_errors] { "Errors" }
            } }
            (period.time_fields())
            button { "Show" }
        }
    }
}

async fn list(
    call: &Call,
    members: &[&MemberStatus],
    is_wanted: impl Fn(&Line) -> bool,
    limit: usize,
) -> Markup {
    let cluster = &call.service().cluster;
    let logs = join_all(
        members
            .iter()
            .map(|member| cluster.node_warnings(member.id)),
    )
    .await;
    let (mut lines, mut silent) = (Vec::new(), Vec::new());
    for (member, log) in members.iter().zip(logs) {
        match log {
            Some(log) => lines.extend(
                log.iter()
                    .rev()
                    .map(|text| (&member.name, Line::parse(text))),
            ),
            None => silent.push(&member.name),
        }
    }
    let total = lines.len();
    lines.retain(|(_, line)| is_wanted(line));
    lines.sort_by_key(|(_, line)| Reverse(line.time));
    lines.truncate(limit);
    html! {
        @for name in &silent { p.notice { span { (name) " is not responding, so its lines are missing." } } }
        @if !lines.is_empty() {
            div.scroll { table {
                thead { tr { th { "Time" } th { "Node" } th { "Level" } th { "Message" } } }
                tbody { @for (node, line) in &lines { tr {
                    td.time { @if let Some(time) = line.time { (exact_time(time)) } }
                    td.keep { (node) }
                    td { @if line.is_error { span.tag.bad { "Error" } } @else { span.tag.warn { "Warning" } } }
                    td.rest { (prose(&line.message)) " " div.mono.hint { (line.fields) } }
                } } }
            } }
            p.hint { (lines.len()) " of " (count(total, "line", "lines")) ", newest first." }
        } @else if total > 0 {
            p.empty { "No line matches the filter." }
        } @else if silent.len() < members.len() {
            p.empty { "No warnings or errors since the start." }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_json_and_shortened_lines_keep_their_time_and_level() {
        for text in [
            "1970-01-01T00:00:01.000000Z ERROR store: Disk full node=3",
            r#"{"timestamp":"1970-01-01T00:00:01Z","level":"ERROR","message":"Disk full","node":3}"#,
            r#"{"timestamp":"1970-01-01T00:00:01Z","level":"ERROR","message":"Disk full on node …"#,
        ] {
            let line = Line::parse(text);
            assert_eq!(line.time, Some(Timestamp(1000)), "{text}");
            assert!(line.is_error && line.contains("node disk"), "{text}");
        }
        assert_eq!(Line::parse("some other text").message, "some other text");
    }
}
