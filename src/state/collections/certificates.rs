//! The cluster certificate: one TLS certificate with its private key, for all nodes.
//!
//! The service layer validates it before it is proposed, so it is opaque text here.

use std::fmt;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use serde::{Deserialize, Serialize};

use crate::encoding::{self, DecodeError};
use crate::{Collection, Context, Item, Output, Records, Refusal, State};

/// A certificate chain and its private key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pem {
    pub chain: String,
    pub key: String,
}

/// The chain is masked too, because some ACME clients write the key into the same file.
impl fmt::Debug for Pem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Pem(***)")
    }
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Installed {
    pub pem: Pem,
    pub at: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Replaces the certificate. It does nothing if this one is installed.
    #[serde(serialize_with = "Since::<3>::variant")]
    Set(Pem),
    /// It does nothing if there is no certificate.
    #[serde(serialize_with = "Since::<3>::unit")]
    Delete,
}

#[derive(Clone, Debug, Default)]
pub struct Certificates {
    installed: Option<Arc<Installed>>,
}

impl Certificates {
    pub fn installed(&self) -> Option<&Arc<Installed>> {
        self.installed.as_ref()
    }

    pub fn is_installed(&self, pem: &Pem) -> bool {
        self.installed().is_some_and(|old| old.pem == *pem)
    }
}

impl Collection for Certificates {
    type Command = Command;

    fn content(&self, item: &Item) -> Option<Vec<u8>> {
        match item {
            Item::Certificate => self.installed().map(encoding::tag_content),
            _ => None,
        }
    }

    fn execute(&mut self, cx: &Context, command: Command, _: &State) -> Result<Output, Refusal> {
        match command {
            Command::Set(pem) if self.is_installed(&pem) => {}
            Command::Set(pem) => self.installed = Some(Arc::new(Installed { pem, at: cx.at })),
            Command::Delete => self.installed = None,
        }
        Ok(Output::default())
    }

    fn records(&self) -> Records<'_> {
        Box::new(self.installed.iter().map(encoding::record))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        self.installed = Some(Arc::new(encoding::decode::<Installed>(record)?));
        Ok(())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::testing::{World, arbitrary};
    use crate::{Authority, Proposal};

    fn set() -> Command {
        Command::Set(Pem {
            chain: "public".into(),
            key: "hunter2".into(),
        })
    }

    #[test]
    fn setting_the_same_certificate_again_changes_nothing() {
        let mut world = World::default();
        world.apply(set()).outcome.unwrap();
        let first = Arc::clone(world.state.certificates.installed().unwrap());
        world.apply(set()).outcome.unwrap();
        let second = world.state.certificates.installed().unwrap();
        assert!(Arc::ptr_eq(&first, second));
        assert!(!format!("{:?} {first:?}", set()).contains("hunter2"));
        world.apply(Command::Delete).outcome.unwrap();
        assert!(world.state.certificates.installed().is_none());
    }

    #[test]
    fn only_administrators_can_change_it_and_only_in_format_3() {
        for command in [set(), Command::Delete] {
            assert!(encoding::encode(2, &command).is_err());
            let proposal = Proposal {
                authority: Authority::Key("portal".into()),
                ..arbitrary::command(command.into())
            };
            let applied = crate::testing::empty().apply(1, proposal.into());
            assert_eq!(applied.outcome, Err(Refusal::AdministratorsOnly));
        }
    }
}
