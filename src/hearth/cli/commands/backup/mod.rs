//! `hearth backup`: writes a backup of a running cluster to a file. Its subcommands follow a cluster, and read backups and
//! archives.

mod follow;
mod followers;
mod list;
mod rotation;
mod source;
pub(crate) mod target;
pub(crate) mod undelete;
mod verify;

use std::cell::RefCell;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use data_encoding::HEXLOWER;
use hearth_backup::encryption;
use hearth_raft::Damage;
use hearth_rest::handlers as api;
use hearth_service::backup::{BackupReader, Inspection};
use rustix::process::setpriority_process;
use serde_json::Value;
pub(crate) use source::Source;
use target::OutputFile;
use uuid::Uuid;

use crate::cli::client::{ApiResponse, Client};
use crate::cli::connect_options::ConnectOptions;
use crate::cli::failure::Refusal;
use crate::cli::output::Output;
use crate::cli::progress::Progress;
use crate::cli::{Failure, Status, refusal, request};

/// The nice value of the command (nice(2)).
const NICENESS: i32 = 19;

/// Back up a running cluster.
///
/// The backup contains every write acknowledged before it started: accounts with their password
/// hashes, all settings including the API secret, messages, and the audit log. Store it securely,
/// or encrypt it. It does not contain node-local files: hearth.toml, certificates and the cluster
/// secret.
///
/// If records or files are missing, the backup is still written, but the exit status is 7 and --keep
/// deletes nothing. A backup of another cluster is never replaced or deleted.
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(crate) struct Backup {
    #[command(subcommand)]
    other: Option<Command>,
    /// The file to write, a directory for a file with a timestamped name, or - for standard output.
    #[arg(value_name = "FILE", required = true)]
    file: Option<PathBuf>,
    /// Encrypt the backup to this age public key; can be repeated.
    #[arg(long, value_name = "KEY")]
    recipient: Vec<String>,
    /// If FILE is a directory, keep this many backups of this cluster in it and delete its older ones.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    keep: Option<u32>,
    #[command(flatten)]
    connection: ConnectOptions,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Subcommand)]
enum Command {
    Follow(Box<follow::Follow>),
    Followers(followers::List),
    Retire(followers::Retire),
    List(list::List),
    Verify(verify::Verify),
    Undelete(Box<undelete::Undelete>),
}

impl Backup {
    pub(crate) fn run(self) -> Result<(), Failure> {
        match &self.other {
            Some(Command::Follow(follow)) => follow.run(),
            Some(Command::Followers(list)) => list.run(),
            Some(Command::Retire(retire)) => retire.run(),
            Some(Command::List(list)) => list.run(),
            Some(Command::Verify(verify)) => verify.run(),
            Some(Command::Undelete(undelete)) => undelete.run(),
            None => self.take_backup(),
        }
    }

    fn take_backup(&self) -> Result<(), Failure> {
        let file = self.file.as_deref().unwrap_or(Path::new("-"));
        if self.keep.is_some() && !file.is_dir() {
            let text = format!("--keep needs a directory, which {} is not", file.display());
            return Err(refusal(Status::Usage, text));
        }
        let recipients = recipients(&self.recipient)?;
        let client = self.connection.client()?;

        // Lower the priority, since the node may be serving clients on the same machine.
        let _ = setpriority_process(None, NICENESS);
        let stored = self.store(&client, file, &recipients);
        let (written, mut summary) = stored.inspect_err(|error| report_failure(&client, error))?;
        report_success(&client);

        let Some(written) = written else {
            return Ok(());
        };
        if let Some(count) = self.keep {
            rotation::keep_newest(&written, count.try_into()?)?;
        }
        summary.insert(0, ("file", written.to_string_lossy().into()));
        show(&self.output, summary)
    }

    /// Downloads and verifies a complete backup. Returns its path, if it has one, and its summary.
    fn store(
        &self,
        client: &Client,
        file: &Path,
        recipients: &[encryption::Recipient],
    ) -> Result<(Option<PathBuf>, Fields), Failure> {
        let out = OutputFile::open(file)?;
        let response = client.send(&request::to(&api::backup::READ))?;
        let input = Progress::new(response.success()?.reader(), "backing up", None);

        let (cluster, input) = peek_cluster(input)?;
        if let Some(path) = out.path() {
            rotation::check_replaceable(path, cluster)?;
        }
        let out = encryption::Output::new(out, recipients, Some(cluster))?;

        // Everything read here is also written out. Only a valid backup gets its final name.
        let out = RefCell::new(out);
        let mut inspection = Inspection::new(BackupReader::open(TeeReader { input, out: &out })?);
        inspection.try_for_each(|record| record.map(drop))?;

        let failure = incomplete(&inspection);
        let mut summary = contents(inspection);
        let written = out.into_inner().finish()?.finish()?;

        if let Some(failure) = failure {
            // It does not count as the last backup, and older ones may have what it lacks.
            if let Some(written) = written {
                summary.insert(0, ("file", written.to_string_lossy().into()));
                let _ = show(&self.output, summary); // a closed pipe must not hide the exit code
            }
            return Err(failure);
        }
        Ok((written, summary))
    }
}

/// Returns the cluster that a backup is from, and the whole backup.
fn peek_cluster(mut input: impl Read) -> Result<(Uuid, impl Read), Failure> {
    let start = RefCell::new(Vec::new());
    let tee = TeeReader {
        input: &mut input,
        out: &start,
    };
    let cluster = BackupReader::open(tee)?.header().cluster;

    Ok((cluster, io::Cursor::new(start.into_inner()).chain(input)))
}

/// Has the cluster record the time of the backup. The node that sent it cannot know that it was stored.
fn report_success(client: &Client) {
    let recorded = client.send(&request::to(&api::backup::RECORD));
    if let Err(error) = recorded.and_then(ApiResponse::success) {
        eprintln!("hearth: the backup is complete, but the cluster could not record it: {error}");
    }
}

/// Tells the cluster, so that it warns its operators, unless it is unavailable or has refused the credentials.
fn report_failure(client: &Client, error: &Failure) {
    let status = error.downcast_ref::<Refusal>().map(|one| one.status);
    if matches!(status, None | Some(Status::Failed | Status::Unhealthy)) {
        // The first error is the one to show.
        let _ = client.send(&request::to(&api::backup::RECORD_FAILURE));
    }
}

fn recipients(keys: &[String]) -> Result<Vec<encryption::Recipient>, Failure> {
    encryption::recipients(keys).map_err(|reason| refusal(Status::Usage, reason))
}

/// The failure of a backup that can be restored but lacks records or uploaded files.
fn incomplete(inspection: &Inspection<impl Read>) -> Option<Failure> {
    lacking(&inspection.missing_records(), inspection.missing_files())
}

pub(crate) fn lacking(records: &[Damage], files: usize) -> Option<Failure> {
    let mut lacks = Vec::new();
    let mut advice = String::new();
    if !records.is_empty() {
        lacks.push(Damage::summary(records));
        advice += ". `hearth cluster losses` lists the records that no node has";
    }
    if files > 0 {
        lacks.push(format!("{files} of the uploaded files"));
        advice += ". `hearth file list --unavailable` lists the files that no node has";
    }

    let lacks = lacks.join(" and ");
    let text = format!(
        "the backup is incomplete: it lacks {lacks}, because the node had no intact copy. Everything else can be restored{advice}"
    );
    (!lacks.is_empty()).then(|| refusal(Status::Unhealthy, text))
}

/// A reader that also writes everything it reads to `out`.
struct TeeReader<'o, R, W> {
    input: R,
    out: &'o RefCell<W>,
}

impl<R: Read, W: Write> Read for TeeReader<'_, R, W> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let n = self.input.read(buf)?;
        self.out.borrow_mut().write_all(&buf[..n])?;
        Ok(n)
    }
}

type Fields = Vec<(&'static str, Value)>;

/// The summary of a backup that has been read completely.
fn contents(inspection: Inspection<impl Read>) -> Fields {
    let head = inspection.head().clone();
    let count = |name: &str| head.counts.get(name).copied().into();
    let names = |damage: Vec<Damage>| damage.iter().map(Damage::to_string).collect();
    vec![
        ("release", head.release.into()),
        ("format", head.format.into()),
        ("cluster", head.cluster.to_string().into()),
        ("index", head.index.into()),
        ("time", head.time.to_stamp().into()),
        ("domain", head.domain.into()),
        ("users", count("users")),
        ("groups", count("groups")),
        ("rooms", count("rooms")),
        ("messages", count("messages")),
        ("auditEntries", count("auditEntries")),
        ("files", count("files")),
        ("missingFiles", inspection.missing_files().into()),
        ("missingRecords", names(inspection.missing_records())),
        ("acceptedLosses", names(inspection.accepted_losses())),
        ("checksum", HEXLOWER.encode(&inspection.checksum()).into()),
    ]
}

/// Shows the fields in their order.
fn show(output: &Output, fields: Fields) -> Result<(), Failure> {
    let member = |(name, value): (&str, Value)| format!("{}:{value}", Value::from(name));
    let members: Vec<String> = fields.into_iter().map(member).collect();
    output.record(format!("{{{}}}", members.join(",")).as_bytes())
}
