//! Test fixture: a state to apply commands to.

use hearth_base::formats;
use hearth_base::jid::{Domain, Localpart};
use uuid::Uuid;

use super::arbitrary;
use crate::{Applied, Command, LogEntry, Proposal, RequestId, State, audit, nodes, users};

macro_rules! from_each {
    ($($module:ident: $Collection:ident = $number:literal,)*) => {
        $(impl From<crate::$module::Command> for Command {
            fn from(command: crate::$module::Command) -> Self {
                Self::$Collection(command)
            }
        })*
    };
}

collections!(from_each);

pub struct World {
    pub state: State,
}

impl Default for World {
    fn default() -> Self {
        Self { state: empty() }
    }
}

/// The initial state of a cluster that writes `format`.
pub(crate) fn empty_with_format(format: u8) -> State {
    State {
        nodes: nodes::Nodes::with_format(format),
        ..State::default()
    }
}

/// The initial state of a cluster that writes the newest format.
pub fn empty() -> State {
    empty_with_format(formats::NEWEST)
}

impl World {
    pub fn with_users(names: &[&str]) -> Self {
        let mut world = Self::default();
        for name in names {
            world.apply(arbitrary::create(name)).outcome.unwrap();
        }
        world
    }

    /// Applies the command as the next log entry, in the format that the cluster writes.
    pub fn apply(&mut self, command: impl Into<Command>) -> Applied {
        let index = self.state.index + 1;
        let proposal = Proposal {
            id: Some(RequestId(Uuid::from_u128(index.into()))),
            at: hearth_base::clock::Timestamp(i64::try_from(index).unwrap() * 1000),
            ..arbitrary::command(command.into())
        };
        let format = self.state.nodes.format();
        self.state.apply(
            index,
            LogEntry {
                format,
                ..proposal.into()
            },
        )
    }

    /// Writes an audit entry with this summary.
    pub fn audited(&mut self, summary: &str) -> Applied {
        let entry = audit::NewEntry {
            username: "root".into(),
            node: "n1".into(),
            summary: summary.into(),
            details: None,
            changes: None,
            personal: None,
            subjects: None,
        };
        let index = self.state.index + 1;
        let proposal = Proposal {
            audit: Some(entry),
            ..arbitrary::command(Command::Audit(audit::Command::WriteEntry))
        };
        self.state.apply(index, proposal.into())
    }

    /// A session on a node that is up.
    pub fn new_session(&self, jid: &str, node: Uuid) -> crate::sessions::NewSession {
        crate::sessions::NewSession {
            jid: hearth_base::jid::Jid::parse(jid).unwrap(),
            node,
            incarnation: self.state.nodes.get(node).unwrap().incarnation,
            stream: 5,
            address: None,
            secure: true,
            anonymous: false,
            replace: true,
            limit: 10,
            carbons: false,
            device: None,
            login_token: None,
            account_created: None,
        }
    }

    /// Opens a session on a node that is up, and returns its serial.
    pub fn open_session(&mut self, jid: &str, node: Uuid) -> u64 {
        let new = self.new_session(jid, node);
        self.apply(crate::sessions::Command::Open(new))
            .outcome
            .unwrap();
        self.state.index
    }

    pub fn rename(&mut self, from: &str, to: &str) {
        let rename = users::Command::Rename {
            from: name(from),
            to: name(to),
            raw_username: to.into(),
            changes: users::Changes::default(),
        };
        self.apply(rename).outcome.unwrap();
    }

    pub fn start_node(&mut self, node: Uuid) -> Applied {
        self.apply(nodes::Command::Up {
            node,
            host: "here".into(),
            address: None,
        })
    }
}

/// Wraps the proposal in an entry that is never refused as a late retry.
impl From<Proposal> for LogEntry {
    fn from(proposal: Proposal) -> Self {
        Self {
            format: formats::NEWEST,
            proposed_after: u64::MAX,
            proposal,
        }
    }
}

pub fn name(text: &str) -> Localpart {
    Localpart::parse(text).unwrap()
}

/// The domain of the server in tests.
pub fn domain() -> Domain {
    Domain::parse("example.org").unwrap()
}
