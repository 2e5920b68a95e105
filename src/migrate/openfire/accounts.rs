//! Converts accounts with their credentials, passwords, properties and lockouts.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::secrets::{Credential, ScramHash, Secret};
use hearth_service::import::check;
use hearth_service::import::line::{Account, AccountExtras, Line, Seen};
use hearth_service::users::{KEY_MAX, NAME_MAX};
use hearth_xml::Element;

use super::{Openfire, normalize_username, settings};
use crate::passwords::{SecretDecryptor, SourceAccount, credential};
use crate::privacy::{self, PrivacyLists, StoredList};
use crate::row::{Row, sanitized};

/// The SCRAM mechanisms that Hearth supports.
const MECHANISMS: [&str; 2] = ["SCRAM-SHA-1", "SCRAM-SHA-256"];

/// The account that Openfire's schema creates, and its publicly known password.
const SCHEMA_ADMIN: (&str, &str) = ("admin", "admin");

/// Openfire replaces the plain text with SCRAM credentials at the first login, so both are checked.
fn has_default_password(
    name: &Localpart,
    password: Option<&str>,
    credentials: &[Credential],
) -> bool {
    let (admin, default) = SCHEMA_ADMIN;
    name.as_str() == admin
        && (password == Some(default) || credentials.iter().any(|key| key.verify(default)))
}

/// The SCRAM credential in a row, if any.
fn keys(row: &Row) -> Option<Credential> {
    let iterations = row
        .number("iterations")
        .filter(|iterations| *iterations > 0)
        .unwrap_or(4096);
    credential(
        row.text("salt")?,
        iterations,
        row.text("storedkey")?,
        row.text("serverkey")?,
    )
}

impl Openfire {
    pub(super) fn convert_accounts(&mut self) {
        let mut rows = BTreeMap::<Localpart, Row>::new();
        for row in self.take_if_used("ofuser", "user") {
            let raw_username = row.name("username").to_owned();
            let Some(name) = normalize_username(&raw_username) else {
                self.report
                    .lose("ofuser", 1, raw_username, "not a valid username");
                continue;
            };
            // Openfire itself looks up accounts only by the normalized name.
            let other = match *name == *raw_username {
                true => rows.insert(name, row),
                false if rows.contains_key(&name) => Some(row),
                false => rows.insert(name, row),
            };
            if let Some(other) = other {
                let reason = "differs from another account only in letter case";
                self.report
                    .lose("ofuser", 1, other.name("username"), reason);
            }
        }
        let mut scram_credentials = HashMap::<Localpart, Vec<Credential>>::new();
        for row in self.take("ofuserscram") {
            let mechanism = row.name("mechanism");
            let is_known = MECHANISMS
                .iter()
                .any(|known| mechanism.eq_ignore_ascii_case(known));
            if let (true, Some(name), Some(keys)) = (
                is_known,
                normalize_username(row.name("username")),
                keys(&row),
            ) {
                scram_credentials.entry(name).or_default().push(keys);
            } else {
                let reason =
                    "SCRAM credentials that are damaged, or for a mechanism that Hearth lacks";
                self.report.lose(
                    "ofuserscram",
                    1,
                    format!("{mechanism} of {}", row.name("username")),
                    reason,
                );
            }
        }
        let mut properties = HashMap::<Localpart, Vec<(String, String)>>::new();
        for mut row in self.take("ofuserprop") {
            let key = sanitized(row.name("name"), KEY_MAX);
            let value = row.take("propvalue").unwrap_or_default();
            match normalize_username(row.name("username")).filter(|_| !key.is_empty()) {
                Some(name) => properties.entry(name).or_default().push((key, value)),
                None => self.report.lose(
                    "ofuserprop",
                    1,
                    row.name("username"),
                    "a property without a name or a valid username",
                ),
            }
        }
        let locks = self.locks();
        let has_passwords = self.uses_database("auth");
        let key = self.password_key();
        let mut decryptor = SecretDecryptor::new(key.as_deref(), self.options.security.as_ref());
        let known: Vec<_> = rows
            .values()
            .filter_map(|row| {
                let text = row
                    .text("encryptedpassword")
                    .filter(|text| !text.is_empty())?;
                Some((text, keys(row)?))
            })
            .take(20)
            .collect();
        decryptor.detect_key(known.iter().map(|(text, keys)| (*text, keys)));
        for (name, row) in rows {
            let mut credentials = scram_credentials.get(&name).cloned().unwrap_or_default();
            credentials.extend(keys(&row).filter(|_| credentials.is_empty()));
            credentials.sort_by_key(Credential::hash);
            credentials.dedup_by_key(|one| one.hash());
            let filled = |column| row.text(column).filter(|text: &&str| !text.is_empty());
            let filled = |column| filled(column).filter(|_| has_passwords);
            credentials.retain(|_| has_passwords);
            let encrypted = filled("encryptedpassword");
            let decrypted = encrypted
                .and_then(|text| decryptor.decrypt_text(text))
                .filter(|text| !text.is_empty());
            let password = filled("plainpassword").map(str::to_owned).or(decrypted);
            if has_default_password(&name, password.as_deref(), &credentials) {
                let reason = "still has Openfire's default password, so this account is not imported: admin keeps its Hearth password";
                self.report.warn(name.to_string(), reason);
                self.report.lose("ofuser", 1, name.to_string(), reason);
                self.names.insert(name);
                continue;
            }
            if password.is_none() && credentials.is_empty() && encrypted.is_some() {
                let reason = match key {
                    Some(_) => {
                        "has an encrypted password that cannot be read: pass Openfire's conf/security.xml with --security-xml, or set a new one afterwards"
                    }
                    None => {
                        "has an encrypted password, and the dump lacks its key, the property passwordKey: set a new one afterwards"
                    }
                };
                self.report.require_decision(name.to_string(), reason);
            }
            let text = |column| row.text(column).map(|text| sanitized(text, NAME_MAX));
            let account = Account {
                username: name.to_string(),
                credentials,
                name: text("name"),
                email: text("email"),
                created: row.time("creationdate"),
                modified: row.time("modificationdate"),
                properties: properties.remove(&name).unwrap_or_default(),
                locked: locks.contains_key(&name),
            };
            let loss = check::account(account.clone(), Timestamp(0))
                .err()
                .map(|reason| reason.to_string());
            let rows = [("ofuser", 1), ("ofuserprop", account.properties.len())];
            self.report.settle(&rows, &name, loss.as_deref());
            if loss.is_some() {
                continue;
            }
            self.report.imported("ofuserflag", account.locked.into());
            if has_passwords && let Some(used) = scram_credentials.remove(&name) {
                self.report.imported("ofuserscram", used.len());
            }
            self.count_password(&account, password.is_some());
            self.names.insert(name);
            let password = password.map(Secret::new);
            self.source_accounts
                .push(SourceAccount { account, password });
        }
        let unused = scram_credentials.values().map(Vec::len).sum();
        self.report.lose_unnamed(
            "ofuserscram",
            unused,
            "credentials of accounts whose password is not imported",
        );
        for (name, end) in &locks {
            if let Some(end) = end.filter(|_| self.is_known(name)) {
                let reason = format!(
                    "is locked until {}; in Hearth a lockout does not expire",
                    end.to_stamp()
                );
                self.report.record_loss(name.to_string(), reason);
            }
        }
        self.convert_extras(properties, locks.into_keys().collect());
        self.report
            .count("accounts", self.source_accounts.len() as u64);
        self.convert_last_seen();
        self.convert_privacy_lists();
    }

    /// Locks and properties of accounts that the dump does not contain, such as LDAP users.
    fn convert_extras(
        &mut self,
        mut properties: HashMap<Localpart, Vec<(String, String)>>,
        mut locked: BTreeSet<Localpart>,
    ) {
        let imported = self
            .source_accounts
            .iter()
            .map(|source| source.account.username.as_str());
        let imported: HashSet<&str> = imported.collect();
        locked.retain(|name| !imported.contains(name.as_str()));
        let names: BTreeSet<Localpart> = properties.keys().chain(&locked).cloned().collect();
        for name in names {
            let mut extras = AccountExtras {
                username: name.to_string(),
                properties: properties.remove(&name).unwrap_or_default(),
                locked: locked.contains(&name),
            };
            if !self.is_known(&name) {
                let reason = "properties of an account that is not in this dump";
                self.report
                    .lose("ofuserprop", extras.properties.len(), name.as_str(), reason);
                let reason = "has a lockout, but no account";
                self.report
                    .lose("ofuserflag", extras.locked.into(), name.as_str(), reason);
                continue;
            }
            // The import may be running as this account.
            if extras.locked && name.as_str() == SCHEMA_ADMIN.0 {
                extras.locked = false;
                let reason =
                    "is locked in Openfire, but stays unlocked in Hearth: lock it after the import";
                self.report.require_decision(name.to_string(), reason);
                self.report.lose("ofuserflag", 1, name.as_str(), reason);
            }
            self.report.imported("ofuserprop", extras.properties.len());
            self.report.imported("ofuserflag", extras.locked.into());
            self.report
                .count("locks and properties of external accounts", 1);
            self.before_accounts.push(Line::AccountExtras(extras));
        }
    }

    /// Converts last-seen times. The last presence status, which Openfire also keeps, is not
    /// imported.
    fn convert_last_seen(&mut self) {
        for row in self.take("ofpresence") {
            let Some(at) = row.time("offlinedate") else {
                self.report.lose(
                    "ofpresence",
                    1,
                    row.name("username"),
                    "a last presence without a time",
                );
                continue;
            };
            if let Some(name) =
                self.owner("ofpresence", 1, row.name("username"), "a last-seen time")
            {
                self.report.imported("ofpresence", 1);
                let username = name.to_string();
                self.after_accounts.push(Line::Seen(Seen { username, at }));
            }
        }
    }

    /// The key that encrypts passwords. It may itself be encrypted.
    fn password_key(&self) -> Option<String> {
        let mut rows = self.rows("ofproperty").iter();
        let row = rows.find(|row| row.name("name") == "passwordKey")?;
        let decryptor = SecretDecryptor::for_properties(self.options.security.as_ref());
        settings::value(row.clone(), &decryptor)
    }

    fn count_password(&mut self, account: &Account, is_readable: bool) {
        let passwords = &mut self.report.passwords;
        let has_sha256 = account
            .credentials
            .iter()
            .any(|one| one.hash() == ScramHash::Sha256);
        match (is_readable, account.credentials.is_empty()) {
            (true, _) => passwords.readable += 1,
            (false, true) => passwords.none.push(account.username.clone()),
            (false, false) => {
                passwords.hashed_only += 1;
                passwords.weak += u64::from(!has_sha256);
            }
        }
    }

    /// The locked accounts, each with the end of its lockout, if any.
    fn locks(&mut self) -> BTreeMap<Localpart, Option<Timestamp>> {
        let now = Timestamp::now();
        let mut locked = BTreeMap::new();
        for row in self.take("ofuserflag") {
            let (user, end) = (row.name("username"), row.time("endtime"));
            let reason = if row.name("name") != "lockout" {
                "has an account flag that Hearth does not know"
            } else if end.is_some_and(|end| end <= now) {
                "has a lockout that has ended"
            } else if row.time("starttime").is_some_and(|start| start > now) {
                let reason = "has a scheduled lockout, which Hearth does not support";
                self.report.require_decision(user, reason);
                reason
            } else if let Some(name) = normalize_username(user) {
                if locked.insert(name, end).is_some() {
                    self.report.duplicate("ofuserflag");
                }
                continue;
            } else {
                "not a valid username"
            };
            self.report.lose("ofuserflag", 1, user, reason);
        }
        locked
    }

    /// Openfire keeps the blocklist (XEP-0191) in the default list, as Hearth does.
    fn convert_privacy_lists(&mut self) {
        let mut lists = PrivacyLists::default();
        let mut rows = Vec::from_iter(self.take(privacy::TABLE));
        rows.sort_by_key(|row| !row.is_set("isdefault"));
        for row in rows {
            let Some(owner) = self.owner(privacy::TABLE, 1, row.name("username"), "a privacy list")
            else {
                continue;
            };
            let name = row.name("name");
            let Ok(element) = Element::stored(row.name("list").trim()) else {
                let reason = "a privacy list is not imported: it is not well-formed XML";
                self.report
                    .lose(privacy::TABLE, 1, format!("{owner} ({name})"), reason);
                continue;
            };
            let stored = StoredList {
                name,
                element: &element,
                is_default: row.is_set("isdefault"),
            };
            if lists.add(&owner, &stored, &mut self.report) {
                self.report.imported(privacy::TABLE, 1);
            }
        }
        lists.count(&mut self.report);
        self.after_accounts.extend(lists.into_lines());
    }
}
