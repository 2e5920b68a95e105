//! Brings deleted accounts, groups and rooms back from a backup into the running cluster.
//!
//! The client reads the backup and sends only what is missing, so a node never holds a second state.
//! Nodes keep nothing between requests that they cannot read from the journal and the audit log again.
//!
//! ```text
//! client, report       reads a backup and sends its parts to a node; what the operator is told
//! extract, links       what the backup has about an account, a group or a room
//! protocol, names      the requests; the names in a link
//! history, holders     what has happened since the backup, and to whom
//! planner              what therefore returns
//! grants, restrictions what was revoked and what was restricted between the backup and the deletion
//! rights, room_texts   what never returns; the history and the subject of a room
//! ```

mod client;
mod extract;
mod from_backup;
mod grants;
mod history;
mod holders;
mod links;
mod names;
mod planner;
mod protocol;
mod report;
mod restrictions;
mod rights;
mod room_texts;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use futures_util::future::LocalBoxFuture;
use futures_util::stream::{self, LocalBoxStream};
use hearth_state::files::File;
use hearth_state::undeletions::{self, Name, Object, Undeletion};
use hearth_state::{Command, Refusal, State, encoding};
use tokio::sync::Mutex;
use tokio::time::timeout;

pub use self::client::{ClientError, Plan, Selection, Transport};
pub use self::extract::{is_excluded_from_sso, is_undeletable};
pub use self::from_backup::BackupPlan;
use self::history::History;
use self::planner::Planner;
use self::protocol::{MESSAGE_BYTES_MAX, Message, PROBE, Step};
pub use self::protocol::{Outcome, Status, UndeleteResult};
pub use self::report::{Report, ReportItem};
use self::room_texts::RebuildError;
use crate::chat::archive::{ArchiveError, ArchiveManager};
use crate::chat::audit::{AuditManager, DELETION_LABEL};
use crate::common::backend::Request;
use crate::common::retention_limits::limits_in_force;
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

/// How often an undeletion is planned, while other accounts or groups are deleted or renamed.
const ATTEMPTS_MAX: usize = 50;

/// How long a request waits for the one before it, and for each chunk of its body.
const WAIT_MAX: Duration = Duration::from_secs(30);

type Body<'b> = LocalBoxStream<'b, io::Result<Bytes>>;

/// Executes the requests of `hearth backup undelete`.
pub struct Undeleter {
    backend: Arc<Backend>,
    audit: Arc<AuditManager>,
    archive: Arc<ArchiveManager>,
    /// The history since the backup of the last request. Its lock admits one request at a time, which
    /// bounds their memory.
    history: Mutex<History>,
}

impl Undeleter {
    pub(crate) fn new(
        backend: &Arc<Backend>,
        audit: &Arc<AuditManager>,
        archive: &Arc<ArchiveManager>,
    ) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            audit: Arc::clone(audit),
            archive: Arc::clone(archive),
            history: Mutex::default(),
        })
    }

    /// Executes one request.
    ///
    /// # Errors
    /// The caller is no administrator, the backup cannot be used, or the cluster is unavailable. The
    /// request can be repeated.
    pub fn run<'a>(
        &'a self,
        caller: &'a Caller,
        body: Body<'a>,
    ) -> LocalBoxFuture<'a, Result<UndeleteResult, ServiceError>> {
        Box::pin(async move {
            caller.check_unlimited()?;

            // A probe fails without a quorum, before its client has read the whole backup.
            self.backend.read().await?;

            let busy = |_| temporary("This node is busy with another undeletion; try again later");
            let mut history = timeout(WAIT_MAX, self.history.lock()).await.map_err(busy)?;

            let Some((Message { anchor, step }, content)) = read_message(body).await? else {
                return Ok(UndeleteResult::default());
            };
            if history.anchor != anchor {
                *history = History::since(anchor);
            }

            let outcomes = self.perform(caller, &mut history, step, content).await?;
            Ok(UndeleteResult { outcomes })
        })
    }

    async fn perform(
        &self,
        caller: &Caller,
        history: &mut History,
        step: Step,
        content: Body<'_>,
    ) -> Result<Vec<Outcome>, ServiceError> {
        let state = self.catch_up(history).await?;
        let planner = self.planner(&state, history);

        let mut outcomes = Vec::new();
        match step {
            Step::Survey(names) => outcomes.extend(names.iter().map(|name| planner.survey(name))),
            Step::SurveyFiles(files) => outcomes.extend(
                files
                    .iter()
                    .map(|(number, file)| planner.survey_file(*number, file)),
            ),
            Step::Plan(all) => {
                for mut new in all {
                    let (outcome, _) = self.plan(&planner, &mut new).await?;
                    outcomes.push(outcome);
                }
            }
            Step::Undelete(all) => {
                for new in all {
                    outcomes.push(self.undelete(caller, history, &new, None).await?);
                }
            }
            Step::UndeleteFile(number, file) => {
                self.store_content(&file, content).await?;
                let new = Undeletion {
                    object: Object::File(file),
                    nodes: Vec::new(),
                    links: Vec::new(),
                };
                outcomes.push(self.undelete(caller, history, &new, Some(number)).await?);
            }
        }
        Ok(outcomes)
    }

    fn planner<'p>(&'p self, state: &'p State, history: &'p History) -> Planner<'p> {
        Planner {
            state,
            history,
            retention: limits_in_force(&self.backend, state),
            domain: self.backend.domain(),
        }
    }

    /// Extends the history up to this node's current state, and returns that state. A failure leaves the history empty, so
    /// that the next request reads it from the start.
    async fn catch_up(&self, history: &mut History) -> Result<Arc<State>, ServiceError> {
        let state = self.backend.local();
        let known = std::mem::take(history);

        let journaled = Arc::clone(&state);
        let domain = self.backend.domain().clone();
        let record =
            move |history: &mut History, entry: &_| history.record(&journaled, &domain, entry);

        let read = self
            .audit
            .fold(&state, known.last.id.saturating_add(1), known, record)
            .await;
        let mut read = read.map_err(|error| {
            temporary(format!(
                "The audit log cannot be read, so renames and erasures are unknown: {error}"
            ))
        })?;
        read.check(&state.audit).map_err(invalid)?;

        // The journal can have changes after the newest audit entry, because not every change is audited.
        read.read_journal(&state, self.backend.domain(), None);
        *history = read;
        Ok(state)
    }

    /// Prepares `new` for the log. Returns the outcome, and the text of its audit entry.
    async fn plan(
        &self,
        planner: &Planner<'_>,
        new: &mut Undeletion,
    ) -> Result<(Outcome, AuditText), ServiceError> {
        let name = Name::of(&new.object).ok_or_else(|| invalid("a file needs its content"))?;
        let mut outcome = planner.plan(&name, new);

        if let (Status::Planned, Object::Room(room)) = (outcome.status, &mut new.object) {
            match room_texts::rebuild(&self.archive, planner, room).await {
                Ok(notes) => outcome.notes.extend(notes),
                // A room whose messages cannot be read must not stop the other items.
                Err(RebuildError::Archive(
                    error @ (ArchiveError::Damaged(_) | ArchiveError::TooMany),
                )) => outcome = Status::Failed.because(error),
                Err(RebuildError::Archive(error)) => return Err(error.into()),
                Err(RebuildError::Service(error)) => return Err(error),
            }
        }

        let text = audit_text(planner, &name, &outcome);
        Ok((outcome, text))
    }

    /// Plans one item and proposes it. If names change in between, the state machine refuses it, and it is planned again.
    ///
    /// `file_number` is the number of a file in the backup.
    async fn undelete(
        &self,
        caller: &Caller,
        history: &mut History,
        from_backup: &Undeletion,
        file_number: Option<u64>,
    ) -> Result<Outcome, ServiceError> {
        for _ in 0..ATTEMPTS_MAX {
            // The name of an account cannot be used again while its old data is still being removed.
            self.backend.finish_cleanups().await?;
            let state = self.catch_up(history).await?;

            let planner = self.planner(&state, history);
            let mut new = from_backup.clone();
            let (outcome, text) = match (&from_backup.object, file_number) {
                (Object::File(file), Some(number)) => {
                    let summary = format!("undeleted file {number} of user {}", file.owner.name());
                    (planner.plan_file(number, file), AuditText::new(summary))
                }
                _ => self.plan(&planner, &mut new).await?,
            };
            if outcome.status != Status::Planned {
                return Ok(outcome);
            }

            let command = undeletions::Command::Undelete((Arc::new(new), state.index));
            // A repeated request finds what has returned, so it needs no idempotency key.
            let request =
                Request::audited(caller, text, Command::Undeletions(command)).with_key(None);

            match self.backend.execute(request).await {
                Ok(()) => {
                    return Ok(Outcome {
                        status: Status::Undeleted,
                        ..outcome
                    });
                }
                Err(ServiceError::Refused(
                    Refusal::PreconditionFailed | Refusal::CleanupPending(_),
                )) => {} // the plan is out of date
                Err(ServiceError::Refused(Refusal::UserExists(_))) => {
                    return Ok(Status::Failed.because("the name is reserved for guests"));
                }
                Err(ServiceError::OverBudget(_)) => {
                    return Ok(Status::Failed.because(client::TOO_LARGE));
                }
                Err(error) => return Err(error),
            }
        }

        Err(temporary(
            "Accounts or groups are still being deleted, renamed or undeleted; stop that first",
        ))
    }

    async fn store_content(&self, file: &File, content: Body<'_>) -> Result<(), ServiceError> {
        let stored = self.backend.cluster.store_upload(file.size, content).await;
        match stored.map_err(temporary)? == file.hash {
            true => Ok(()),
            false => Err(invalid("the content of a file does not match its hash")),
        }
    }
}

fn audit_text(planner: &Planner<'_>, name: &Name, outcome: &Outcome) -> AuditText {
    let mut details = vec![format!(
        "from the backup that ends with audit entry {}",
        planner.history.anchor.id
    )];

    let holder = planner.holder(name);
    if let Some(deletion) = holder.deletion()
        && !matches!(name, Name::Room(_))
    {
        details.push(format!("{DELETION_LABEL}{}", deletion.entry));
    }

    details.extend(outcome.notes.iter().cloned());
    AuditText::with_details(format!("undeleted {name}"), details)
}

/// Splits a body into its message and the rest. `None` for a [`PROBE`].
async fn read_message(body: Body<'_>) -> Result<Option<(Message, Body<'_>)>, ServiceError> {
    let chunks = stream::try_unfold(body, |mut body| async move {
        let chunk = timeout(WAIT_MAX, body.next()).await?.transpose()?;
        io::Result::Ok(chunk.map(|chunk| (chunk, body)))
    });
    let mut chunks = chunks.boxed_local();

    let mut buffer = BytesMut::new();
    while let Some(chunk) = chunks.next().await {
        buffer.extend_from_slice(&chunk.map_err(invalid)?);

        let Some((length, rest)) = buffer.split_first_chunk() else {
            continue;
        };
        if *length == PROBE {
            return Ok(None);
        }
        let length = u32::from_be_bytes(*length) as usize;
        if length > MESSAGE_BYTES_MAX {
            break;
        }

        if let Some((message, rest)) = rest.split_at_checked(length) {
            let message = encoding::decode(message)
                .map_err(|error| invalid(format!("the request cannot be read: {error}")))?;
            let rest = stream::iter([Ok(Bytes::copy_from_slice(rest))]).chain(chunks);
            return Ok(Some((message, rest.boxed_local())));
        }
    }

    Err(invalid(
        "the body is not a request of `hearth backup undelete`",
    ))
}

fn invalid(reason: impl ToString) -> ServiceError {
    Invalid::Request(reason.to_string()).into()
}

fn temporary(reason: impl ToString) -> ServiceError {
    ServiceError::Temporary(reason.to_string())
}
