//! `hearth cluster status --watch`: a live view of the verdict, the nodes and the findings.

use std::io::{self, IsTerminal, Write};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_rest::bodies::cluster::ClusterStatus;
use rustix::termios::tcgetwinsize;
use serde::Deserialize;
use serde_json::Value;

use super::node_table::{self, MAX_WIDTH};
use super::status::{INDENT, health};
use crate::cli::client::ApiRequest;
use crate::cli::failure::Refusal;
use crate::cli::output::{sanitize, text};
use crate::cli::shell::CommandContext;
use crate::cli::{Failure, Status, refusal};

const REFRESH_INTERVAL: Duration = Duration::from_secs(2);
/// The view is withdrawn when a request takes this long. A node waits up to 4 seconds for the others.
const STALE_TIMEOUT: Duration = Duration::from_secs(6);
const CURSOR_HOME: &str = "\u{1b}[H";
const ERASE_BELOW: &str = "\u{1b}[J";

/// Runs until it is interrupted, or the API refuses the request.
pub(super) fn run(shell: &CommandContext, request: &ApiRequest) -> Result<(), Failure> {
    if shell.output.is_quiet() {
        return Err(refusal(
            Status::Usage,
            "--watch cannot be used with --quiet",
        ));
    }
    let mut view = View {
        shell,
        printed: Vec::new(),
    };
    loop {
        thread::scope(|scope| {
            let (sender, receiver) = mpsc::channel();
            thread::Builder::new().spawn_scoped(scope, move || {
                let response = shell.client.execute(request);
                sender.send(response.and_then(|response| response.json::<Value>()))
            })?;
            let result = match receiver.recv_timeout(STALE_TIMEOUT) {
                Ok(result) => result,
                Err(_) => {
                    view.show_unknown("the node does not answer")?;
                    receiver.recv()?
                }
            };
            match result {
                Ok(overview) => view.show(&overview),
                Err(error) if is_permanent(&error) => Err(error),
                Err(error) => view.show_unknown(&error.to_string()),
            }
        })?;
        thread::sleep(REFRESH_INTERVAL);
    }
}

fn is_permanent(error: &Failure) -> bool {
    let status = error.downcast_ref::<Refusal>().map(|one| one.status);
    matches!(status, Some(Status::NotAllowed | Status::NotFound))
}

struct View<'s> {
    shell: &'s CommandContext,
    /// The last frame. A pipe gets only those that differ.
    printed: Vec<String>,
}

impl View<'_> {
    fn show(&mut self, overview: &Value) -> Result<(), Failure> {
        match self.shell.output.is_human_readable() {
            true => {
                let status = ClusterStatus::deserialize(overview)?;
                self.draw(|width| frame(&status, width))
            }
            false => self.shell.output.line(overview, &[]),
        }
    }

    fn show_unknown(&mut self, reason: &str) -> Result<(), Failure> {
        let line = format!("Status unknown: {}", text("", &reason.into()));
        match self.shell.output.is_human_readable() {
            true => self.draw(|width| wrap(&line, width)),
            false => Ok(writeln!(io::stderr(), "{line}")?),
        }
    }

    fn draw(&mut self, frame: impl FnOnce(usize) -> Vec<String>) -> Result<(), Failure> {
        let mut out = io::stdout().lock();
        let (columns, rows) = tcgetwinsize(&out).map_or((0, 0), |size| (size.ws_col, size.ws_row));
        let known = |size: u16| if size == 0 { usize::MAX } else { size.into() };
        let mut lines = frame(known(columns).min(MAX_WIDTH));
        let time = text("updatedDate", &Timestamp::now().millis().into());
        if out.is_terminal() && std::env::var_os("TERM").is_some_and(|term| term != "dumb") {
            // The time, the note and the cursor each take a row.
            let room = known(rows).saturating_sub(3);
            if lines.len() > room {
                let hidden = lines.split_off(room).len();
                lines.push(format!("… and {hidden} more"));
            }
            let screen = format!(
                "{CURSOR_HOME}{ERASE_BELOW}{time}  Ctrl-C quits\n{}\n",
                lines.join("\n")
            );
            out.write_all(screen.as_bytes())?;
        } else if lines != self.printed {
            writeln!(out, "{time}\n{}\n", lines.join("\n"))?;
        }
        self.printed = lines;
        Ok(out.flush()?)
    }
}

fn frame(overview: &ClusterStatus, width: usize) -> Vec<String> {
    let (_, summary) = health(overview);
    let (headline, findings) = summary.split_once('\n').unwrap_or((&summary, ""));
    let mut lines = vec![headline.to_owned()];
    lines.extend(overview.zone_summary.as_deref().map(sanitize));
    lines.push(String::new());
    lines.extend(node_table::lines(&overview.nodes, width));
    lines.extend((!findings.is_empty()).then(String::new));
    lines.extend(findings.lines().map(str::to_owned));
    lines.iter().flat_map(|line| wrap(line, width)).collect()
}

/// Breaks a line at spaces, or within a word that is too long, and indents the continuations.
fn wrap(line: &str, width: usize) -> Vec<String> {
    let indent = INDENT.min(width / 2);
    let (mut lines, mut rest) = (Vec::new(), line.to_owned());
    while let Some((limit, _)) = rest.char_indices().nth(width) {
        let space = rest[..limit].rfind(' ').filter(|at| *at > indent);
        let (head, tail) = rest.split_at(space.unwrap_or(limit));
        lines.push(head.to_owned());
        rest = " ".repeat(indent) + tail.trim_start();
    }
    lines.push(rest);
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn long_names_and_findings_fit_the_width_and_lose_no_text() {
        let message = format!("{} {}", "ü".repeat(150), "ü ".repeat(150));
        let finding = json!({ "check": "", "severity": "", "message": message });
        let overview = json!({
            "nodes": [{ "id": 1, "name": "n".repeat(63), "address": "a".repeat(70) }],
            "health": { "summary": "Critical", "findings": [finding] },
        });
        let overview = ClusterStatus::deserialize(overview).unwrap_or_default();
        for width in [1, 40, MAX_WIDTH] {
            let lines = frame(&overview, width);
            assert!(lines.iter().all(|line| line.chars().count() <= width));
            assert_eq!(lines.concat().matches('ü').count(), 300);
        }
    }
}
