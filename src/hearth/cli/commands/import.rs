//! `hearth import`: migrates data from another server.

use std::fs::File;
use std::io::Read;
use std::path::PathBuf;

use clap::Args;
use data_encoding::HEXLOWER;
use hearth_base::clock::{DAY, Timestamp};
use hearth_migrate::{Batch, Dump, DumpError, Options, Part, Parts, Report, SecurityFile};
use hearth_rest::handlers as api;
use hearth_service::import::ImportResult;

use crate::cli::client::{Body, Client};
use crate::cli::connect_options::ConnectOptions;
use crate::cli::failure::{Status, refusal};
use crate::cli::output::Output;
use crate::cli::progress::{Progress, Ticker};
use crate::cli::{Failure, print_stdout, prompt, request};

/// The media type of newline-delimited JSON.
const NDJSON: &str = "application/x-ndjson";

/// Import accounts with their passwords, rosters, groups, rooms and messages.
///
/// DUMP is a pg_dump or mysqldump of Openfire's database, Openfire's embedded-db directory, or an
/// XEP-0227 export from Prosody or ejabberd. It may be compressed with gzip. Existing data in the
/// cluster is left unchanged, and what you have removed since an earlier import is not added again.
/// So you can repeat an import, and an interrupted one resumes.
#[derive(Args, Debug)]
pub(crate) struct Import {
    /// A pg_dump or mysqldump file, an embedded-db directory, or an XEP-0227 file or directory.
    #[arg(value_name = "DUMP")]
    dump: PathBuf,
    /// Report what would be imported, what would be skipped and what needs a decision, without
    /// changing anything. The exit status is 1 if a decision is needed.
    #[arg(long)]
    check: bool,
    /// Also compare the dump with the cluster. The exit status is 1 if they differ.
    // clap does not require an option that conflicts with a given one.
    #[arg(long, requires = "check", conflicts_with_all = ["replace", "yes"])]
    against_cluster: bool,
    /// Openfire's conf/security.xml, which is needed to decrypt passwords and properties.
    #[arg(long, value_name = "FILE")]
    security_xml: Option<PathBuf>,
    /// Import only these parts: users, rosters, groups, rooms, messages (offline messages),
    /// history, settings.
    #[arg(long, value_name = "PART,…", value_delimiter = ',')]
    only: Vec<Part>,
    /// Skip these parts.
    #[arg(long, value_name = "PART,…", value_delimiter = ',')]
    exclude: Vec<Part>,
    /// Overwrite existing accounts, groups and other data that differ from the dump. What was removed
    /// since an earlier import stays removed.
    #[arg(long, conflicts_with = "check")]
    replace: bool,
    /// Add missing items even if an import before store format 6 may have stored them, unless the
    /// audit log shows their removal.
    #[arg(long)]
    assume_new: bool,
    /// Keep the old server's API secret for existing API clients. End-user clients may still know
    /// it.
    #[arg(long)]
    api_access: bool,
    /// Import even if the report lists open decisions.
    #[arg(long, conflicts_with = "check")]
    yes: bool,
    #[command(flatten)]
    connection: ConnectOptions,
    #[command(flatten)]
    output: Output,
}

impl Import {
    pub(crate) fn run(self) -> Result<(), Failure> {
        if self.assume_new && self.check && !self.against_cluster {
            return Err(refusal(
                Status::Usage,
                "with --check, --assume-new needs --against-cluster",
            ));
        }

        let dump = Dump::read(&self.dump, self.options()?, &self.with_progress("reading"))?;
        if !self.check {
            return self.import(dump);
        }
        if self.against_cluster {
            return self.compare_with_cluster(dump);
        }

        self.show_report(&dump.report)?;
        match dump.report.is_undecided() {
            true => Err("the report lists decisions to make before importing".into()),
            false => Ok(()),
        }
    }

    fn import(&self, mut dump: Dump) -> Result<(), Failure> {
        let client = self.connection.client()?;
        dump.report.apply_remedies(|key| property(&client, key));
        self.confirm(&dump.report)?;

        let report = dump.report.clone();
        let result = self.deliver(&client, dump)?;

        self.show_done(&report, &result)?;
        match result.kinds.values().any(|tally| tally.refused > 0) {
            true => Err("some items were rejected; everything else was imported".into()),
            false => Ok(()),
        }
    }

    /// Sends the dump as a dry run.
    fn compare_with_cluster(&self, mut dump: Dump) -> Result<(), Failure> {
        let client = self.connection.client()?;
        dump.report.apply_remedies(|key| property(&client, key));

        let report = dump.report.clone();
        let result = self.deliver(&client, dump)?;

        self.show_comparison(&report, &result)?;
        match result.kinds.values().any(|tally| tally.is_changed()) {
            true => Err("the dump and the cluster differ".into()),
            false => Ok(()),
        }
    }

    fn options(&self) -> Result<Options, Failure> {
        let security = |file: &PathBuf| -> Result<SecurityFile, Failure> {
            let text = String::from_utf8_lossy(&prompt::read(file)?).into_owned();
            let parsed = SecurityFile::parse(&text);
            parsed.map_err(|error| format!("{}: {error}", file.display()).into())
        };
        Ok(Options {
            parts: Parts::new(&self.only, &self.exclude),
            security: self.security_xml.as_ref().map(security).transpose()?,
            api_access: self.api_access,
        })
    }

    /// Wraps a file in a reader that shows progress.
    fn with_progress(&self, label: &'static str) -> impl Fn(File) -> Box<dyn Read> + use<> {
        move |file| {
            let size = file.metadata().map(|metadata| metadata.len()).ok();
            Box::new(Progress::new(file, label, size))
        }
    }

    fn confirm(&self, report: &Report) -> Result<(), Failure> {
        if !report.is_undecided() || self.yes {
            return Ok(());
        }
        if !prompt::is_interactive() {
            print_stdout(&report.to_string())?;
            let text = "the report lists open decisions; add --yes to import anyway";
            return Err(text.into());
        }

        eprint!("{report}");
        let answer = prompt::ask("Import anyway? [y/N]")?;
        match answer.trim().to_lowercase().as_str() {
            "y" | "yes" => Ok(()),
            _ => Err("cancelled; nothing was changed".into()),
        }
    }

    fn deliver(&self, client: &Client, dump: Dump) -> Result<ImportResult, Failure> {
        let name = self.dump.file_name().unwrap_or(self.dump.as_os_str());
        let source = name.to_string_lossy().into_owned();

        let mut query = format!("replace={}&dryRun={}", self.replace, self.check);
        if self.assume_new {
            query += "&assumeNew=true";
        }

        let total = dump.messages;
        let mut oldest = dump.oldest;
        let mut ticker = Ticker::new();
        let mut send = |batch: Batch| {
            ticker.show(|| batch.progress(total))?;
            let done = send(client, &query, &batch).map_err(DumpError::Sink)?;
            if let Some(oldest) = oldest.take() {
                warn_about_retention(oldest, done.archive_days);
            }
            Ok(done)
        };

        let done = dump.deliver(source, &|file| Box::new(file), &mut send);
        done.map_err(|problem| match problem {
            DumpError::Sink(failure) => failure,
            other => other.into(),
        })
    }

    fn show_report(&self, report: &Report) -> Result<(), Failure> {
        match self.output.is_human_readable() {
            true => print_stdout(&report.to_string()),
            false if self.output.is_quiet() => Ok(()),
            false => self.output.record(report.to_json().to_string().as_bytes()),
        }
    }

    /// Includes the report, because the cluster can be compared only with what an import would send.
    fn show_comparison(&self, report: &Report, done: &ImportResult) -> Result<(), Failure> {
        match self.output.is_human_readable() {
            true => print_stdout(&format!("{report}\nCompared with the cluster\n{done}")),
            false if self.output.is_quiet() => Ok(()),
            false => {
                let mut all = serde_json::to_value(done)?;
                all["report"] = report.to_json();
                self.output.record(all.to_string().as_bytes())
            }
        }
    }

    fn show_done(&self, report: &Report, done: &ImportResult) -> Result<(), Failure> {
        if self.output.is_human_readable() {
            print_stdout(&done.to_string())?;
        } else if !self.output.is_quiet() {
            let mut all = serde_json::to_value(done)?;
            all["notTakenOver"] = report.not_taken_over();
            self.output.record(all.to_string().as_bytes())?;
        }

        // They come last and on standard error, so that they are seen whatever reads the result.
        if let Some(warnings) = report.warnings() {
            eprint!("\n{warnings}");
        }
        Ok(())
    }
}

/// Warns if some messages are older than the archive's retention period.
fn warn_about_retention(oldest: Timestamp, days: u32) {
    if days > 0 && oldest < Timestamp::now().earlier(DAY * days) {
        eprintln!(
            "hearth: the archive keeps messages for {days} days, and some are older: to keep them, interrupt the import, raise the property conversation.maxAge (while it is unset, archive_days of each node applies), and import again"
        );
    }
}

/// A property of the cluster, masked if it is a secret. `None` if it is unset or cannot be read.
fn property(client: &Client, key: &str) -> Option<String> {
    let request = request::to_item(&api::properties::GET_ONE, |_| Some(key.to_owned())).ok()?;
    let property: serde_json::Value = client.execute(&request).ok()?.json().ok()?;
    property["value"].as_str().map(str::to_owned)
}

fn send(client: &Client, query: &str, batch: &Batch) -> Result<ImportResult, Failure> {
    let mut bytes = Vec::new();
    for line in &batch.lines {
        serde_json::to_writer(&mut bytes, line)?;
        bytes.push(b'\n');
    }

    let id = HEXLOWER.encode(&batch.import);
    let before = batch.before;
    let mut request =
        request::to(&api::import::SUBMIT).with(&format!("id={id}&{query}&before={before}"));
    request.body = Some(Body {
        content_type: NDJSON,
        bytes,
    });
    client.execute(&request)?.json()
}
