//! `hearth manifest`: configuration as code. It is a client of the API, and keeps no state of its own.
//!
//! ```text
//! yaml        parses YAML and JSON into nodes that know their line
//! source      reads the items that the files declare
//! body        turns them into the body of a request
//! secrets     writes and fills the placeholders of secrets
//! send        sends it to a node, which checks and applies it
//! print       prints the node's report
//! export      prints the items of a cluster as a manifest
//! ```

mod body;
mod export;
mod print;
mod secrets;
mod send;
mod source;
mod yaml;

use std::path::PathBuf;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use hearth_rest::error::ErrorKind;
use hearth_rest::handlers as api;
use hearth_rest::routes::Endpoint;
use hearth_service::manifest::{ChangeReport, Kind};

use self::body::Body;
use self::print::Tense;
use self::send::send;
use self::source::Manifest;
use crate::cli::client::{ApiRequest, CONFIRM_LOCKOUT, Client};
use crate::cli::connect_options::ConnectOptions;
use crate::cli::failure::is_error;
use crate::cli::prompt::LockoutConsent;
use crate::cli::{Failure, Status, print_stdout, refusal, request};

/// How many errors are printed.
const ERRORS_MAX: usize = 20;

#[derive(Args, Debug)]
pub(crate) struct Command {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    connection: ConnectOptions,
    /// Print JSON: the manifest, or the API's report of the changes.
    #[arg(long, global = true, help_heading = "Output")]
    json: bool,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Print groups, chat services, rooms, bookmarks, rules and properties as YAML.
    ///
    /// It omits users, messages, temporary rooms and what the directory manages. A secret appears as the name of the
    /// environment variable from which `apply` takes it.
    Export(Selection),
    /// Show what `apply` would change, field by field. Exits with 8 if there is anything.
    Diff(Comparison),
    /// Create, change and delete what differs from a manifest, in one atomic change.
    ///
    /// Omitted items, fields and entries stay as they are.
    Apply {
        #[command(flatten)]
        comparison: Comparison,
        /// Confirm the deletions of --prune and of items that are null.
        #[arg(long, short)]
        yes: bool,
        /// Make the change even if it locks you or all administrators out.
        #[arg(long)]
        confirm_lockout: bool,
        /// Check your permissions too, and print the changes without making them.
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Args, Debug)]
struct Selection {
    /// Only these kinds of items.
    #[arg(long, value_name = "KIND,…", value_delimiter = ',')]
    #[arg(value_parser = PossibleValuesParser::new(Kind::NAMES).try_map(|name| Kind::from_name(&name).ok_or("unknown kind")))]
    only: Vec<Kind>,
}

impl Selection {
    fn includes(&self, kind: Kind) -> bool {
        self.only.is_empty() || self.only.contains(&kind)
    }
}

#[derive(Args, Debug)]
struct Comparison {
    /// A YAML or JSON file, a directory of such files, or - for standard input.
    file: PathBuf,
    #[command(flatten)]
    selection: Selection,
    /// Also delete the items that the manifest omits from a kind that it has, and likewise members and affiliations.
    #[arg(long)]
    prune: bool,
}

impl Comparison {
    fn read(&self) -> Result<Manifest, Failure> {
        let mut manifest = Manifest::read(&self.file)?;
        manifest
            .sections
            .retain(|kind, _| self.selection.includes(*kind));
        if let Some(kind) = self
            .selection
            .only
            .iter()
            .find(|kind| !manifest.sections.contains_key(kind))
        {
            return Err(format!(
                "--only names {}, which {} does not have",
                kind.name(),
                self.file.display()
            )
            .into());
        }
        Ok(manifest)
    }

    fn request(&self, endpoint: &Endpoint) -> ApiRequest {
        let request = request::to(endpoint);
        if self.prune {
            request.with("prune=true")
        } else {
            request
        }
    }
}

impl Command {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let client = self.connection.client()?;

        match self.action {
            Action::Export(selection) => {
                let kinds = Kind::all().filter(|kind| selection.includes(*kind));
                let sections = export::read(&client, kinds)?;

                match self.json {
                    true => print_stdout(&export::json(sections)),
                    false => print_stdout(&export::yaml(sections)),
                }
            }
            Action::Diff(comparison) => {
                let manifest = comparison.read()?;
                let body = Body::of(&manifest)?;

                let mut report = send(&client, &comparison.request(&api::manifest::DIFF), &body)?;
                print::report(&mut report, &body, self.json, Tense::Planned)?;
                match report.changes.is_empty() {
                    true => Ok(()),
                    false => Err(refusal(Status::Different, "")),
                }
            }
            Action::Apply {
                comparison,
                yes,
                confirm_lockout,
                dry_run,
            } => {
                let is_confirmed = yes || dry_run;
                if comparison.prune && !is_confirmed {
                    let text = "--prune deletes items, and needs --yes; review them with `hearth manifest diff --prune`";
                    return Err(refusal(Status::Usage, text));
                }

                let manifest = comparison.read()?;
                let body = Body::of(&manifest)?;
                if body.has_deletions && !is_confirmed {
                    let text = "the manifest deletes the items that are null, which needs --yes; review them with `hearth manifest diff`";
                    return Err(refusal(Status::Usage, text));
                }

                let request = comparison.request(&api::manifest::APPLY);
                let consent = LockoutConsent::new(confirm_lockout, dry_run);
                let mut report = apply(&client.with_dry_run(dry_run), &request, &body, &consent)?;
                let tense = if dry_run {
                    Tense::Planned
                } else {
                    Tense::Applied
                };
                print::report(&mut report, &body, self.json, tense)
            }
        }
    }
}

fn apply(
    client: &Client,
    request: &ApiRequest,
    body: &Body,
    consent: &LockoutConsent,
) -> Result<ChangeReport, Failure> {
    match send(client, request, body) {
        Err(failure) if is_error(&failure, ErrorKind::AdminLockout) => {
            consent.obtain(&failure)?;
            send(client, &request.with(CONFIRM_LOCKOUT), body)
        }
        result => result,
    }
}

/// Prints the first of `count` errors, and fails if there are any.
fn report_errors(errors: &[String], count: usize, status: Status) -> Result<(), Failure> {
    for error in errors.iter().take(ERRORS_MAX) {
        eprintln!("{}", crate::cli::output::sanitize(error));
    }

    match count {
        0 => Ok(()),
        1 => Err(refusal(
            status,
            "the manifest has 1 error; nothing was changed",
        )),
        count => Err(refusal(
            status,
            format!("the manifest has {count} errors; nothing was changed"),
        )),
    }
}
