//! Takes in what another server had: accounts with their passwords, contacts, groups, rooms and
//! messages.
//!
//! It comes in lines, many in one request. What is missing is created, what is equal stays, and what
//! differs stays too, unless the import replaces it. So an import can be repeated, and goes on after
//! an interruption. The audit log has an entry for its beginning and one for its end.

pub mod check;
mod directory;
mod history;
mod holders;
pub mod line;
mod messages;
mod nodes;
mod people;
mod places;
mod privacy;
mod properties;
mod room_affiliations;
mod tally;

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};

use crate::state::audit::{Command as Audit, ImportId};
use crate::state::{Authority, Command, Refusal, Reply, State};

use super::{AuditText, Caller, Invalid, Service, ServiceError};

pub(super) use history::History;
use line::{Beginning, Ending, Line};
pub use tally::{Done, Fate, Tally};

/// How many things, and about how many bytes of them, are in one command.
const TOGETHER: usize = 256;
const TOGETHER_BYTES: usize = 256 << 10;
/// How many commands are under way at once.
const AT_ONCE: usize = 32;

/// What the lines of a request belong to.
#[derive(Clone, Debug)]
pub struct Import {
    /// A digest of all messages of the other server.
    pub id: ImportId,
    /// Whether things take the place of those that differ.
    pub replaces: bool,
    /// How many messages came before those of this request.
    pub before: u64,
}

/// Things of one kind that are being taken in.
struct Run<'r> {
    service: &'r Service,
    caller: &'r Caller,
    import: &'r mut Import,
    state: Arc<State>,
    history: Arc<History>,
}

/// What became of things, by their names.
type Fates = Vec<(String, Fate)>;

/// One thing, what is to become of it, and the commands for that.
type Plan = (String, Fate, Vec<Command>);

/// The things in lines of this kind.
macro_rules! only {
    ($lines:expr, $kind:ident) => {
        $lines.into_iter().filter_map(|line| match line {
            Line::$kind(thing) => Some(thing),
            _ => None,
        })
    };
}

impl Service {
    /// Takes in some lines of an import. `got_on` is called after each command.
    ///
    /// # Errors
    /// The import has not begun, or cannot begin here; or the cluster cannot answer. Then the same
    /// lines can be sent again.
    pub async fn import(
        &self,
        caller: &Caller,
        import: &mut Import,
        lines: Vec<Line>,
        got_on: impl Fn(),
    ) -> Result<Done, ServiceError> {
        // It may bring the password of an administrator.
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
            let (theirs, why) = (&beginning.domain, "and names cannot move to another domain");
            let why = format!("this cluster serves {own}, the other server {theirs}, {why}");
            return Err(Invalid::Import(why).into());
        }
        if beginning.messages > 0 && !state.messages.can_restore(&import.id) {
            let why = "the archive has other messages already, and takes no older ones: leave out the parts messages and history";
            return Err(Invalid::Import(why.into()).into());
        }
        let summary = format!("{}{}", history::BEGAN, beginning.source);
        let text = AuditText::with(summary, beginning.about.clone());
        let begin = Command::Audit(Audit::BeginImport(import.id));
        self.act(caller, text, begin).await?;
        // A comparison needs all messages, and so does a run that may add skipped ones.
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
    /// Carries out plans, several at once.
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

    /// Sends a command that answers for each of its things.
    async fn each(&self, command: Command) -> Result<Vec<Option<Refusal>>, ServiceError> {
        match self.service.act_within(self.caller, command).await? {
            Reply::Each(refusals) => Ok(refusals),
            other => Err(ServiceError::Internal(format!(
                "unexpected reply: {other:?}"
            ))),
        }
    }

    /// What becomes of a thing that was refused. Whoever only tries an import has not done what
    /// comes before.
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
            // What the company's directory has stays.
            Refusal::InDirectory(_) => Fate::Different,
            refusal => Fate::Refused(refusal.to_string()),
        }
    }

    /// What is to become of a thing. `is_same` compares it with what is here.
    fn fate(&self, is_same: Option<bool>) -> Fate {
        match is_same {
            None => Fate::New,
            Some(true) => Fate::Same,
            Some(false) if self.import.replaces => Fate::Replaced,
            Some(false) => Fate::Different,
        }
    }
}
