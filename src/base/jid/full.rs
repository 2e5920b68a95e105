//! A JID with or without a resource.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::{BadJid, BareJid, Resource};

/// A bare JID with an optional resource. It is ordered and printed as the text `bare/resource`.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Jid {
    /// The part before the `/`.
    pub bare: BareJid,
    /// The part after the `/`.
    pub resource: Option<Resource>,
}

impl Jid {
    /// Parses `node@domain/resource`. The resource starts after the first `/`, the domain after the
    /// first `@` before it.
    ///
    /// # Errors
    /// A part is empty or cannot be prepared.
    pub fn parse(text: &str) -> Result<Self, BadJid> {
        let (bare, resource) = BareJid::parse_with_resource(text)?;
        Ok(Self { bare, resource })
    }

    /// Joins prepared parts.
    pub fn new(bare: BareJid, resource: Option<Resource>) -> Self {
        Self { bare, resource }
    }

    /// Drops the resource.
    pub fn into_bare(self) -> BareJid {
        self.bare
    }

    /// See [`BareJid::node`].
    #[cfg(any(test, feature = "testing"))]
    pub fn node(&self) -> Option<&str> {
        self.bare.node()
    }

    /// The domain.
    pub fn domain(&self) -> &str {
        self.bare.domain()
    }

    fn bytes(&self) -> impl Iterator<Item = u8> + '_ {
        let resource = self.resource.as_deref();
        let slash = resource.map(|_| b'/');
        self.bare
            .bytes()
            .chain(slash)
            .chain(resource.unwrap_or_default().bytes())
    }
}

impl From<BareJid> for Jid {
    fn from(bare: BareJid) -> Self {
        Self {
            bare,
            resource: None,
        }
    }
}

impl FromStr for Jid {
    type Err = BadJid;
    fn from_str(text: &str) -> Result<Self, BadJid> {
        Self::parse(text)
    }
}

impl Ord for Jid {
    fn cmp(&self, other: &Self) -> Ordering {
        self.bytes().cmp(other.bytes())
    }
}

impl PartialOrd for Jid {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for Jid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.bare)?;
        match &self.resource {
            Some(resource) => write!(f, "/{resource}"),
            None => Ok(()),
        }
    }
}

impl fmt::Debug for Jid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{self}\"")
    }
}
