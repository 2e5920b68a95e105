//! Imports the LDAP settings, and what the other server stored about LDAP users and groups.

use hearth_base::clock::Timestamp;
use hearth_state::Command;
use hearth_state::groups::{Command as Groups, Definition, Sharing};
use hearth_state::lockouts::Command as Lockouts;
use hearth_state::users::{Changes, Command as Users};

use super::holders::skipped;
use super::line::{Account, AccountExtras, Directory, GroupSharing, Property};
use super::{ImportOutcome, ImportResult, ImportRun, Outcomes, Plan, ServiceError, check};
use crate::Invalid;
use crate::chat::groups;
use crate::common::properties::LDAP_HOST;

/// Everything else in the dump belongs to the directory's users, and the archive accepts old
/// messages only once. So the import must not continue without them.
fn stopped(reason: &str) -> ServiceError {
    let text = format!(
        "the import stopped before any data was written: {reason}. Correct the ldap.* properties with hearth property set, test them with hearth directory check, and import again"
    );
    Invalid::Import(text).into()
}

impl ImportRun<'_> {
    /// Stores the settings and synchronizes. Settings that the cluster already has are kept.
    pub(super) async fn directory(
        &mut self,
        all: impl Iterator<Item = Directory>,
        done: &mut ImportResult,
    ) -> Result<Outcomes, ServiceError> {
        let mut outcomes = Vec::new();
        let mut valid = Vec::new();
        // Skipping an invalid setting, such as the user filter, could let the wrong users log in.
        for setting in all.flat_map(|directory| directory.settings) {
            match self
                .importer
                .properties
                .validated_property(&setting.key, setting.value.clone())
            {
                Ok(_) => valid.push(setting),
                Err(_) if self.state.properties.value(&setting.key).is_some() => {
                    outcomes.push((setting.key, ImportOutcome::Different));
                }
                Err(reason) => return Err(stopped(&reason.to_string())),
            }
        }

        // The host starts the background synchronization, so it is stored last.
        let is_host = |setting: &Property| setting.key == LDAP_HOST.key;
        let (host, others): (Vec<_>, Vec<_>) = valid.into_iter().partition(is_host);
        for settings in [others, host] {
            for (key, outcome) in self.properties(settings.into_iter(), done).await? {
                if let ImportOutcome::Refused(reason) = &outcome {
                    return Err(stopped(&format!("{key}: {reason}")));
                }
                outcomes.push((key, outcome));
            }
        }

        // The cluster may have left the directory since an earlier import.
        let has_host = outcomes.iter().any(|(key, _)| key == LDAP_HOST.key);
        if self.caller.is_dry_run() || (self.findings.has_removals && !has_host) {
            return Ok(outcomes);
        }

        match self.importer.ldap.sync(Some(self.caller), false).await {
            Ok(summary) if summary.people == 0 => Err(stopped("the directory returned no users")),
            Ok(summary) if !summary.held.is_empty() => Err(stopped(&summary.held.join("; "))),
            Ok(_) => Ok(outcomes),
            Err(ServiceError::Temporary(reason)) => Err(stopped(&reason)),
            Err(error) => Err(error),
        }
    }

    pub(super) async fn account_extras(
        &mut self,
        all: impl Iterator<Item = AccountExtras>,
    ) -> Result<Outcomes, ServiceError> {
        let plan = |extras: AccountExtras| {
            let name = extras.username.clone();
            self.plan_extras(extras)
                .unwrap_or_else(|reason| Plan::refused(name, reason))
        };
        self.execute(all.map(plan).collect()).await
    }

    /// A lock is only ever added. Properties that differ are kept unless the import replaces them.
    fn plan_extras(&self, extras: AccountExtras) -> Result<Plan, Invalid> {
        let account = Account {
            username: extras.username,
            credentials: Vec::new(),
            name: None,
            email: None,
            created: None,
            modified: None,
            properties: extras.properties,
            locked: extras.locked,
        };
        let (username, new) = check::account(account, Timestamp(0))?;
        let name = username.to_string();
        // Only a dry run gets here without the account.
        let Some(old) = self.state.users.get(&username) else {
            return Ok(Plan::without_commands(name, ImportOutcome::New));
        };

        let mut outcome = match new.properties.is_empty() || old.properties == new.properties {
            true => ImportOutcome::Same,
            false => self.planned_outcome((!old.properties.is_empty()).then_some(false)),
        };
        let mut commands = Vec::new();
        if outcome.needs_write() {
            let changes = Changes {
                properties: Some(new.properties.to_vec()),
                ..Changes::default()
            };
            let username = username.clone();
            commands.push(Command::Users(Users::Update { username, changes }));
        }

        if extras.locked && !self.state.lockouts.contains(&username) {
            commands.insert(0, Command::Lockouts(Lockouts::Lock(username)));
            if outcome == ImportOutcome::Same {
                outcome = ImportOutcome::New;
            }
        }
        Ok(Plan::new(name, outcome, commands))
    }

    pub(super) async fn group_sharing(
        &mut self,
        all: impl Iterator<Item = GroupSharing>,
        done: &mut ImportResult,
    ) -> Result<Outcomes, ServiceError> {
        let plans = all.map(|group| self.plan_sharing(group, done)).collect();
        self.execute(plans).await
    }

    fn plan_sharing(&self, group: GroupSharing, done: &mut ImportResult) -> Plan {
        let GroupSharing {
            name,
            shared,
            mut sharing,
        } = group;
        if let Err(reason) = groups::check_sharing(&name, &mut sharing) {
            return Plan::refused(name, reason);
        }
        let Some(old) = self.state.groups.get(&name) else {
            return Plan::without_commands(name, ImportOutcome::New);
        };

        let mut skipped_audiences = Vec::new();
        sharing.with_groups.retain(|other| {
            let reason = self.group_skip_reason(other);
            skipped_audiences.extend(
                reason.map(|reason| skipped(format!("{name} shared with {other}"), reason)),
            );
            reason.is_none()
        });
        done.add("group audiences", skipped_audiences);

        // Settings that are unset, or lack only some of the groups, are completed and do not conflict.
        let is_same = old.shared == shared && old.sharing == sharing;
        let with_all_groups = Sharing {
            with_groups: sharing.with_groups.clone(),
            ..old.sharing.clone()
        };
        let lacks_only_groups = old.shared == shared
            && with_all_groups == sharing
            && old.sharing.with_groups.is_subset(&sharing.with_groups);
        let is_configured = old.shared || old.sharing != Sharing::default();
        let conflicts = is_configured && !lacks_only_groups;
        let outcome = self.planned_outcome((is_same || conflicts).then_some(is_same));
        if !outcome.needs_write() {
            return Plan::without_commands(name, outcome);
        }

        let definition = Definition {
            description: old.description.clone(),
            shared,
            admins: None,
            members: None,
            sharing: Some(sharing),
            ..Definition::default()
        };
        let update = Groups::Update {
            name: name.clone(),
            definition,
        };
        Plan::new(name, outcome, vec![Command::Groups(update)])
    }
}
