//! `hearth import`: moves in from another server.

use std::fs::File;
use std::io::Read;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use data_encoding::HEXLOWER;

use crate::actions::import::Done;
use crate::base::clock::Timestamp;
use crate::import::{Batch, Dump, Options, Part, Parts, Problem, Report, SecurityFile};

use super::client::{Body, Client};
use super::output::Output;
use super::place::Place;
use super::progress::{Progress, Ticker};
use super::request::{path, question};
use super::verb::{Target, get, post};
use super::{Failure, prompt, say};

pub const TAKE: Target = post("/import").own();
const PROPERTY: Target = get("/system/properties/{propertyKey}");
/// The media type of a line of JSON for each thing.
const LINES: &str = "application/x-ndjson";
const DAY: Duration = Duration::from_secs(24 * 3600);

/// Takes over accounts with their passwords, contacts, groups, rooms and messages.
///
/// DUMP is what pg_dump or mysqldump write of Openfire's database, its folder embedded-db, or
/// accounts as XEP-0227 has them, which Prosody and ejabberd write. It may be packed with gzip.
/// Whatever the cluster has already stays as it is, so the same import can be repeated, and goes on
/// where it was interrupted.
#[derive(Args, Debug)]
pub struct Import {
    /// A file of pg_dump or mysqldump, the folder embedded-db, or a file or folder of XEP-0227.
    #[arg(value_name = "DUMP")]
    dump: PathBuf,
    /// Change nothing, but say what would come over, what would not, and what to decide before.
    /// The exit status is 1 if there is something to decide.
    #[arg(long)]
    check: bool,
    /// Compare the dump with the cluster, too. The exit status is 1 if they differ.
    #[arg(long, requires = "check")]
    against_cluster: bool,
    /// Openfire's conf/security.xml, which newer installations need to read passwords.
    #[arg(long, value_name = "FILE")]
    security_xml: Option<PathBuf>,
    /// Take only these parts: users, contacts, groups, rooms, messages (that wait), history,
    /// settings.
    #[arg(long, value_name = "PART,…", value_delimiter = ',')]
    only: Vec<Part>,
    /// Leave out these parts.
    #[arg(long, value_name = "PART,…", value_delimiter = ',')]
    without: Vec<Part>,
    /// Replace accounts, groups and all else here that differ from the dump.
    #[arg(long, conflicts_with = "check")]
    replace: bool,
    /// Let programs go on with the API secret of the old server. Clients may still know it.
    #[arg(long)]
    api_access: bool,
    /// Go on although something should be decided before.
    #[arg(long, conflicts_with = "check")]
    yes: bool,
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    output: Output,
}

impl Import {
    pub fn run(self) -> Result<(), Failure> {
        let mut dump = Dump::read(&self.dump, self.options()?, &self.shown("reading"))?;
        if !self.check {
            let client = self.place.client()?;
            dump.report.apply_remedies(|key| property(&client, key));
            self.confirm(&dump.report)?;
            let done = self.deliver(&client, dump)?;
            self.show_done(&done)?;
            return match done.kinds.values().any(|tally| tally.refused > 0) {
                true => Err("not everything could come over; all the rest has".into()),
                false => Ok(()),
            };
        }
        let is_undecided = dump.report.is_undecided();
        if self.against_cluster {
            let done = self.deliver(&self.place.client()?, dump)?;
            self.show_done(&done)?;
            return match done.kinds.values().any(|tally| tally.is_changed()) {
                true => Err("the dump and the cluster differ".into()),
                false => Ok(()),
            };
        }
        self.show_report(&dump.report)?;
        match is_undecided {
            true => Err("something has to be decided before an import".into()),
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
            parts: Parts::new(&self.only, &self.without),
            security: self.security_xml.as_ref().map(security).transpose()?,
            api_access: self.api_access,
        })
    }

    /// Shows how far a file is read.
    fn shown(&self, what: &'static str) -> impl Fn(File) -> Box<dyn Read> + use<> {
        move |file| {
            let size = file.metadata().map(|metadata| metadata.len()).ok();
            Box::new(Progress::new(file, what, size))
        }
    }

    fn confirm(&self, report: &Report) -> Result<(), Failure> {
        if !report.is_undecided() || self.yes {
            return Ok(());
        }
        if !prompt::is_possible() {
            say(&report.to_string())?;
            let text = "something has to be decided first; to import all the same, add --yes";
            return Err(text.into());
        }
        eprint!("{report}");
        let answer = prompt::ask("Import all the same? [y/N]")?;
        match answer.trim().to_lowercase().as_str() {
            "y" | "yes" => Ok(()),
            _ => Err("nothing was done".into()),
        }
    }

    fn deliver(&self, client: &Client, dump: Dump) -> Result<Done, Failure> {
        let name = self.dump.file_name().unwrap_or(self.dump.as_os_str());
        let (source, id) = (
            name.to_string_lossy().into_owned(),
            HEXLOWER.encode(&dump.id),
        );
        let query = format!("id={id}&replace={}&dryRun={}", self.replace, self.check);
        let (total, mut oldest, mut ticker) = (dump.messages, dump.oldest, Ticker::new());
        let mut send = |batch: Batch| {
            ticker.show(|| batch.progress(total))?;
            let done = send(client, &query, &batch).map_err(Problem::Taker)?;
            if let Some(oldest) = oldest.take() {
                warn(oldest, done.archive_days);
            }
            Ok(done)
        };
        let done = dump.deliver(source, &|file| Box::new(file), &mut send);
        done.map_err(|problem| match problem {
            Problem::Taker(failure) => failure,
            other => other.into(),
        })
    }

    fn show_report(&self, report: &Report) -> Result<(), Failure> {
        match self.output.is_for_people() {
            true => say(&report.to_string()),
            false if self.output.is_quiet() => Ok(()),
            false => self.output.record(report.to_json().to_string().as_bytes()),
        }
    }

    fn show_done(&self, done: &Done) -> Result<(), Failure> {
        match self.output.is_for_people() {
            true => say(&done.to_string()),
            false if self.output.is_quiet() => Ok(()),
            false => self.output.record(serde_json::to_vec(done)?.as_slice()),
        }
    }
}

/// Messages that are too old for the archive do not stay there.
fn warn(oldest: Timestamp, days: u32) {
    if days > 0 && oldest < Timestamp::now().earlier(DAY * days) {
        eprintln!(
            "hearth: the archive keeps messages for {days} days, and some are older: to keep them, stop this, set archive_days for all nodes, and import again"
        );
    }
}

/// A property of the cluster, masked if it is a secret. `None` if it is unset or cannot be read.
fn property(client: &Client, key: &str) -> Option<String> {
    let path = path(PROPERTY, |_| Some(key.to_owned())).ok()?;
    let answer = client.ask(&question(PROPERTY, &path).ok()?).ok()?;
    let property: serde_json::Value = answer.json().ok()?;
    property.get("value")?.as_str().map(str::to_owned)
}

fn send(client: &Client, query: &str, batch: &Batch) -> Result<Done, Failure> {
    let mut bytes = Vec::new();
    for line in &batch.lines {
        serde_json::to_writer(&mut bytes, line)?;
        bytes.push(b'\n');
    }
    let before = batch.before;
    let path = format!("{}?{query}&before={before}", path(TAKE, |_| None)?);
    let mut question = question(TAKE, &path)?;
    question.body = Some(Body {
        content_type: LINES,
        bytes,
    });
    client.ask(&question)?.json()
}
