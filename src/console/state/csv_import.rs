//! The CSV user imports on this node: uploaded files, progress and outcomes.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use hearth_base::jid::Localpart;
use hearth_base::sync::Mutex;
use hearth_service::ServiceError;
use hearth_service::csv_import::{CsvImportOptions, CsvImportSummary, CsvUser};
use tokio::runtime::Handle;

/// The maximum number of imports that this node keeps, one per uploading user.
const MAX_IMPORTS: usize = 8;

/// The CSV imports on this node, by uploading user.
pub struct CsvImports {
    /// The runtime on which the import thread submits its commands.
    pub runtime: Handle,
    steps: Mutex<Vec<(Localpart, Step)>>,
}

#[derive(Clone)]
pub enum Step {
    Idle,
    Previewed(Arc<CsvUpload>),
    /// The number of users processed so far.
    Running(Arc<AtomicUsize>),
    /// The outcome.
    Finished(Arc<Result<CsvImportSummary, ServiceError>>),
}

/// An uploaded and parsed CSV file.
pub struct CsvUpload {
    /// Ties the Import button to the file that was previewed.
    pub id: String,
    pub name: String,
    pub users: Vec<CsvUser>,
    pub rules: CsvImportOptions,
    pub ignored: Vec<String>,
    /// How the file was read, with sample rows.
    pub description: Vec<String>,
    pub warnings: Vec<String>,
    pub preview: CsvImportSummary,
    /// The passwords generated for new users, as CSV.
    pub passwords: String,
}

impl CsvImports {
    /// Must be called within a Tokio runtime.
    pub fn new() -> Self {
        Self {
            runtime: Handle::current(),
            steps: Mutex::default(),
        }
    }

    pub(crate) fn step(&self, uploader: &Localpart) -> Step {
        let steps = self.steps.lock();
        let step = steps.iter().find(|(name, _)| name == uploader);
        step.map_or(Step::Idle, |(_, step)| step.clone())
    }

    pub fn set(&self, uploader: &Localpart, step: Step) {
        let mut steps = self.steps.lock();
        steps.retain(|(name, _)| name != uploader);
        if steps.len() == MAX_IMPORTS {
            steps.remove(0);
        }
        steps.push((uploader.clone(), step));
    }
}
