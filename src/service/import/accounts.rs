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
use hearth_state::rosters::{Command as Rosters, Contact, List};
use hearth_state::sessions::{Command as Sessions, Seen};
use hearth_state::users::{Command as Users, Transfer, User};
use hearth_state::vcards::Command as Vcard;

use super::holders::{REASSIGNED, skipped};
use super::line::{self, Account, Document, Roster};
use super::{Done, Fate, Fates, Run, ServiceError, check};
use crate::Invalid;
use crate::pubsub::{BOOKMARK_LIST, is_on, vcard4};

/// The username and display name of the account created when a cluster first starts.
const ADMIN: (&str, &str) = ("admin", "Administrator");

impl Run<'_> {
    pub(super) async fn users(
        &mut self,
        accounts: impl Iterator<Item = Account>,
    ) -> Result<Fates, ServiceError> {
        let now = Timestamp::now();
        let (mut fates, mut new, mut replacing) = (Vec::new(), Vec::new(), Vec::new());
        let mut to_lock = Vec::new();
        for account in accounts {
            let (given, has_time) = (account.username.clone(), account.created.is_some());
            let is_locked = account.locked;
            let (name, user) = match check::account(account, now) {
                Ok(checked) => checked,
                Err(why) => {
                    fates.push((given, Fate::Refused(why.to_string())));
                    continue;
                }
            };
            let old = self.state.users.get(&name);
            let fate = match old {
                Some(old) if is_same(old, &user, has_time) => Fate::Same,
                Some(old) if is_untouched(&name, old) => Fate::Replaced,
                old => self.fate(old.map(|_| false)),
            };
            // An interrupted import may have created the account without its lock, so a missing
            // lock is added.
            let is_open = !self.state.lockouts.contains(&name);
            if is_locked && is_open && fate != Fate::Different {
                to_lock.push(Command::Lockouts(Lockout::Lock(name.clone())));
            }
            match fate {
                Fate::New => new.push((name.clone(), user)),
                Fate::Replaced => replacing.push((name.clone(), user)),
                _ => {}
            }
            fates.push((name.to_string(), fate));
        }
        let mut exist = BTreeSet::new();
        for (accounts, replaces) in [(new, false), (replacing, true)] {
            if accounts.is_empty() {
                continue;
            }
            let names: Vec<String> = accounts.iter().map(|(name, _)| name.to_string()).collect();
            let put = Users::Put(Transfer { accounts, replaces });
            let refusals = self.each(Command::Users(put)).await?;
            let kept = names.into_iter().zip(refusals);
            exist.extend(kept.filter_map(|(name, why)| why.map(|_| name)));
        }
        // These accounts were created concurrently, or belong to the LDAP directory.
        for (name, fate) in &mut fates {
            if exist.contains(name) {
                *fate = Fate::Different;
            }
        }
        for lock in to_lock {
            self.refused(lock).await?;
        }
        Ok(fates)
    }

    pub(super) async fn vcards(
        &mut self,
        documents: impl Iterator<Item = Document>,
    ) -> Result<Fates, ServiceError> {
        let documents: Vec<Document> = documents.collect();
        let mut items = BTreeMap::new();
        for document in &documents {
            if let Ok(user) = Localpart::parse(&document.username)
                && let Some(item) = self.service.stored_vcard4(&self.state, &user).await?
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
            if !is_on(&self.state) {
                let fate = self.fate(old.map(|old| **old == *vcard));
                let vcard = vcard.into();
                let set = Command::Vcards(Vcard::Set { username, vcard });
                return Ok((name, fate, set));
            }
            let shows_one = self.state.pubsub.avatar(&username).is_some();
            let whole = Some(vcard.clone());
            let mut split = self.service.split_vcard(&self.state, username, whole);
            let has_photo = split.vcard.rest.as_deref() != Some(&vcard);
            // A published avatar is newer than the vCard photo.
            if shows_one && !(has_photo && self.import.replaces) {
                Arc::make_mut(&mut split.vcard.revision).changes.clear();
            }
            vcard4::prune_item(&self.state, item, &mut split);
            let fate = self.fate(is_same_split(old, &split.vcard));
            Ok((name, fate, Command::Vcards(Vcard::Split(split))))
        };
        self.plan(documents, |one| one.username.clone(), plan).await
    }

    pub(super) async fn private(
        &mut self,
        documents: impl Iterator<Item = Document>,
    ) -> Result<Fates, ServiceError> {
        let plan = |document: Document| {
            let (username, key, element) = check::private(document)?;
            let old = self.state.private.get(&username, &key);
            let name = format!("{username}: {key}");
            if key == BOOKMARK_LIST && is_on(&self.state) {
                let split = self
                    .service
                    .split_bookmarks(&self.state, &username, &element);
                let fate = self.fate(is_same_split(old, &split.element));
                return Ok((name, fate, Command::Private(Private::Split(split))));
            }
            let fate = self.fate(old.map(|old| **old == *element));
            let set = Command::Private(Private::Set {
                username,
                key: key.into(),
                element: element.into(),
            });
            Ok((name, fate, set))
        };
        self.plan(documents, |one| one.username.clone(), plan).await
    }

    /// Imports last-seen times. A more recent time on this server is kept.
    pub(super) async fn seen(
        &mut self,
        all: impl Iterator<Item = line::Seen>,
    ) -> Result<Fates, ServiceError> {
        let (mut fates, mut others) = (Vec::new(), Vec::new());
        for one in all {
            let fate = match check::username(&one.username) {
                Ok(user) if self.state.sessions.last_seen(&user) >= Some(one.at) => Fate::Same,
                Ok(user) => {
                    others.push(Seen { user, at: one.at });
                    Fate::New
                }
                Err(why) => Fate::Refused(why.to_string()),
            };
            fates.push((one.username, fate));
        }
        if !others.is_empty() {
            let take_over = Command::Sessions(Sessions::TakeOver(others));
            self.refused(take_over).await?;
        }
        Ok(fates)
    }

    pub(super) async fn rosters(
        &mut self,
        rosters: impl Iterator<Item = Roster>,
        done: &mut Done,
    ) -> Result<Fates, ServiceError> {
        let (mut fates, mut lists) = (Vec::new(), Vec::new());
        let mut places = Vec::new();
        for roster in rosters {
            let given = roster.username.clone();
            let fate = match check::roster(roster) {
                Ok(mut list) => {
                    done.add("contacts", self.skip_reassigned_contacts(&mut list));
                    let fate = self.fate(self.compare(&list));
                    if matches!(fate, Fate::New | Fate::Replaced) {
                        places.push(fates.len());
                        lists.push(list);
                    }
                    fate
                }
                Err(why) => Fate::Refused(why.to_string()),
            };
            fates.push((given, fate));
        }
        if lists.is_empty() {
            return Ok(fates);
        }
        let refusals = self.each(Command::Rosters(Rosters::Replace(lists))).await?;
        for (place, refusal) in places.into_iter().zip(refusals) {
            if let (Some(refusal), Some((_, fate))) = (refusal, fates.get_mut(place)) {
                *fate = self.refusal(fate.clone(), refusal);
            }
        }
        Ok(fates)
    }

    /// The next holder of a name must not inherit presence subscriptions.
    fn skip_reassigned_contacts(&self, list: &mut List) -> Fates {
        let (mut fates, owner) = (Vec::new(), &list.owner);
        let mut keep = |jid: &BareJid| {
            let is_reassigned = self.is_reassigned_jid(jid);
            if is_reassigned {
                fates.push(skipped(
                    format!("{jid} in the roster of {owner}"),
                    REASSIGNED,
                ));
            }
            !is_reassigned
        };
        list.contacts.retain(|(jid, _)| keep(jid));
        list.requests.retain(|(jid, _)| keep(jid));
        fates
    }

    /// Whether the roster equals the existing one. `None` if there is none.
    fn compare(&self, list: &List) -> Option<bool> {
        let rosters = &self.state.rosters;
        let contacts: BTreeMap<_, _> = rosters.of(&list.owner).collect();
        let requests: BTreeSet<_> = rosters.requests(&list.owner).map(|(jid, _)| jid).collect();
        if contacts.is_empty() && requests.is_empty() {
            return None;
        }
        let is_seen = |jid: &BareJid| {
            let entry = contacts.get(jid);
            entry.is_some_and(|entry| entry.subscription.is_seen())
        };
        // A request from a contact who is already subscribed is redundant.
        let asking = list.requests.iter().map(|(jid, _)| jid);
        let asking: BTreeSet<_> = asking.filter(|jid| !is_seen(jid)).collect();
        let is_known = |(jid, entry): &(BareJid, Contact)| {
            let old = contacts.get(jid);
            old.is_some_and(|old| ***old == *entry)
        };
        let is_same = contacts.len() == list.contacts.len() && list.contacts.iter().all(is_known);
        Some(is_same && requests == asking)
    }

    /// Plans each object and executes the plans. Objects that stay unchanged need no command.
    pub(super) async fn plan<T>(
        &self,
        things: impl Iterator<Item = T>,
        name: impl Fn(&T) -> String,
        plan: impl Fn(T) -> Result<(String, Fate, Command), Invalid>,
    ) -> Result<Fates, ServiceError> {
        let plans = things.map(|thing| {
            let given = name(&thing);
            match plan(thing) {
                Ok((name, fate @ (Fate::New | Fate::Replaced), command)) => {
                    (name, fate, vec![command])
                }
                Ok((name, fate, _)) => (name, fate, Vec::new()),
                Err(why) => (given, Fate::Refused(why.to_string()), Vec::new()),
            }
        });
        self.carry_out(plans.collect()).await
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
fn is_untouched(name: &Localpart, user: &User) -> bool {
    (name.as_str(), user.name.as_deref()) == (ADMIN.0, Some(ADMIN.1))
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
        && has_keys_of(&old.verifier, &new.verifier)
}

fn has_keys_of(old: &Verifier, new: &Verifier) -> bool {
    [ScramHash::Sha1, ScramHash::Sha256]
        .into_iter()
        .all(|hash| {
            let key = new.credential(hash);
            key.is_none_or(|key| old.credential(hash) == Some(key))
        })
}
