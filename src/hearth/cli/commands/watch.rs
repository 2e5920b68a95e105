//! `hearth watch`: follows a cluster's change feed.

use std::time::Duration;

use clap::Args;
use hearth_rest::handlers as api;

use crate::cli::Failure;
use crate::cli::client::{ApiRequest, Client};
use crate::cli::connect_options::ConnectOptions;
use crate::cli::output::{Column, Output};
use crate::cli::request::{self, encoded};
use crate::cli::responses::{FeedBatch, FeedEvent, FeedGap, Received};

/// The long-poll timeout, in seconds.
const LONG_POLL_SECONDS: u64 = 20;
/// The delay before retrying when no node responds.
const RETRY_DELAY: Duration = Duration::from_secs(1);

const COLUMNS: &[Column] = &[
    ("SUBJECT", "subject"),
    ("CHANGE", "type"),
    ("TIME", "time"),
    ("AUTHOR", "by"),
];

/// Follow the cluster's change feed: users, groups, rooms and more.
///
/// It resumes without missing events when a node or a connection is lost. With --json each line is
/// an event, and --after resumes after an event's `id`.
#[derive(Args, Debug)]
pub(crate) struct Watch {
    /// Print only these event types, such as users,groups.
    #[arg(long, value_name = "TYPE,…")]
    types: Option<String>,
    /// Start after this feed position [default: now].
    #[arg(long, value_name = "POSITION")]
    after: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: ConnectOptions,
}

impl Watch {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let client = self.connection.client()?;
        let types = encoded(self.types.as_deref().unwrap_or_default());
        let request = request::to(&api::feed::READ).with(&format!("types={types}"));
        let print = |event: &Received<FeedEvent>| self.output.line(&event.json, COLUMNS);
        follow(
            &client,
            &request,
            self.after.clone().unwrap_or_default(),
            print,
        )
    }
}

/// Long-polls a feed from the position `after` on, and retries while no node responds.
pub(crate) fn follow(
    client: &Client,
    request: &ApiRequest,
    mut after: String,
    print: impl Fn(&Received<FeedEvent>) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let mut has_begun = false;
    let mut is_waiting = false;

    loop {
        // The first request does not wait, so it returns a position immediately and no event is
        // missed.
        let wait = if has_begun { LONG_POLL_SECONDS } else { 0 };
        let request = request.with(&format!("after={}&wait={wait}", encoded(&after)));
        let response =
            match client.send(&request.with_extra_time(Duration::from_secs(LONG_POLL_SECONDS))) {
                Ok(response) if response.status() != 503 || !has_begun => response,
                Err(error) if !has_begun => return Err(error),
                _ => {
                    if !std::mem::replace(&mut is_waiting, true) {
                        eprintln!("hearth: no node is responding; retrying");
                    }
                    std::thread::sleep(RETRY_DELAY);
                    continue;
                }
            };
        has_begun = true;
        is_waiting = false;

        if response.status() == 410 {
            let FeedGap { now } = response.json()?;
            eprintln!("hearth: events after {after} are no longer kept; continuing from {now}");
            after = now;
            continue;
        }

        let batch: FeedBatch = response.success()?.json()?;
        batch.events.iter().try_for_each(&print)?;
        after = batch.next;
    }
}
