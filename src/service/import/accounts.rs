//! Imports accounts and their vCards, private storage, last-seen times and rosters.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Localpart};
use hearth_base::secrets::{ScramHash, Verifier};
use hearth_state::Command;
use hearth_state::lockouts::Command as Lockout;
use hearth_state::private::Command as Private;
use hearth_state::pubsub::Split;
use hearth_state::rosters::{Command as Rosters, Contact, ImportedRoster};
use hearth_state::sessions::{Command as Sessions, LastSeen};
use hearth_state::users::{AccountImport, Command as Users, User};
use hearth_state::vcards::Command as Vcard;

use super::holders::{REASSIGNED, skipped};
use super::line::{self, Account, Document, Roster};
use super::{ImportOutcome, ImportResult, ImportRun, Outcomes, ServiceError, check};
use crate::Invalid;
use crate::profiles::{BOOKMARK_LIST, vcard4};
use crate::pubsub::is_pubsub_available;
use crate::users::check_not_reserved;

/// The username and display name of the account created when a cluster first starts.
const DEFAULT_ADMIN: (&str, &str) = ("admin", "Administrator");

impl ImportRun<'_> {
    pub(super) async fn users(
        &mut self,
        accounts: impl Iterator<Item = Account>,
    ) -> Result<Outcomes, ServiceError> {
        let now = Timestamp::now();
        let (mut outcomes, mut new, mut replacing) = (Vec::new(), Vec::new(), Vec::new());
        let mut to_lock = Vec::new();
        for account in accounts {
            let (raw_name, has_time) = (account.username.clone(), account.created.is_some());
            let is_locked = account.locked;
            let checked = check::account(account, now).and_then(|(name, user)| {
                check_not_reserved(&self.state, &name).map(|()| (name, user))
            });
            let (name, user) = match checked {
                Ok(checked) => checked,
                Err(reason) => {
                    outcomes.push((raw_name, ImportOutcome::Refused(reason.to_string())));
                    continue;
                }
            };
            let old = self.state.users.get(&name);
            let outcome = match old {
                Some(old) if is_same(old, &user, has_time) => ImportOutcome::Same,
                Some(old) if is_default_admin(&name, old) => ImportOutcome::Replaced,
                old => self.planned_outcome(old.map(|_| false)),
            };
            // An interrupted import may have created the account without its lock, so a missing
            // lock is added.
            let is_unlocked = !self.state.lockouts.contains(&name);
            if is_locked && is_unlocked && outcome != ImportOutcome::Different {
                to_lock.push(Command::Lockouts(Lockout::Lock(name.clone())));
            }
            match outcome {
                ImportOutcome::New => new.push((name.clone(), user)),
                ImportOutcome::Replaced => replacing.push((name.clone(), user)),
                _ => {}
            }
            outcomes.push((name.to_string(), outcome));
        }
        let mut exist = BTreeSet::new();
        for (accounts, replaces) in [(new, false), (replacing, true)] {
            if accounts.is_empty() {
                continue;
            }
            let names: Vec<String> = accounts.iter().map(|(name, _)| name.to_string()).collect();
            let put = Users::Import(AccountImport { accounts, replaces });
            let refusals = self.execute_batch(Command::Users(put)).await?;
            let kept = names.into_iter().zip(refusals);
            exist.extend(kept.filter_map(|(name, reason)| reason.map(|_| name)));
        }
        // These accounts were created concurrently, or belong to the LDAP directory.
        for (name, outcome) in &mut outcomes {
            if exist.contains(name) {
                *outcome = ImportOutcome::Different;
            }
        }
        for lock in to_lock {
            self.try_command(lock).await?;
        }
        Ok(outcomes)
    }

    pub(super) async fn vcards(
        &mut self,
        documents: impl Iterator<Item = Document>,
    ) -> Result<Outcomes, ServiceError> {
        let documents: Vec<Document> = documents.collect();
        let mut items = BTreeMap::new();
        for document in &documents {
            if let Ok(user) = Localpart::parse(&document.username)
                && let Some(item) = self
                    .importer
                    .profiles
                    .stored_vcard4(&self.state, &user)
                    .await?
            {
                items.insert(user, item);
            }
        }
        let documents = documents.into_iter();
        let plan = |document: Document| {
            let (username, vcard) = check::vcard(document)?;
            let item = items.get(&username);
            let old = self.state.vcards.get(&username);
            let name = username.to_string();
            if !is_pubsub_available(&self.state) {
                let outcome = self.planned_outcome(old.map(|old| **old == *vcard));
                let vcard = vcard.into();
                let set = Command::Vcards(Vcard::Set { username, vcard });
                return Ok((name, outcome, set));
            }
            let has_avatar = self.state.pubsub.avatar(&username).is_some();
            let whole = Some(vcard.clone());
            let mut split = self
                .importer
                .profiles
                .split_vcard(&self.state, username, whole);
            let has_photo = split.vcard.rest.as_deref() != Some(&vcard);
            // A published avatar is newer than the vCard photo.
            if has_avatar && !(has_photo && self.import.replaces) {
                Arc::make_mut(&mut split.vcard.revision).changes.clear();
            }
            vcard4::prune_item(&self.state, item, &mut split);
            let outcome = self.planned_outcome(is_same_split(old, &split.vcard));
            Ok((name, outcome, Command::Vcards(Vcard::SetWithItems(split))))
        };
        self.plan(documents, |one| one.username.clone(), plan).await
    }

    pub(super) async fn private(
        &mut self,
        documents: impl Iterator<Item = Document>,
    ) -> Result<Outcomes, ServiceError> {
        let plan = |document: Document| {
            let (username, key, element) = check::private(document)?;
            let old = self.state.private.get(&username, &key);
            let name = format!("{username}: {key}");
            if key == BOOKMARK_LIST && is_pubsub_available(&self.state) {
                let split =
                    self.importer
                        .profiles
                        .split_bookmarks(&self.state, &username, &element);
                let outcome = self.planned_outcome(is_same_split(old, &split.element));
                return Ok((
                    name,
                    outcome,
                    Command::Private(Private::SetWithItems(split)),
                ));
            }
            let outcome = self.planned_outcome(old.map(|old| **old == *element));
            let set = Command::Private(Private::Set {
                username,
                key: key.into(),
                element: element.into(),
            });
            Ok((name, outcome, set))
        };
        self.plan(documents, |one| one.username.clone(), plan).await
    }

    /// Imports last-seen times. A more recent time on this server is kept.
    pub(super) async fn last_seen(
        &mut self,
        all: impl Iterator<Item = line::Seen>,
    ) -> Result<Outcomes, ServiceError> {
        let (mut outcomes, mut others) = (Vec::new(), Vec::new());
        for one in all {
            let outcome = match check::username(&one.username) {
                Ok(user) if self.state.sessions.last_seen(&user) >= Some(one.at) => {
                    ImportOutcome::Same
                }
                Ok(user) => {
                    others.push(LastSeen { user, at: one.at });
                    ImportOutcome::New
                }
                Err(reason) => ImportOutcome::Refused(reason.to_string()),
            };
            outcomes.push((one.username, outcome));
        }
        if !others.is_empty() {
            let last_seen_import = Command::Sessions(Sessions::ImportLastSeen(others));
            self.try_command(last_seen_import).await?;
        }
        Ok(outcomes)
    }

    pub(super) async fn rosters(
        &mut self,
        rosters: impl Iterator<Item = Roster>,
        done: &mut ImportResult,
    ) -> Result<Outcomes, ServiceError> {
        let (mut outcomes, mut lists) = (Vec::new(), Vec::new());
        let mut indices = Vec::new();
        for roster in rosters {
            let raw_name = roster.username.clone();
            let outcome = match check::roster(roster) {
                Ok(mut list) => {
                    done.add("contacts", self.skip_reassigned_contacts(&mut list));
                    let outcome = self.planned_outcome(self.compare(&list));
                    if matches!(outcome, ImportOutcome::New | ImportOutcome::Replaced) {
                        indices.push(outcomes.len());
                        lists.push(list);
                    }
                    outcome
                }
                Err(reason) => ImportOutcome::Refused(reason.to_string()),
            };
            outcomes.push((raw_name, outcome));
        }
        if lists.is_empty() {
            return Ok(outcomes);
        }
        let refusals = self
            .execute_batch(Command::Rosters(Rosters::Replace(lists)))
            .await?;
        for (index, refusal) in indices.into_iter().zip(refusals) {
            if let (Some(refusal), Some((_, outcome))) = (refusal, outcomes.get_mut(index)) {
                *outcome = self.outcome_of_refusal(outcome.clone(), refusal);
            }
        }
        Ok(outcomes)
    }

    /// The next holder of a name must not inherit presence subscriptions.
    fn skip_reassigned_contacts(&self, list: &mut ImportedRoster) -> Outcomes {
        let (mut outcomes, owner) = (Vec::new(), &list.owner);
        let mut keep = |jid: &BareJid| {
            let is_reassigned = self.is_reassigned_jid(jid);
            if is_reassigned {
                outcomes.push(skipped(
                    format!("{jid} in the roster of {owner}"),
                    REASSIGNED,
                ));
            }
            !is_reassigned
        };
        list.contacts.retain(|(jid, _)| keep(jid));
        list.requests.retain(|(jid, _)| keep(jid));
        outcomes
    }

    /// Whether the roster equals the existing one. `None` if there is none.
    fn compare(&self, list: &ImportedRoster) -> Option<bool> {
        let rosters = &self.state.rosters;
        let contacts: BTreeMap<_, _> = rosters.of(&list.owner).collect();
        let requests: BTreeSet<_> = rosters.requests(&list.owner).map(|(jid, _)| jid).collect();
        if contacts.is_empty() && requests.is_empty() {
            return None;
        }
        let is_seen = |jid: &BareJid| {
            let entry = contacts.get(jid);
            entry.is_some_and(|entry| entry.subscription.has_from())
        };
        // A request from a contact who is already subscribed is redundant.
        let pending = list.requests.iter().map(|(jid, _)| jid);
        let pending: BTreeSet<_> = pending.filter(|jid| !is_seen(jid)).collect();
        let is_known = |(jid, entry): &(BareJid, Contact)| {
            let old = contacts.get(jid);
            old.is_some_and(|old| ***old == *entry)
        };
        let is_same = contacts.len() == list.contacts.len() && list.contacts.iter().all(is_known);
        Some(is_same && requests == pending)
    }

    /// Plans each object and executes the plans. Objects that stay unchanged need no command.
    pub(super) async fn plan<T>(
        &self,
        objects: impl Iterator<Item = T>,
        name: impl Fn(&T) -> String,
        plan: impl Fn(T) -> Result<(String, ImportOutcome, Command), Invalid>,
    ) -> Result<Outcomes, ServiceError> {
        let plans = objects.map(|object| {
            let raw_name = name(&object);
            match plan(object) {
                Ok((name, outcome @ (ImportOutcome::New | ImportOutcome::Replaced), command)) => {
                    (name, outcome, vec![command])
                }
                Ok((name, outcome, _)) => (name, outcome, Vec::new()),
                Err(reason) => (
                    raw_name,
                    ImportOutcome::Refused(reason.to_string()),
                    Vec::new(),
                ),
            }
        });
        self.execute(plans.collect()).await
    }
}

/// Whether the stored data equals the result of the split. `None` if nothing is stored.
fn is_same_split(old: Option<&Arc<str>>, new: &Split) -> Option<bool> {
    let is_whole = new.revision.changes.is_empty();
    match old {
        None if new.rest.is_none() => is_whole.then_some(true),
        old => old.map(|old| is_whole && new.rest.as_ref() == Some(old)),
    }
}

/// Whether this is the unmodified administrator account of a new cluster. An imported account of
/// the same name replaces it.
fn is_default_admin(name: &Localpart, user: &User) -> bool {
    (name.as_str(), user.name.as_deref()) == (DEFAULT_ADMIN.0, Some(DEFAULT_ADMIN.1))
        && user.created == user.modified
        && user.email.is_none()
        && user.properties.is_empty()
}

/// Whether an account equals that of the source server. Its hash may have been upgraded since.
fn is_same(old: &User, new: &User, has_time: bool) -> bool {
    let texts = |user: &User| (user.name.clone(), user.email.clone());
    texts(old) == texts(new)
        && old.properties == new.properties
        && (!has_time || old.created == new.created)
        && has_credentials_of(&old.verifier, &new.verifier)
}

fn has_credentials_of(old: &Verifier, new: &Verifier) -> bool {
    [ScramHash::Sha1, ScramHash::Sha256]
        .into_iter()
        .all(|hash| {
            let key = new.credential(hash);
            key.is_none_or(|key| old.credential(hash) == Some(key))
        })
}
