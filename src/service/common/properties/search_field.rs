//! The user fields that `plugin.search.excludedFields` can name.

use hearth_base::jid::Localpart;
use hearth_state::users::User;

/// A searchable field of a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field {
    Username,
    Name,
    Email,
}

impl Field {
    pub const ALL: [Self; 3] = [Self::Username, Self::Name, Self::Email];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Username => "Username",
            Self::Name => "Name",
            Self::Email => "Email",
        }
    }

    /// The value of this field for a user.
    pub fn of<'u>(self, username: &'u Localpart, user: &'u User) -> Option<&'u str> {
        match self {
            Self::Username => Some(username),
            Self::Name => user.name.as_deref(),
            Self::Email => user.email.as_deref(),
        }
    }
}
