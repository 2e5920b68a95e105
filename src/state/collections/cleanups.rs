//! Deleted accounts whose data is not all removed yet, and revoked API keys whose login tokens are not.
//!
//! An account can be in a million rosters and rooms, too many for one log entry. Its deletion is still
//! atomic: the first entry removes the account and one slice of its data, and records it here. Further
//! entries remove the rest. Until they have, the name cannot be used again, so nobody inherits anything.

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::Localpart;
use imbl::OrdSet;
use serde::{Deserialize, Serialize};

use crate::encoding::{self, DecodeError};
use crate::issuer::KeyId;
use crate::{Collection, Context, Effect, Output, Records, Refusal, State, users};

/// How many references to a deleted account one collection removes in one entry.
pub(crate) const CLEANUP_SLICE_SIZE: usize = 500;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Removes the next slice of an account's data. It does nothing if none is left.
    #[serde(serialize_with = "Since::<3>::variant")]
    Continue(Localpart),
    /// Ends the next slice of the login tokens and sessions from a revoked API key.
    #[serde(serialize_with = "Since::<4>::variant")]
    ContinueRevocation(KeyId),
}

/// An account, or with `key_created` an API key.
#[derive(Serialize, Deserialize)]
struct Record<Name> {
    name: Name,
    #[serde(with = "Since::<4>")]
    key_created: Option<Timestamp>,
}

#[derive(Clone, Debug, Default)]
pub struct Cleanups {
    pending: OrdSet<Localpart>,
    revocations: OrdSet<KeyId>,
}

impl Cleanups {
    /// The command that continues an unfinished cleanup.
    pub fn next(&self) -> Option<Command> {
        let revocation = self
            .revocations
            .get_min()
            .cloned()
            .map(Command::ContinueRevocation);
        revocation.or_else(|| self.pending.get_min().cloned().map(Command::Continue))
    }
}

/// The remaining budget of one collection's slice.
#[derive(Debug)]
pub(crate) struct Slice {
    left: usize,
    is_cut_short: bool,
}

impl Slice {
    /// Before format 3, one entry removes everything.
    pub(crate) fn new(cx: &Context) -> Self {
        Self {
            left: if cx.rules().slices_account_cleanup() {
                CLEANUP_SLICE_SIZE
            } else {
                usize::MAX
            },
            is_cut_short: false,
        }
    }

    pub(crate) fn unlimited() -> Self {
        Self {
            left: usize::MAX,
            is_cut_short: false,
        }
    }

    /// How many items [`Slice::take`] can look at.
    pub(crate) fn lookahead(&self) -> usize {
        self.left.saturating_add(1)
    }

    /// The first `items`, until their weights use up the slice. Each weighs 1 plus its `extra`.
    pub(crate) fn take<T>(
        &mut self,
        items: impl IntoIterator<Item = T>,
        extra: impl Fn(&T) -> usize,
    ) -> Vec<T> {
        let mut taken = Vec::new();
        for item in items {
            if self.left == 0 {
                self.is_cut_short = true;
                break;
            }
            self.left = self.left.saturating_sub(1 + extra(&item));
            taken.push(item);
        }
        taken
    }

    /// Requests another entry if items remain.
    pub(crate) fn finish(self, account: &Localpart, output: Output) -> Output {
        self.finish_with(Effect::CleanupPending(account.clone()), output)
    }

    pub(crate) fn finish_with(self, pending: Effect, mut output: Output) -> Output {
        output.effects.extend(self.is_cut_short.then_some(pending));
        output
    }
}

/// The names under which a command may create accounts.
fn new_names(command: &crate::Command) -> Vec<&Localpart> {
    match command {
        crate::Command::Undeletions(crate::undeletions::Command::Undelete((new, _))) => {
            Vec::from_iter(new.account().map(|account| &account.name))
        }
        crate::Command::Users(command) => match command {
            users::Command::Create(new) => new.iter().map(|user| &user.username).collect(),
            users::Command::Rename { to, .. } => vec![to],
            users::Command::RenameEntry(rename) => vec![&rename.to],
            users::Command::Import(new) => new.accounts.iter().map(|(name, _)| name).collect(),
            users::Command::SyncFromDirectory(new) => {
                new.users.iter().map(|one| &one.username).collect()
            }
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}

/// Refuses to reuse the name of an account that still has data.
pub(crate) fn check(command: &crate::Command, state: &State) -> Result<(), Refusal> {
    let mut names = new_names(command).into_iter();
    match names.find(|name| state.cleanups.pending.contains(*name)) {
        Some(name) => Err(Refusal::CleanupPending(name.to_string())),
        None => Ok(()),
    }
}

impl Collection for Cleanups {
    type Command = Command;

    fn execute(&mut self, _: &Context, command: Command, _: &State) -> Result<Output, Refusal> {
        let effect = match command {
            Command::Continue(account) => {
                self.pending.remove(&account).map(Effect::CleanupContinued)
            }
            Command::ContinueRevocation(key) => self
                .revocations
                .remove(&key)
                .map(Effect::IssuedTokensRevoked),
        };
        Ok(effect.map_or_else(Output::default, Output::with_effect))
    }

    fn on_effect(&mut self, _: &Context, effect: Effect) -> Output {
        match effect {
            Effect::CleanupPending(account) => drop(self.pending.insert(account)),
            Effect::RevocationPending(key) => drop(self.revocations.insert(key)),
            _ => {}
        }
        Output::default()
    }

    fn records(&self) -> Records<'_> {
        let accounts = self.pending.iter().map(|name| (name.as_str(), None));
        let keys = self
            .revocations
            .iter()
            .map(|key| (&*key.name, Some(key.created)));
        let record = |(name, key_created)| encoding::record(&Record { name, key_created });
        Box::new(accounts.chain(keys).map(record))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let Record::<Localpart> { name, key_created } = encoding::decode(record)?;
        match key_created {
            None => drop(self.pending.insert(name)),
            Some(created) => {
                let name = name.as_str().into();
                self.revocations.insert(KeyId { name, created });
            }
        }
        Ok(())
    }
}
