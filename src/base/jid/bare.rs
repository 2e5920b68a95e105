//! A JID without a resource.

use super::text::canonical_text;
use super::{BadJid, Domain, Jid, Localpart};

canonical_text! {
    /// `localpart@domain`, or a domain alone.
    BareJid
}

impl BareJid {
    /// Joins prepared parts.
    pub fn new(localpart: Option<&Localpart>, domain: &Domain) -> Self {
        match localpart {
            Some(localpart) => Self([localpart.as_str(), "@", domain.as_str()].concat().into()),
            None => Self(domain.as_str().into()),
        }
    }

    /// Parses a JID (see [`Jid::parse`]) and drops its resource.
    ///
    /// # Errors
    /// As [`Jid::parse`].
    pub fn parse(text: &str) -> Result<Self, BadJid> {
        Ok(Jid::parse(text)?.into_bare())
    }

    /// The part before the `@`, if there is one.
    pub fn node(&self) -> Option<&str> {
        self.0.split_once('@').map(|(node, _)| node)
    }

    /// The same as a [`Localpart`].
    pub fn localpart(&self) -> Option<Localpart> {
        self.node().map(Localpart::trusted)
    }

    /// The part after the `@`, or the whole text.
    pub fn domain(&self) -> &str {
        self.0.split_once('@').map_or(&self.0, |(_, domain)| domain)
    }

    /// The same as a [`Domain`].
    pub fn to_domain(&self) -> Domain {
        Domain::trusted(self.domain())
    }

    /// The name of the user, if this is a user of `domain`.
    pub fn local_user(&self, domain: &Domain) -> Option<Localpart> {
        let (node, own) = self.0.split_once('@')?;
        (own == domain.as_str()).then(|| Localpart::trusted(node))
    }
}
