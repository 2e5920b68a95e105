//! Refuses a change of settings that would lock its author out of the console.
//!
//! A form first makes its change in a dry run, and the rules that admit a request are applied to
//! the result. Whether anybody can log in again afterwards is checked by the service, for every write.

use hearth_base::addresses::ClientAddress;
use hearth_base::jid::BareJid;
use hearth_service::Caller;
use hearth_state::State;
use hearth_state::properties::{ADMINS, canonical_key};

use crate::context::call::Call;
use crate::context::errors::{PageError, Result};

/// The viewer as a caller whose changes go to a scratch copy of the state.
pub(super) fn dry_run(call: &Call) -> Caller {
    let caller = Caller {
        idempotency_key: None,
        refuses_lockout: false,
        ..call.caller()
    };
    caller.into_dry_run(&call.state)
}

/// # Errors
/// The viewer would lose access after the changes that `dry_run` has made.
pub(super) async fn check(call: &Call, dry_run: &Caller) -> Result<()> {
    let service = call.service();
    let edited = service.read_for(dry_run).await?;
    let address = call.viewer.address;
    if !service.auth.allows_address(&edited, address) {
        let remedy = match address {
            ClientAddress::BehindProxy(proxy) => format!(
                "Your address is unknown behind the proxy at {proxy}. If that is yours, first list it in proxies.trusted and have it send X-Forwarded-For"
            ),
            _ => format!("Add your address, {address}"),
        };
        return Err(refusal(&format!(
            "The allowed addresses also apply to the console. {remedy}"
        )));
    }
    if !keeps_role(call, &edited) {
        let jid = service.jid(&call.viewer.operator.name);
        return Err(refusal(&format!(
            "Keep {jid} among the administrators or in the administrator group; another administrator can remove you"
        )));
    }
    let account = call.state.users.get(&call.viewer.operator.name);
    let is_from_directory = account.is_some_and(|account| account.entry.is_some());
    if is_from_directory && !ldap_properties(&call.state).eq(ldap_properties(&edited)) {
        // Boxed, so that the future of every settings form stays small.
        Box::pin(check_directory(call, dry_run, &edited)).await?;
    }
    Ok(())
}

/// Checks a submitted value if it is the list of administrators.
///
/// # Errors
/// It is the first list and omits `admin`, which the service would append to it.
pub(super) fn check_admin_list(call: &Call, key: &str, value: &str) -> Result<()> {
    if canonical_key(key) != ADMINS {
        return Ok(());
    }
    let first = call.state.properties.first_admin(call.service().domain());
    let listed = parse_jids(value);
    match first {
        Some(admin) if !listed.is_empty() && !listed.contains(&admin) => {
            Err(PageError::invalid(format!(
                "Nothing was changed: {admin} is the default administrator, and the first list of administrators must include it. Another administrator can remove it afterwards."
            )))
        }
        _ => Ok(()),
    }
}

fn parse_jids(list: &str) -> Vec<BareJid> {
    list.split(',')
        .filter_map(|jid| BareJid::parse(jid.trim()).ok())
        .collect()
}

/// Checks that a viewer from the directory can still log in after the next sync.
async fn check_directory(call: &Call, dry_run: &Caller, edited: &State) -> Result<()> {
    let service = call.service();
    let refuse = |reason: &str| {
        refusal(&format!(
            "Your account comes from the directory, and {reason}. To make this change anyway, log in as a local administrator"
        ))
    };
    if !edited.properties.has_directory() {
        return Err(refuse("has no password without it"));
    }
    if let Err(error) = service.ldap.sync(Some(dry_run), true).await {
        // Settings must remain editable while the directory is already unusable.
        let unchanged = self::dry_run(call);
        return match service.ldap.sync(Some(&unchanged), true).await {
            Ok(_) => Err(refuse(&format!("these settings fail: {error}"))),
            Err(_) => Ok(()),
        };
    }
    let synced = service.read_for(dry_run).await?;
    let account = synced.users.get(&call.viewer.operator.name);
    let entry = account.and_then(|account| account.entry.as_ref());
    let is_active = entry.is_some_and(|entry| entry.missing_since.is_none() && !entry.disabled);
    match is_active && keeps_role(call, &synced) {
        true => Ok(()),
        false => Err(refuse(
            "a sync with these settings would lock it, rename it or revoke its role",
        )),
    }
}

/// Whether the viewer's login is valid in `state`, and a full administrator is still one.
fn keeps_role(call: &Call, state: &State) -> bool {
    let before = &call.viewer;
    let token = before.token.clone();
    let after = call.console.viewer(state, token, before.address);
    after.is_some_and(|after| {
        after.operator.permissions.is_none() || before.operator.permissions.is_some()
    })
}

fn ldap_properties(state: &State) -> impl Iterator<Item = (&String, &String)> {
    let all = state.properties.iter();
    all.filter(|(key, _)| key.starts_with("ldap."))
        .map(|(key, stored)| (key, &stored.value))
}

fn refusal(advice: &str) -> PageError {
    PageError::invalid(format!(
        "Nothing was changed: you would lose your access to the console. {advice}."
    ))
}
