//! The types of the values in a room's configuration (XEP-0045 §10.1).

use hearth_base::secrets::Secret;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The password of a room. A blank one means that none is required.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Password(Secret);

impl Password {
    pub fn new(text: impl Into<String>) -> Self {
        Self(Secret::new(text))
    }

    /// The plaintext, which API clients may read.
    pub fn expose(&self) -> &str {
        self.0.expose()
    }
}

impl PartialEq for Password {
    fn eq(&self, other: &Self) -> bool {
        self.0.matches(other.expose()) || (self.0.is_empty() && other.0.is_empty())
    }
}

impl Eq for Password {}

/// What an occupant may do (XEP-0045 §5.1).
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
pub enum Role {
    Moderator,
    Participant,
    Visitor,
}

impl Role {
    /// All roles, highest first.
    pub const ALL: [Self; 3] = [Self::Moderator, Self::Participant, Self::Visitor];

    /// The name in the protocol.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Moderator => "moderator",
            Self::Participant => "participant",
            Self::Visitor => "visitor",
        }
    }

    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == name)
    }
}

/// Who may send private messages in a room.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AllowPm {
    #[default]
    Anyone,
    /// Occupants with voice.
    Participants,
    Moderators,
    None,
}

impl AllowPm {
    pub const ALL: [Self; 4] = [
        Self::Anyone,
        Self::Participants,
        Self::Moderators,
        Self::None,
    ];

    /// The name in the protocol.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Anyone => "anyone",
            Self::Participants => "participants",
            Self::Moderators => "moderators",
            Self::None => "none",
        }
    }

    /// Parses a name case-insensitively. An empty one is the default.
    pub fn from_name(name: &str) -> Option<Self> {
        if name.is_empty() {
            return Some(Self::default());
        }

        Self::ALL
            .into_iter()
            .find(|value| value.as_str().eq_ignore_ascii_case(name))
    }
}
