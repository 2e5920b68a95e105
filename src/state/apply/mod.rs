//! How a log entry is applied: commands, their effects, and the checks around them.
//!
//! ```text
//! transaction         the steps of applying one entry, in order
//! proposal, command   what an entry contains
//! collection          the interface that every collection implements
//! effect              how a change propagates to other collections
//! offers              the messages that rooms and nodes send as a result
//! event               changes that clients may need to be notified of
//! appends             what a request adds to the audit log and the change feed
//! authority           checks the caller's permissions
//! credential          checks that the caller's credentials have not been replaced
//! precondition        entity tags and conditional requests
//! ldap_ownership      rejects changes to data that the LDAP directory owns
//! refusal             why a command was refused
//! quotes              shortens the input that refusals quote
//! summary             describes an entry for operators
//! ```

mod appends;
pub(crate) mod authority;
pub(crate) mod collection;
pub(crate) mod command;
pub(crate) mod credential;
pub(crate) mod effect;
pub(crate) mod event;
pub(crate) mod exceeded;
mod ldap_ownership;
mod offers;
pub(crate) mod precondition;
pub(crate) mod proposal;
pub(crate) mod quotes;
pub(crate) mod refusal;
mod summary;
pub(crate) mod transaction;
