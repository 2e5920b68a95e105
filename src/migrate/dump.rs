//! The two passes over a dump, whatever its format.

use std::path::{Path, PathBuf};

use hearth_base::clock::Timestamp;
use hearth_service::import::line::Line;
use hearth_state::audit::ImportId;

use crate::kind::DumpFormat;
use crate::merge::{self, MessageOrder};
use crate::options::{Options, ReaderWrapper};
use crate::problem::Result;
use crate::report::Report;
use crate::{openfire, xep0227};

/// A dump after the first pass.
pub struct Dump {
    pub report: Report,
    /// A digest of its messages.
    pub(crate) id: ImportId,
    /// The id of its messages in [`MessageOrder::Former`], which continues an import by Hearth 0.4 or
    /// earlier. It is `id` unless that order is different.
    pub(crate) former_id: ImportId,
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

        let (report, messages) = match &contents {
            DumpContents::Openfire(openfire, _) => (openfire.report(), openfire.message_digest()),
            DumpContents::Accounts(accounts) => (accounts.report(), accounts.message_digest()),
        };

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

    pub(crate) fn emit_in(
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
