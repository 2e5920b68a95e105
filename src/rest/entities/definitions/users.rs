//! Users.

use std::borrow::Cow;

use super::properties::UserProperties;
use crate::entities::codec::date::Date;
use crate::entities::codec::describe::{entity, list, readable};
use crate::entities::codec::entity::{Readable, read_document, read_root, read_top, read_value};
use crate::entities::codec::json::{Json, Node};
use crate::entities::codec::read::{BadBody, FieldError, Limits};
use crate::entities::codec::secret::Secret;

entity! {
    /// A user account. Responses never contain the password, and always contain the name and the
    /// properties.
    pub struct User<'a>("user") {
        /// The localpart of the user's JID.
        username: Option<Cow<'a, str>> => element("username"),
        /// The display name.
        name: Option<Cow<'a, str>> => element("name"),
        /// An email address.
        email: Option<Cow<'a, str>> => element("email"),
        /// The password. Write-only.
        password: Option<Secret> => element("password").unlisted(),
        /// Custom key-value pairs.
        properties: Option<UserProperties<'a>> => wrapped("properties", "property"),
    }
}

list! {
    /// A list of users.
    pub struct Users("users") {
        /// The users.
        users: Option<Vec<User<'static>>> => bare("users", "user")
    } of User<'a>
}

entity! {
    /// A user account, with its lockout status.
    pub struct Person<'a>("user") {
        /// The localpart of the user's JID.
        username: Option<Cow<'a, str>> => element("username"),
        /// The display name.
        name: Option<Cow<'a, str>> => element("name"),
        /// An email address.
        email: Option<Cow<'a, str>> => element("email"),
        /// Custom key-value pairs.
        properties: Option<UserProperties<'a>> => wrapped("properties", "property"),
        /// Whether the user is locked out.
        locked: bool => element("locked"),
        /// Whether a client of the user is connected and available. Only callers with the scope
        /// `chat:read` or `sessions:read` see it.
        online: Option<bool> => element("online"),
        /// When a client of the user was last active; absent if the user has never logged in. It needs
        /// the same scope.
        last_seen: Option<Date> => element("lastSeen"),
    }
}

list! {
    /// A list of users with their lockout status.
    pub struct People("users") {
        /// The users.
        users: Option<Vec<Person<'static>>> => bare("users", "user")
    } of Person<'a>
}

list! {
    /// Names of the groups a user is in.
    pub struct UserGroups("groups") {
        /// The names.
        groupnames: Option<Vec<String>> => bare("groupnames", "groupname")
    } of String
}

readable!(User<'static>, Users, UserGroups);

/// The body of a request that creates users: one user, or a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NewUsers {
    /// A single user.
    One(User<'static>),
    /// A list of users, possibly empty.
    Many(Vec<User<'static>>),
}

impl Readable for NewUsers {
    fn from_xml(bytes: &[u8], limits: &Limits) -> Result<Self, BadBody> {
        read_document(bytes, limits, |root| {
            if root.name.eq_ignore_ascii_case("users") {
                return Ok(Self::many(read_root(root)?));
            }
            read_root(root).map(Self::One)
        })
    }

    fn from_json(bytes: &[u8], limits: &Limits) -> Result<Option<Self>, BadBody> {
        read_value(bytes, limits, Self::read)
    }
}

impl NewUsers {
    /// The user, if there is exactly one. COMPAT(openfire): clients also send the documented list
    /// form where a single user is expected.
    pub(crate) fn single(self) -> Option<User<'static>> {
        match self {
            Self::One(user) => Some(user),
            Self::Many(mut users) if users.len() == 1 => users.pop(),
            Self::Many(_) => None,
        }
    }

    fn read(node: &Node) -> Result<Self, FieldError> {
        let is_list = match &node.value {
            Json::Object(members) => members.iter().any(|(key, _)| {
                key.eq_ignore_ascii_case("users") || key.eq_ignore_ascii_case("user")
            }),
            Json::List(_) => true,
            _ => false,
        };
        if is_list {
            return Ok(Self::many(read_top(node)?));
        }
        read_top(node).map(Self::One)
    }

    fn many(users: Users) -> Self {
        Self::Many(users.users.unwrap_or_default())
    }
}
