//! Tests and saves directory settings that an administrator has entered as a whole.
//!
//! The stored bind password is only used with the servers that it was stored for. Otherwise anyone
//! with an administrator's session could read it by naming a server of their own.

use std::sync::atomic::AtomicBool;

use hearth_base::escape::unescape_node;
use hearth_base::secrets::Secret;
use hearth_ldap::{Security, Server};
use hearth_state::properties::{Command as Change, Edit};
use hearth_state::{Command, State};

use super::settings::{Settings, configured_servers};
use super::{Check, DirectoryError, LdapManager, Summary, no_servers, not_configured};
use crate::common::backend::Request;
use crate::common::properties::{
    LDAP_ADMIN_DN, LDAP_ADMIN_PASSWORD, LDAP_ALLOW_PLAINTEXT, LDAP_HOST, LDAP_PORT, LDAP_START_TLS,
    LDAP_TLS, Values,
};
use crate::common::property_manager::PropertyManager;
use crate::{AuditText, Caller, ServiceError};

/// How many users and how many groups a preview shows.
const MAX_SAMPLES: usize = 5;

/// Why entered settings were neither tested nor saved.
#[derive(Debug, thiserror::Error)]
pub enum DraftError {
    #[error(transparent)]
    Service(#[from] ServiceError),
    /// The values are valid one by one, but not together.
    #[error(transparent)]
    Settings(#[from] DirectoryError),
    #[error(
        "enter the bind password again: the stored one is not sent to another server or port, or with less encryption"
    )]
    PasswordRequired,
    #[error("a bind password needs a bind DN; leave both empty for anonymous access")]
    PasswordWithoutDn,
}

/// The result of testing unsaved settings.
#[derive(Debug)]
pub struct DraftTest {
    pub check: Check,
    /// `None` if a step has failed.
    pub preview: Option<Preview>,
}

/// What a sync with the tested settings would do.
#[derive(Debug)]
pub struct Preview {
    pub summary: Summary,
    /// The username, full name and email address of some users.
    pub users: Vec<[String; 3]>,
    /// The name and the number of members of some groups.
    pub groups: Vec<(String, usize)>,
}

impl Preview {
    fn new(summary: Summary, synced: &State) -> Self {
        let users = synced.users.after(None).filter_map(|(name, user)| {
            let entry = user.entry.as_ref()?;
            entry.missing_since.is_none().then(|| {
                let (full_name, email) = (user.name.as_deref(), user.email.as_deref());
                let name = unescape_node(name);
                [Some(name.as_str()), full_name, email]
                    .map(|text| text.unwrap_or_default().to_owned())
            })
        });
        let groups = synced.groups.iter().filter_map(|(name, group)| {
            let is_present = group.entry.as_ref()?.missing_since.is_none();
            is_present.then(|| (name.to_string(), group.members().count()))
        });
        Self {
            summary,
            users: users.take(MAX_SAMPLES).collect(),
            groups: groups.take(MAX_SAMPLES).collect(),
        }
    }
}

impl LdapManager {
    /// Tests `values` on top of the settings in `seen`, and simulates a sync. Nothing is stored.
    /// The stored bind password is used if `values` has none.
    ///
    /// # Errors
    /// The caller may not store the values, they are invalid, or too many tests are running.
    pub async fn test_draft(
        &self,
        caller: &Caller,
        seen: &State,
        values: Values,
        login: Option<(String, Secret)>,
    ) -> Result<DraftTest, DraftError> {
        let (edits, settings) = self.validated_draft(seen, values)?;
        let permit = self.directory.draft_tests.try_acquire();
        let _permit = permit.map_err(|_| ServiceError::Overloaded)?;
        let mut dry_run = caller.clone().into_dry_run(seen);
        dry_run.idempotency_key = None;
        // Applying the edits to the scratch state also checks the caller's permissions.
        let command = Command::Properties(Change::Edit(edits));
        let text = AuditText::default();
        self.backend
            .execute(Request::audited(&dry_run, text, command))
            .await?;
        let edited = self.backend.local_for(&dry_run);
        let mut check = self.check_in(&edited, caller, login).await;
        let mut preview = None;
        if check.passed() {
            match self.simulate_sync(&dry_run, &settings).await {
                Ok(summary) => {
                    preview = Some(Preview::new(summary, &self.backend.local_for(&dry_run)));
                }
                Err(error) => check.bad("sync", error.to_string()),
            }
        }
        Ok(DraftTest { check, preview })
    }

    /// Syncs from the first server into the scratch state of a dry run. The scheduled sync and the
    /// choice of servers for logins are unaffected.
    async fn simulate_sync(
        &self,
        dry_run: &Caller,
        settings: &Settings,
    ) -> Result<Summary, ServiceError> {
        let server = settings.servers.first().ok_or_else(no_servers)?;
        let connection = self.open_directory(settings, server).await?;
        let (has_failed, mut last) = (AtomicBool::new(false), Summary::default());
        let source = (server, connection, &has_failed);
        self.sync_from(source, settings, Some(dry_run), false, &mut last)
            .await
    }

    /// Stores `values` in one log entry. Returns how many properties have changed.
    ///
    /// # Errors
    /// The values are invalid, the settings are no longer those of `seen`, the caller may not
    /// change them, or the cluster is unavailable.
    pub async fn save_draft(
        &self,
        caller: &Caller,
        seen: &State,
        values: Values,
    ) -> Result<usize, DraftError> {
        let (edits, _) = self.validated_draft(seen, values)?;
        let properties = PropertyManager::new(&self.backend, None);
        Ok(properties.save_edits(caller, edits).await?)
    }

    fn validated_draft(
        &self,
        seen: &State,
        mut values: Values,
    ) -> Result<(Vec<Edit>, Settings), DraftError> {
        let password = LDAP_ADMIN_PASSWORD.key;
        if values.contains(&(LDAP_ADMIN_DN.key, None)) {
            if values.iter().any(|(key, _)| *key == password) {
                return Err(DraftError::PasswordWithoutDn);
            }
            // Anonymous access leaves no password behind.
            values.push((password, None));
        }
        let keeps_password = values.iter().all(|(key, _)| *key != password);
        // The check below holds only while these properties keep their values.
        let transport = [
            LDAP_PORT.key,
            LDAP_TLS.key,
            LDAP_START_TLS.key,
            LDAP_ALLOW_PLAINTEXT.key,
        ];
        for key in [LDAP_HOST.key, password].into_iter().chain(transport) {
            if values.iter().all(|(other, _)| *other != key) {
                values.push((key, seen.properties.value(key).map(str::to_owned)));
            }
        }
        let edits = PropertyManager::new(&self.backend, None).validated_edits(seen, values)?;
        let draft = edited(seen, &edits);
        let settings = Settings::read(&draft)?.ok_or_else(not_configured)?;
        if settings.servers.is_empty() {
            return Err(no_servers().into());
        }
        if keeps_password && exposes_password(seen, &draft) {
            return Err(DraftError::PasswordRequired);
        }
        Ok((edits, settings))
    }
}

fn edited(state: &State, edits: &[Edit]) -> State {
    let mut copy = state.clone();
    copy.properties = state.properties.edited(edits);
    copy
}

/// Whether setting or removing one property would send the stored bind password to another server,
/// or with less encryption.
pub fn change_exposes_password(state: &State, key: &str, value: Option<&str>) -> bool {
    let edit = Edit {
        key: key.to_owned(),
        old: None,
        new: value.map(str::to_owned),
    };
    exposes_password(state, &edited(state, &[edit]))
}

fn exposes_password(before: &State, after: &State) -> bool {
    let trusted = configured_servers(before);
    let is_trusted = |new: &Server| {
        trusted.iter().any(|old| {
            let is_weaker = new.security == Security::Plain && old.security != Security::Plain;
            old.host.eq_ignore_ascii_case(&new.host) && old.port == new.port && !is_weaker
        })
    };
    LDAP_ADMIN_PASSWORD.get(before).is_some() && !configured_servers(after).iter().all(is_trusted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_password_stays_with_its_servers() {
        let stored = [
            ("ldap.host", "localhost, 127.0.0.1"),
            ("ldap.port", "1636"),
            ("ldap.adminPassword", "secret"),
        ];
        let edits = stored.map(|(key, value)| Edit {
            key: key.to_owned(),
            old: None,
            new: Some(value.to_owned()),
        });
        let state = edited(&State::default(), &edits);
        for (key, value, is_exposed) in [
            ("ldap.host", Some("LOCALHOST"), false),
            ("ldap.host", None, false),
            ("ldap.startTlsEnabled", Some("true"), false),
            ("ldap.baseDN", Some("dc=example"), false),
            ("ldap.host", Some("localhost, ldap.example.org"), true),
            ("ldap.host", Some("localhost:1637"), true),
            ("ldap.port", None, true),
            ("ldap.sslEnabled", Some("false"), true),
        ] {
            let found = change_exposes_password(&state, key, value);
            assert_eq!(found, is_exposed, "{key} {value:?}");
        }
    }
}
