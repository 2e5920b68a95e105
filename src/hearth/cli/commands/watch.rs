//! `hearth watch`: follows a cluster's change feed.

use std::time::Duration;

use clap::Args;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use ureq::http::Method;

use crate::cli::Failure;
use crate::cli::client::Question;
use crate::cli::connect_options::Place;
use crate::cli::output::Output;
use crate::cli::verb::{Column, Target, get};

pub const READ: Target = get("/changes").own();

/// The long-poll timeout, in seconds.
const WAIT: u64 = 20;
/// The delay before retrying when no node responds.
const PAUSE: Duration = Duration::from_secs(1);

const COLUMNS: &[Column] = &[
    ("SUBJECT", "subject"),
    ("CHANGE", "type"),
    ("TIME", "time"),
    ("BY", "by"),
];

/// Follow the cluster's change feed: users, groups, rooms and more.
///
/// It resumes without missing events when a node or a connection is lost. With --json each line is
/// an event, and --after resumes after an event's `id`.
#[derive(Args, Debug)]
pub struct Watch {
    /// Print only these event types, such as users,groups.
    #[arg(long, value_name = "TYPE,…")]
    types: Option<String>,
    /// Start after this feed position [default: now].
    #[arg(long, value_name = "POSITION")]
    after: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    place: Place,
}

impl Watch {
    pub fn run(self) -> Result<(), Failure> {
        let client = self.place.client()?;
        let mut after = self.after.clone().unwrap_or_default();
        let (mut has_begun, mut is_waiting) = (false, false);
        loop {
            let question = Question::new(Method::GET, self.path(&after, has_begun));
            let answer = match client.send(&question.patient(Duration::from_secs(WAIT))) {
                Ok(answer) if answer.status() != 503 || !has_begun => answer,
                Err(error) if !has_begun => return Err(error),
                _ => {
                    if !std::mem::replace(&mut is_waiting, true) {
                        eprintln!("hearth: no node responds; retrying");
                    }
                    std::thread::sleep(PAUSE);
                    continue;
                }
            };
            (has_begun, is_waiting) = (true, false);
            if answer.status() == 410 {
                let lost: Value = answer.json()?;
                eprintln!(
                    "hearth: changes after {after} are no longer kept; continuing from the current position"
                );
                after = position(&lost["now"]);
                continue;
            }
            let found: Value = answer.success()?.json()?;
            for event in found["events"].as_array().into_iter().flatten() {
                self.output.line(event, COLUMNS)?;
            }
            after = position(&found["next"]);
        }
    }

    /// The first request does not wait, so it returns a position immediately and no change is
    /// missed.
    fn path(&self, after: &str, waits: bool) -> String {
        let wait = if waits { WAIT } else { 0 };
        let types = self.types.as_deref().unwrap_or_default();
        let [after, types] = [after, types].map(|text| utf8_percent_encode(text, NON_ALPHANUMERIC));
        let base = READ.base.path();
        format!(
            "{base}{}?after={after}&types={types}&wait={wait}",
            READ.path
        )
    }
}

fn position(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
