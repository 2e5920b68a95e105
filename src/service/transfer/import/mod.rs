//! Imports data from another server: accounts with their passwords, rosters, groups, rooms and
//! messages.
//!
//! The data arrives as lines, many per request. Missing objects are created, unless an earlier import
//! has stored them (see `receipt`). Existing objects are left unchanged, unless they differ and the
//! import is set to replace them. An import is therefore idempotent and can resume after an
//! interruption. The audit log records its start and its end.

mod accounts;
pub mod check;
mod communication_rules;
mod components;
mod directory;
mod federation;
mod groups_and_rooms;
mod history;
mod holders;
mod inventory;
mod item;
pub mod line;
mod messages;
mod nodes;
mod privacy;
mod properties;
mod receipt;
pub mod report;
mod room_affiliations;
mod shared_bookmarks;
mod tally;

use std::iter::Peekable;
use std::sync::Arc;

use data_encoding::HEXLOWER_PERMISSIVE;
use futures_util::future::LocalBoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use hearth_state::audit::{Command as Audit, ImportId};
use hearth_state::{Authority, Command, Refusal, Reply, State};
pub(crate) use history::ImportHistory;
use line::{Beginning, Ending, Line};
use receipt::Findings;
pub(crate) use tally::ImportOutcome;
pub use tally::{ImportResult, Tally};

use crate::accounts::ldap::LdapManager;
use crate::chat::archive::ArchiveManager;
use crate::chat::audit::AuditManager;
use crate::chat::profiles::ProfileManager;
use crate::chat::pubsub::PubSubManager;
use crate::common::backend::Request;
use crate::common::property_manager::PropertyManager;
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

/// The maximum number of objects in one command, and their approximate maximum size in bytes.
const BATCH_SIZE: usize = 256;
const BATCH_BYTES: usize = 256 << 10;
/// The maximum number of commands in flight.
const CONCURRENT_COMMANDS: usize = 32;

const INTERRUPTED: &str = "the last import was interrupted before store format 6, so it has left no receipt: contacts, vCards and other data that were removed since then without an audit entry may be added again";

/// The import that the lines of a request belong to.
#[derive(Clone, Debug)]
pub struct Import {
    /// A digest of all messages of the source server.
    pub id: ImportId,
    /// Whether imported objects replace existing ones that differ.
    pub replaces: bool,
    /// Whether a missing item counts as never imported, if neither a receipt nor the audit log says otherwise.
    pub assumes_new: bool,
    /// The number of messages that precede those in this request.
    pub message_offset: u64,
}

/// The context for importing a batch of objects of one kind.
struct ImportRun<'r> {
    importer: &'r Importer,
    caller: &'r Caller,
    import: &'r mut Import,
    state: Arc<State>,
    history: Arc<ImportHistory>,
    findings: Findings,
}

/// The outcome for each object, by name.
type Outcomes = Vec<(String, ImportOutcome)>;

/// What the import intends to do with one object.
struct Plan {
    /// The name of the object in the report.
    name: String,
    /// The outcome if no command is refused.
    outcome: ImportOutcome,
    /// The commands that achieve the outcome, in order.
    commands: Vec<Command>,
}

impl Plan {
    fn new(name: String, outcome: ImportOutcome, commands: Vec<Command>) -> Self {
        Self {
            name,
            outcome,
            commands,
        }
    }

    /// A plan that has the command only if the outcome calls for a write.
    fn write_if_needed(name: String, outcome: ImportOutcome, command: Command) -> Self {
        let commands = Vec::from_iter(outcome.needs_write().then_some(command));
        Self::new(name, outcome, commands)
    }

    fn without_commands(name: String, outcome: ImportOutcome) -> Self {
        Self::new(name, outcome, Vec::new())
    }

    fn refused(name: String, reason: impl ToString) -> Self {
        Self::without_commands(name, ImportOutcome::refused(reason))
    }
}

/// Extracts the objects from lines of the given kind.
macro_rules! only {
    ($lines:expr, $kind:ident) => {
        $lines.into_iter().filter_map(|line| match line {
            Line::$kind(thing) => Some(thing),
            _ => None,
        })
    };
}

/// Imports the data of other servers.
pub struct Importer {
    backend: Arc<Backend>,
    properties: Arc<PropertyManager>,
    audit: Arc<AuditManager>,
    archive: Arc<ArchiveManager>,
    pubsub: Arc<PubSubManager>,
    profiles: Arc<ProfileManager>,
    ldap: Arc<LdapManager>,
    import_history: tokio::sync::Mutex<Arc<ImportHistory>>,
    report_log: tokio::sync::Mutex<report::ReportLog>,
}

impl Importer {
    pub(crate) fn new(
        backend: &Arc<Backend>,
        properties: &Arc<PropertyManager>,
        audit: &Arc<AuditManager>,
        archive: &Arc<ArchiveManager>,
        pubsub: &Arc<PubSubManager>,
        profiles: &Arc<ProfileManager>,
        ldap: &Arc<LdapManager>,
    ) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            properties: Arc::clone(properties),
            audit: Arc::clone(audit),
            archive: Arc::clone(archive),
            pubsub: Arc::clone(pubsub),
            profiles: Arc::clone(profiles),
            ldap: Arc::clone(ldap),
            import_history: tokio::sync::Mutex::default(),
            report_log: tokio::sync::Mutex::default(),
        })
    }

    /// Imports some lines. `on_progress` is called after each batch.
    ///
    /// # Errors
    /// The import has not started or cannot start on this cluster, or the cluster is unavailable.
    /// The same lines can be sent again.
    pub fn run<'a>(
        &'a self,
        caller: &'a Caller,
        import: &'a mut Import,
        lines: Vec<Line>,
        on_progress: &'a dyn Fn(),
    ) -> LocalBoxFuture<'a, Result<ImportResult, ServiceError>> {
        Box::pin(async move {
            // An import may set an administrator's password.
            if !caller.authority.is_administrator() {
                return Err(Refusal::AdministratorsOnly.into());
            }

            // It may also lock the caller's own account, and must not stop halfway then.
            let caller = &Caller {
                refuses_lockout: false,
                authority: Authority::Full,
                authenticated: None,
                ..caller.clone()
            };

            let mut done = ImportResult::default();
            let mut lines = lines.into_iter().peekable();
            while let Some(batch) = next_batch(&mut lines) {
                self.import_batch(caller, import, batch, &mut done).await?;
                on_progress();
            }
            Ok(done)
        })
    }

    /// Imports lines of one kind, and adds their outcomes to `done`.
    async fn import_batch(
        &self,
        caller: &Caller,
        import: &mut Import,
        mut lines: Vec<Line>,
        done: &mut ImportResult,
    ) -> Result<(), ServiceError> {
        let Some(first) = lines.first() else {
            return Ok(());
        };
        let kind = first.kind();
        let state = self.backend.read_for(caller).await?;

        if let Line::Begin(beginning) = first {
            *done = self.begin(caller, import, &state, beginning).await?;
            return Ok(());
        }
        if !caller.is_dry_run() && !state.audit.is_importing(&import.id) {
            let reason = "the import has not begun, or has ended";
            return Err(Invalid::Import(reason.into()).into());
        }
        if let Line::End(ending) = first {
            return self.end(caller, import, ending, done).await;
        }

        let history = self.import_history(&state).await?;
        let mut run = ImportRun {
            importer: self,
            caller,
            import,
            state,
            history,
            findings: Findings::default(),
        };

        // Messages have a receipt of their own, and are too many to copy.
        let has_receipt = !caller.is_dry_run() && !matches!(first, Line::Message(_));

        // The receipt also records what is skipped, so it needs the lines as they were sent.
        let sent = has_receipt.then(|| lines.clone());

        run.findings = run.leave_out_removed(kind, &mut lines, done)?;
        done.add(kind, run.skip_without_holder(&mut lines));

        // A batch that fails can have stored some of its items, so the receipt is written before the
        // error is returned.
        let outcomes = run.store(lines, done).await;
        let recorded = match sent {
            Some(sent) => run.write_receipt(sent).await,
            None => Ok(()),
        };
        done.add(kind, outcomes?);
        recorded
    }

    async fn begin(
        &self,
        caller: &Caller,
        import: &mut Import,
        state: &State,
        beginning: &Beginning,
    ) -> Result<ImportResult, ServiceError> {
        self.check_domain(&beginning.domain)?;

        // An import that began with the former order of the messages continues under that id.
        let former = beginning
            .former_id
            .as_deref()
            .map(parse_former_id)
            .transpose()?;
        let former = former
            .filter(|id| !state.messages.can_restore(&import.id) && state.messages.can_restore(id));
        import.id = former.unwrap_or(import.id);
        if beginning.messages > 0 && !state.messages.can_restore(&import.id) {
            let reason = "the archive already contains other messages, so older ones cannot be imported: leave out the parts messages and history";
            return Err(Invalid::Import(reason.into()).into());
        }

        let history = self.import_history(state).await?;
        let is_uncertain = history.ends_without_receipt(state);

        let summary = format!("{}{}", history::BEGIN_SUMMARY, beginning.source);
        let text = AuditText::with_details(summary, beginning.about.clone());
        let begin = Command::Audit(Audit::BeginImport(import.id));
        self.backend
            .execute(Request::audited(caller, text, begin))
            .await?;

        // A dry run compares all messages, and a run that may add skipped messages needs all of
        // them too.
        let resume_at = match caller.is_dry_run() || !state.messages.skipped.is_empty() {
            true => 0,
            false => state.messages.resume_position(&import.id),
        };
        Ok(ImportResult {
            messages: resume_at,
            continues_former: former.is_some(),
            archive_days: self.archive.retention_days(),
            warnings: Vec::from_iter(is_uncertain.then(|| INTERRUPTED.to_owned())),
            ..ImportResult::default()
        })
    }

    fn check_domain(&self, source_domain: &str) -> Result<(), Invalid> {
        let own = self.backend.domain().as_str();
        if source_domain == own {
            return Ok(());
        }
        Err(Invalid::Import(format!(
            "this cluster serves {own}, the other server {source_domain}, and names cannot move to another domain"
        )))
    }

    async fn end(
        &self,
        caller: &Caller,
        import: &Import,
        ending: &Ending,
        last_batch: &ImportResult,
    ) -> Result<(), ServiceError> {
        // The sender wrote its report before it knew the outcome of the batch that carries it.
        let report = [ending.about.clone(), last_batch.lines()].concat();
        let text = AuditText::with_details(history::END_SUMMARY, report);
        let end = Command::Audit(Audit::EndImport(import.id));
        self.backend
            .execute(Request::audited(caller, text, end))
            .await
    }
}

/// Takes the next lines that are of one kind and fit in one command.
fn next_batch(lines: &mut Peekable<impl Iterator<Item = Line>>) -> Option<Vec<Line>> {
    let first = lines.next()?;
    let kind = first.kind();
    let mut size = first.size();

    let mut batch = vec![first];
    while let Some(next) = lines.next_if(|next| {
        size += next.size();
        next.kind() == kind && batch.len() < BATCH_SIZE && size < BATCH_BYTES
    }) {
        batch.push(next);
    }
    Some(batch)
}

fn parse_former_id(text: &str) -> Result<ImportId, Invalid> {
    let bytes = HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok();
    let id = bytes.and_then(|bytes| bytes.try_into().ok());
    id.ok_or_else(|| Invalid::Import("former_id must be a SHA-256 hash in hexadecimal".into()))
}

impl ImportRun<'_> {
    /// Stores lines of one kind.
    async fn store(
        &mut self,
        lines: Vec<Line>,
        done: &mut ImportResult,
    ) -> Result<Outcomes, ServiceError> {
        let Some(first) = lines.first() else {
            return Ok(Vec::new());
        };
        Ok(match first {
            Line::User(_) => self.users(only!(lines, User)).await?,
            Line::Vcard(_) => self.vcards(only!(lines, Vcard)).await?,
            Line::Private(_) => self.private(only!(lines, Private)).await?,
            Line::Blocks(_) => self.blocks(only!(lines, Blocks)).await?,
            Line::Node(_) => self.nodes(only!(lines, Node), done).await?,
            Line::Seen(_) => self.last_seen(only!(lines, Seen)).await?,
            Line::Roster(_) => self.rosters(only!(lines, Roster), done).await?,
            Line::Group(_) => self.groups(only!(lines, Group), done).await?,
            Line::Service(_) => self.services(only!(lines, Service)).await?,
            Line::Room(_) => self.rooms(only!(lines, Room), done).await?,
            Line::RoomVcard(_) => self.room_vcards(only!(lines, RoomVcard)).await?,
            Line::Retired(_) => self.retired(only!(lines, Retired)).await?,
            Line::Property(_) => self.properties(only!(lines, Property), done).await?,
            Line::Message(_) => self.messages(only!(lines, Message).collect()).await?,
            Line::Directory(_) => self.directory(only!(lines, Directory), done).await?,
            Line::AccountExtras(_) => self.account_extras(only!(lines, AccountExtras)).await?,
            Line::GroupSharing(_) => self.group_sharing(only!(lines, GroupSharing), done).await?,
            Line::Component(_) => self.components(only!(lines, Component)).await?,
            Line::RemoteDomain(_) => self.remote_domains(only!(lines, RemoteDomain)).await?,
            Line::CommunicationRules(_) => {
                self.communication_rules(only!(lines, CommunicationRules), done)
                    .await?
            }
            Line::SharedBookmark(_) => {
                self.shared_bookmarks(only!(lines, SharedBookmark), done)
                    .await?
            }
            Line::Begin(_) | Line::End(_) => Vec::new(),
        })
    }

    /// Executes plans concurrently.
    async fn execute(&self, plans: Vec<Plan>) -> Result<Outcomes, ServiceError> {
        stream::iter(plans)
            .map(|plan| self.execute_plan(plan))
            .buffered(CONCURRENT_COMMANDS)
            .try_collect()
            .await
    }

    /// Executes the commands of a plan in order, until one is refused.
    async fn execute_plan(&self, plan: Plan) -> Result<(String, ImportOutcome), ServiceError> {
        for command in plan.commands {
            if let Some(refusal) = self.try_command(command).await? {
                return Ok((plan.name, self.outcome_of_refusal(plan.outcome, refusal)));
            }
        }
        Ok((plan.name, plan.outcome))
    }

    /// Plans each object and executes the plans. Objects that stay unchanged need no command.
    async fn plan_and_execute<T>(
        &self,
        objects: impl Iterator<Item = T>,
        name: impl Fn(&T) -> String,
        plan: impl Fn(T) -> Result<(String, ImportOutcome, Command), Invalid>,
    ) -> Result<Outcomes, ServiceError> {
        let plans = objects.map(|object| {
            let raw_name = name(&object);
            match plan(object) {
                Ok((name, outcome, command)) => Plan::write_if_needed(name, outcome, command),
                Err(reason) => Plan::refused(raw_name, reason),
            }
        });
        self.execute(plans.collect()).await
    }

    /// Executes a command. A refusal concerns only its object, so it is returned and is not an error.
    async fn try_command(&self, command: Command) -> Result<Option<Refusal>, ServiceError> {
        let request = Request::unaudited(self.caller, command);
        match self.importer.backend.execute_with_reply(request).await {
            Ok(_) => Ok(None),
            Err(ServiceError::Refused(refusal)) => Ok(Some(refusal)),
            Err(error) => Err(error),
        }
    }

    /// Executes a batch command that returns one result per object.
    async fn execute_batch(&self, command: Command) -> Result<Vec<Option<Refusal>>, ServiceError> {
        let request = Request::unaudited(self.caller, command);
        match self.importer.backend.execute_with_reply(request).await? {
            Reply::Each(refusals) => Ok(refusals),
            other => Err(ServiceError::Internal(format!(
                "unexpected reply: {other:?}"
            ))),
        }
    }

    /// Corrects the planned outcomes after a batch command. `indices` has the position in `outcomes`
    /// of each object of the command.
    fn apply_refusals(
        &self,
        outcomes: &mut Outcomes,
        indices: Vec<usize>,
        refusals: Vec<Option<Refusal>>,
    ) {
        for (index, refusal) in indices.into_iter().zip(refusals) {
            if let (Some(refusal), Some((_, outcome))) = (refusal, outcomes.get_mut(index)) {
                *outcome = self.outcome_of_refusal(outcome.clone(), refusal);
            }
        }
    }

    /// The outcome for an object whose command was refused. In a dry run, the objects it depends on
    /// have not been created, so "not found" is not an error.
    fn outcome_of_refusal(&self, planned: ImportOutcome, refusal: Refusal) -> ImportOutcome {
        let is_missing = matches!(
            refusal,
            Refusal::UserNotFound(_)
                | Refusal::GroupNotFound(_)
                | Refusal::ServiceNotFound(_)
                | Refusal::RoomNotFound(_)
        );
        match refusal {
            _ if self.caller.is_dry_run() && is_missing => planned,
            // Data managed by the LDAP directory is never replaced.
            Refusal::InDirectory(_) => ImportOutcome::Different,
            refusal => ImportOutcome::refused(refusal),
        }
    }

    /// The planned outcome for an object. `is_same` is the result of comparing it with the existing
    /// object, or `None` if there is none.
    fn planned_outcome(&self, is_same: Option<bool>) -> ImportOutcome {
        match is_same {
            None => ImportOutcome::New,
            Some(true) => ImportOutcome::Same,
            Some(false) if self.import.replaces => ImportOutcome::Replaced,
            Some(false) => ImportOutcome::Different,
        }
    }
}
