//! Users.

use std::borrow::Cow;
use std::hint::black_box;
use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_base::secrets::Secret;
use hearth_service::Invalid;
use hearth_service::dependent_keys::DependentKeys;
use hearth_service::users::Account;
use hearth_state::users::User as Stored;

use crate::entities::{Entity, NewUsers, Property, Readable, User, UserProperties, Users};
use crate::handlers::prelude::*;

const CREATE_FAILED: &str = "Could not create new user";
const UPDATE_FAILED: &str = "Could not update user";
/// About as many accounts as fill one chunk of a list.
const PREFETCH_USERS: usize = 192;

/// One user or a list of them.
impl Extract for Vec<Account> {
    const INPUTS: &[Input] = &[Input::Body(RequestKind::Bulk(User::NAME))];

    fn extract(call: &Call) -> Result<Self> {
        Ok(match call.decode(NewUsers::decode)? {
            None => Vec::new(),
            Some(NewUsers::One(user)) => vec![account(user)],
            Some(NewUsers::Many(users)) => users.into_iter().map(account).collect(),
        })
    }
}

/// One user, whom some clients wrap in a list.
impl Extract for Option<NewUsers> {
    const INPUTS: &[Input] = &[Input::Body(RequestKind::Entity(User::NAME))];

    fn extract(call: &Call) -> Result<Self> {
        call.decode(NewUsers::decode)
    }
}

#[derive(Parameters)]
pub(super) struct KeyRetention {
    /// Do not suspend the API keys that the user has made. Only for administrators without limits.
    keep_keys: Flag,
}

impl KeyRetention {
    pub(super) fn choice(&self) -> DependentKeys {
        DependentKeys::keep_if(self.keep_keys.0)
    }
}

#[derive(Parameters)]
struct Search {
    /// Only users whose name contains this.
    search: String,
}

#[derive(Parameters)]
pub(super) struct PropertyFilter {
    /// Only users with a property of this key.
    property_key: Option<String>,
    /// … and this value.
    property_value: Option<String>,
}

impl PropertyFilter {
    /// Openfire ignores a value without a key, and so selects every user.
    pub(super) fn check_complete(&self) -> Result<()> {
        match (&self.property_key, &self.property_value) {
            (None, Some(_)) => {
                Err(IllegalArgument.with("propertyValue needs propertyKey", "propertyValue"))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn matches(&self, user: &Stored) -> bool {
        let Some(wanted) = &self.property_key else {
            return true;
        };
        user.properties.iter().any(|(key, value)| {
            key == wanted && self.property_value.as_ref().is_none_or(|it| it == value)
        })
    }
}

/// The user in the path as a versioned item.
pub(super) struct VersionedUser(Item);

impl Extract for VersionedUser {
    const INPUTS: &[Input] = Path::<LocalUser>::INPUTS;

    fn extract(call: &Call) -> Result<Self> {
        let Path(user) = Path::<LocalUser>::extract(call)?;
        Ok(Self(Item::account(&user.name, call.service.domain())))
    }
}

pub(super) fn item(VersionedUser(item): VersionedUser) -> Item {
    item
}

/// List users.
///
/// Sorted by username. `search` is a case-insensitive substring match on the username; `GET /hearth/v1/users` also
/// searches full names and email addresses. `search` is ignored if `propertyKey` is given.
#[endpoint(GET "/plugins/restapi/v1/users", USERS, key("username"))]
async fn list(
    call: &Call,
    Query(query): Query<Search>,
    Query(property): Query<PropertyFilter>,
) -> Result<Listing<Users>> {
    let state = call.state().await?;
    let search = query.search.to_lowercase();

    Ok(listing::records(call.accept, move |after, chunk| {
        let mut users = state.users.after(after).fuse();
        let first: Vec<_> = users.by_ref().take(PREFETCH_USERS).collect();
        if search.is_empty() {
            prefetch(&first);
        }

        chunk.fill(first.into_iter().chain(users), |name, user| {
            let is_wanted = match property.property_key {
                Some(_) => property.matches(user),
                None => search.is_empty() || name.contains(&search),
            };
            is_wanted.then(|| entity(name, user))
        })
    }))
}

/// Read a user.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(GET "/plugins/restapi/v1/users/{username}", USERS, version(item))]
async fn get(call: &Call, Path(user): Path<Username>) -> Result<Encoded<User<'static>>> {
    let state = call.state().await?;
    let user = user.into_local()?;
    Ok(call.encode(&entity(&user.name, user.find(&state)?)))
}

/// Create one or more users.
///
/// Requires `username` and `password`. A blank `name` or `email` is treated as absent.
///
/// **Bulk creation:** `{"users":[…]}`, or `<users>` with several `<user>` elements, creates all users or none. The
/// error is that of the first user that fails. Hashing many passwords takes time. It does not count towards the request
/// timeout, but a reverse proxy needs a long enough timeout of its own.
///
/// # Errors
/// - `PasswordMissing`, `Could not create new user, because password is null`
/// - `IllegalArgument`, `Could not create new user`: the name is missing or invalid, a string is too long, or a
///   property has no key.
/// - `IllegalArgument`, `the password of … has fewer than … characters`: the property `user.credentials.minLength` sets
///   the minimum.
/// - `IllegalArgument`, `the username … has the form that is reserved for guests; choose another`
/// - `UserExists`, `Could not create new user`: the name is taken, or occurs twice.
#[endpoint(POST "/plugins/restapi/v1/users", USERS)]
async fn create(call: &Call, accounts: Vec<Account>) -> Result<Created> {
    if accounts.is_empty() {
        return Err(IllegalArgument.with(CREATE_FAILED, "users"));
    }

    let users = &call.service.users;
    let on_progress = || call.deadline.extend();
    let created = users.create_users_with_progress(&call.caller, accounts, on_progress);
    created.await.reword(creation_error)?;
    Ok(Created(Done))
}

/// Change or rename a user.
///
/// Sets `name`, `email` and `password` if they are present. A blank `name` or `email` is removed. `properties` replaces all
/// properties, so an empty list removes them. If it is omitted or `null`, they stay, and a `Warning` says so. A request
/// without a body changes nothing.
///
/// **A different `username` renames the user.** Everything moves to the new name: group memberships and roles, roster
/// items on both sides, room affiliations, the vCard, offline messages, a lockout and administrative permissions. The
/// password is kept unless you send a new one. The user's sessions are closed.
///
/// # Errors
/// - `IllegalArgument`, `Could not update user`: the password is empty, a string is too long, or a property has no key.
///   When renaming: `Could not create new user`, also for an invalid name. A password that is too short and a guest's
///   name get the errors of `POST /users`.
/// - `UserNotFound`, `Could not get user`: there is no such user. When renaming: `Could not find user`.
/// - `UserExists`, `Could not create new user`: the new name is taken.
/// - `NotAllowed`: the LDAP directory manages the user.
#[endpoint(PUT "/plugins/restapi/v1/users/{username}", USERS, version(item))]
async fn update(call: &Call, Path(path): Path<Username>, body: Option<NewUsers>) -> Result<Done> {
    let Some(body) = body else {
        return Ok(Done);
    };
    let account = body.single().map(account);
    let account = account.ok_or_else(|| IllegalArgument.with(UPDATE_FAILED, &path.text))?;
    let keeps_properties = account.properties.is_none();

    let old_name = path.user.local().cloned();
    let new_name = account
        .username
        .as_deref()
        .map(|name| Localpart::parse(name).ok());
    let name = match new_name {
        Some(new_name) if new_name != old_name => {
            rename(call, path, account).await?;
            new_name
        }
        _ => {
            change(call, path.into_local()?, account).await?;
            old_name
        }
    };

    // Openfire removes them, which a script may rely on.
    let state = call.service.local_for(&call.caller);
    let user = name.and_then(|name| state.users.get(&name));
    if keeps_properties && user.is_some_and(|user| !user.properties.is_empty()) {
        call.headers
            .warn("kept properties, which the request omits; send an empty list to remove them");
    }
    Ok(Done)
}

async fn change(call: &Call, user: LocalUser, account: Account) -> Result<Done> {
    let users = &call.service.users;
    let updated = users.update_user(&call.caller, user.name.clone(), account);
    updated.await.reword(|error| match error {
        ServiceError::Invalid(Invalid::ShortPassword { .. }) => creation_error(error),
        ServiceError::Invalid(_) => Some(IllegalArgument.with(UPDATE_FAILED, &user.text)),
        _ => user.missing()(error),
    })?;
    Ok(Done)
}

async fn rename(call: &Call, path: Username, account: Account) -> Result<Done> {
    let not_found = || UserNotFound.with("Could not find user", &path.text);
    let old = path.user.local().cloned().ok_or_else(not_found)?;
    let new = account.username.clone().unwrap_or_default();

    let renamed = call.service.users.rename_user(&call.caller, old, account);
    renamed.await.reword(|error| match error {
        ServiceError::Refused(Refusal::UserNotFound(_)) => Some(not_found()),
        ServiceError::Invalid(Invalid::ShortPassword { .. }) => creation_error(error),
        ServiceError::Invalid(Invalid::Request(_)) => None,
        ServiceError::Invalid(_) => Some(IllegalArgument.with(CREATE_FAILED, new)),
        _ => creation_error(error),
    })?;
    Ok(Done)
}

/// Delete a user.
///
/// Closes the user's sessions and removes the user from all groups, rosters and rooms, and from the administrators.
/// Rooms that had no other owner pass to the first administrator. Other users keep the messages that they received. A
/// later account with the same name inherits nothing. The API keys that the user has made are suspended until a
/// takeover, and the `Warning` header names them.
///
/// # Errors
/// - `UserNotFound`
/// - `NotAllowed`: the LDAP directory manages the user.
#[endpoint(DELETE "/plugins/restapi/v1/users/{username}", USERS, version(item), can_lock_out)]
async fn delete(
    call: &Call,
    Path(user): Path<LocalUser>,
    Query(keys): Query<KeyRetention>,
) -> Result<Done> {
    let before = call.service.local_for(&call.caller);
    let users = &call.service.users;
    let deleted = users.delete_user_with(&call.caller, user.name.clone(), keys.choice());
    deleted.await.reword(user.missing())?;

    call.warn_of_suspended_keys(&before);
    Ok(Done)
}

/// Maps the errors of `POST /users`.
fn creation_error(error: &ServiceError) -> Option<ApiError> {
    match error {
        ServiceError::Refused(Refusal::UserExists(name))
        | ServiceError::Invalid(Invalid::Duplicate(name)) => Some(UserExists.about(name)),
        ServiceError::Invalid(Invalid::Missing(_)) => {
            Some(IllegalArgument.with(CREATE_FAILED, "users"))
        }
        ServiceError::Invalid(Invalid::Password(name)) => Some(PasswordMissing.about(name)),
        ServiceError::Invalid(invalid @ Invalid::ShortPassword { of, .. }) => {
            Some(IllegalArgument.with(invalid.to_string(), of))
        }
        ServiceError::Invalid(
            Invalid::Username(name) | Invalid::Property(name) | Invalid::TooLong { of: name, .. },
        ) => Some(IllegalArgument.with(CREATE_FAILED, name)),
        _ => None,
    }
}

fn account(user: User<'_>) -> Account {
    let properties = user.properties.map(|properties| {
        let pair = |Property { key, value }| (key.map(Cow::into_owned), value.map(Cow::into_owned));
        properties.iter().map(pair).collect()
    });
    let password = user.password;
    Account {
        username: user.username.map(Cow::into_owned),
        password: password.map(|password| Secret::new(password.into_exposed())),
        name: user.name.map(Cow::into_owned),
        email: user.email.map(Cow::into_owned),
        properties,
    }
}

/// A user as the API shows it: never with a password, always with a name.
fn entity<'a>(username: &'a Localpart, user: &'a Stored) -> User<'a> {
    User {
        username: Some(Cow::Borrowed(username)),
        name: Some(user.name.as_deref().unwrap_or_default().into()),
        email: user.email.as_deref().map(Cow::Borrowed),
        password: None,
        properties: Some(UserProperties::Stored(&user.properties)),
    }
}

/// Loads the strings of accounts into the CPU cache. They are scattered in memory, and these short
/// loops overlap the cache misses, whereas the writer would wait for each in turn.
fn prefetch(users: &[(&Localpart, &Arc<Stored>)]) {
    let touch = |text: &str| black_box(text.bytes().next());
    for (name, user) in users {
        black_box((touch(name), user.name.is_some(), user.properties.len()));
    }
    for (_, user) in users {
        black_box([&user.name, &user.email].map(|text| text.as_deref().map(touch)));
        black_box(user.properties.first().map(|(key, _)| key.len()));
    }
    for (key, value) in users.iter().flat_map(|(_, user)| &user.properties) {
        black_box((touch(key), touch(value)));
    }
}
