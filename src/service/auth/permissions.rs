//! Grants and revokes the permissions of administrators and delegated administrators.

use hearth_base::addresses::AddressList;
use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::scopes::{Area, Scope};
use hearth_state::Command;
use hearth_state::permissions::Rights;
use hearth_state::properties::{Appointment, Command as Property};
use hearth_state::users::{Command as User, Trust};

use super::credentials::is_admin;
use crate::{AuditText, Caller, Invalid, Service, ServiceError};

/// The maximum window of a rate limit, in seconds.
const WINDOW_MAX: u32 = 86_400;

impl Service {
    /// Grants or revokes the administrator role.
    ///
    /// # Errors
    /// The cluster is unavailable, or not all nodes support this command yet.
    pub async fn appoint(
        &self,
        caller: &Caller,
        name: &Localpart,
        is_admin: bool,
    ) -> Result<(), ServiceError> {
        let jid = self.jid(name);
        let text = match is_admin {
            true => format!("made {jid} an administrator"),
            false => format!("took the rights of an administrator from {jid}"),
        };
        let command = Command::Properties(Property::Appoint(Appointment { jid, is_admin }));
        self.act(caller, AuditText::new(text), command).await
    }

    /// Makes a user a delegated administrator with these permissions; `None` revokes them all.
    ///
    /// # Errors
    /// [`Invalid::Key`], there is no such user, or the user is an administrator.
    pub async fn entrust(
        &self,
        caller: &Caller,
        name: &Localpart,
        rights: Option<Rights>,
    ) -> Result<(), ServiceError> {
        let jid = self.jid(name);
        let text = match &rights {
            None => AuditText::new(format!("took the rights of an assistant from {jid}")),
            Some(rights) if rights.rate.is_some() => {
                return Err(Invalid::Key("only an API key has a rate").into());
            }
            Some(rights) => {
                check(rights)?;
                AuditText::with(format!("made {jid} an assistant"), describe(rights))
            }
        };
        let command = Command::Users(User::Entrust(Trust { jid, rights }));
        self.act(caller, text, command).await
    }

    /// Revokes a user's permissions as an administrator or delegated administrator.
    ///
    /// # Errors
    /// There is no such user, or the cluster is unavailable.
    pub async fn dismiss(&self, caller: &Caller, name: &Localpart) -> Result<(), ServiceError> {
        match is_admin(&*self.read_for(caller).await?, &self.jid(name)) {
            true => self.appoint(caller, name, false).await,
            false => self.entrust(caller, name, None).await,
        }
    }
}

/// # Errors
/// The permissions are invalid. The error names the violated rule.
pub(crate) fn check(rights: &Rights) -> Result<(), Invalid> {
    let wrong = |what| Err(Invalid::Key(what));
    if rights.scopes.is_empty() {
        return wrong("scopes are missing");
    }
    if rights.are_over(Timestamp::now()) {
        return wrong("expires lies in the past");
    }
    if !AddressList::parse(&rights.addresses)
        .unreadable()
        .is_empty()
    {
        return wrong("addresses are IP addresses and ranges, such as 10.0.0.0/8");
    }
    let Some(rate) = rights.rate else {
        return Ok(());
    };
    if rate.requests == 0 || !(1..=WINDOW_MAX).contains(&rate.seconds) {
        return wrong("a rate has at least one request in 1 to 86400 seconds");
    }
    // Such a key could create more keys, each with a rate limit of its own.
    let gives_keys = Scope {
        area: Area::Keys,
        writes: true,
    };
    if rights.allow(gives_keys) {
        return wrong("a key with keys:write cannot have a rate");
    }
    Ok(())
}

/// Describes permissions for the audit log.
pub(crate) fn describe(rights: &Rights) -> [String; 3] {
    let scopes: Vec<String> = rights.scopes.iter().map(Scope::to_string).collect();
    let until = rights.expires.map(Timestamp::to_stamp);
    let addresses = match rights.addresses.as_str() {
        "" => "all",
        addresses => addresses,
    };
    [
        format!("scopes = {}", scopes.join(", ")),
        format!("expires = {}", until.as_deref().unwrap_or("never")),
        format!("addresses = {addresses}"),
    ]
}
