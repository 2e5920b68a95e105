//! The errors of the service layer. Each protocol maps them to its own responses.

use hearth_base::telemetry::metrics::Bound;
use hearth_base::xml::is_allowed;
use hearth_cluster::Unavailable;
use hearth_state::Refusal;
use hearth_state::budget::OverBudget;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ServiceError {
    /// The replicated state refused the command.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The input is invalid regardless of the state.
    #[error(transparent)]
    Invalid(#[from] Invalid),
    #[error(transparent)]
    Unavailable(Unavailable),
    /// An administrative operation is temporarily impossible. The string says why.
    #[error("{0}")]
    Temporary(String),
    /// The command exceeds the budget of one log entry.
    #[error(transparent)]
    OverBudget(OverBudget),
    /// An input is larger than its limit.
    #[error("the request is too large")]
    TooLarge,
    /// A queue of this node is full.
    #[error("too many requests are waiting")]
    Overloaded,
    /// Too few voters have disk space for a write that adds data.
    #[error("the cluster's disks are full; delete data or add space")]
    DiskFull,
    /// Something is wrong with this node.
    #[error("internal error: {0}")]
    Internal(String),
}

impl ServiceError {
    /// Damage is temporary: another node can answer, and this one after its repair.
    pub(crate) fn unreadable(error: std::io::Error) -> Self {
        match hearth_raft::Damage::of(&error) {
            Some(_) => Self::Temporary(error.to_string()),
            None => Self::internal(error),
        }
    }

    /// The operating system has refused a thread. Another node may have one, and this one later.
    pub(crate) fn no_thread(error: std::io::Error) -> Self {
        Self::Temporary(error.to_string())
    }

    pub(crate) fn internal(error: impl std::fmt::Display) -> Self {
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
    fn from(reason: Unavailable) -> Self {
        match reason {
            Unavailable::OverBudget(over) => return over.into(),
            Unavailable::TooOld(reason) => return Self::Temporary(reason),
            Unavailable::TimedOut => Bound::LogTime.hit(),
            _ => {}
        }
        Self::Unavailable(reason)
    }
}

/// An input validation error. The string is the offending value, unless documented otherwise.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    #[error("{0} is missing")]
    Missing(&'static str),
    #[error("not a valid username: {0}")]
    Username(String),
    /// The password is missing or blank. The string is the account name.
    #[error("no password for {0}")]
    Password(String),
    #[error("the password of {of} has fewer than {min} characters")]
    ShortPassword { min: usize, of: String },
    /// A property key is empty or too long. The string is the account name.
    #[error("invalid property of {0}")]
    Property(String),
    /// A request contains the same name twice.
    #[error("duplicate name: {0}")]
    Duplicate(String),
    /// The value is the mask that hides the real one. The string is the property key.
    #[error("{0} cannot be set to the mask that hides its value; send the real value")]
    Masked(String),
    #[error("{what} is longer than {max} characters")]
    TooLong {
        what: &'static str,
        max: usize,
        /// The user, group or room that the value belongs to.
        of: String,
    },
    /// A name contains a character that XML does not allow, so XML clients could not refer to it.
    #[error("{0} has a control character")]
    IllegalXmlChar(&'static str),
    #[error("more than {max} {what}")]
    TooMany {
        what: &'static str,
        max: usize,
        /// The user or contact that exceeds the limit.
        of: String,
    },
    #[error("not a JID: {0}")]
    Jid(String),
    #[error("not a valid chat service name: {0}")]
    ServiceName(String),
    #[error("not a valid chat room name: {0}")]
    RoomName(String),
    /// Not a role in a chat room.
    #[error("not a role: {0}")]
    Role(String),
    #[error("a group needs a name")]
    GroupName,
    /// Not a valid member of a group.
    #[error("not a user: {0}")]
    Member(String),
    /// Not a valid admin of a group.
    #[error("not a user: {0}")]
    Admin(String),
    /// A cluster operation that is refused permanently. The string says why.
    #[error("{0}")]
    Cluster(String),
    /// An invalid API key definition. The string is the violated rule.
    #[error("{0}")]
    Key(&'static str),
    /// The key of a system property, and a description of its valid values.
    #[error("the value of {0} must be {1}")]
    Setting(&'static str, String),
    /// Why a system property would not do what its name says.
    #[error("{0}")]
    Inapplicable(String),
    #[error("xmpp.domain is read-only, because all stored addresses belong to {0}")]
    ReadOnlyDomain(String),
    #[error("not a subscription: {0}")]
    Subscription(i64),
    /// An invalid webhook definition. The string is the violated rule.
    #[error("{0}")]
    Webhook(&'static str),
    /// Data from another server cannot be imported. The string says why.
    #[error("{0}")]
    Import(String),
    /// A TLS certificate cannot be installed. The string says why.
    #[error("{0}")]
    Certificate(String),
    /// The string is the rule that the request violates.
    #[error("{0}")]
    Request(String),
    /// A field of a document, and the rest of a sentence about it.
    #[error("{} {problem}", if path.is_empty() { "the value".to_owned() } else { path.join(".") })]
    Field { path: Vec<String>, problem: String },
}

impl Invalid {
    pub fn field(
        path: impl IntoIterator<Item = impl Into<String>>,
        problem: impl Into<String>,
    ) -> Self {
        Self::Field {
            path: path.into_iter().map(Into::into).collect(),
            problem: problem.into(),
        }
    }

    /// The same error, seen from the object that has the faulty one as its member `name`.
    pub(crate) fn within(mut self, name: &str) -> Self {
        if let Self::Field { path, .. } = &mut self {
            path.insert(0, name.to_owned());
        }
        self
    }

    /// Rejects a name that cannot be represented in XML.
    pub(crate) fn check_xml_chars(name: &str, what: &'static str) -> Result<(), Self> {
        match name.chars().all(is_allowed) {
            true => Ok(()),
            false => Err(Self::IllegalXmlChar(what)),
        }
    }

    /// Rejects a string of more than `max` characters.
    pub(crate) fn check_length(
        text: &str,
        max: usize,
        what: &'static str,
        of: &str,
    ) -> Result<(), Self> {
        // A string has at least as many bytes as characters.
        if text.len() <= max || text.chars().count() <= max {
            return Ok(());
        }
        let of = of.to_owned();
        Err(Self::TooLong { what, max, of })
    }
}
