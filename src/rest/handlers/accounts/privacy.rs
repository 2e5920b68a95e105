//! Export and erasure of a user's personal data (GDPR).

use hearth_service::backup::Download;
use hearth_service::users::erasure::UserDataCounts;

use crate::bodies::privacy::PersonalDataCounts;
use crate::handlers::accounts::users::KeyRetention;
use crate::handlers::prelude::*;

#[derive(Parameters)]
struct Erasure {
    /// Also erase the messages that the user sent to other users and to rooms.
    messages: Flag,
}

/// Export all data stored about a user (XEP-0227).
///
/// Returns the user's data as XEP-0227 XML, including the message archive but no passwords.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(GET "/hearth/v1/users/{username}/export", PRIVACY)]
async fn export(call: &Call, Path(user): Path<LocalUser>) -> Result<Download> {
    let export = &call.service.export;
    let exported = export.export_user(&call.caller, user.name.clone());
    exported.await.reword(user.missing())
}

/// Count the personal data that an erasure would remove.
///
/// Scans the whole archive, which can be slow. Returns counts of `contacts`, `groups`, `rooms`, `privateElements`,
/// `blocked`, `files`, `publishedItems` (in the PubSub nodes of others), `ownMessages` (held only by this user) and
/// `writtenMessages` (also held by others).
///
/// # Errors
/// - `UserNotFound`
#[endpoint(GET "/hearth/v1/users/{username}/erasure", PRIVACY)]
async fn preview_erasure(
    call: &Call,
    Path(user): Path<LocalUser>,
) -> Result<Json<PersonalDataCounts>> {
    let on_progress = || call.deadline.extend();
    let counted = call.service.users.count_user_data(&user.name, on_progress);
    Ok(Json(describe(&counted.await.reword(user.missing())?)))
}

/// Erase a user, with messages that nobody else has.
///
/// Deletes the user like `DELETE /plugins/restapi/v1/users/{username}`, and also erases the messages that nobody else
/// holds and the user's personal details in the audit log. Returns counts of what was erased. If the request is
/// interrupted, retry it: the account is deleted last and stays locked until then.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(POST "/hearth/v1/users/{username}/erasure", PRIVACY, can_lock_out)]
async fn erase(
    call: &Call,
    Path(user): Path<LocalUser>,
    Query(query): Query<Erasure>,
    Query(keys): Query<KeyRetention>,
) -> Result<Json<PersonalDataCounts>> {
    let before = call.service.local_for(&call.caller);
    let (users, name) = (&call.service.users, user.name.clone());
    let on_progress = || call.deadline.extend();
    let erased = users.erase_user(
        &call.caller,
        name,
        query.messages.0,
        keys.choice(),
        on_progress,
    );
    let erased = erased.await.reword(user.missing())?;

    call.warn_of_suspended_keys(&before);
    Ok(Json(describe(&erased)))
}

fn describe(data: &UserDataCounts) -> PersonalDataCounts {
    PersonalDataCounts {
        contacts: data.contacts,
        groups: data.groups,
        rooms: data.rooms,
        private_elements: data.private_elements,
        published_items: data.published,
        blocked: data.blocked,
        files: data.files,
        own_messages: data.messages.own,
        written_messages: data.messages.written,
    }
}
