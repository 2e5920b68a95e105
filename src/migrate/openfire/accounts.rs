//! Converts accounts with their credentials, passwords, properties and lockouts.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::secrets::{Credential, ScramHash, Secret};
use hearth_service::import::check;
use hearth_service::import::line::{Account, AccountExtras, Line, Seen};
use hearth_service::users::{KEY_MAX, NAME_MAX};
use hearth_xml::Element;

use super::{Openfire, normalize_username};
use crate::passwords::{KEY_PROBE_ROWS, SecretDecryptor, SourceAccount, credential};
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
fn scram_credential(row: &Row) -> Option<Credential> {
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

/// The property with the key that encrypts passwords.
pub(super) const PASSWORD_KEY: &str = "passwordKey";

/// The properties of each user, as pairs of name and value.
type UserProperties = HashMap<Localpart, Vec<(String, String)>>;
/// The locked accounts, each with the end of its lockout, if any.
type Locks = BTreeMap<Localpart, Option<Timestamp>>;

/// What the tables other than `ofUser` hold about accounts.
struct AccountTables {
    credentials: HashMap<Localpart, Vec<Credential>>,
    properties: UserProperties,
    locks: Locks,
}

/// Reads the passwords in the rows of `ofUser`.
struct PasswordReader {
    /// Whether Openfire authenticated users against its database. If not, no password is imported.
    is_used: bool,
    /// What to tell the operator about an encrypted password that cannot be decrypted.
    advice: &'static str,
    decryptor: SecretDecryptor,
}

/// What the dump reveals of the password of an account.
#[derive(Default)]
struct StoredPassword {
    plain: Option<String>,
    credentials: Vec<Credential>,
    is_encrypted: bool,
}

impl PasswordReader {
    /// `scram` are the account's credentials in `ofUserScram`, which take precedence over the one in its row.
    fn read(&self, row: &Row, scram: Option<&Vec<Credential>>) -> StoredPassword {
        if !self.is_used {
            return StoredPassword::default();
        }

        let mut credentials = scram.cloned().unwrap_or_default();
        if credentials.is_empty() {
            credentials.extend(scram_credential(row));
        }
        credentials.sort_by_key(Credential::hash);
        credentials.dedup_by_key(|one| one.hash());

        let non_empty = |column| row.text(column).filter(|text: &&str| !text.is_empty());
        let encrypted = non_empty("encryptedpassword");
        let decrypted = encrypted
            .and_then(|text| self.decryptor.decrypt_text(text))
            .filter(|text| !text.is_empty());
        StoredPassword {
            plain: non_empty("plainpassword").map(str::to_owned).or(decrypted),
            credentials,
            is_encrypted: encrypted.is_some(),
        }
    }
}

impl Openfire {
    pub(super) fn convert_accounts(&mut self) {
        let users = self.user_rows();
        let mut tables = AccountTables {
            credentials: self.scram_credentials(),
            properties: self.user_properties(),
            locks: self.locks(),
        };
        let passwords = self.password_reader(&users);

        for (name, row) in users {
            self.convert_account(name, &row, &mut tables, &passwords);
        }

        // The accounts have taken the credentials and properties that they use out of the tables.
        let unused = tables.credentials.values().map(Vec::len).sum();
        let reason = "credentials of accounts whose password is not imported";
        self.report.lose_unnamed("ofuserscram", unused, reason);
        self.report_expiring_locks(&tables.locks);
        self.convert_extras(tables.properties, tables.locks.into_keys().collect());
        self.report
            .count("accounts", self.source_accounts.len() as u64);

        self.convert_last_seen();
        self.convert_privacy_lists();
    }

    /// The rows of `ofUser`, by normalized username.
    fn user_rows(&mut self) -> BTreeMap<Localpart, Row> {
        let mut rows = BTreeMap::<Localpart, Row>::new();
        for row in self.take_if_used("ofuser", "user") {
            let raw_username = row.name("username").to_owned();
            let Some(name) = normalize_username(&raw_username) else {
                self.report
                    .lose("ofuser", 1, raw_username, "not a valid username");
                continue;
            };

            // Openfire itself looks up accounts only by the normalized name, so that spelling wins.
            let is_normalized = *name == *raw_username;
            let dropped = if is_normalized || !rows.contains_key(&name) {
                rows.insert(name, row)
            } else {
                Some(row)
            };
            if let Some(dropped) = dropped {
                let reason = "differs from another account only in letter case";
                self.report
                    .lose("ofuser", 1, dropped.name("username"), reason);
            }
        }
        rows
    }

    /// The usable credentials in `ofUserScram`, by user.
    fn scram_credentials(&mut self) -> HashMap<Localpart, Vec<Credential>> {
        let mut credentials = HashMap::<Localpart, Vec<Credential>>::new();
        for row in self.take("ofuserscram") {
            let mechanism = row.name("mechanism");
            let is_supported = MECHANISMS
                .iter()
                .any(|supported| mechanism.eq_ignore_ascii_case(supported));
            if is_supported
                && let Some(name) = normalize_username(row.name("username"))
                && let Some(credential) = scram_credential(&row)
            {
                credentials.entry(name).or_default().push(credential);
                continue;
            }

            let subject = format!("{mechanism} of {}", row.name("username"));
            let reason = "SCRAM credentials that are damaged, or for a mechanism that Hearth lacks";
            self.report.lose("ofuserscram", 1, subject, reason);
        }
        credentials
    }

    fn user_properties(&mut self) -> UserProperties {
        let mut properties = UserProperties::new();
        for mut row in self.take("ofuserprop") {
            let key = sanitized(row.name("name"), KEY_MAX);
            let value = row.take("propvalue").unwrap_or_default();
            let username = row.name("username");
            match normalize_username(username).filter(|_| !key.is_empty()) {
                Some(name) => properties.entry(name).or_default().push((key, value)),
                None => {
                    let reason = "a property without a name or a valid username";
                    self.report.lose("ofuserprop", 1, username, reason);
                }
            }
        }
        properties
    }

    fn password_advice(&self) -> &'static str {
        if self.undecryptable.contains_key(PASSWORD_KEY) {
            "has an encrypted password, and its key, the property passwordKey, cannot be decrypted: correct that, or set a new password afterwards"
        } else if self.property(PASSWORD_KEY).is_none() {
            "has an encrypted password, and the dump lacks its key, the property passwordKey: set a new one afterwards"
        } else if self.options.security.is_none() {
            "has an encrypted password that cannot be read: pass Openfire's conf/security.xml with --security-xml, or set a new one afterwards"
        } else {
            "has an encrypted password that cannot be decrypted with passwordKey and this security.xml: pass the file that the server had when the dump was made, or set a new password afterwards"
        }
    }

    fn password_reader(&self, users: &BTreeMap<Localpart, Row>) -> PasswordReader {
        let key = self.property(PASSWORD_KEY);
        let security = self.options.security.as_ref();
        let salt = security.and_then(|file| file.salt.as_deref());
        let mut decryptor = SecretDecryptor::new(key, salt);

        // An account with both an encrypted password and a SCRAM credential shows which key is in use.
        let samples: Vec<_> = users
            .values()
            .filter_map(|row| {
                let encrypted = row
                    .text("encryptedpassword")
                    .filter(|text| !text.is_empty())?;
                Some((encrypted, scram_credential(row)?))
            })
            .take(KEY_PROBE_ROWS)
            .collect();
        decryptor.detect_key(samples.iter().map(|(text, credential)| (*text, credential)));

        PasswordReader {
            is_used: self.uses_database("auth"),
            advice: self.password_advice(),
            decryptor,
        }
    }

    /// Converts a row of `ofUser`, and takes the credentials and properties that it uses out of `tables`.
    fn convert_account(
        &mut self,
        name: Localpart,
        row: &Row,
        tables: &mut AccountTables,
        passwords: &PasswordReader,
    ) {
        let password = passwords.read(row, tables.credentials.get(&name));
        if has_default_password(&name, password.plain.as_deref(), &password.credentials) {
            let reason = "still has Openfire's default password, so this account is not imported: admin keeps its Hearth password";
            self.report.warn(name.to_string(), reason);
            self.report.lose("ofuser", 1, name.to_string(), reason);
            // The cluster has an account of this name, so its other data can be imported.
            self.names.insert(name);
            return;
        }
        if password.is_encrypted && password.plain.is_none() && password.credentials.is_empty() {
            self.report
                .require_decision(name.to_string(), passwords.advice);
        }

        let text = |column| row.text(column).map(|text| sanitized(text, NAME_MAX));
        let account = Account {
            username: name.to_string(),
            credentials: password.credentials,
            name: text("name"),
            email: text("email"),
            created: row.time("creationdate"),
            modified: row.time("modificationdate"),
            properties: tables.properties.remove(&name).unwrap_or_default(),
            locked: tables.locks.contains_key(&name),
        };

        let loss = check::account(account.clone(), Timestamp(0))
            .err()
            .map(|reason| reason.to_string());
        let rows = [("ofuser", 1), ("ofuserprop", account.properties.len())];
        self.report.settle(&rows, &name, loss.as_deref());
        if loss.is_some() {
            return;
        }

        self.report.imported("ofuserflag", account.locked.into());
        if passwords.is_used
            && let Some(used) = tables.credentials.remove(&name)
        {
            self.report.imported("ofuserscram", used.len());
        }
        self.count_password(&account, password.plain.is_some());

        self.names.insert(name);
        let password = password.plain.map(Secret::new);
        self.source_accounts
            .push(SourceAccount { account, password });
    }

    fn report_expiring_locks(&mut self, locks: &Locks) {
        for (name, end) in locks {
            if let Some(end) = end.filter(|_| self.is_known(name)) {
                let reason = format!(
                    "is locked until {}; in Hearth a lockout does not expire",
                    end.to_stamp()
                );
                self.report.record_loss(name.to_string(), reason);
            }
        }
    }

    /// Locks and properties of accounts that the dump does not contain, such as LDAP users.
    fn convert_extras(&mut self, mut properties: UserProperties, mut locked: BTreeSet<Localpart>) {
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

    fn locks(&mut self) -> Locks {
        let now = Timestamp::now();
        let mut locked = BTreeMap::new();
        for row in self.take("ofuserflag") {
            let user = row.name("username");
            let end = row.time("endtime");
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
