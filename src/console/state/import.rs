//! The import of a database dump on this node: the uploaded file, its progress and its outcome.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use hearth_base::sync::Mutex;
use hearth_migrate::{Dump, DumpError, Options, Report};
use hearth_service::import::report::{NoteKind, ReportNote};
use hearth_service::import::{Import, ImportResult as Tallies};
use hearth_service::{Caller, Service};
use tokio::runtime::Handle;
use uuid::Uuid;

use super::import_notes::{dump_notes, outcome_notes};
use crate::http::cookies::{is_signed, sign};

const READING_MESSAGE: &str = "reading the dump";
/// The purpose string for signing the token of the login that started the import.
const STARTER_PURPOSE: &str = "import";

/// The state of the import on this node.
pub struct ImportState {
    /// The runtime on which the import thread submits its batches.
    runtime: Handle,
    step: Mutex<Step>,
    /// A signature by the login that started the last import.
    starter: Mutex<String>,
}

#[derive(Clone)]
pub enum Step {
    Idle,
    /// A dump was uploaded and analyzed.
    Previewed(Arc<Upload>, Arc<Report>),
    /// The current activity, and what has been imported so far.
    Running(String, Arc<Tallies>),
    /// The outcome or error, and when the import ended.
    Finished(Arc<Result<Tallies, String>>, Instant),
}

/// An uploaded dump. Its temporary file is deleted on drop.
pub struct Upload {
    pub name: String,
    pub file: File,
    pub options: Options,
}

impl ImportState {
    /// Must be called within a Tokio runtime.
    pub fn new() -> Self {
        Self {
            runtime: Handle::current(),
            step: Mutex::new(Step::Idle),
            starter: Mutex::default(),
        }
    }

    pub(crate) fn step(&self) -> Step {
        self.step.lock().clone()
    }

    pub fn set(&self, step: Step) {
        *self.step.lock() = step;
    }

    fn set_starter(&self, signature: String) {
        *self.starter.lock() = signature;
    }

    pub(crate) fn is_starter(&self, token: &str) -> bool {
        let signature = self.starter.lock();
        is_signed(token, STARTER_PURPOSE, "", &signature)
    }

    /// Revokes the token's access to the status page on logout.
    pub(crate) fn forget_login(&self, token: &str) {
        if self.is_starter(token) {
            self.set_starter(String::new());
        }
    }

    /// Marks the import as running, started by the login with this token.
    pub fn begin(&self, token: &str) {
        self.set(Step::Running(READING_MESSAGE.into(), Arc::default()));
        self.set_starter(sign(token, STARTER_PURPOSE, ""));
    }
}

impl Upload {
    pub fn dump(&self) -> Result<Dump, String> {
        // The file is unlinked, so it is reopened through its descriptor.
        let path = PathBuf::from(format!("/proc/self/fd/{}", self.file.as_raw_fd()));
        let dump = Dump::read(&path, self.options.clone(), &|file| Box::new(file));
        let named = |error: DumpError| {
            error
                .to_string()
                .replace(&*path.to_string_lossy(), &self.name)
        };
        dump.map_err(named)
    }

    /// `id` identifies this run in the log.
    pub fn import(
        &self,
        id: Uuid,
        service: &Arc<Service>,
        state: &ImportState,
        caller: &Caller,
    ) -> Result<Tallies, String> {
        let dump = self.dump()?;
        let total = dump.messages;
        let mut notes = dump_notes(service, dump.report.clone());
        let mut has_begun = false;
        let mut so_far = Tallies::default();
        let mut send = |batch: hearth_migrate::Batch| {
            let mut import = Import {
                id: batch.import,
                replaces: false,
                assumes_new: false,
                message_offset: batch.before,
            };
            state.set(Step::Running(
                batch.progress(total),
                Arc::new(so_far.clone()),
            ));
            let tallies = service.import.run(caller, &mut import, batch.lines, &|| ());
            let tallies = state.runtime.block_on(tallies);
            let tallies = tallies.map_err(|error| DumpError::Sink(Box::new(error)))?;
            has_begun = true;
            so_far.merge(tallies.clone());
            state.set(Step::Running(
                READING_MESSAGE.into(),
                Arc::new(so_far.clone()),
            ));
            Ok(tallies)
        };
        let done = dump.deliver(self.name.clone(), &|file| Box::new(file), &mut send);
        let done = done.map_err(|error| error.to_string());
        if has_begun {
            if let Err(error) = &done {
                notes.insert(
                    0,
                    ReportNote::new(NoteKind::Failure, "import", error.as_str()),
                );
            }
            notes.extend(outcome_notes(&so_far));
            let recorded = state
                .runtime
                .block_on(service.import.record_notes(caller, &notes));
            if let Err(error) = recorded {
                tracing::warn!(import = %id, %error, "cannot record the notes of the import report");
            }
        }
        done
    }
}
