//! The operations of the User Service, one for each `type`.

use hearth_base::escape::legacy_username;
use hearth_base::jid::{BareJid, Localpart};
use hearth_service::rosters::{Item, OmittedFields};
use hearth_service::users::Account;
use hearth_service::{Caller, Service, ServiceError};
use hearth_state::Refusal;

use super::parameters::{Operation, UserServiceParameters};
use super::reply::{Code, Reply};

/// Executes the operation that `type` selects.
pub(crate) async fn run(
    service: &Service,
    caller: &Caller,
    parameters: UserServiceParameters,
) -> Result<Reply, Reply> {
    let operation = parameters.r#type.ok_or(Code::Illegal)?;
    let username = parameters.username.as_deref();
    let username = username.and_then(|name| legacy_username(name).ok());
    // Only the list of all groups needs no user.
    let username = username.ok_or(Code::Illegal);

    match operation {
        Operation::ListGroups => return all_groups(service).await,
        Operation::ListUserGroups => return groups_of(service, &username?).await,
        Operation::Add => add(service, caller, username?, parameters).await?,
        Operation::Update => update(service, caller, username?, parameters).await?,
        Operation::Delete => service.users.delete_user(caller, username?).await?,
        Operation::Disable => service.auth.lock_user(caller, username?).await?,
        Operation::Enable => service.auth.unlock_user(caller, username?).await?,
        Operation::AddContact => {
            let username = username?;
            let (jid, item) = roster_item(service, caller, &username, parameters).await?;
            service
                .rosters
                .add_contact(caller, &username, Some(jid.to_string()), item)
                .await?;
        }
        Operation::UpdateContact => {
            let username = username?;
            let (jid, item) = roster_item(service, caller, &username, parameters).await?;
            service
                .rosters
                .update_contact(caller, &username, jid, Some(item), OmittedFields::Clear)
                .await?;
        }
        Operation::DeleteContact => {
            let username = username?;
            let (jid, _) = roster_item(service, caller, &username, parameters).await?;
            remove(service, caller, &username, jid).await?;
        }
    }
    Ok(Reply::done())
}

/// The account, and the names of its groups.
fn account(
    username: &Localpart,
    parameters: UserServiceParameters,
) -> (Account, Option<Vec<String>>) {
    let account = Account {
        username: Some(username.to_string()),
        password: parameters.password,
        name: parameters.name,
        email: parameters.email,
        properties: None,
    };
    (account, parameters.groups.0)
}

/// COMPAT(openfire): the user is still created if adding it to its groups fails.
async fn add(
    service: &Service,
    caller: &Caller,
    username: Localpart,
    parameters: UserServiceParameters,
) -> Result<(), ServiceError> {
    let (account, groups) = account(&username, parameters);
    service.users.create_users(caller, vec![account]).await?;

    let Some(groups) = groups.filter(|groups| !groups.is_empty()) else {
        return Ok(());
    };
    let jid = service.jid(&username);
    service
        .groups
        .join_groups(&caller.nth(1), &jid, groups)
        .await
}

async fn update(
    service: &Service,
    caller: &Caller,
    username: Localpart,
    parameters: UserServiceParameters,
) -> Result<(), ServiceError> {
    let jid = service.jid(&username);
    let (account, groups) = account(&username, parameters);
    service.users.update_user(caller, username, account).await?;

    let Some(groups) = groups else {
        return Ok(());
    };
    service
        .groups
        .set_user_groups(&caller.nth(1), &jid, groups)
        .await
}

async fn roster_item(
    service: &Service,
    caller: &Caller,
    owner: &Localpart,
    parameters: UserServiceParameters,
) -> Result<(BareJid, Item), Reply> {
    let jid = parameters.item_jid.ok_or(Code::Illegal)?;
    let account = service.rosters.account_named(caller, owner, &jid).await?;
    let jid = account
        .or_else(|| BareJid::parse(&jid).ok())
        .ok_or(Code::Illegal)?;

    let subscription = match parameters.subscription.as_deref() {
        None => 0,
        Some(text @ ("-1" | "0" | "1" | "2" | "3")) => text.parse().map_err(|_| Code::Illegal)?,
        Some(_) => return Err(Code::Illegal.into()),
    };

    let item = Item {
        nickname: parameters.name,
        groups: parameters.groups.0,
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

async fn all_groups(service: &Service) -> Result<Reply, Reply> {
    let state = service.read().await?;
    Ok(Reply::groups(state.groups.iter().map(|(name, _)| &**name)))
}

async fn groups_of(service: &Service, username: &Localpart) -> Result<Reply, Reply> {
    let state = service.read().await?;
    if !state.users.contains(username) {
        return Err(Code::NotFound.into());
    }
    let jid = service.jid(username);
    Ok(Reply::groups(state.groups.of(&jid).map(|name| &**name)))
}
