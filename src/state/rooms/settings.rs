//! Room configuration (XEP-0045 §10.1).

use hearth_base::secrets::Secret;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::diff::Values;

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
    /// The name in the protocol.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Anyone => "anyone",
            Self::Participants => "participants",
            Self::Moderators => "moderators",
            Self::None => "none",
        }
    }

    /// Parses a name case-insensitively. COMPAT(openfire): an unknown name means
    /// [`AllowPm::Anyone`].
    pub fn from_name(name: &str) -> Self {
        [Self::Participants, Self::Moderators, Self::None]
            .into_iter()
            .find(|value| value.as_str().eq_ignore_ascii_case(name))
            .unwrap_or_default()
    }
}

/// The settings of a room. Each change replaces all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[allow(
    clippy::struct_excessive_bools,
    reason = "each is a setting of its own"
)]
pub struct Settings {
    /// The human-readable name.
    pub natural_name: Option<Box<str>>,
    pub description: Option<Box<str>>,
    #[schemars(with = "Option<String>")]
    pub password: Option<Password>,
    /// The maximum number of occupants, or 0 for no limit.
    pub max_users: u32,
    /// Whether the room stays when its last occupant leaves.
    pub persistent: bool,
    /// Whether service discovery lists the room.
    pub public: bool,
    /// Whether users may register with the room.
    pub registration_enabled: bool,
    /// Whether all occupants see the real JIDs of the others.
    pub can_anyone_discover_jid: bool,
    pub can_occupants_change_subject: bool,
    pub can_occupants_invite: bool,
    pub can_change_nickname: bool,
    /// Whether messages are archived.
    pub log_enabled: bool,
    /// Whether members must use the nickname that they have registered.
    pub login_restricted_to_nickname: bool,
    /// Whether only members may enter.
    pub members_only: bool,
    /// Whether only occupants with voice may speak.
    pub moderated: bool,
    /// The roles whose presence is broadcast to all occupants, in the order in which they were
    /// given.
    pub broadcast: Vec<Role>,
    pub allow_pm: AllowPm,
}

impl Settings {
    /// The password that is required to join, if any.
    pub fn required_password(&self) -> Option<&Password> {
        let is_blank = |password: &&Password| password.expose().trim().is_empty();
        self.password
            .as_ref()
            .filter(|password| !is_blank(password))
    }

    /// The values for the audit log. For the password, only whether one is set.
    pub fn audit_values(&self) -> Values {
        let text = |text: &Option<Box<str>>| text.as_deref().unwrap_or_default().to_owned();
        let broadcast: Vec<&str> = self.broadcast.iter().map(|role| role.as_str()).collect();
        let switches = [
            ("persistent", self.persistent),
            ("public", self.public),
            ("registration", self.registration_enabled),
            ("addresses seen by all", self.can_anyone_discover_jid),
            ("subject by all", self.can_occupants_change_subject),
            ("invitations by all", self.can_occupants_invite),
            ("change of nickname", self.can_change_nickname),
            ("archive", self.log_enabled),
            (
                "registered nicknames only",
                self.login_restricted_to_nickname,
            ),
            ("members only", self.members_only),
            ("moderated", self.moderated),
            ("password", self.password.is_some()),
        ];
        let yes = |is_on: bool| if is_on { "yes" } else { "no" }.to_owned();
        let switches = switches.map(|(name, is_on)| (name, yes(is_on)));
        let others = [
            ("title", text(&self.natural_name)),
            ("description", text(&self.description)),
            ("most occupants", self.max_users.to_string()),
            ("presence of", broadcast.join(", ")),
            ("private messages", self.allow_pm.as_str().to_owned()),
        ];
        others.into_iter().chain(switches).collect()
    }
}
