//! Parses references to users.
//!
//! There is one rule for each context, so that all endpoints agree.

use super::groupjid;
use super::jid::{BadJid, BareJid, Domain, Jid, Localpart};

/// Parses a user in a list, such as the members of a group. With an `@` it is a JID of any domain,
/// and a resource is dropped. Otherwise it is the name of a user of `domain`.
///
/// # Errors
/// The text is not valid.
pub fn user_reference(text: &str, domain: &Domain) -> Result<BareJid, BadJid> {
    if text.contains('@') {
        BareJid::parse(text)
    } else {
        local_user(text, domain)
    }
}

/// The JID of the user of `domain` with this name.
///
/// # Errors
/// The name is not valid.
pub fn local_user(name: &str, domain: &Domain) -> Result<BareJid, BadJid> {
    Ok(BareJid::new(Some(&Localpart::parse(name)?), domain))
}

/// The meaning of a user name in a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PathUser {
    /// A user of this server, by the prepared name.
    Local(Localpart),
    /// A JID of another domain. No such user is ever found.
    Remote,
    /// Neither a name nor a JID. No such user is ever found or created.
    Invalid,
}

impl PathUser {
    /// The name, if it is a user of this server.
    pub fn local(&self) -> Option<&Localpart> {
        match self {
            Self::Local(name) => Some(name),
            Self::Remote | Self::Invalid => None,
        }
    }
}

/// Parses the user name in a path: a name, or a JID if it has an `@`.
pub fn path_user(text: &str, domain: &Domain) -> PathUser {
    let Ok(jid) = user_reference(text, domain) else {
        return PathUser::Invalid;
    };
    if jid.domain() != domain.as_str() {
        return PathUser::Remote;
    }
    jid.local_user(domain)
        .map_or(PathUser::Invalid, PathUser::Local)
}

/// An entry of a list that may name users and groups, before the groups are looked up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reference {
    /// A user or a service. A resource is dropped.
    Jid(BareJid),
    /// A group, named by its group JID.
    Group(String),
    /// The group with exactly this name if there is one. Otherwise see [`local_user`] or
    /// [`listed_name`].
    GroupOrName(String),
}

/// Parses an entry. A group JID is that group, another text with one `@` is a JID, and the rest is
/// a name.
///
/// # Errors
/// The text is empty, or has one `@` and is not a valid JID.
pub fn reference(text: &str) -> Result<Reference, BadJid> {
    if text.is_empty() {
        return Err(BadJid::Empty);
    }
    if text.matches('@').count() != 1 {
        return Ok(Reference::GroupOrName(text.to_owned()));
    }
    let jid = Jid::parse(text)?;
    Ok(groupjid::decode(&jid).map_or_else(|| Reference::Jid(jid.into_bare()), Reference::Group))
}

/// The JID for an entry in a room's affiliation lists that names no group and no account. With a dot it is
/// a domain, otherwise a local user.
///
/// # Errors
/// The name is not valid.
pub fn listed_name(name: &str, domain: &Domain) -> Result<BareJid, BadJid> {
    if name.contains('.') {
        BareJid::parse(name)
    } else {
        local_user(name, domain)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn ours() -> Domain {
        Domain::parse("example.org").unwrap()
    }

    #[test]
    fn a_user_reference_is_a_jid_or_a_local_name() {
        let read = |text| user_reference(text, &ours()).map(|jid| jid.to_string());
        assert_eq!(read("MIRA").as_deref(), Ok("mira@example.org"));
        assert_eq!(
            read("Mira@Other.org/phone").as_deref(),
            Ok("mira@other.org")
        );
        assert_eq!(read("mira@"), Err(BadJid::EmptyDomain));
        assert_eq!(read("ann lee"), Err(BadJid::ForbiddenInLocalpart));
    }

    #[test]
    fn a_path_names_a_local_user_or_nobody() {
        let name = |text| path_user(text, &ours());
        let mira = PathUser::Local(Localpart::parse("mira").unwrap());
        assert_eq!(name("MIRA"), mira);
        assert_eq!(name("mira@EXAMPLE.org/phone"), mira);
        assert_eq!(name("mira@other.org"), PathUser::Remote);
        for text in ["", "ann lee", "@example.org", "a@b@c", "example.org/a@b"] {
            assert_eq!(name(text), PathUser::Invalid, "{text}");
        }
    }

    #[test]
    fn entries_of_lists_are_jids_groups_or_names() {
        let group = groupjid::encode("Some", &ours()).to_string();
        assert_eq!(reference(&group), Ok(Reference::Group("Some".into())));
        assert_eq!(
            reference("Ann@example.org/x"),
            Ok(Reference::Jid(BareJid::parse("ann@example.org").unwrap()))
        );
        for name in ["ann", "Night Shift", "a@b@c"] {
            assert_eq!(reference(name), Ok(Reference::GroupOrName(name.into())));
        }
        assert_eq!(reference("@b"), Err(BadJid::EmptyLocalpart));
        assert_eq!(reference(""), Err(BadJid::Empty));
    }

    #[test]
    fn a_listed_name_with_a_dot_is_a_domain() {
        let read = |text| listed_name(text, &ours()).map(|jid| jid.to_string());
        assert_eq!(read("Jane").as_deref(), Ok("jane@example.org"));
        assert_eq!(read("chat.example.org").as_deref(), Ok("chat.example.org"));
        assert_eq!(read("a@b@c"), Err(BadJid::ForbiddenInLocalpart));
    }
}
