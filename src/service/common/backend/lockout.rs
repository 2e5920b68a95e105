//! Refuses a write that locks its caller, or all administrators, out, unless the caller has confirmed that.
//!
//! The node tries the command on a copy of the state. Two concurrent writes could each pass that test, so one that
//! removes an administrator is proposed as an atomic change, which the state machine checks again.

use hearth_base::jid::{Domain, Localpart};
use hearth_state::atomic::{self, AdminAccess, AdminLockout};
use hearth_state::budget::{Budget, Cost};
use hearth_state::identities::BindingStatus;
use hearth_state::properties::{OIDC, OIDC_EXCLUDED};
use hearth_state::{Command, Proposal, Refusal, State, groups};

use super::Backend;
use crate::common::caller::DryRun;
use crate::common::oidc_settings::Settings;
use crate::common::properties::{
    ALL, API_AUTH, API_ENABLED, AuthKinds, OIDC_REQUIRED_FOR_ADMINS, displayed_stored_value,
};
use crate::{Caller, ServiceError};

impl Backend {
    /// Returns whether the command removes one of several administrators. Any other refusal is left to the real write.
    ///
    /// # Errors
    /// [`Refusal::AdminLockout`], or the cluster is unavailable.
    pub(super) async fn refuse_lockout(
        &self,
        caller: &Caller,
        proposal: &Proposal,
    ) -> Result<bool, ServiceError> {
        let before = self.read_for(caller).await?;
        Budget::ADMINISTRATIVE.check(Cost::of(proposal, &before))?;

        let copy = DryRun::new(&before);
        drop(copy.apply(proposal.clone()));
        let after = copy.state();

        if let Some(lockout) = self.lockout(caller, &before, &after) {
            return Err(Refusal::AdminLockout(lockout).into());
        }

        let domain = self.domain();
        let is_removed = |name: Localpart| {
            !is_active(&after, &name) || !after.properties.is_admin(&name, domain)
        };
        Ok(active_admins(&before, domain).any(is_removed))
    }

    /// Who has administrative access in `before`, and none in `after`.
    pub(crate) fn lockout(
        &self,
        caller: &Caller,
        before: &State,
        after: &State,
    ) -> Option<AdminLockout> {
        let domain = self.domain();
        if ends_last_login(before, after, domain) {
            return Some(AdminLockout::NoAdministrator);
        }

        let access = |state: &State| AdminAccess::of(state, &caller.authority, domain);
        let by_role = access(before).lockout(access(after));
        by_role.or(closes_api(self, caller, before, after).then_some(AdminLockout::OwnRole))
    }
}

/// Whether the command can end a role or a login.
pub(super) fn can_lock_out(command: &Command) -> bool {
    use groups::Command::{Delete, Leave, Patch, SetMemberships, Update};

    atomic::ends_access(command)
        || matches!(
            command,
            Command::Groups(
                Update { .. } | Patch(_) | Leave { .. } | SetMemberships { .. } | Delete(_)
            ) | Command::Properties(_)
                | Command::Keys(_)
                | Command::Atomic(_)
        )
}

/// Whether an administrator had a login that is known to work, and none has afterwards.
fn ends_last_login(before: &State, after: &State, domain: &Domain) -> bool {
    let could_log_in =
        |name: Localpart| has_password(before, &name) || has_signed_on(before, &name);

    // Only a login shows that the provider accepts new settings.
    let keeps_provider = || provider_settings(before).eq(provider_settings(after));
    let can_log_in = |name: Localpart| {
        has_password(after, &name) || has_signed_on(after, &name) && keeps_provider()
    };

    !active_admins(after, domain).any(can_log_in) && active_admins(before, domain).any(could_log_in)
}

fn active_admins<'a>(state: &'a State, domain: &'a Domain) -> impl Iterator<Item = Localpart> + 'a {
    let admins = state.properties.admins(domain);
    admins
        .filter_map(move |jid| jid.local_user(domain))
        .filter(move |name| is_active(state, name))
}

fn is_active(state: &State, name: &Localpart) -> bool {
    state.users.contains(name) && !state.lockouts.contains(name)
}

/// Whether the account has a password that opens the console. That of a directory account needs the directory.
fn has_password(state: &State, name: &Localpart) -> bool {
    let is_local = state
        .users
        .get(name)
        .is_some_and(|user| user.entry.is_none());
    (is_local || state.properties.has_directory()) && !Settings::is_required_for(state, name)
}

/// Whether the account has logged in through the present provider, and still may.
fn has_signed_on(state: &State, name: &Localpart) -> bool {
    let (Some(binding), Some(settings)) = (state.identities.of(name), Settings::of(state)) else {
        return false;
    };
    binding.status == BindingStatus::Confirmed
        && *binding.identity.issuer == *settings.issuer
        && !settings.is_excluded(name)
}

/// The settings of single sign-on, except those that say who uses it.
fn provider_settings(state: &State) -> impl Iterator<Item = Option<String>> {
    let keys = ALL.iter().map(|property| property.key());
    keys.filter(|key| key.starts_with(OIDC))
        .filter(|key| ![OIDC_EXCLUDED, OIDC_REQUIRED_FOR_ADMINS.key].contains(key))
        .map(|key| displayed_stored_value(state, key, false))
}

/// Whether the API's settings no longer admit the caller. They do not apply to the local socket.
fn closes_api(backend: &Backend, caller: &Caller, before: &State, after: &State) -> bool {
    let has_password = caller.authority.account().is_some();
    let takes_credentials = |state: &State| match API_AUTH.get(state) {
        AuthKinds::None => false,
        AuthKinds::Both => true,
        _ if caller.api_key.is_some() => true,
        AuthKinds::Basic => has_password,
        AuthKinds::Secret => !has_password,
    };

    let admits = |state: &State| {
        API_ENABLED.get(state)
            && backend.allows_address(state, caller.address)
            && takes_credentials(state)
    };
    caller.authenticated.is_some() && admits(before) && !admits(after)
}
