//! `hearth backup undelete`: brings deleted accounts, groups and rooms back into a running cluster.

use std::collections::HashMap;
use std::time::Duration;

use clap::{ArgGroup, Args};
use hearth_backup::{Archive, Undeletions};
use hearth_base::clock::Timestamp;
use hearth_rest::handlers as api;
use hearth_service::undelete::{
    BackupPlan, ClientError, Plan, Report, Selection, Status, Transport, UndeleteResult,
};
use uuid::Uuid;

use super::Source;
use crate::cli::client::{Body, Client};
use crate::cli::connect_options::ConnectOptions;
use crate::cli::failure::{Status as Exit, refusal};
use crate::cli::output::Output;
use crate::cli::progress::Ticker;
use crate::cli::request::{self, stored_username};
use crate::cli::{Failure, print_stdout, time};

/// A node may first have to read the audit log since the backup.
const EXTRA_TIME: Duration = Duration::from_secs(120);

/// Bring deleted accounts, groups and rooms back from a backup into the running cluster.
///
/// Prints its plan, and changes nothing without --yes. Everything else stays as it is now.
/// Administrative rights and issued credentials do not return. You can repeat the command, and an
/// interrupted one resumes.
///
/// From the archive of `hearth backup follow`, each item returns as it was just before its deletion.
///
/// The exit status is 6 if something that you have named is left alone, because it was renamed or
/// erased, or its name has a new holder.
#[derive(Args, Debug)]
#[command(group(ArgGroup::new("selection").required(true).multiple(true)))]
pub(super) struct Undelete {
    #[command(flatten)]
    source: Source,
    /// An account to undelete; can be repeated.
    #[arg(long = "user", value_name = "NAME", group = "selection")]
    users: Vec<String>,
    /// A group to undelete; can be repeated.
    #[arg(long = "group", value_name = "NAME", group = "selection")]
    groups: Vec<String>,
    /// A room to undelete, by name or JID; can be repeated.
    #[arg(long = "room", value_name = "ROOM", group = "selection")]
    rooms: Vec<String>,
    /// Undelete all accounts, groups and persistent rooms that the cluster lacks.
    #[arg(long, group = "selection", conflicts_with_all = ["users", "groups", "rooms"])]
    missing: bool,
    /// In an archive, search only for deletions since this time: a timestamp, a date, or an age such as 2h.
    #[arg(long, value_name = "TIME", value_parser = time::seconds)]
    since: Option<i64>,
    /// The id of the running cluster, if an archive has several that were followed at the same time.
    #[arg(long, value_name = "ID")]
    cluster: Option<Uuid>,
    /// Carry out the plan.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    connection: ConnectOptions,
    #[command(flatten)]
    output: Output,
}

impl Undelete {
    pub(super) fn run(&self) -> Result<(), Failure> {
        let client = self.connection.client()?;
        let transport = |bytes| send(&client, bytes);
        let options = [
            ("--since", self.since.is_some()),
            ("--cluster", self.cluster.is_some()),
        ];

        match self.source.archive(&options)? {
            Some(archive) => self.undelete_from_archive(&archive, &transport),
            None => self.undelete_from_file(&transport),
        }
    }

    fn undelete_from_file(&self, transport: Transport) -> Result<(), Failure> {
        let plan = BackupPlan::new(self.source.open("reading")?, &self.selection(), transport);
        let plan = plan.map_err(|error| self.failure(error))?;

        self.plan_and_execute(plan.report(), |on_progress| plan.execute(on_progress))
    }

    fn undelete_from_archive(
        &self,
        archive: &Archive,
        transport: Transport,
    ) -> Result<(), Failure> {
        Plan::probe(transport).map_err(|error| self.failure(error))?;

        let since = self
            .since
            .map(|seconds| Timestamp(seconds.saturating_mul(1000)));
        let plans = Undeletions::plan(archive, &self.selection(), (self.cluster, since), transport);
        let mut plans = plans.map_err(|error| self.failure(error))?;
        Source::warn_if_unused(&archive.keys);

        self.plan_and_execute(plans.report(), |on_progress| {
            plans.execute(on_progress)?;
            Ok(plans.report())
        })
    }

    /// Prints the plan and, with --yes, executes it.
    fn plan_and_execute(
        &self,
        mut report: Report,
        execute: impl FnOnce(&mut dyn FnMut(usize)) -> Result<Report, ClientError>,
    ) -> Result<(), Failure> {
        self.say(&format!(
            "{report}To undelete: {}.\n",
            report.counts(Status::Planned)
        ))?;

        match report.with_status(Status::Planned).count() {
            0 => {}
            _ if !self.yes => {
                self.say("Nothing was changed. Add --yes to carry out this plan.\n")?
            }
            total => {
                let done = self.execute_with_progress(execute, total)?;
                self.say(&deviations(&report, &done))?;
                self.say(&format!("Undeleted {}.\n", done.counts(Status::Undeleted)))?;
                report = done;
            }
        }

        if !self.output.is_human_readable() && !self.output.is_quiet() {
            self.output
                .record(serde_json::to_vec(&report)?.as_slice())?;
        }
        self.exit_status(&report)
    }

    fn selection(&self) -> Selection {
        match self.missing {
            true => Selection::Missing,
            false => Selection::Named {
                users: self.users.iter().cloned().map(stored_username).collect(),
                groups: self.groups.clone(),
                rooms: self.rooms.clone(),
            },
        }
    }

    fn execute_with_progress(
        &self,
        execute: impl FnOnce(&mut dyn FnMut(usize)) -> Result<Report, ClientError>,
        total: usize,
    ) -> Result<Report, Failure> {
        let mut ticker = Ticker::new();
        let mut done = 0;
        let result = execute(&mut |count| {
            done += count;
            let _ = ticker.show(|| format!("undeleting: {done} of {total}")); // no reason to stop
        });
        drop(ticker);

        result.map_err(|error| {
            eprintln!("hearth: stopped after {done} of {total}; repeating the command continues from there");
            self.failure(error)
        })
    }

    fn say(&self, text: &str) -> Result<(), Failure> {
        drop(Ticker::new()); // clears the progress line
        match self.output.is_human_readable() {
            true => print_stdout(text),
            false => Ok(()),
        }
    }

    /// Fails if an item has failed, or if one that the operator has named was left alone.
    fn exit_status(&self, report: &Report) -> Result<(), Failure> {
        if report.with_status(Status::Failed).next().is_some() {
            return Err(format!("{} cannot be undeleted", report.counts(Status::Failed)).into());
        }

        let mut skipped = report.with_status(Status::Skipped);
        if !self.missing && skipped.any(|item| item.kind != "file") {
            let message = format!("left alone: {}", report.counts(Status::Skipped));
            return Err(refusal(Exit::Conflict, message));
        }
        Ok(())
    }

    fn failure(&self, error: ClientError) -> Failure {
        match error {
            ClientError::Node(failure) | ClientError::Archive(failure) => failure,
            ClientError::NotInBackup(_) | ClientError::NotInArchive(_) => {
                refusal(Exit::NotFound, error.to_string())
            }
            ClientError::Ambiguous(_) => refusal(Exit::Usage, error.to_string()),
            ClientError::Backup(_) | ClientError::Encoding(_) => self.source.named(&error),
            ClientError::Temporary(_) => error.into(),
        }
    }
}

/// The items whose result is not what the plan said.
fn deviations(plan: &Report, done: &Report) -> String {
    let planned: HashMap<_, _> = plan
        .items
        .iter()
        .map(|item| ((item.kind, &item.name), &item.outcome))
        .collect();
    let differing = done.items.iter().filter(|item| {
        let planned = planned.get(&(item.kind, &item.name));
        planned.is_none_or(|one| {
            one.notes != item.outcome.notes || one.missing != item.outcome.missing
        })
    });
    differing.map(ToString::to_string).collect()
}

fn send(client: &Client, bytes: Vec<u8>) -> Result<UndeleteResult, Failure> {
    let mut request = request::to(&api::undelete::SUBMIT).with_extra_time(EXTRA_TIME);
    request.body = Some(Body {
        content_type: "application/octet-stream",
        bytes,
    });
    client.execute(&request)?.json()
}
