//! Reads data from other servers for migration: Openfire database dumps and XEP-0227 exports.
//!
//! A file is read twice. The first pass produces the report of what it contains and what cannot be
//! migrated. The second pass streams it as import lines, so memory use does not grow with the
//! archive. For the report of a database, the second pass is also rehearsed, to count its rows.
//!
//! ```text
//! input, kind             decompresses and decodes a file, and detects its format
//! sql, hsqldb, row        read SQL dumps and Openfire's embedded database as table rows
//! openfire, passwords     convert Openfire's tables and passwords to import lines
//! xep0227                 reads XEP-0227 exports
//! account_data, privacy   PubSub nodes, documents and privacy lists of accounts
//! merge                   emits messages in chronological order, without duplicates
//! spool, scratch          external merge sort and temporary files
//! parts, api_access       the parts of an import that can be selected or skipped
//! archiving               reports what becomes of the archiving policy
//! report, problem         the migration report; errors in reading a dump
//! balance                 accounts for every row of a table
//! encoding_check          detects text that was decoded with the wrong character encoding
//! submission              sends import lines to a cluster in batches
//! csv_users               parses CSV user lists
//! json_lines              recognizes a common mistake in job files
//! ```
//!
//! `hearth_service::import` turns the import lines into commands.

mod account_data;
mod api_access;
mod archiving;
mod balance;
pub mod csv_users;
mod encoding_check;
mod hsqldb;
mod input;
pub mod json_lines;
mod kind;
mod merge;
mod openfire;
mod parts;
mod passwords;
mod privacy;
mod problem;
mod report;
mod row;
pub mod scratch;
mod spool;
mod sql;
mod submission;
mod xep0227;

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::config::Xmpp;
use hearth_service::import::line::Line;
use hearth_state::audit::ImportId;
use kind::DumpFormat;
use merge::MessageOrder;
pub use parts::{Part, Parts};
pub use passwords::SecurityFile;
pub use problem::{DumpError, Result};
pub use report::{Lines, Report, Section, kind_label};
pub use submission::Batch;

/// Wraps the file while it is read, for progress reporting.
pub type ReaderWrapper<'w> = &'w dyn Fn(File) -> Box<dyn Read>;

/// The options of an import.
#[derive(Clone, Debug, Default)]
pub struct Options {
    pub parts: Parts,
    /// Openfire's `conf/security.xml`, with the salt of the passwords.
    pub security: Option<SecurityFile>,
    /// Whether to import the API access settings, so that API clients can keep using the same
    /// secret.
    pub api_access: bool,
}

/// A dump after the first pass.
pub struct Dump {
    pub report: Report,
    /// A digest of its messages.
    id: ImportId,
    /// The id of its messages in [`MessageOrder::Former`], which continues an import by Hearth 0.4 or
    /// earlier. It is `id` unless that order is different.
    former_id: ImportId,
    /// An upper bound on the number of its messages.
    pub messages: u64,
    /// The time of the oldest message.
    pub oldest: Option<Timestamp>,
    path: PathBuf,
    contents: DumpContents,
}

/// What the first pass has kept for the second.
enum DumpContents {
    Openfire(Box<openfire::Openfire>, DumpFormat),
    Accounts(Box<xep0227::Accounts>),
}

impl Dump {
    /// Runs the first pass over a dump. Nothing is changed.
    ///
    /// # Errors
    /// The file is not a supported dump, or is damaged. The message says what to do.
    pub fn read(path: &Path, options: Options, wrap: ReaderWrapper) -> Result<Self> {
        let format = DumpFormat::of(path)?;
        let contents = match format {
            DumpFormat::Accounts => {
                let accounts = xep0227::Accounts::read(path, options, wrap)?;
                DumpContents::Accounts(Box::new(accounts))
            }
            format => {
                let openfire = openfire::Openfire::read(path, &format, options, wrap)?;
                DumpContents::Openfire(Box::new(openfire), format)
            }
        };

        let (mut report, messages) = match &contents {
            DumpContents::Openfire(openfire, _) => (openfire.report(), openfire.message_digest()),
            DumpContents::Accounts(accounts) => (accounts.report(), accounts.message_digest()),
        };
        report_retention(&mut report, messages.oldest);

        // A cluster knows messages only by their position, so another order needs another id.
        let former_id = messages.digest();
        let id = match &contents {
            DumpContents::Openfire(openfire, _) if openfire.is_reordered() => {
                merge::chronological_id(former_id)
            }
            _ => former_id,
        };

        Ok(Self {
            report,
            id,
            former_id,
            messages: messages.count(),
            oldest: messages.oldest,
            path: path.to_owned(),
            contents,
        })
    }

    /// Passes all objects to `sink`, dependencies first and messages in chronological order.
    ///
    /// # Errors
    /// The dump has changed since the first pass, or `sink` fails.
    pub fn emit(self, wrap: ReaderWrapper, sink: &mut dyn FnMut(Line) -> Result<()>) -> Result<()> {
        self.emit_in(MessageOrder::Chronological, wrap, sink)
    }

    fn emit_in(
        self,
        order: MessageOrder,
        wrap: ReaderWrapper,
        sink: &mut dyn FnMut(Line) -> Result<()>,
    ) -> Result<()> {
        match self.contents {
            DumpContents::Openfire(openfire, format) => {
                openfire.emit(&self.path, &format, order, wrap, sink)
            }
            DumpContents::Accounts(accounts) => accounts.emit(&self.path, wrap, sink),
        }
    }
}

/// Reports messages that are older than the default retention period of the archive.
fn report_retention(report: &mut Report, oldest: Option<Timestamp>) {
    let days = Xmpp::DEFAULT_ARCHIVE_DAYS;
    let cutoff = Timestamp::now().earlier(DAY * days);
    let Some(oldest) = oldest.filter(|oldest| *oldest < cutoff) else {
        return;
    };

    let age = Timestamp::now()
        .since_epoch()
        .saturating_sub(oldest.since_epoch());
    let age = age.as_secs().div_ceil(DAY.as_secs());
    let reason = format!(
        "are kept only if the property conversation.maxAge, or else archive_days in hearth.toml ({days} by default), covers them at the time of the import: the oldest needs {age}, and 0 keeps all"
    );
    report.record_loss(format!("messages older than {days} days"), reason);
}
