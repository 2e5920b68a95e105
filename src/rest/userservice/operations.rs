//! The operations of the User Service, one for each `type`.

use hearth_base::escape::legacy_username;
use hearth_base::jid::{BareJid, Localpart};
use hearth_base::secrets::Secret;
use hearth_service::rosters::{Item, OmittedFields};
use hearth_service::users::Account;
use hearth_service::{Caller, Service, ServiceError};
use hearth_state::Refusal;

use super::parameters::Parameters;
use super::reply::{Code, Reply};

/// The valid values of `type`.
pub(crate) const TYPES: [&str; 10] = [
    "add",
    "delete",
    "disable",
    "enable",
    "update",
    "add_roster",
    "update_roster",
    "delete_roster",
    "grouplist",
    "usergrouplist",
];

/// Executes the operation that `type` selects.
pub(crate) async fn run(
    service: &Service,
    caller: &Caller,
    parameters: &Parameters,
) -> Result<Reply, Reply> {
    let kind = parameters.get("type");
    if kind == Some("grouplist") {
        let state = service.read().await?;
        return Ok(Reply::groups(state.groups.iter().map(|(name, _)| &**name)));
    }
    let illegal = || Reply::from(Code::Illegal);
    let username = parameters.get("username").ok_or_else(illegal)?;
    let kind = kind.ok_or_else(illegal)?;
    let username = legacy_username(username).map_err(|_| illegal())?;
    match kind {
        "add" => add(service, caller, username, parameters).await?,
        "delete" => service.users.delete_user(caller, username).await?,
        "disable" => service.auth.lock_user(caller, username).await?,
        "enable" => service.auth.unlock_user(caller, username).await?,
        "update" => update(service, caller, username, parameters).await?,
        "add_roster" => {
            let (jid, item) = roster_item(parameters)?;
            let jid = Some(jid.to_string());
            service
                .rosters
                .add_contact(caller, &username, jid, item)
                .await?;
        }
        "update_roster" => {
            let (jid, item) = roster_item(parameters)?;
            service
                .rosters
                .update_contact(caller, &username, jid, Some(item), OmittedFields::Clear)
                .await?;
        }
        "delete_roster" => {
            let (jid, _) = roster_item(parameters)?;
            remove(service, caller, &username, jid).await?;
        }
        "usergrouplist" => return groups_of(service, &username).await,
        _ => return Err(illegal()),
    }
    Ok(Reply::done())
}

fn account(username: &Localpart, parameters: &Parameters) -> Account {
    Account {
        username: Some(username.to_string()),
        password: parameters.get("password").map(Secret::new),
        name: parameters.text("name"),
        email: parameters.text("email"),
        properties: None,
    }
}

/// COMPAT(openfire): the user is still created if adding it to its groups fails.
async fn add(
    service: &Service,
    caller: &Caller,
    username: Localpart,
    parameters: &Parameters,
) -> Result<(), ServiceError> {
    let accounts = vec![account(&username, parameters)];
    service.users.create_users(caller, accounts).await?;
    match parameters.list("groups") {
        Some(groups) if !groups.is_empty() => {
            let jid = service.jid(&username);
            service
                .groups
                .join_groups(&caller.nth(1), &jid, groups)
                .await
        }
        _ => Ok(()),
    }
}

async fn update(
    service: &Service,
    caller: &Caller,
    username: Localpart,
    parameters: &Parameters,
) -> Result<(), ServiceError> {
    let jid = service.jid(&username);
    let account = account(&username, parameters);
    service.users.update_user(caller, username, account).await?;
    match parameters.list("groups") {
        Some(groups) => {
            service
                .groups
                .set_user_groups(&caller.nth(1), &jid, groups)
                .await
        }
        None => Ok(()),
    }
}

fn roster_item(parameters: &Parameters) -> Result<(BareJid, Item), Reply> {
    let illegal = || Reply::from(Code::Illegal);
    let jid = parameters.get("item_jid").ok_or_else(illegal)?;
    let subscription = match parameters.get("subscription") {
        None => 0,
        Some(text @ ("-1" | "0" | "1" | "2" | "3")) => text.parse().map_err(|_| illegal())?,
        Some(_) => return Err(illegal()),
    };
    let jid = BareJid::parse(jid).map_err(|_| illegal())?;
    let item = Item {
        nickname: parameters.text("name"),
        groups: parameters.list("groups"),
        subscription,
    };
    Ok((jid, item))
}

/// COMPAT(openfire): removing a roster item that does not exist succeeds.
async fn remove(
    service: &Service,
    caller: &Caller,
    username: &Localpart,
    jid: BareJid,
) -> Result<(), ServiceError> {
    match service.rosters.remove_contact(caller, username, jid).await {
        Err(ServiceError::Refused(Refusal::ContactNotFound(_))) => Ok(()),
        removed => removed,
    }
}

async fn groups_of(service: &Service, username: &Localpart) -> Result<Reply, Reply> {
    let state = service.read().await?;
    if !state.users.contains(username) {
        return Err(Code::NotFound.into());
    }
    let jid = service.jid(username);
    Ok(Reply::groups(state.groups.of(&jid).map(|name| &**name)))
}
