//! Every error that the API can return. The reference is generated from this list.

use actix_web::http::StatusCode;

macro_rules! catalog {
    ($(#[doc = $meaning:literal] $kind:ident: $status:ident $exception:literal $(, $message:literal)?;)+) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum ErrorKind {
            $(#[doc = $meaning] $kind),+
        }

        impl ErrorKind {
            pub const ALL: &[Self] = &[$(Self::$kind),+];

            pub const fn status(self) -> StatusCode {
                match self { $(Self::$kind => StatusCode::$status),+ }
            }

            /// Named as in Openfire. Clients match on it.
            pub const fn exception(self) -> &'static str {
                match self { $(Self::$kind => $exception),+ }
            }

            pub fn meaning(self) -> &'static str {
                match self { $(Self::$kind => $meaning),+ }.trim_start()
            }

            /// The entry's own message, or else the reason phrase of its status.
            pub(crate) fn default_message(self) -> &'static str {
                match self {
                    $($(Self::$kind => $message,)?)+
                    _ => self.status().canonical_reason().unwrap_or("Error"),
                }
            }
        }
    };
}

catalog! {
    /// The path, a parameter, a header or the body is invalid. The message says why.
    IllegalArgument: BAD_REQUEST "IllegalArgumentException";
    /// A new user has no password, or an empty one.
    PasswordMissing: BAD_REQUEST "PasswordIsNull", "Could not create new user, because password is null";
    /// The change would affect a roster entry that comes from a shared group.
    SharedContact: BAD_REQUEST "SharedGroupException";
    /// The owner of a vCard is not a user of this server.
    InvalidUser: BAD_REQUEST "UserNotFoundException", "This service cannot be used for non-local users.";
    /// The user whose groups are requested is not a user of this server.
    InvalidGroup: BAD_REQUEST "GroupNotFoundException", "This service cannot be used for non-local users.";
    /// The credentials are missing or wrong, or the client's address is not allowed.
    Unauthorized: UNAUTHORIZED "NotAuthorizedException";
    /// The caller lacks a scope or a permission, or the API is disabled.
    Forbidden: FORBIDDEN "ForbiddenException";
    /// The room's first owner may not create rooms, or its name is retired; or the property is one of `plugin.restapi.*`, which only `/hearth/v1` reaches.
    NotPermitted: FORBIDDEN "NotAllowedException";
    /// There is no such path, or no such silence.
    NotFound: NOT_FOUND "NotFoundException";
    /// No cluster certificate is installed.
    CertificateNotFound: NOT_FOUND "CertificateNotFoundException", "There is no cluster certificate";
    /// The cluster has no such node.
    ClusterNodeNotFound: NOT_FOUND "ClusterNodeNotFoundException", "There is no such node";
    /// There is no such communication rule.
    CommunicationRuleNotFound: NOT_FOUND "CommunicationRuleNotFoundException", "There is no such communication rule";
    /// There is no such external component.
    ComponentNotFound: NOT_FOUND "ComponentNotFoundException", "There is no such component";
    /// The roster has no such contact.
    ContactNotFound: NOT_FOUND "RosterItemNotFound", "Roster Item could not deleted";
    /// The user has no conversation with that party.
    ConversationNotFound: NOT_FOUND "ConversationNotFoundException", "The user has no such conversation";
    /// The domain has no federation rule.
    FederationRuleNotFound: NOT_FOUND "FederationRuleNotFoundException", "There is no federation rule for this domain";
    /// There is no such uploaded file.
    FileNotFound: NOT_FOUND "FileNotFoundException", "There is no such file";
    /// There is no such group.
    GroupNotFound: NOT_FOUND "GroupNotFoundException", "Could not find group";
    /// There is no such job, or the caller may not see it.
    JobNotFound: NOT_FOUND "JobNotFoundException", "There is no such job";
    /// There is no such API key.
    KeyNotFound: NOT_FOUND "KeyNotFoundException", "There is no such API key";
    /// The user has no such login token.
    LoginTokenNotFound: NOT_FOUND "LoginTokenNotFoundException", "The user has no such login token";
    /// The archive has no such message.
    MessageNotFound: NOT_FOUND "MessageNotFoundException", "The archive has no message with this id";
    /// Nobody in the room has that nickname.
    OccupantNotFound: NOT_FOUND "OccupantNotFoundException", "The room has no occupant with this nickname";
    /// There is no such system property.
    PropertyNotFound: NOT_FOUND "PropertyNotFoundException", "Could not find property";
    /// The PubSub node has no such item.
    PubSubItemNotFound: NOT_FOUND "ItemNotFoundException", "There is no such item";
    /// There is no such PubSub node.
    PubSubNodeNotFound: NOT_FOUND "NodeNotFoundException", "There is no such node";
    /// The user has no such push registration.
    PushRegistrationNotFound: NOT_FOUND "PushRegistrationNotFoundException", "The user has no such push registration";
    /// There is no quota of that name.
    QuotaNotFound: NOT_FOUND "QuotaNotFoundException";
    /// There is no such room.
    RoomNotFound: NOT_FOUND "RoomNotFoundException", "Could not find room";
    /// There is no such chat service.
    ServiceNotFound: NOT_FOUND "MUCServiceNotFoundException", "Chat service does not exist or is not accessible.";
    /// The room has no shared bookmark.
    SharedBookmarkNotFound: NOT_FOUND "SharedBookmarkNotFoundException", "The room has no shared bookmark";
    /// There is no such user.
    UserNotFound: NOT_FOUND "UserNotFoundException", "Could not get user";
    /// There is no such webhook, or the caller may not see it.
    WebhookNotFound: NOT_FOUND "WebhookNotFoundException", "There is no such webhook";
    /// The path does not have this method. The `Allow` header lists those that it has.
    MethodNotAllowed: METHOD_NOT_ALLOWED "NotAllowedException";
    /// The `Accept` header allows no format of the response.
    NotAcceptable: NOT_ACCEPTABLE "NotAcceptableException";
    /// The body did not arrive in time.
    RequestTimeout: REQUEST_TIMEOUT "RequestTimeoutException";
    /// The current state does not allow the change. The message says why.
    NotAllowed: CONFLICT "NotAllowedException";
    /// The change would take away the caller's administrative access, or leave no administrator who can log in. To make it anyway, add `confirmLockout=true`.
    AdminLockout: CONFLICT "AdminLockoutException";
    /// The domain belongs to this server, or to one of its services or components.
    DomainInUse: CONFLICT "DomainInUseException", "The domain already belongs to a component or to a service";
    /// A group has that name already.
    GroupExists: CONFLICT "GroupAlreadyExistsException", "Could not create a group";
    /// The cluster cannot spare the node at the moment.
    IllegalState: CONFLICT "IllegalStateException";
    /// An API key has that name or JWT subject already, or there are too many keys.
    KeyExists: CONFLICT "KeyAlreadyExistsException", "The API key exists already";
    /// The room is not persistent, so it ends when its last occupant leaves.
    RoomNotPersistent: CONFLICT "RoomNotPersistentException";
    /// A chat service has that name already.
    ServiceExists: CONFLICT "AlreadyExistsException";
    /// A limit on the number of items is reached. The message names it.
    TooMany: CONFLICT "TooManyException";
    /// The user or the contact exists already.
    UserExists: CONFLICT "UserAlreadyExistsException", "Could not create new user";
    /// The feed no longer has the changes after that position.
    Gone: GONE "GoneException", "These changes are no longer kept";
    /// An uploaded file needs a `Content-Length`.
    LengthRequired: LENGTH_REQUIRED "IllegalArgumentException";
    /// `If-Match` or `If-None-Match` does not hold. Nothing has changed.
    PreconditionFailed: PRECONDITION_FAILED "PreconditionFailedException", "The resource does not match the precondition of the request";
    /// The body exceeds the size limit.
    BodyTooLarge: PAYLOAD_TOO_LARGE "IllegalArgumentException";
    /// The change is too large for one log entry, or the file exceeds the upload limit.
    PayloadTooLarge: PAYLOAD_TOO_LARGE "PayloadTooLargeException";
    /// The endpoint does not read this `Content-Type`.
    UnsupportedMediaType: UNSUPPORTED_MEDIA_TYPE "NotSupportedException";
    /// The `Idempotency-Key` was used with another request.
    IdempotencyKeyReused: UNPROCESSABLE_ENTITY "IllegalArgumentException", "The Idempotency-Key was used with another request";
    /// The request needs an `If-Match` header.
    PreconditionRequired: PRECONDITION_REQUIRED "PreconditionRequiredException";
    /// A rate limit is reached, or too many logins have failed. Wait as long as `Retry-After` says.
    TooManyRequests: TOO_MANY_REQUESTS "TooManyRequestsException";
    /// The node has a fault. Its log has the cause.
    Internal: INTERNAL_SERVER_ERROR "InternalServerErrorException";
    /// The node or the cluster cannot serve the request at the moment. A write may have been applied.
    Unavailable: SERVICE_UNAVAILABLE "ServiceUnavailableException";
}
