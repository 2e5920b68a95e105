//! `hearth backup followers` and `hearth backup retire`.

use clap::Args;
use hearth_rest::handlers::backup_followers as api;

use crate::cli::connect_options::ConnectOptions;
use crate::cli::output::{Column, Output, sanitize};
use crate::cli::{Failure, print_stdout, request};

const COLUMNS: &[Column] = &[
    ("ID", "id"),
    ("LAG SECONDS", "lagSeconds"),
    ("INDEX", "archivedIndex"),
    ("REPORTED", "reportedDate"),
    ("TARGET", "target"),
    ("ERROR", "error"),
];

/// List the backup followers, each with the age of the oldest write that its archive lacks.
#[derive(Args, Debug)]
pub(super) struct List {
    #[command(flatten)]
    connection: ConnectOptions,
    #[command(flatten)]
    output: Output,
}

impl List {
    pub(super) fn run(&self) -> Result<(), Failure> {
        self.output.check_fields(COLUMNS)?;
        let response = self
            .connection
            .client()?
            .execute(&request::to(&api::LIST))?;
        self.output.list(response.reader(), COLUMNS)
    }
}

/// Stop expecting reports from a backup follower that is gone for good.
///
/// Its archive stays as it is. A follower that still runs returns with its next report.
#[derive(Args, Debug)]
pub(super) struct Retire {
    /// As `hearth backup followers` shows it.
    id: String,
    #[command(flatten)]
    connection: ConnectOptions,
}

impl Retire {
    pub(super) fn run(&self) -> Result<(), Failure> {
        let retire = request::to_item(&api::RETIRE, |_| Some(self.id.clone()))?;
        self.connection.client()?.execute(&retire)?;
        print_stdout(&format!("retired {}\n", sanitize(&self.id)))
    }
}
