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
use crate::accounts::users::check_not_reserved;
use crate::chat::profiles::{BOOKMARK_LIST, vcard4};

/// The username and display name of the account created when a cluster first starts.
const DEFAULT_ADMIN: (&str, &str) = ("admin", "Administrator");

/// What the import intends to do with a batch of accounts.
#[derive(Default)]
struct AccountPlan {
    outcomes: Outcomes,
    new: Vec<(Localpart, User)>,
    replacing: Vec<(Localpart, User)>,
    locks: Vec<Command>,
}

impl ImportRun<'_> {
    pub(super) async fn users(
        &mut self,
        accounts: impl Iterator<Item = Account>,
    ) -> Result<Outcomes, ServiceError> {
        let AccountPlan {
            mut outcomes,
            new,
            replacing,
            locks,
        } = self.plan_accounts(accounts);

        let mut refused = BTreeSet::new();
        for (accounts, replaces) in [(new, false), (replacing, true)] {
            if accounts.is_empty() {
                continue;
            }
            let names: Vec<String> = accounts.iter().map(|(name, _)| name.to_string()).collect();
            let import = Users::Import(AccountImport { accounts, replaces });
            let refusals = self.execute_batch(Command::Users(import)).await?;
            let results = names.into_iter().zip(refusals);
            refused.extend(results.filter_map(|(name, refusal)| refusal.map(|_| name)));
        }

        // These accounts were created concurrently, or belong to the LDAP directory.
        for (name, outcome) in &mut outcomes {
            if refused.contains(name) {
                *outcome = ImportOutcome::Different;
            }
        }

        for lock in locks {
            self.try_command(lock).await?;
        }
        Ok(outcomes)
    }

    fn plan_accounts(&self, accounts: impl Iterator<Item = Account>) -> AccountPlan {
        let now = Timestamp::now();
        let mut plan = AccountPlan::default();
        for account in accounts {
            let raw_name = account.username.clone();
            let has_time = account.created.is_some();
            let is_locked = account.locked;
            let checked = check::account(account, now).and_then(|(name, user)| {
                check_not_reserved(&self.state, &name).map(|()| (name, user))
            });
            let (name, user) = match checked {
                Ok(checked) => checked,
                Err(reason) => {
                    plan.outcomes
                        .push((raw_name, ImportOutcome::refused(reason)));
                    continue;
                }
            };

            let outcome = match self.state.users.get(&name) {
                Some(old) if is_same(old, &user, has_time) => ImportOutcome::Same,
                Some(old) if is_default_admin(&name, old) => ImportOutcome::Replaced,
                old => self.planned_outcome(old.map(|_| false)),
            };

            // An interrupted import may have created the account without its lock, so a missing
            // lock is added.
            let is_unlocked = !self.state.lockouts.contains(&name);
            if is_locked && is_unlocked && outcome != ImportOutcome::Different {
                plan.locks
                    .push(Command::Lockouts(Lockout::Lock(name.clone())));
            }

            match outcome {
                ImportOutcome::New => plan.new.push((name.clone(), user)),
                ImportOutcome::Replaced => plan.replacing.push((name.clone(), user)),
                _ => {}
            }
            plan.outcomes.push((name.to_string(), outcome));
        }
        plan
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

        let plan = |document: Document| {
            let (username, vcard) = check::vcard(document)?;
            let item = items.get(&username);
            let old = self.state.vcards.get(&username);
            let name = username.to_string();

            let has_avatar = self.state.pubsub.avatar(&username).is_some();
            let profiles = &self.importer.profiles;
            let mut split = profiles.split_vcard(&self.state, username, Some(vcard.clone()));

            // A published avatar is newer than the vCard photo.
            let has_photo = split.vcard.rest.as_deref() != Some(&vcard);
            if has_avatar && !(has_photo && self.import.replaces) {
                Arc::make_mut(&mut split.vcard.revision).changes.clear();
            }
            vcard4::prune_item(&self.state, item, &mut split);

            let outcome = self.planned_outcome(is_same_split(old, &split.vcard));
            Ok((name, outcome, Command::Vcards(Vcard::SetWithItems(split))))
        };
        self.plan_and_execute(documents.into_iter(), |one| one.username.clone(), plan)
            .await
    }

    pub(super) async fn private(
        &mut self,
        documents: impl Iterator<Item = Document>,
    ) -> Result<Outcomes, ServiceError> {
        let plan = |document: Document| {
            let (username, key, element) = check::private(document)?;
            let old = self.state.private.get(&username, &key);
            let name = format!("{username}: {key}");

            if key == BOOKMARK_LIST {
                let profiles = &self.importer.profiles;
                let split = profiles.split_bookmarks(&self.state, &username, &element);
                let outcome = self.planned_outcome(is_same_split(old, &split.element));
                let set = Command::Private(Private::SetWithItems(split));
                return Ok((name, outcome, set));
            }

            let outcome = self.planned_outcome(old.map(|old| **old == *element));
            let set = Command::Private(Private::Set {
                username,
                key: key.into(),
                element: element.into(),
            });
            Ok((name, outcome, set))
        };
        self.plan_and_execute(documents, |one| one.username.clone(), plan)
            .await
    }

    /// Imports last-seen times. A more recent time on this server is kept.
    pub(super) async fn last_seen(
        &mut self,
        all: impl Iterator<Item = line::Seen>,
    ) -> Result<Outcomes, ServiceError> {
        let mut outcomes = Vec::new();
        let mut newer = Vec::new();
        for one in all {
            let outcome = match check::username(&one.username) {
                Ok(user) if self.state.sessions.last_seen(&user) >= Some(one.at) => {
                    ImportOutcome::Same
                }
                Ok(user) => {
                    newer.push(LastSeen { user, at: one.at });
                    ImportOutcome::New
                }
                Err(reason) => ImportOutcome::refused(reason),
            };
            outcomes.push((one.username, outcome));
        }

        if !newer.is_empty() {
            let last_seen_import = Command::Sessions(Sessions::ImportLastSeen(newer));
            self.try_command(last_seen_import).await?;
        }
        Ok(outcomes)
    }

    pub(super) async fn rosters(
        &mut self,
        rosters: impl Iterator<Item = Roster>,
        done: &mut ImportResult,
    ) -> Result<Outcomes, ServiceError> {
        let mut outcomes = Vec::new();
        let mut lists = Vec::new();
        let mut indices = Vec::new();
        for roster in rosters {
            let raw_name = roster.username.clone();
            let mut list = match check::roster(roster) {
                Ok(list) => list,
                Err(reason) => {
                    outcomes.push((raw_name, ImportOutcome::refused(reason)));
                    continue;
                }
            };
            done.add("contacts", self.skip_reassigned_contacts(&mut list));

            let outcome = self.planned_outcome(self.is_same_roster(&list));
            if outcome.needs_write() {
                indices.push(outcomes.len());
                lists.push(list);
            }
            outcomes.push((raw_name, outcome));
        }

        if !lists.is_empty() {
            let replace = Command::Rosters(Rosters::Replace(lists));
            let refusals = self.execute_batch(replace).await?;
            self.apply_refusals(&mut outcomes, indices, refusals);
        }
        Ok(outcomes)
    }

    /// The next holder of a name must not inherit presence subscriptions.
    fn skip_reassigned_contacts(&self, list: &mut ImportedRoster) -> Outcomes {
        let mut outcomes = Vec::new();
        let owner = &list.owner;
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
    fn is_same_roster(&self, list: &ImportedRoster) -> Option<bool> {
        let rosters = &self.state.rosters;
        let contacts: BTreeMap<_, _> = rosters.of(&list.owner).collect();
        let requests: BTreeSet<_> = rosters.requests(&list.owner).map(|(jid, _)| jid).collect();
        if contacts.is_empty() && requests.is_empty() {
            return None;
        }

        // A request from a contact who is already subscribed is redundant.
        let is_subscribed = |jid: &BareJid| {
            let entry = contacts.get(jid);
            entry.is_some_and(|entry| entry.subscription.has_from())
        };
        let pending = list.requests.iter().map(|(jid, _)| jid);
        let pending: BTreeSet<_> = pending.filter(|jid| !is_subscribed(jid)).collect();

        let is_known = |(jid, entry): &(BareJid, Contact)| {
            let old = contacts.get(jid);
            old.is_some_and(|old| ***old == *entry)
        };
        let is_same = contacts.len() == list.contacts.len() && list.contacts.iter().all(is_known);
        Some(is_same && requests == pending)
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
