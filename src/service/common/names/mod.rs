//! Reads a name that a person has typed, in the console or on the command line.
//!
//! `emil.berg` can be a group, an account or a domain. The first of these that exists is meant, except that a trailing dot
//! always means a domain. In Openfire's API and in manifests, groups have lists of their
//! own, and are never confused with [users](hearth_state::rooms::BareName).

mod stored;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;

use std::fmt;

use hearth_base::escape::{escape_node, unescape_node};
use hearth_base::groupjid;
use hearth_base::jid::{BareJid, Domain, Jid, Localpart};
use hearth_state::affiliations::Affiliate;

pub use self::stored::StoredNames;
use crate::Invalid;

/// What a name stands for. It need not exist.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Named {
    Account(Localpart),
    Group(String),
    Domain(Domain),
    /// An address at another domain.
    Remote(BareJid),
}

/// What a field or an option takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field {
    /// An account or a remote address.
    User,
    /// The same, or a domain.
    Address,
    /// A group, an account or a remote address.
    Invitee,
    /// Any of the four.
    Affiliate,
    Group,
}

/// The names that exist.
pub trait Directory {
    fn own_domain(&self) -> &Domain;

    /// For a domain or a remote address, whether the server has been told of that domain.
    fn has(&self, named: &Named) -> bool;

    /// The group that a name [refers to](crate::common::group_names). A client can leave that to the server.
    ///
    /// # Errors
    /// The name is ambiguous.
    fn find_group(&self, _typed: &str) -> Result<Option<String>, Invalid> {
        Ok(None)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resolved {
    pub named: Named,
    pub doubt: Option<Doubt>,
}

/// Why a reading may not be the intended one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// Nothing has this name.
    Unknown,
    /// It is an account's name, but could also be a domain.
    MayBeDomain,
}

impl Named {
    pub fn of_jid(jid: &BareJid, own: &Domain) -> Self {
        match jid.local_user(own) {
            Some(name) => Self::Account(name),
            None if jid.has_node() => Self::Remote(jid.clone()),
            None => Self::Domain(jid.to_domain()),
        }
    }

    pub fn of_affiliate(affiliate: &Affiliate, own: &Domain) -> Self {
        match affiliate {
            Affiliate::User(jid) => Self::of_jid(jid, own),
            Affiliate::Group(name) => Self::Group(name.clone()),
        }
    }

    pub fn affiliate(&self, own: &Domain) -> Affiliate {
        match self {
            Self::Account(name) => Affiliate::User(BareJid::new(Some(name), own)),
            Self::Group(name) => Affiliate::Group(name.clone()),
            Self::Domain(domain) => Affiliate::User(BareJid::new(None, domain)),
            Self::Remote(jid) => Affiliate::User(jid.clone()),
        }
    }

    /// `None` for a group.
    pub fn jid(&self, own: &Domain) -> Option<BareJid> {
        match self.affiliate(own) {
            Affiliate::User(jid) => Some(jid),
            Affiliate::Group(_) => None,
        }
    }

    /// The spelling that has no other reading, here or in Openfire's API.
    pub fn exact(&self, own: &Domain) -> String {
        match self {
            Self::Domain(domain) => format!("{domain}."),
            _ => self.affiliate(own).jid(own),
        }
    }
}

/// The name in a sentence.
impl fmt::Display for Named {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Account(name) => f.write_str(&unescape_node(name)),
            Self::Group(name) => write!(f, "the group {name}"),
            Self::Domain(domain) => write!(f, "the domain {domain}"),
            Self::Remote(jid) => f.write_str(&unescape_node(jid)),
        }
    }
}

impl Resolved {
    /// The warning that an account was preferred to a domain, if it was.
    pub fn ambiguity(&self) -> Option<String> {
        let name = &self.named;
        let text = format!("{name} was read as an account; for the domain, type a dot at the end");
        (self.doubt == Some(Doubt::MayBeDomain)).then_some(text)
    }
}

/// The stored form of a username, which may have been typed without its XEP-0106 escapes.
pub fn username(typed: &str) -> Option<Localpart> {
    Localpart::parse(typed)
        .or_else(|_| Localpart::parse(&escape_node(typed)))
        .ok()
}

impl Field {
    fn takes_groups(self) -> bool {
        matches!(self, Self::Invitee | Self::Affiliate | Self::Group)
    }

    fn takes_domains(self) -> bool {
        matches!(self, Self::Address | Self::Affiliate)
    }

    /// What the text could stand for, in the order of precedence.
    pub fn readings(self, typed: &str, own: &Domain) -> Vec<Named> {
        let text = typed.trim();
        if text.is_empty() {
            return Vec::new();
        }

        let encoded_group = Jid::parse(text).ok().and_then(|jid| groupjid::decode(&jid));
        if let Some(name) = encoded_group {
            return Vec::from_iter(self.takes_groups().then_some(Named::Group(name)));
        }

        // The name of a group can begin or end with a space.
        let mut readings = Vec::new();
        if self.takes_groups() {
            readings.extend([typed, text].map(|name| Named::Group(name.to_owned())));
            readings.dedup();
        }
        if self != Self::Group {
            readings.extend(self.addresses(text, own));
        }
        readings
    }

    fn addresses(self, text: &str, own: &Domain) -> Vec<Named> {
        let domain = |text: &str| {
            Domain::parse(text)
                .ok()
                .filter(|_| self.takes_domains())
                .map(Named::Domain)
        };

        if let Some(name) = text.strip_prefix('@') {
            return Vec::from_iter(domain(name));
        }
        if text.contains('@') {
            return Vec::from_iter(parse_jid(text).map(|jid| Named::of_jid(&jid, own)));
        }
        if text.ends_with('.') && self.takes_domains() {
            return Vec::from_iter(domain(text));
        }

        let may_be_domain = text.contains('.') || text.eq_ignore_ascii_case(own.as_str());
        let account = username(text).map(Named::Account);
        account
            .into_iter()
            .chain(domain(text).filter(|_| may_be_domain))
            .collect()
    }

    /// Reads a name that is to be stored. If nothing has it, a name with a dot is a domain, as in Openfire.
    ///
    /// # Errors
    /// The text can be nothing that the field takes, or it can be several groups.
    pub fn resolve(self, typed: &str, directory: &impl Directory) -> Result<Resolved, Invalid> {
        let own = directory.own_domain();
        let readings = self.readings(typed, own);

        if let Some(named) = readings.iter().find(|named| directory.has(named)) {
            let may_be_domain = matches!(
                (named, readings.last()),
                (Named::Account(_), Some(Named::Domain(_)))
            );
            return Ok(Resolved {
                named: named.clone(),
                doubt: may_be_domain.then_some(Doubt::MayBeDomain),
            });
        }

        if let Some(Named::Group(name)) = readings.first()
            && let Some(stored) = directory.find_group(name)?
        {
            return Ok(Resolved {
                named: Named::Group(stored),
                doubt: None,
            });
        }

        // A domain that was marked as one cannot be a misspelt username.
        let named = readings
            .last()
            .cloned()
            .ok_or_else(|| Invalid::Jid(typed.to_owned()))?;
        let text = typed.trim();
        let is_marked =
            matches!(named, Named::Domain(_)) && (text.ends_with('.') || text.starts_with('@'));
        Ok(Resolved {
            named,
            doubt: (!is_marked).then_some(Doubt::Unknown),
        })
    }

    /// Reads a name that is to be removed from a list. What the list has counts, whether or not it exists.
    pub fn find_stored(
        self,
        typed: &str,
        own: &Domain,
        is_stored: impl Fn(&Named) -> bool,
    ) -> Option<Named> {
        self.readings(typed, own).into_iter().find(is_stored)
    }
}

/// A resource is dropped, and the localpart may lack its escapes.
fn parse_jid(text: &str) -> Option<BareJid> {
    if let Ok(jid) = BareJid::parse(text) {
        return Some(jid);
    }

    let (name, domain) = text.rsplit_once('@')?;
    Some(BareJid::new(
        Some(&username(name)?),
        &Domain::parse(domain).ok()?,
    ))
}
