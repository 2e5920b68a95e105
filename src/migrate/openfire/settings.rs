//! Imports system properties, and reports those that affect a migration.

use hearth_base::jid::{BareJid, Domain};
use hearth_base::userref::user_reference;
use hearth_service::import::line::{Directory, Line, Property};
use hearth_service::properties::{
    LDAP_ADMIN_PASSWORD, LDAP_ALLOW_PLAINTEXT, LDAP_GROUP_NAME, LDAP_VCARD, USER_SERVICE_ENABLED,
    check_applicable,
};
use hearth_state::properties::{
    ADMIN_GROUP, ADMINS, MAX_KEY_CHARS, MAX_VALUE_CHARS, canonical_key, is_secret,
};

use super::accounts::PASSWORD_KEY;
use super::unsupported::WEB_LISTENERS;
use super::{Openfire, components};
use crate::api_access::API_ACCESS_PROPERTIES;
use crate::report::{Remedy, Severity};
use crate::row::Row;
use crate::security::PropertyReader;
use crate::{Part, archiving};

/// Prefixes of properties that only concern Openfire's internals.
const INTERNAL_PREFIXES: [&str; 27] = [
    PASSWORD_KEY,
    "adminConsole",
    "admin",
    "cache",
    "clustering",
    "connectionProvider",
    "database",
    "hybridAuthProvider",
    "hybridGroupProvider",
    "hybridUserProvider",
    "jdbcAuthProvider",
    "jdbcGroupProvider",
    "jdbcProvider",
    "jdbcUserProvider",
    "locale",
    "log",
    "plugin",
    "provider",
    "rss",
    "setup",
    "update",
    "user",
    "xmpp.domain",
    "xmpp.fqdn",
    "xmpp.muc.masterkey",
    "sasl.scram-sha-1.server-secret",
    components::DEFAULT_SECRET,
];
/// The prefix of the LDAP properties.
const DIRECTORY: &str = "ldap.";
/// Client features that Hearth lacks or configures differently: the property prefix, the feature, and the consequence.
const MISSING_CLIENT_FEATURES: [(&str, &str, &str); 6] = [
    (
        "pf.",
        "rejection texts of the Packet Filter plugin",
        "have no effect: the sender gets Hearth's own error",
    ),
    (
        "xmpp.httpbind.",
        "xmpp.httpbind.*",
        "have no effect: Hearth's BOSH has its own timeouts and request limits",
    ),
    ("httpbind.", "BOSH", WEB_LISTENERS),
    (
        "plugin.httpfileupload.",
        "files of the HTTP File Upload plugin",
        "neither the files nor the plugin's service are imported",
    ),
    (
        "plugin.pade.",
        "meetings of the Pade plugin",
        "are not imported",
    ),
    (
        "plugin.ofmeet.",
        "meetings of the Openfire Meetings plugin",
        "are not imported",
    ),
];
/// The legacy list of administrators, with local usernames instead of JIDs.
const OLD_ADMINS: &str = "admin.authorizedUsernames";

/// Properties that are imported in another form: as the domain, administrators, passwords and secrets.
const CONVERTED: [&str; 5] = [
    "xmpp.domain",
    ADMINS,
    OLD_ADMINS,
    PASSWORD_KEY,
    components::DEFAULT_SECRET,
];

fn is_internal(name: &str) -> bool {
    INTERNAL_PREFIXES.iter().any(|own| {
        let rest = name.strip_prefix(own);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.') || rest.starts_with('\''))
    })
}

impl Openfire {
    /// Replaces the encrypted values in `ofProperty` with their clear text, or with NULL if that fails, so that
    /// no later step sees a ciphertext.
    pub(super) fn decrypt_properties(&mut self) {
        let reader = PropertyReader::new(self.options.security.as_ref());
        for row in self.tables.get_mut("ofproperty").into_iter().flatten() {
            match reader.value(row) {
                Ok(clear) => {
                    if let Some(value) = row.text_mut("propvalue") {
                        *value = clear;
                    }
                }
                Err(cause) => {
                    row.take("propvalue");
                    let key = row.name("name").to_owned();
                    self.undecryptable.insert(key, cause);
                }
            }
        }
    }

    /// Asks for a decision about each property that cannot be decrypted, since its value may be a restriction.
    pub(super) fn report_undecryptable(&mut self) {
        for (key, cause) in self.undecryptable.clone() {
            let reason = cause.reason();
            self.report.name_all(reason);

            let is_skipped = self.skip_reason(&key).is_some() && !CONVERTED.contains(&key.as_str());
            if is_skipped && is_secret(&key) {
                continue;
            }

            // A skipped property, such as a provider, can affect any part.
            let is_wanted = if key.starts_with(DIRECTORY) || key == PASSWORD_KEY {
                self.options.parts.has(Part::Users)
            } else {
                is_skipped || self.options.parts.has(Part::Settings)
            };
            self.report.set_recording(is_wanted);

            // A value in Hearth settles this only where it would take precedence over the dump's.
            if is_skipped || API_ACCESS_PROPERTIES.contains(&key.as_str()) {
                self.report.require_decision(key, reason);
            } else {
                let remedy = Remedy {
                    key: key.clone(),
                    value: None,
                };
                self.report
                    .note_unless(Severity::Decision, remedy, &key, reason);
            }
        }
    }

    pub(super) fn convert_settings(&mut self, domain: &Domain) {
        self.report_missing_features(domain);

        self.begin_part(Part::Settings);
        self.convert_admins(domain);
        self.report_unsupported();
        self.apply_registration_defaults();
        self.report_guests();
        self.report_restrictions();

        self.convert_components(domain);
        self.convert_federation();
        self.convert_packet_filter(domain);
        let directory = self.convert_properties();

        // The LDAP settings stand in for the accounts, so they belong to that part.
        self.begin_part(Part::Users);
        if self.is_in_directory() {
            let admin_group = self.admin_group().map(str::to_owned);
            self.convert_directory(directory, admin_group);
        }

        self.report.set_recording(true);
        self.report_api_secret();
    }

    /// Converts the rows of `ofProperty`. The LDAP settings are returned instead, since they are sent first.
    fn convert_properties(&mut self) -> Directory {
        let mut directory = Directory::default();
        let mut applied = 0;

        // Copied rather than taken, because later steps of the import read some of them.
        for row in self.rows("ofproperty").to_vec() {
            let Some(property) = self.read_property(row) else {
                continue;
            };
            if archiving::report_property(&mut self.report, &property.key, &property.value) {
                self.report_invalid(&property.key, &property.value);
                self.report.imported("ofproperty", 1);
                applied += 1;
            }
            match property.key.starts_with(DIRECTORY) {
                true => directory.settings.push(property),
                false => self.final_lines.push(Line::Property(property)),
            }
        }

        self.report.count("properties", applied);
        directory
    }

    /// The property in a row. `None` if it is not sent to the cluster, in which case the row is accounted for.
    fn read_property(&mut self, mut row: Row) -> Option<Property> {
        let key = row.take("name").unwrap_or_default();
        if let Some(cause) = self.undecryptable.get(&key) {
            self.report.lose("ofproperty", 1, key, cause.reason());
            return None;
        }
        if let Some(reason) = self.skip_reason(&key) {
            let loss = (!CONVERTED.contains(&key.as_str())).then_some(reason);
            self.report.settle(&[("ofproperty", 1)], &key, loss);
            return None;
        }
        if canonical_key(&key) == LDAP_ALLOW_PLAINTEXT.key {
            let reason = "had no effect in Openfire, and is not imported: set it yourself if you accept LDAP without TLS";
            self.report.lose("ofproperty", 1, key, reason);
            return None;
        }

        let value = row.take("propvalue").unwrap_or_default();
        if key.chars().count() > MAX_KEY_CHARS || value.chars().count() > MAX_VALUE_CHARS {
            let reason = "is a property that is too long";
            self.report.lose("ofproperty", 1, key, reason);
            return None;
        }

        if let Err(reason) = check_applicable(canonical_key(&key), &value) {
            self.report.lose("ofproperty", 1, key, reason.to_string());
            return None;
        }

        // The point of --api-access is to keep the old secret, so these overwrite the cluster's values.
        let replaces = API_ACCESS_PROPERTIES.contains(&key.as_str());
        Some(Property {
            key,
            value,
            replaces,
        })
    }

    fn report_api_secret(&mut self) {
        let [secret, ..] = API_ACCESS_PROPERTIES;
        let mut rows = self.rows("ofproperty").iter();
        if rows.any(|row| row.name("name") == secret) && !self.options.api_access {
            let reason = "API clients need the new secret; with --api-access, or its checkbox in the console, they can keep the old one";
            self.report.record_loss("the REST API", reason);
        }
    }

    /// Why a property is not stored in the cluster, whatever its value.
    fn skip_reason(&self, key: &str) -> Option<&'static str> {
        if API_ACCESS_PROPERTIES.contains(&key) {
            (!self.options.api_access).then_some("imported only with --api-access")
        } else if key == USER_SERVICE_ENABLED.key {
            None
        } else if key.starts_with(DIRECTORY) {
            (!self.used_directory_setting(key))
                .then_some("an LDAP setting that Openfire did not use")
        } else {
            is_internal(key)
                .then_some("a setting of Openfire itself or of a plugin, which is not imported")
        }
    }

    /// Whether Openfire acted on this `ldap.*` property. Its setup stores them all.
    pub(super) fn used_directory_setting(&self, key: &str) -> bool {
        let is_used = match key {
            _ if key == LDAP_VCARD.key => self.uses_directory("vcard"),
            _ if key == LDAP_GROUP_NAME.key => self.uses_directory("group"),
            _ => true,
        };
        is_used && self.is_in_directory()
    }

    /// Puts the LDAP settings first: directory users must exist before their data is imported.
    fn convert_directory(&mut self, mut directory: Directory, admin_group: Option<String>) {
        self.report_directory_tls();
        if !self.uses_directory("group") {
            // An empty value turns off the synchronization of groups.
            directory.settings.push(Property {
                key: LDAP_GROUP_NAME.key.to_owned(),
                value: String::new(),
                replaces: false,
            });
        }

        let mut set = directory.settings.iter();
        let has_password = set.any(|property| property.key == LDAP_ADMIN_PASSWORD.key);
        if !has_password && !self.undecryptable.contains_key(LDAP_ADMIN_PASSWORD.key) {
            let reason = "is not in the dump: set this property in Hearth before the import (--check does not see it there)";
            let remedy = Remedy {
                key: LDAP_ADMIN_PASSWORD.key.to_owned(),
                value: None,
            };
            self.report.note_unless(
                Severity::Decision,
                remedy,
                "ldap.adminPassword of the LDAP directory",
                reason,
            );
        }

        self.before_accounts.insert(0, Line::Directory(directory));

        // Only the directory knows the members of that group.
        if let Some(group) = admin_group {
            self.push_derived_property(ADMIN_GROUP, group);
        }
    }

    /// Adds a property that does not come from a row of its own.
    fn push_derived_property(&mut self, key: &str, value: String) {
        self.report.count("properties", 1);
        self.final_lines.push(Line::Property(Property {
            key: key.to_owned(),
            value,
            replaces: false,
        }));
    }

    /// Converts Openfire's administrators to the cluster's list of administrators.
    fn convert_admins(&mut self, domain: &Domain) {
        let listed = self.listed_admins();
        let jids = listed
            .iter()
            .filter_map(|admin| user_reference(admin, domain).ok());

        // A future account must not inherit the permissions of a deleted user of the same name.
        let has_account = |jid: &BareJid| {
            let name = jid.local_user(domain);
            name.is_some_and(|name| self.is_known(&name))
        };
        let (admins, without_account): (Vec<_>, Vec<_>) = jids.partition(has_account);
        for jid in without_account {
            let reason = "was an administrator, but has no account in this cluster";
            self.report.record_loss(jid.to_string(), reason);
        }
        if admins.is_empty() {
            return;
        }

        let mut jids: Vec<String> = admins.iter().map(ToString::to_string).collect();
        jids.sort();
        jids.dedup();
        if !jids.contains(&format!("admin@{domain}")) {
            let reason =
                "is not an administrator in Openfire, and so will not be one in this cluster";
            self.report.record_loss("admin", reason);
        }
        self.report.count("administrators", jids.len() as u64);
        self.push_derived_property(ADMINS, jids.join(","));
    }

    /// The usernames and JIDs in Openfire's lists of administrators, and in its group of administrators.
    fn listed_admins(&self) -> Vec<String> {
        let lists = [ADMINS, OLD_ADMINS].map(|name| self.property(name).unwrap_or_default());
        let lists = lists.iter().filter(|_| self.uses_database("admin"));
        let listed = lists.flat_map(|list| list.split(','));
        let mut admins: Vec<String> = listed.map(str::trim).map(str::to_owned).collect();

        if let Some(name) = self.admin_group() {
            let group = self.after_accounts.iter().find_map(|line| match line {
                Line::Group(group) if group.name == name => Some(group),
                _ => None,
            });
            if let Some(group) = group {
                admins.extend(group.admins.iter().chain(&group.members).cloned());
            }
        }
        admins
    }

    /// Reports features that Openfire used and Hearth lacks, as far as the dump shows them.
    fn report_missing_features(&mut self, domain: &Domain) {
        self.report_unsupported_providers(domain);

        for (start, what, reason) in MISSING_CLIENT_FEATURES {
            let mut rows = self.rows("ofproperty").iter();
            if rows.any(|row| row.name("name").starts_with(start)) {
                self.report.record_loss(what, reason);
            }
        }
    }
}
