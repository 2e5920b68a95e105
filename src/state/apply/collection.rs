//! The interface of a collection, which is one part of the replicated state.
//!
//! A command reads any collection, but changes only its own. Afterwards, other collections react to its effects.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats;
use hearth_base::jid::{BareJid, Domain, Localpart};
use serde::{Deserialize, Serialize};

use crate::audit::Span;
use crate::changes::ItemChange;
use crate::encoding::DecodeError;
use crate::issuer::Provenance;
use crate::jobs::Batch;
use crate::messages::Message;
use crate::quotas::QuotaLimits;
use crate::util::vec;
use crate::{Effect, Event, FormatRules, Item, Refusal, Reply, State};

/// The log entry that is being applied.
#[derive(Clone, Debug)]
pub struct Context {
    /// Log index of the entry.
    pub index: u64,
    /// When the entry was proposed.
    pub at: Timestamp,
    /// The XMPP domain of the server.
    pub domain: Domain,
    /// The format of the entry. A behaviour change must be tied to a new format, because releases
    /// that know only the old behaviour must get the same result from the same entry.
    pub format: u8,
    /// See [`Context::new_id`].
    pub id_offset: u64,
    /// The limits that the entry carries. They apply only to its own command: not to the parts of an atomic change
    /// or a job, and not to effects and offered messages.
    pub quotas: QuotaLimits,
    /// What a new API key or login token records. `None` for other commands, and before format 4.
    pub provenance: Option<Provenance>,
}

impl Context {
    /// An entry without quotas, in a cluster that was never rewound.
    pub fn new(index: u64, at: Timestamp, domain: Domain, format: u8) -> Self {
        Self {
            index,
            at,
            domain,
            format,
            id_offset: 0,
            quotas: QuotaLimits::default(),
            provenance: None,
        }
    }

    /// The id of something that the entry creates and that clients refer to. It is the log index until a
    /// [rewind](crate::nodes::Rewind), after which indexes repeat.
    pub fn new_id(&self) -> u64 {
        self.index.saturating_add(self.id_offset)
    }

    /// The rules by which the entry is applied.
    pub fn rules(&self) -> FormatRules {
        FormatRules::of(self.format)
    }

    /// Whether this name is reserved for guests.
    pub(crate) fn is_guest(&self, name: &str) -> bool {
        self.rules().has_guests() && hearth_base::guests::is_guest(name)
    }

    /// The name of the local user with this JID. Before format 3, the rules that call this ignored
    /// the domain.
    pub(crate) fn username(&self, jid: &BareJid) -> Option<Localpart> {
        match self.rules().checks_domain_of_usernames() {
            true => jid.local_user(&self.domain),
            false => jid.local_user(&jid.to_domain()),
        }
    }
}

/// The records of a collection, as bytes.
pub type Records<'a> = Box<dyn Iterator<Item = Vec<u8>> + Send + 'a>;

/// A part of the replicated state. The same calls in the same order give the same state on every
/// node.
pub trait Collection: Clone + Default + Send + Sync + 'static {
    type Command: Send + 'static;

    /// The input for an item's entity tag: everything about it that a client can read or change.
    /// `None` if there is no such item.
    fn content(&self, item: &Item) -> Option<Vec<u8>> {
        let _ = item;
        None
    }

    /// Executes a command. It reads its own collection through `self`, because that is empty in `state`, as it is
    /// for every method of `State`. It must not read the audit log or the feed there, whose appends can be outstanding.
    ///
    /// # Errors
    /// A [`Refusal`]; then nothing has changed.
    fn execute(
        &mut self,
        cx: &Context,
        command: Self::Command,
        state: &State,
    ) -> Result<Output, Refusal>;

    /// Reacts to a change in another collection. See [`Effect`] for which collections follow which
    /// effects.
    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        let _ = (cx, effect);
        Output::default()
    }

    /// Delivers messages that other collections have offered. `state` is as for [`Collection::execute`].
    fn deliver_offered(
        &mut self,
        cx: &Context,
        messages: Vec<Arc<Message>>,
        state: &State,
    ) -> Output {
        let _ = (cx, messages, state);
        Output::default()
    }

    /// Starts tracking changes, if this collection appears in the change feed.
    fn track(&mut self) {}

    /// The items that have changed since [`Collection::track`].
    fn touched(&mut self, cx: &Context) -> Vec<ItemChange> {
        let _ = cx;
        Vec::new()
    }

    /// What the changes since [`Collection::track`] mean for items of the feed that are computed from
    /// several collections. Used if `FormatRules::reports_shared_rosters`.
    fn derived_effects(&self, cx: &Context) -> Vec<Effect> {
        let _ = cx;
        Vec::new()
    }

    /// Runs `change` and adds the items that it touched to the output.
    fn with_tracking(
        &mut self,
        cx: &Context,
        change: impl FnOnce(&mut Self) -> Result<Output, Refusal>,
    ) -> Result<Output, Refusal> {
        if !cx.rules().has_change_feed() {
            return change(self);
        }

        self.track();
        let result = change(self);
        let effects = match cx.rules().reports_shared_rosters() {
            true => self.derived_effects(cx),
            false => Vec::new(),
        };
        let touched = self.touched(cx);

        let mut output = result?;
        vec::append(&mut output.effects, effects);
        vec::append(&mut output.touched, touched);
        Ok(output)
    }

    /// All records, in a deterministic order.
    fn records(&self) -> Records<'_>;

    /// Adds one record of [`Collection::records`].
    ///
    /// # Errors
    /// The bytes are not such a record.
    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError>;

    /// Executes a task of a transaction. Table writes use the format of the entry.
    ///
    /// # Errors
    /// The task's command is refused.
    fn perform(
        &mut self,
        cx: &Context,
        task: Task<Self::Command>,
        state: &State,
    ) -> Result<Output, Refusal> {
        formats::with_format(cx.format, || match task {
            Task::Execute(command) => self.with_tracking(cx, |own| own.execute(cx, command, state)),
            // Executed on a copy, only to find out whether the collection refuses it too.
            Task::Refuse(command, refusal) => {
                self.clone().execute(cx, command, state).and(Err(refusal))
            }
            Task::Deliver(messages) => Ok(self.deliver_offered(cx, messages, state)),
            Task::Follow(effect) if effect.is_traffic() => Ok(self.on_effect(cx, effect)),
            Task::Follow(effect) => self.with_tracking(cx, |own| Ok(own.on_effect(cx, effect))),
        })
    }
}

/// The work that a transaction assigns to one collection.
#[derive(Debug)]
pub enum Task<C> {
    Execute(C),
    /// Refuses a command. The collection's own refusal takes precedence (RFC 9110 §13.2.1).
    Refuse(C, Refusal),
    Follow(Effect),
    Deliver(Vec<Arc<Message>>),
}

/// The result of a change.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Output {
    /// The reply to the proposer, if it is more than "done".
    pub reply: Option<Reply>,
    /// Changes that other collections must follow.
    pub effects: Vec<Effect>,
    /// Changes that clients may need to be notified of.
    pub events: Vec<Event>,
    pub table: Vec<TablePut>,
    /// Adds to the audit entry what only the state knows, such as the old value.
    pub note: Option<String>,
    /// The old and new values of what the command changed. The audit log stores them separately
    /// from the details.
    pub changes: Option<String>,
    /// The parts of `changes` that are personal details.
    pub personal: Vec<Span>,
    /// The users whose own affiliation with a room has changed. They are subjects of the audit entry.
    pub reaffiliated: Vec<BareJid>,
    /// [`Collection::perform`] adds the stored items that have changed.
    pub touched: Vec<ItemChange>,
    /// Further commands that are executed in the same entry.
    pub batch: Option<Box<Batch>>,
}

impl Output {
    pub(crate) fn with_effect(effect: Effect) -> Self {
        Self {
            effects: vec![effect],
            ..Self::default()
        }
    }

    pub(crate) fn with_event(event: Event) -> Self {
        Self {
            events: vec![event],
            ..Self::default()
        }
    }

    /// Adds the result of another change, except its reply.
    pub fn append(&mut self, other: Self) {
        vec::append(&mut self.effects, other.effects);
        vec::append(&mut self.events, other.events);
        vec::append(&mut self.table, other.table);
        vec::append(&mut self.reaffiliated, other.reaffiliated);
    }
}

/// An append-only table on disk, for data that is too large for memory. The state assigns keys from
/// 1 and records which ones have expired. Only a retracted message is ever overwritten.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Table {
    /// Entries of the audit log, by their number.
    Audit,
    /// Messages, by their number.
    Archive,
    /// PubSub payloads, by their number. Those that no item references any more may be deleted.
    Payloads,
    /// What each log entry has touched, by number.
    Changes,
}

impl Table {
    pub const ALL: [Self; 4] = [Self::Audit, Self::Archive, Self::Payloads, Self::Changes];
}

/// A new entry of a table. The write is idempotent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TablePut {
    pub table: Table,
    pub key: u64,
    pub value: Vec<u8>,
    /// The entry's secondary index keys, at most five. Only [`Table::Archive`] has them.
    pub index_keys: Vec<IndexKey>,
}

/// A secondary index key: a hash shared by many archive entries, such as all those of one user.
/// Readers recompute it to query the archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct IndexKey(pub [u8; 16]);
