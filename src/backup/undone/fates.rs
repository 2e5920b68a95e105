//! Matches the accounts of a restored state with those of a later one, across renames and reused names.

use std::collections::{BTreeSet, HashMap};

use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_state::State;
use hearth_state::undeletions::{Change, Name};

/// What the journal says about the accounts of the restored state, by their names in that state.
pub(super) struct Fates<'s> {
    restored: &'s State,
    latest: &'s State,
    domain: &'s Domain,
    renamed: HashMap<Localpart, Localpart>,
    /// The reverse of `renamed`.
    original_names: HashMap<Localpart, Localpart>,
    pub erased: BTreeSet<Localpart>,
}

impl<'s> Fates<'s> {
    pub(super) fn since(restored: &'s State, latest: &'s State, domain: &'s Domain) -> Self {
        let known = restored.audit.journal().entries_from(0).last();
        let changes = latest
            .audit
            .journal()
            .entries_from(known.map_or(0, |(number, _)| number + 1));

        let mut renamed = HashMap::new();
        let mut original_names = HashMap::new();
        let mut erased = BTreeSet::new();
        let mut deleted = HashMap::new();
        for (_, entry) in changes {
            match &entry.change {
                Change::Renamed(Name::User(from), Name::User(to)) => {
                    let original = original_names.remove(from).unwrap_or_else(|| from.clone());
                    renamed.insert(original.clone(), to.clone());
                    original_names.insert(to.clone(), original);
                }
                Change::Deleted(name @ Name::User(user)) => {
                    let original = original_names.remove(user).unwrap_or_else(|| user.clone());
                    deleted.insert(name.digest(domain), original);
                }
                Change::Tombstone(item, part) if part.is_erasure => {
                    erased.extend(deleted.remove(item))
                }
                _ => {}
            }
        }

        Self {
            restored,
            latest,
            domain,
            renamed,
            original_names,
            erased,
        }
    }

    /// The later name of an account of the restored state. `None` if it is gone.
    pub(super) fn later_name<'n>(&'n self, name: &'n Localpart) -> Option<&'n Localpart> {
        let later = self.renamed.get(name).unwrap_or(name);
        let created = self.latest.users.get(later)?.created;
        (self.restored.users.get(name)?.created == created).then_some(later)
    }

    /// `None` if its account is gone. That leaves everything, which is no removal.
    pub(super) fn later_jid(&self, jid: &BareJid) -> Option<BareJid> {
        match jid
            .local_user(self.domain)
            .filter(|name| self.restored.users.contains(name))
        {
            Some(name) => Some(BareJid::new(Some(self.later_name(&name)?), self.domain)),
            None => Some(jid.clone()),
        }
    }

    /// A later JID as the restored state has it.
    pub(super) fn earlier_jid(&self, jid: &BareJid) -> BareJid {
        let original = jid
            .local_user(self.domain)
            .and_then(|name| self.original_names.get(&name));
        original.map_or_else(|| jid.clone(), |name| BareJid::new(Some(name), self.domain))
    }
}
