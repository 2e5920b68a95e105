//! Reads what other servers leave behind: dumps of Openfire's database, and XEP-0227.
//!
//! A file is read twice. The first reading finds what there is, and what cannot come over; that is
//! the report. The second one gives it away, line by line. So memory does not grow with the archive.

mod belongings;
mod delivery;
mod hsqldb;
mod input;
pub mod json_lines;
mod kind;
mod letters;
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
pub mod staff;
mod xep0227;

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::actions::import::line::Line;
use crate::base::clock::Timestamp;
use crate::config::Xmpp;
use crate::state::audit::ImportId;

pub use delivery::Batch;
use kind::Kind;
pub use parts::{Part, Parts};
pub use passwords::SecurityFile;
pub use problem::{Problem, Result};
pub use report::{Lines, Report, Section};

const DAY: Duration = Duration::from_secs(24 * 3600);

/// Sees the bytes of the file while they are read, to show how far the reading is.
pub type Wrap<'w> = &'w dyn Fn(File) -> Box<dyn Read>;

/// What whoever imports has decided.
#[derive(Clone, Debug, Default)]
pub struct Options {
    pub parts: Parts,
    /// Openfire's `conf/security.xml`, with the salt of the passwords.
    pub security: Option<SecurityFile>,
    /// Whether programs go on to use the API with the same secret.
    pub api_access: bool,
}

/// A dump that was read once.
pub struct Dump {
    pub report: Report,
    /// A digest of its messages.
    pub id: ImportId,
    /// How many messages it has, at most.
    pub messages: u64,
    /// When the first of them was sent.
    pub oldest: Option<Timestamp>,
    path: PathBuf,
    found: Found,
}

enum Found {
    Openfire(Box<openfire::Openfire>, Kind),
    Accounts(Box<xep0227::Accounts>),
}

impl Dump {
    /// Reads a dump, and changes nothing.
    ///
    /// # Errors
    /// It is none, or it is damaged. The text says what to do.
    pub fn read(path: &Path, options: Options, wrap: Wrap) -> Result<Self> {
        let kind = Kind::of(path)?;
        let found = match kind {
            Kind::Accounts => {
                let accounts = xep0227::Accounts::read(path, options, wrap)?;
                Found::Accounts(Box::new(accounts))
            }
            kind => {
                let openfire = openfire::Openfire::read(path, &kind, options, wrap)?;
                Found::Openfire(Box::new(openfire), kind)
            }
        };
        let (mut report, tally) = match &found {
            Found::Openfire(openfire, _) => (openfire.report(), openfire.tally()),
            Found::Accounts(accounts) => (accounts.report(), accounts.tally()),
        };
        let days = Xmpp::default().archive_days;
        let begin = Timestamp::now().earlier(DAY * days);
        if let Some(oldest) = tally.oldest.filter(|oldest| *oldest < begin) {
            let age = Timestamp::now()
                .since_epoch()
                .saturating_sub(oldest.since_epoch());
            let age = age.as_secs().div_ceil(DAY.as_secs());
            let why = format!(
                "are kept only if archive_days in hearth.toml ({days} by default) covers them at the time of the import: the oldest needs {age}, and 0 keeps all"
            );
            report.lose(format!("messages older than {days} days"), why);
        }
        Ok(Self {
            report,
            id: tally.digest(),
            messages: tally.count(),
            oldest: tally.oldest,
            path: path.to_owned(),
            found,
        })
    }

    /// Gives away all things, those that others need first. Messages come by time.
    ///
    /// # Errors
    /// The dump has changed, or whoever takes the things fails.
    pub fn give(self, wrap: Wrap, take: &mut dyn FnMut(Line) -> Result<()>) -> Result<()> {
        match self.found {
            Found::Openfire(openfire, kind) => openfire.give(&self.path, &kind, wrap, take),
            Found::Accounts(accounts) => accounts.give(&self.path, wrap, take),
        }
    }
}
