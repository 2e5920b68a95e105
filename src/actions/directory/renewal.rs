//! Renews the people and groups of the directory: reads all of it, and proposes what is new.
//!
//! Nothing is written if nothing has changed.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;

use super::guard::is_odd;
use super::identity::{Bindings, missing_ids};
use super::settings::Settings;
use super::{Trouble, dn, no_servers, person};
use crate::actions::credentials::is_admin;
use crate::actions::properties::{LDAP_LEAVERS_PERCENT, LDAP_REMOVAL_DAYS};
use crate::actions::{AuditText, Caller, Service, ServiceError};
use crate::base::clock::Timestamp;
use crate::base::jid::Localpart;
use crate::ldap::{self, Connection, LdapError, Server};
use crate::state::users::{Command as User, Entry, EntryRename, Person, Renewal};
use crate::state::{Authority, Command, State};

const DAY: Duration = Duration::from_secs(24 * 3600);
/// How many people, and about how many bytes of them, are in one command.
const TOGETHER: usize = 256;
const TOGETHER_BYTES: usize = 256 << 10;
/// How many entries that were left out are named.
const NAMED_MAX: usize = 100;
/// How many accounts are deleted in one renewal.
const REMOVED_MAX: usize = 1000;
/// How many accounts one sync may always rename without confirmation.
const UNCONFIRMED_RENAMES: usize = 3;

/// What came of a renewal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "DirectorySyncResult")]
pub struct Summary {
    /// How many people the directory has.
    pub people: usize,
    pub came: usize,
    pub changed: usize,
    /// How many accounts followed a new username.
    pub renamed: usize,
    /// Who is locked since, because the directory lacks him.
    pub left: usize,
    /// Whose accounts were deleted, because the directory has lacked them for long.
    pub removed: usize,
    pub groups: usize,
    pub changed_groups: usize,
    /// What was not done, because it would hit too many.
    pub held: Vec<String>,
    /// How many entries were left out. The first are named.
    pub left_out: usize,
    pub reasons: Vec<String>,
    pub warnings: Vec<String>,
}

impl Summary {
    pub(super) fn leave_out(&mut self, why: String) {
        self.left_out += 1;
        if self.reasons.len() < NAMED_MAX {
            self.reasons.push(why);
        }
    }
}

/// A renewal that is under way.
pub(super) struct Run<'r> {
    pub(super) service: &'r Service,
    pub(super) settings: &'r Settings,
    pub(super) caller: Caller,
    pub(super) state: Arc<State>,
    pub(super) summary: Summary,
    /// Whether an operator knows that many leave.
    pub(super) is_confirmed: bool,
    /// Everybody who was found, by the names of their entries.
    pub(super) found: HashMap<dn::Key, Localpart>,
    pub(super) names: HashSet<Localpart>,
    /// The users of each primary group, by its SID.
    pub(super) primary_groups: HashMap<Vec<u8>, Vec<Localpart>>,
    renames: Vec<EntryRename>,
    without_id: usize,
    batch: Vec<Person>,
    bytes: usize,
}

impl Service {
    /// Takes over what is new in the directory. Without a caller it is the server who wants that.
    ///
    /// # Errors
    /// The directory cannot be asked, or the cluster cannot answer.
    pub async fn renew_directory(
        &self,
        caller: Option<&Caller>,
        is_confirmed: bool,
    ) -> Result<Summary, ServiceError> {
        let mut last = self.directory.renewal.lock().await;
        let state = match caller {
            Some(caller) => self.read_for(caller).await?,
            None => self.read().await?,
        };
        let settings = Settings::read(&state)?;
        let settings = settings.ok_or_else(super::unset)?;
        let mut outcome = Err(no_servers().into());
        for server in self.directory.failover_order(&settings) {
            let connection = match self.open_directory(&settings, server).await {
                Ok(connection) => connection,
                Err(trouble) if trouble.is_server_failure() => {
                    tracing::warn!(%trouble, "an LDAP server failed during a sync");
                    outcome = Err(trouble.into());
                    continue;
                }
                Err(trouble) => return Err(trouble.into()),
            };
            let has_failed = AtomicBool::new(false);
            let source = (server, connection, &has_failed);
            outcome = self
                .sync_from(source, &settings, caller, is_confirmed, &mut last)
                .await;
            if outcome.is_ok() {
                self.directory.prefer(server);
            }
            if !has_failed.into_inner() {
                break;
            }
        }
        outcome
    }

    /// Syncs from one server. Sets `has_failed` if the next server should be tried.
    async fn sync_from(
        &self,
        (server, mut connection, has_failed): (&Server, Connection, &AtomicBool),
        settings: &Settings,
        caller: Option<&Caller>,
        is_confirmed: bool,
        last: &mut Summary,
    ) -> Result<Summary, ServiceError> {
        let state = match caller {
            Some(caller) => self.read_for(caller).await?,
            None => self.read().await?,
        };
        let mut run = Run {
            service: self,
            settings,
            caller: match caller {
                None => Caller::new("directory", connection.peer, "LDAP"),
                // He decides when, and the directory what.
                Some(caller) => Caller {
                    authority: Authority::Full,
                    key: None,
                    condition: None,
                    ..caller.clone()
                },
            },
            state,
            summary: Summary::default(),
            is_confirmed,
            found: HashMap::new(),
            names: HashSet::new(),
            primary_groups: HashMap::new(),
            renames: Vec::new(),
            without_id: 0,
            batch: Vec::new(),
            bytes: 0,
        };
        let failed = |why: LdapError| {
            has_failed.store(why.is_server_failure(), Ordering::Relaxed);
            Trouble::at(server, why)
        };
        run.people(&mut connection, &failed).await?;
        if run.rename().await? {
            // The renames may have freed names for new users.
            run.restart().await?;
            run.people(&mut connection, &failed).await?;
        }
        run.report_identities();
        run.leavers().await?;
        // Whoever is missing by mistake must not leave his groups.
        if run.summary.held.is_empty() {
            run.groups(&mut connection, &failed).await?;
        }
        let Run {
            caller, summary, ..
        } = run;
        if summary.warnings != last.warnings {
            for warning in &summary.warnings {
                tracing::warn!("LDAP sync: {warning}");
            }
        }
        if !summary.held.is_empty() && summary.held != last.held {
            let text = AuditText::with(
                "people or groups seem to be missing in the directory",
                summary.held.clone(),
            );
            let note = Command::Audit(crate::state::audit::Command::Note);
            self.act(&caller, text, note).await?;
        }
        if !caller.is_trying() {
            last.clone_from(&summary);
        }
        Ok(summary)
    }

    /// Takes over one person before the next renewal.
    pub(super) async fn welcome(
        &self,
        caller: &Caller,
        found: person::Found,
    ) -> Result<(), ServiceError> {
        let name = found.person.username.clone();
        let person = self.with_vcard(&self.local(), found);
        let (people, adopts) = (vec![person], false);
        let renew = User::Renew(Renewal { people, adopts });
        let text = AuditText::new(format!("{name} came from the directory"));
        self.act(caller, text, Command::Users(renew)).await
    }

    fn with_vcard(&self, state: &State, found: person::Found) -> Person {
        let person::Found {
            mut person, vcard, ..
        } = found;
        if let Some(vcard) = vcard {
            let (split, photo) = self.split_vcard_of_directory(state, &person.username, vcard);
            (person.vcard, person.entry.photo) = (Some(split.into()), photo);
        }
        person
    }
}

impl Run<'_> {
    async fn people(
        &mut self,
        connection: &mut Connection,
        failed: &impl Fn(LdapError) -> Trouble,
    ) -> Result<(), ServiceError> {
        let (settings, filter) = (self.settings, self.settings.everybody());
        let bindings = Bindings::of(&self.state);
        for base in &settings.bases {
            let search = settings.search_people(base, &filter);
            let mut results = connection.search(search).await.map_err(failed)?;
            while let Some(entry) = results.next().await.map_err(failed)? {
                self.take(&bindings, &entry);
                if self.batch.len() >= TOGETHER || self.bytes >= TOGETHER_BYTES {
                    self.flush().await?;
                }
            }
        }
        self.summary.people = self.names.len();
        self.flush().await
    }

    /// Renames the accounts whose entries have a new username. Returns whether there were any.
    async fn rename(&mut self) -> Result<bool, ServiceError> {
        let (known, count) = (self.state.users.of_directory(), self.renames.len());
        if !self.is_confirmed && count > UNCONFIRMED_RENAMES && is_odd(known, count, self.percent())
        {
            self.renames.clear();
            self.summary.held.push(format!(
                "{count} of {known} users have a new username: check ldap.usernameField and ldap.usernameSuffix, or rename their accounts with hearth directory renew --confirm"
            ));
        }
        // One rename can free the name that another one needs.
        loop {
            let state = self.service.read_for(&self.caller).await?;
            let (mut claimed, before) = (HashSet::new(), self.summary.renamed);
            for rename in std::mem::take(&mut self.renames) {
                if state.users.contains(&rename.to) || !claimed.insert(rename.to.clone()) {
                    self.renames.push(rename);
                    continue;
                }
                match self
                    .service
                    .rename_entry(&self.caller, rename.clone())
                    .await
                {
                    Ok(()) => self.summary.renamed += 1,
                    Err(ServiceError::Refused(_) | ServiceError::OverBudget(_)) => {
                        self.renames.push(rename)
                    }
                    Err(error) => return Err(error),
                }
            }
            if self.summary.renamed == before {
                return Ok(before > 0);
            }
        }
    }

    /// Prepares a second pass over the users.
    async fn restart(&mut self) -> Result<(), ServiceError> {
        self.state = self.service.read_for(&self.caller).await?;
        self.found.clear();
        self.names.clear();
        self.primary_groups.clear();
        self.renames.clear();
        self.summary.reasons.clear();
        (self.summary.left_out, self.without_id) = (0, 0);
        Ok(())
    }

    fn report_identities(&mut self) {
        for EntryRename { from, to, .. } in std::mem::take(&mut self.renames) {
            self.summary.leave_out(format!(
                "{from} is now {to} in the directory, but keeps the old username while another account has the new one"
            ));
        }
        let warning = missing_ids(self.settings, self.without_id);
        self.summary.warnings.extend(warning);
    }

    /// Records a user, and queues what has changed.
    fn take(&mut self, bindings: &Bindings, entry: &ldap::Entry) {
        let mut found = match person::read(self.settings, entry, Timestamp::now()) {
            Ok(found) => found,
            Err(why) => return self.summary.leave_out(why),
        };
        let rename = bindings.resolve(&self.state, &mut found);
        let (name, new) = (&found.person.username, &found.person.entry);
        let old = self.state.users.get(name);
        let former = old.and_then(|old| old.entry.as_ref());
        if former.is_some_and(|former| former.is_other_than(new)) {
            return self.summary.leave_out(format!(
                "{} is a different person than the owner of the account {name}, and gets no account until that one is deleted",
                entry.dn
            ));
        }
        let is_local = old.is_some_and(|old| old.is_local());
        let adopts = self.settings.adopts && !is_admin(&self.state, &self.service.jid(name));
        if is_local && !adopts {
            let why = format!("{name} is the name of a local account, which stays as it is");
            return self.summary.leave_out(why);
        }
        if !self.names.insert(name.clone()) {
            let why = format!("{} has the user name of another entry: {name}", entry.dn);
            return self.summary.leave_out(why);
        }
        self.found.insert(dn::key(&entry.dn), name.clone());
        self.renames.extend(rename);
        self.without_id += usize::from(new.id.is_none());
        if let Some(sid) = found.primary_group.take() {
            self.primary_groups
                .entry(sid)
                .or_default()
                .push(name.clone());
        }
        let is_known = |former: &Arc<Entry>| {
            // Another picture is from a time without a directory.
            let shows_photo =
                former.photo.is_none() || former.photo.as_ref() == self.state.vcards.photo(name);
            former.digest == new.digest
                && former.id == new.id
                && former.password_fingerprint == new.password_fingerprint
                && former.gone.is_none()
                && shows_photo
        };
        if former.is_some_and(is_known) {
            return;
        }
        self.bytes += found.vcard.as_ref().map_or(0, String::len);
        let person = self.service.with_vcard(&self.state, found);
        self.batch.push(person);
    }

    async fn flush(&mut self) -> Result<(), ServiceError> {
        self.bytes = 0;
        let people = std::mem::take(&mut self.batch);
        if people.is_empty() {
            return Ok(());
        }
        let is_new = |person: &&Person| !self.state.users.contains(&person.username);
        let (new, changed): (Vec<&Person>, Vec<&Person>) = people.iter().partition(is_new);
        let names = |people: &[&Person]| {
            let names: Vec<&str> = people.iter().map(|one| one.username.as_str()).collect();
            names.join(", ")
        };
        let lines = [
            format!("new = {}", names(&new)),
            format!("changed = {}", names(&changed)),
        ];
        let summary = format!(
            "{} people came from the directory, and {} changed",
            new.len(),
            changed.len()
        );
        self.summary.came += new.len();
        self.summary.changed += changed.len();
        let adopts = self.settings.adopts;
        let renew = User::Renew(Renewal { people, adopts });
        let text = AuditText::with(summary, lines);
        self.service
            .act(&self.caller, text, Command::Users(renew))
            .await
    }

    /// Locks those whom the directory lacks, and deletes those whom it has lacked for long.
    async fn leavers(&mut self) -> Result<(), ServiceError> {
        let state = self.service.read_for(&self.caller).await?;
        let (mut known, mut missing, mut long_gone) = (0, Vec::new(), Vec::new());
        let before = self.removal(&state);
        for (name, user) in state.users.after(None) {
            match user.entry.as_ref().map(|entry| entry.gone) {
                None => {}
                Some(Some(since)) if before.is_some_and(|before| since < before) => {
                    long_gone.push(name.clone());
                }
                Some(Some(_)) => {}
                Some(None) => {
                    known += 1;
                    if !self.names.contains(name) {
                        missing.push(name.clone());
                    }
                }
            }
        }
        if !self.is_confirmed && is_odd(known, missing.len(), self.percent()) {
            self.summary.hold(known, missing.len(), "people");
            return Ok(());
        }
        self.summary.left = missing.len();
        for people in missing.chunks(TOGETHER) {
            let names: Vec<&str> = people.iter().map(Localpart::as_str).collect();
            let summary = format!(
                "{} people have left the directory, and are locked",
                people.len()
            );
            let text = AuditText::with(summary, names.join(", "));
            let miss = Command::Users(User::Miss(people.to_vec()));
            self.service.act(&self.caller, text, miss).await?;
        }
        for name in long_gone.into_iter().take(REMOVED_MAX) {
            self.service.delete_user(&self.caller, name).await?;
            self.summary.removed += 1;
        }
        Ok(())
    }

    /// Who left before this time is deleted, if that is wanted.
    pub(super) fn removal(&self, state: &State) -> Option<Timestamp> {
        let days = Some(LDAP_REMOVAL_DAYS.get(state)).filter(|days| *days > 0)?;
        Some(Timestamp::now().earlier(DAY * days))
    }

    /// How many may leave at once without a question.
    pub(super) fn percent(&self) -> usize {
        LDAP_LEAVERS_PERCENT.get(&self.state).into()
    }
}
