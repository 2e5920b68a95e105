//! `hearth manifest`: configuration as code. It is a client of the API, and keeps no state of its own.
//!
//! ```text
//! yaml        parses YAML and JSON into nodes that know their line
//! source      reads the items that the files declare
//! kinds       what differs between the kinds of items
//! cluster     reads the items that the cluster has
//! export      prints those as a manifest
//! plan        compares both, and checks the references between items
//! rules       merges the ordered list of communication rules
//! secrets     writes and fills the placeholders of secrets
//! apply       checks the plan with dry runs, and executes it
//! ```

mod apply;
mod cluster;
mod export;
mod kinds;
mod plan;
mod rules;
mod secrets;
mod source;
mod yaml;

use std::path::PathBuf;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use hearth_service::manifest::Kind;

use self::cluster::Cluster;
use self::plan::Plan;
use self::source::Manifest;
use crate::cli::client::Client;
use crate::cli::connect_options::ConnectOptions;
use crate::cli::{Failure, Status, print_stdout, refusal};

/// How many errors are printed.
const ERRORS_MAX: usize = 20;

#[derive(Args, Debug)]
pub(crate) struct Command {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    connection: ConnectOptions,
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
    /// Validate a manifest, then create and change what differs from it.
    ///
    /// Omitted items, fields and entries stay as they are. An interrupted run can be repeated.
    Apply {
        #[command(flatten)]
        comparison: Comparison,
        /// Confirm the deletions of --prune.
        #[arg(long, short, requires = "prune")]
        yes: bool,
        /// Let the cluster validate the changes, and print them without changing anything.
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
    fn plan(&self, client: &Client) -> Result<Plan, Failure> {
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

        let cluster =
            Cluster::read(client, manifest.sections.keys().copied())?.with_referenced(client)?;
        Plan::new(&manifest, &cluster, self.prune)
    }
}

impl Command {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let client = self.connection.client()?;

        match self.action {
            Action::Export(selection) => {
                let kinds = Kind::ALL
                    .into_iter()
                    .filter(|kind| selection.includes(*kind));
                print_stdout(&export::yaml(&Cluster::read(&client, kinds)?))
            }
            Action::Diff(comparison) => {
                let plan = comparison.plan(&client)?;
                print_stdout(&String::from_iter(
                    plan.steps.iter().map(ToString::to_string),
                ))?;
                eprintln!("{}", plan.summary());

                match plan.steps.is_empty() {
                    true => Ok(()),
                    false => Err(refusal(Status::Different, "")),
                }
            }
            Action::Apply {
                comparison,
                yes,
                dry_run,
            } => {
                if comparison.prune && !yes && !dry_run {
                    let text = "--prune deletes items, and needs --yes; review them with `hearth manifest diff --prune`";
                    return Err(refusal(Status::Usage, text));
                }
                apply::run(&client, &comparison.plan(&client)?, dry_run)
            }
        }
    }
}

/// Prints the errors, and fails if there are any.
fn report(errors: &[String], status: Status) -> Result<(), Failure> {
    for error in errors.iter().take(ERRORS_MAX) {
        eprintln!("{}", crate::cli::output::sanitize(error));
    }

    match errors.len() {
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
