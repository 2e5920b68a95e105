//! Imports data from another server: accounts with their passwords, rosters, groups, rooms and
//! messages.
//!
//! The data arrives as lines, many per request. Missing objects are created. Existing objects are
//! left unchanged, unless they differ and the import is set to replace them. An import is therefore
//! idempotent and can resume after an interruption. The audit log records its start and its end.

mod accounts;
pub mod check;
mod directory;
mod groups_and_rooms;
mod history;
mod holders;
pub mod line;
mod messages;
mod nodes;
mod privacy;
mod properties;
mod room_affiliations;
mod tally;

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use hearth_state::audit::{Command as Audit, ImportId};
use hearth_state::{Authority, Command, Refusal, Reply, State};
pub(super) use history::History;
use line::{Beginning, Ending, Line};
pub use tally::{Done, Fate, Tally};

use super::{AuditText, Caller, Invalid, Service, ServiceError};

/// The maximum number of objects in one command, and their approximate maximum size in bytes.
const TOGETHER: usize = 256;
const TOGETHER_BYTES: usize = 256 << 10;
/// The maximum number of commands in flight.
const AT_ONCE: usize = 32;

/// The import that the lines of a request belong to.
#[derive(Clone, Debug)]
pub struct Import {
    /// A digest of all messages of the source server.
    pub id: ImportId,
    /// Whether imported objects replace existing ones that differ.
    pub replaces: bool,
    /// The number of messages that precede those in this request.
    pub before: u64,
}

/// The context for importing a batch of objects of one kind.
struct Run<'r> {
    service: &'r Service,
    caller: &'r Caller,
    import: &'r mut Import,
    state: Arc<State>,
    history: Arc<History>,
}

/// The outcome for each object, by name.
type Fates = Vec<(String, Fate)>;

/// An object's name, its planned outcome, and the commands that achieve it.
type Plan = (String, Fate, Vec<Command>);

/// Extracts the objects from lines of the given kind.
macro_rules! only {
    ($lines:expr, $kind:ident) => {
        $lines.into_iter().filter_map(|line| match line {
            Line::$kind(thing) => Some(thing),
            _ => None,
        })
    };
}

impl Service {
    /// Imports some lines. `got_on` is called after each batch.
    ///
    /// # Errors
    /// The import has not started or cannot start on this cluster, or the cluster is unavailable.
    /// The same lines can be sent again.
    pub async fn import(
        &self,
        caller: &Caller,
        import: &mut Import,
        lines: Vec<Line>,
        got_on: impl Fn(),
    ) -> Result<Done, ServiceError> {
        // An import may set an administrator's password.
        if caller.authority != Authority::Full {
            return Err(Refusal::AdministratorsOnly.into());
        }
        let mut done = Done::default();
        let mut lines = lines.into_iter().peekable();
        while let Some(first) = lines.next() {
            let mut size = first.size();
            let kind = first.kind();
            let mut together = vec![first];
            while let Some(next) = lines.next_if(|next| {
                size += next.size();
                next.kind() == kind && together.len() < TOGETHER && size < TOGETHER_BYTES
            }) {
                together.push(next);
            }
            self.take_in(caller, import, together, &mut done).await?;
            got_on();
        }
        Ok(done)
    }

    async fn take_in(
        &self,
        caller: &Caller,
        import: &mut Import,
        mut lines: Vec<Line>,
        done: &mut Done,
    ) -> Result<(), ServiceError> {
        let Some(first) = lines.first() else {
            return Ok(());
        };
        let kind = first.kind();
        let state = self.read_for(caller).await?;
        if let Line::Begin(beginning) = first {
            *done = self.begin(caller, import, &state, beginning).await?;
            return Ok(());
        }
        if !caller.is_trying() && !state.audit.is_importing(&import.id) {
            let why = "the import has not begun, or has ended";
            return Err(Invalid::Import(why.into()).into());
        }
        if let Line::End(ending) = first {
            return self.end(caller, import, ending, done).await;
        }
        let history = self.import_history(&state).await?;
        let mut run = Run {
            service: self,
            caller,
            import,
            state,
            history,
        };
        done.add(kind, run.skip_without_holder(&mut lines));
        let Some(first) = lines.first() else {
            return Ok(());
        };
        let fates = match first {
            Line::User(_) => run.users(only!(lines, User)).await?,
            Line::Vcard(_) => run.vcards(only!(lines, Vcard)).await?,
            Line::Private(_) => run.private(only!(lines, Private)).await?,
            Line::Blocks(_) => run.blocks(only!(lines, Blocks)).await?,
            Line::Node(_) => run.nodes(only!(lines, Node), done).await?,
            Line::Seen(_) => run.seen(only!(lines, Seen)).await?,
            Line::Roster(_) => run.rosters(only!(lines, Roster), done).await?,
            Line::Group(_) => run.groups(only!(lines, Group), done).await?,
            Line::Service(_) => run.services(only!(lines, Service)).await?,
            Line::Room(_) => run.rooms(only!(lines, Room), done).await?,
            Line::RoomVcard(_) => run.room_vcards(only!(lines, RoomVcard)).await?,
            Line::Retired(_) => run.retired(only!(lines, Retired)).await?,
            Line::Property(_) => run.properties(only!(lines, Property), done).await?,
            Line::Message(_) => run.messages(only!(lines, Message).collect()).await?,
            Line::Directory(_) => run.directory(only!(lines, Directory), done).await?,
            Line::AccountExtras(_) => run.account_extras(only!(lines, AccountExtras)).await?,
            Line::GroupSharing(_) => run.group_sharing(only!(lines, GroupSharing), done).await?,
            Line::Begin(_) | Line::End(_) => Vec::new(),
        };
        done.add(kind, fates);
        Ok(())
    }

    async fn begin(
        &self,
        caller: &Caller,
        import: &Import,
        state: &State,
        beginning: &Beginning,
    ) -> Result<Done, ServiceError> {
        let own = self.domain().as_str();
        if beginning.domain != own {
            let (theirs, why) = (
                &beginning.domain,
                "and accounts cannot be migrated to another domain",
            );
            let why = format!("this cluster serves {own}, the other server {theirs}, {why}");
            return Err(Invalid::Import(why).into());
        }
        if beginning.messages > 0 && !state.messages.can_restore(&import.id) {
            let why = "the archive already has other messages, so older ones cannot be imported: skip the parts messages and history";
            return Err(Invalid::Import(why.into()).into());
        }
        let summary = format!("{}{}", history::BEGAN, beginning.source);
        let text = AuditText::with(summary, beginning.about.clone());
        let begin = Command::Audit(Audit::BeginImport(import.id));
        self.act(caller, text, begin).await?;
        // A dry run compares all messages, and a run that may add skipped messages needs all of
        // them too.
        let resume_at = match caller.is_trying() || !state.messages.skipped.is_empty() {
            true => 0,
            false => state
                .messages
                .resume_position(&import.id, state.nodes.format()),
        };
        Ok(Done {
            messages: resume_at,
            archive_days: self.config().xmpp.archive_days,
            ..Done::default()
        })
    }

    async fn end(
        &self,
        caller: &Caller,
        import: &Import,
        ending: &Ending,
        last_batch: &Done,
    ) -> Result<(), ServiceError> {
        // The sender wrote its report before it knew the outcome of the batch that carries it.
        let report = [ending.about.clone(), last_batch.lines()].concat();
        let text = AuditText::with(history::ENDED, report);
        let end = Command::Audit(Audit::EndImport(import.id));
        self.act(caller, text, end).await
    }
}

impl Run<'_> {
    /// Executes plans concurrently.
    async fn carry_out(&self, plans: Vec<Plan>) -> Result<Fates, ServiceError> {
        let plans = plans.into_iter().map(|(name, fate, commands)| async move {
            for command in commands {
                if let Some(refusal) = self.refused(command).await? {
                    return Ok((name, self.refusal(fate, refusal)));
                }
            }
            Ok((name, fate))
        });
        stream::iter(plans).buffered(AT_ONCE).try_collect().await
    }

    async fn refused(&self, command: Command) -> Result<Option<Refusal>, ServiceError> {
        match self.service.act_within(self.caller, command).await {
            Ok(_) => Ok(None),
            Err(ServiceError::Refused(refusal)) => Ok(Some(refusal)),
            Err(error) => Err(error),
        }
    }

    /// Executes a batch command that returns one result per object.
    async fn each(&self, command: Command) -> Result<Vec<Option<Refusal>>, ServiceError> {
        match self.service.act_within(self.caller, command).await? {
            Reply::Each(refusals) => Ok(refusals),
            other => Err(ServiceError::Internal(format!(
                "unexpected reply: {other:?}"
            ))),
        }
    }

    /// The outcome for an object whose command was refused. In a dry run, the objects it depends on
    /// have not been created, so "not found" is not an error.
    fn refusal(&self, planned: Fate, refusal: Refusal) -> Fate {
        let is_missing = matches!(
            refusal,
            Refusal::UserNotFound(_)
                | Refusal::GroupNotFound(_)
                | Refusal::ServiceNotFound(_)
                | Refusal::RoomNotFound(_)
        );
        match refusal {
            _ if self.caller.is_trying() && is_missing => planned,
            // Data managed by the LDAP directory is never replaced.
            Refusal::InDirectory(_) => Fate::Different,
            refusal => Fate::Refused(refusal.to_string()),
        }
    }

    /// The planned outcome for an object. `is_same` is the result of comparing it with the existing
    /// object, or `None` if there is none.
    fn fate(&self, is_same: Option<bool>) -> Fate {
        match is_same {
            None => Fate::New,
            Some(true) => Fate::Same,
            Some(false) if self.import.replaces => Fate::Replaced,
            Some(false) => Fate::Different,
        }
    }
}
