//! A JID without a resource.

use super::text::canonical_text;
use super::{BadJid, Domain, Localpart, Resource};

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

    /// Parses a JID (see [`Jid::parse`](super::Jid::parse)) and drops its resource.
    ///
    /// # Errors
    /// As [`Jid::parse`](super::Jid::parse).
    pub fn parse(text: &str) -> Result<Self, BadJid> {
        Ok(Self::parse_with_resource(text)?.0)
    }

    pub(super) fn parse_with_resource(text: &str) -> Result<(Self, Option<Resource>), BadJid> {
        if text.is_empty() {
            return Err(BadJid::Empty);
        }
        let (bare, resource) = match text.split_once('/') {
            Some((bare, resource)) => (bare, Some(Resource::parse(resource)?)),
            None => (text, None),
        };
        let (node, domain) = match bare.split_once('@') {
            Some((node, domain)) => (Some(Localpart::parse(node)?), domain),
            None => (None, bare),
        };
        let bare = Self::new(node.as_ref(), &Domain::parse(domain)?);
        Ok((bare, resource))
    }

    /// The part before the `@`, whatever the domain. Only for tests: a lookup by it would take a user
    /// of another domain for the local one. See [`BareJid::local_user`].
    #[cfg(any(test, feature = "testing"))]
    pub fn node(&self) -> Option<&str> {
        self.0.split_once('@').map(|(node, _)| node)
    }

    /// Whether there is a part before an `@`.
    pub fn has_node(&self) -> bool {
        self.0.contains('@')
    }

    /// The part before the `@`, or nothing, for display. It does not identify a user.
    pub fn display_node(&self) -> impl std::fmt::Display {
        self.0.split_once('@').map_or("", |(node, _)| node)
    }

    /// The part after the `@`, or the whole text.
    pub fn domain(&self) -> &str {
        self.0.split_once('@').map_or(&self.0, |(_, domain)| domain)
    }

    /// The same as a [`Domain`].
    pub fn to_domain(&self) -> Domain {
        Domain::trusted(self.domain())
    }

    /// Whether its localpart is one for guests. It says nothing about the domain.
    pub fn is_guest(&self) -> bool {
        self.split_once('@')
            .is_some_and(|(name, _)| crate::guests::is_guest(name))
    }

    /// The name of the user, if this is a user of `domain`.
    pub fn local_user(&self, domain: &Domain) -> Option<Localpart> {
        self.local_name(domain).map(Localpart::trusted)
    }

    /// Like [`BareJid::local_user`], without a copy.
    pub fn local_name(&self, domain: &Domain) -> Option<&str> {
        self.0.strip_suffix(domain.as_str())?.strip_suffix('@')
    }
}
