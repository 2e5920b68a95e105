//! Grants and revokes the permissions of administrators and delegated administrators.

use hearth_base::addresses::AddressList;
use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::scopes::{Area, Scope};
use hearth_state::Command;
use hearth_state::permissions::Permissions;
use hearth_state::properties::{AdminRoleChange, Command as Property};
use hearth_state::users::{Command as User, Delegation};

use super::AuthManager;
use crate::common::backend::Request;
use crate::{AuditText, Caller, Invalid, ServiceError};

/// The maximum window of a rate limit, in seconds.
const WINDOW_MAX: u32 = 86_400;

impl AuthManager {
    /// Grants or revokes the administrator role without limits.
    ///
    /// # Errors
    /// There is no such user to grant it to, or the cluster is unavailable.
    pub async fn set_admin(
        &self,
        caller: &Caller,
        name: &Localpart,
        is_admin: bool,
    ) -> Result<(), ServiceError> {
        let jid = self.backend.jid(name);
        let text = match is_admin {
            true => format!("made {jid} an administrator"),
            false => format!("took the rights of an administrator from {jid}"),
        };
        let command =
            Command::Properties(Property::SetAdminRole(AdminRoleChange { jid, is_admin }));
        let text = AuditText::new(text).about_user(name);

        let backend = &self.backend;
        match is_admin {
            true => {
                backend
                    .execute_for_account(caller, name, text, command)
                    .await
            }
            false => {
                backend
                    .execute(Request::audited(caller, text, command))
                    .await
            }
        }
    }

    /// Makes a user a delegated or limited administrator with these permissions; `None` revokes them all.
    ///
    /// # Errors
    /// [`Invalid::Key`], there is no such user, or the user is an administrator without limits.
    pub async fn set_delegated_permissions(
        &self,
        caller: &Caller,
        name: &Localpart,
        permissions: Option<Permissions>,
    ) -> Result<(), ServiceError> {
        let jid = self.backend.jid(name);
        let was_administrator = self
            .backend
            .local_for(caller)
            .users
            .limited_admin(name)
            .is_some();
        let text = match &permissions {
            None if was_administrator => {
                AuditText::new(format!("took the rights of an administrator from {jid}"))
            }
            None => AuditText::new(format!("took the rights of an assistant from {jid}")),
            Some(permissions) if permissions.rate.is_some() => {
                return Err(Invalid::Key("only an API key can have a rate limit").into());
            }
            Some(permissions) => {
                check(permissions)?;
                let role = match permissions.administrator {
                    true => "an administrator",
                    false => "an assistant",
                };
                AuditText::with_details(format!("made {jid} {role}"), describe(permissions))
            }
        };

        let command = Command::Users(User::SetDelegation(Delegation { jid, permissions }));
        self.backend
            .execute(Request::audited(caller, text.about_user(name), command))
            .await
    }

    /// Revokes a user's permissions as an administrator or delegated administrator.
    ///
    /// # Errors
    /// There is no such user, or the cluster is unavailable.
    pub async fn revoke_permissions(
        &self,
        caller: &Caller,
        name: &Localpart,
    ) -> Result<(), ServiceError> {
        match self
            .backend
            .read_for(caller)
            .await?
            .properties
            .is_admin(name, self.backend.domain())
        {
            true => self.set_admin(caller, name, false).await,
            false => self.set_delegated_permissions(caller, name, None).await,
        }
    }
}

/// # Errors
/// The permissions are invalid. The error names the violated rule.
pub(crate) fn check(permissions: &Permissions) -> Result<(), Invalid> {
    let invalid = |what| Err(Invalid::Key(what));
    if permissions.administrator {
        check_limited_admin(permissions)?;
    } else if permissions.scopes.is_empty() {
        return invalid("scopes are missing");
    }
    if !permissions
        .scopes
        .iter()
        .all(|scope| permissions.allows(*scope))
    {
        return invalid("a key for one account can have only the scopes of chat and archive");
    }

    if permissions.is_expired(Timestamp::now()) {
        return invalid("expires is in the past");
    }
    if !AddressList::parse(&permissions.addresses)
        .invalid_entries()
        .is_empty()
    {
        return invalid("addresses must be IP addresses or ranges, such as 10.0.0.0/8");
    }

    let Some(rate) = permissions.rate else {
        return Ok(());
    };
    if rate.requests == 0 || !(1..=WINDOW_MAX).contains(&rate.seconds) {
        return invalid("a rate limit must allow at least one request in 1 to 86400 seconds");
    }

    // Such a key could create more keys, each with a rate limit of its own.
    let write_keys = Scope {
        area: Area::Keys,
        writes: true,
    };
    if permissions.allows(write_keys) {
        return invalid("a key with keys:write cannot have a rate");
    }
    Ok(())
}

fn check_limited_admin(permissions: &Permissions) -> Result<(), Invalid> {
    if !permissions.scopes.is_empty() {
        return Err(Invalid::Key("an administrator needs no scopes"));
    }

    // A blank address, as from an unset variable, must not grant the role without limits.
    if permissions.expires.is_none() && AddressList::parse(&permissions.addresses).is_empty() {
        return Err(Invalid::Key(
            "a limited administrator needs an expiry or an address",
        ));
    }
    Ok(())
}

/// Describes permissions for the audit log.
pub(crate) fn describe(permissions: &Permissions) -> Vec<String> {
    let scopes: Vec<String> = permissions.scopes.iter().map(Scope::to_string).collect();
    let until = permissions.expires.map(Timestamp::to_stamp);
    let addresses = match permissions.addresses.as_str() {
        "" => "all",
        addresses => addresses,
    };
    let account = permissions
        .account
        .iter()
        .map(|name| format!("account = {name}"));

    let scopes = (!permissions.administrator).then(|| format!("scopes = {}", scopes.join(", ")));
    let limits = [
        format!("expires = {}", until.as_deref().unwrap_or("never")),
        format!("addresses = {addresses}"),
    ];
    scopes.into_iter().chain(limits).chain(account).collect()
}
