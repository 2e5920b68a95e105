//! Why an action failed. Each protocol words it in its own way.

use crate::base::xml::is_allowed;
use crate::cluster::Unavailable;
use crate::state::Refusal;
use crate::state::budget::OverBudget;
use crate::telemetry::metrics::Bound;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ServiceError {
    /// The replicated state refused the command.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The input is wrong, whatever the state is.
    #[error(transparent)]
    Invalid(#[from] Invalid),
    #[error(transparent)]
    Unavailable(Unavailable),
    /// The cluster cannot do now what an operator asks for. The text says why.
    #[error("{0}")]
    NotNow(String),
    /// The command costs more than one log entry may.
    #[error(transparent)]
    OverBudget(OverBudget),
    /// An input is larger than its limit.
    #[error("the request is too large")]
    TooLarge,
    /// A queue of this node is full.
    #[error("too many requests are waiting")]
    Overloaded,
    /// Something is wrong with this node.
    #[error("internal error: {0}")]
    Internal(String),
}

impl ServiceError {
    pub(super) fn internal(error: impl std::fmt::Display) -> Self {
        Self::Internal(error.to_string())
    }
}

impl From<OverBudget> for ServiceError {
    fn from(over: OverBudget) -> Self {
        Bound::EntryBudget.hit();
        Self::OverBudget(over)
    }
}

impl From<Unavailable> for ServiceError {
    fn from(why: Unavailable) -> Self {
        match why {
            Unavailable::OverBudget(over) => return over.into(),
            Unavailable::TooOld(why) => return Self::NotNow(why),
            Unavailable::TooSlow => Bound::LogTime.hit(),
            _ => {}
        }
        Self::Unavailable(why)
    }
}

/// What is wrong with an input. The text is the value as it was given, unless something else is
/// said.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    #[error("{0} is missing")]
    Missing(&'static str),
    #[error("not a legal username: {0}")]
    Username(String),
    /// It is missing, or has only blanks. The text is the name of the account.
    #[error("no password for {0}")]
    Password(String),
    #[error("the password of {of} has fewer than {least} characters")]
    ShortPassword { least: usize, of: String },
    /// A property without a key, or with one that is too long. The text is the name of the account.
    #[error("bad property of {0}")]
    Property(String),
    /// One request has the same name twice.
    #[error("named twice: {0}")]
    Twice(String),
    /// The value is the mask that hides the real one. The text is the key of the property.
    #[error("the mask of {0} is not its value")]
    Masked(String),
    #[error("{what} is longer than {most} characters")]
    TooLong {
        what: &'static str,
        most: usize,
        /// The user, group or room with this text.
        of: String,
    },
    /// A name has a character that XML cannot hold, so clients that use XML could not name it.
    #[error("{0} has a control character")]
    Unwritable(&'static str),
    #[error("more than {most} {what}")]
    TooMany {
        what: &'static str,
        most: usize,
        /// The user or contact with so many.
        of: String,
    },
    #[error("not a JID: {0}")]
    Jid(String),
    #[error("not a legal name of a chat service: {0}")]
    ServiceName(String),
    #[error("not a legal name of a chat room: {0}")]
    RoomName(String),
    /// Not a role in a chat room.
    #[error("not a role: {0}")]
    Role(String),
    #[error("a group needs a name")]
    GroupName,
    /// Nobody who can be a member of a group.
    #[error("not a user: {0}")]
    Member(String),
    /// Nobody who can be an admin of a group.
    #[error("not a user: {0}")]
    Admin(String),
    /// An operator asks for something that the cluster never does. The text says why.
    #[error("{0}")]
    Cluster(String),
    /// What an API key cannot be. The text is the rule.
    #[error("{0}")]
    Key(&'static str),
    /// The key of a system property, and a description of its valid values.
    #[error("the value of {0} must be {1}")]
    Setting(&'static str, String),
    #[error("xmpp.domain is read-only, because all stored addresses belong to {0}")]
    ReadOnlyDomain(String),
    #[error("not a subscription: {0}")]
    Subscription(i64),
    /// What a webhook cannot be. The text is the rule.
    #[error("{0}")]
    Webhook(&'static str),
    /// What another server had cannot be taken in. The text says why.
    #[error("{0}")]
    Import(String),
}

impl Invalid {
    /// Refuses a name that cannot be written in XML.
    pub(super) fn if_unwritable(name: &str, what: &'static str) -> Result<(), Self> {
        match name.chars().all(is_allowed) {
            true => Ok(()),
            false => Err(Self::Unwritable(what)),
        }
    }

    /// Refuses a text that has more than `most` characters.
    pub(super) fn if_longer(
        text: &str,
        most: usize,
        what: &'static str,
        of: &str,
    ) -> Result<(), Self> {
        // A text has at least as many bytes as characters.
        if text.len() <= most || text.chars().count() <= most {
            return Ok(());
        }
        let of = of.to_owned();
        Err(Self::TooLong { what, most, of })
    }
}
