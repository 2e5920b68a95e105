//! Affiliations of users and groups with a chat room (XEP-0045 §5.2).
//!
//! Every room in [`super::rooms`] has its own.

use std::sync::Arc;

use hearth_base::groupjid;
use hearth_base::jid::{BareJid, Domain, Resource};
use imbl::ordmap::DiffItem;
use imbl::{OrdMap, OrdSet};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Context;
use crate::changes::diff_maps;

/// How many users and groups can have an affiliation with one room.
pub(crate) const MAX_AFFILIATES: usize = 20_000;

/// A long-lived relationship to a room, independent of being an occupant.
///
/// If a user and one of their groups have different affiliations, the first in this order applies.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
pub enum Affiliation {
    Owner,
    Admin,
    /// Banned.
    Outcast,
    Member,
}

impl Affiliation {
    /// All affiliations, in the order of the API.
    pub const ALL: [Self; 4] = [Self::Owner, Self::Admin, Self::Member, Self::Outcast];

    /// The name in the protocol.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Owner => "owner",
            Self::Admin => "admin",
            Self::Member => "member",
            Self::Outcast => "outcast",
        }
    }
}

/// The holder of an affiliation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Affiliate {
    /// A user, a service, or with [`Affiliations::covers_domains`] all users of a domain.
    User(BareJid),
    /// All members of this group.
    Group(String),
}

impl Affiliate {
    /// Its JID in the API.
    pub fn jid(&self, domain: &Domain) -> String {
        match self {
            Self::User(jid) => jid.to_string(),
            Self::Group(name) => groupjid::encode(name, domain).to_string(),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Granted {
    affiliation: Affiliation,
    /// The nickname that is reserved for the user (XEP-0045 §7.12).
    nick: Option<Resource>,
    /// Affiliations are numbered in the order in which they are granted.
    number: u64,
}

/// All affiliations with one room. Lists are in the order in which they were granted.
#[derive(Clone, Debug, Default)]
pub struct Affiliations {
    granted: OrdMap<Affiliate, Granted>,
    /// The holder of each reserved nickname. Derived from `granted`.
    nicks: OrdMap<Resource, BareJid>,
    owners: usize,
    next: u64,
    /// Whether the affiliation of a domain applies to its users. It does not before format 4.
    pub(crate) covers_domains: bool,
    /// The presumed members of each banned group. Derived from [`Rooms::presumed`](crate::rooms::Rooms::presumed).
    pub(crate) presumed_outcasts: Vec<(Affiliate, OrdSet<BareJid>)>,
}

/// The numbers themselves do not matter, only their order: a snapshot leaves out those that are no
/// longer used.
impl PartialEq for Affiliations {
    fn eq(&self, other: &Self) -> bool {
        // The diff skips what the maps share, so a usual change is found without sorting the lists.
        let mut is_renumbered = false;
        for difference in self.granted.diff(&other.granted) {
            match difference {
                DiffItem::Update {
                    old: (_, old),
                    new: (_, new),
                } if (old.affiliation, &old.nick) == (new.affiliation, &new.nick) => {
                    is_renumbered = true
                }
                _ => return false,
            }
        }
        !is_renumbered || self.in_order() == other.in_order()
    }
}

impl Eq for Affiliations {}

impl Affiliations {
    /// The affiliation of exactly this user or group.
    pub fn of(&self, affiliate: &Affiliate) -> Option<Affiliation> {
        self.granted
            .get(affiliate)
            .map(|granted| granted.affiliation)
    }

    /// The affiliation that a user has through their domain (XEP-0045 §9.2). Guests are only banned that way.
    pub(crate) fn of_domain(&self, user: &BareJid) -> Option<Affiliation> {
        let domain = self
            .covers_domains
            .then(|| BareJid::new(None, &user.to_domain()))?;
        let affiliation = self.of(&Affiliate::User(domain))?;
        (affiliation == Affiliation::Outcast || !user.is_guest()).then_some(affiliation)
    }

    /// Call it before a command grants affiliations.
    pub(crate) fn follow_rules(&mut self, cx: &Context) {
        self.covers_domains |= cx.rules().has_domain_affiliations();
    }

    /// The affiliation of a user who is in these groups.
    pub fn effective<'a>(
        &self,
        user: &BareJid,
        groups: impl IntoIterator<Item = &'a Arc<str>>,
    ) -> Option<Affiliation> {
        self.deciding(user, groups)
            .map(|(_, affiliation)| affiliation)
    }

    /// The entry that decides the affiliation of a user who is in these groups. That of their domain counts only if they
    /// have no other.
    pub fn deciding<'a>(
        &self,
        user: &BareJid,
        groups: impl IntoIterator<Item = &'a Arc<str>>,
    ) -> Option<(Affiliate, Affiliation)> {
        let entry = |affiliate: Affiliate| self.of(&affiliate).map(|has| (affiliate, has));

        let own = entry(Affiliate::User(user.clone()));
        let theirs = groups
            .into_iter()
            .filter_map(|group| entry(Affiliate::Group(group.to_string())));
        let presumed = self
            .presumed_outcasts
            .iter()
            .filter(|(_, members)| members.contains(user))
            .filter_map(|(group, _)| entry(group.clone()))
            .filter(|(_, has)| *has == Affiliation::Outcast);

        let strongest = own
            .into_iter()
            .chain(theirs)
            .chain(presumed)
            .min_by_key(|(_, has)| *has);
        strongest.or_else(|| {
            let affiliation = self.of_domain(user)?;
            Some((
                Affiliate::User(BareJid::new(None, &user.to_domain())),
                affiliation,
            ))
        })
    }

    /// The users and groups with this affiliation.
    pub fn list(&self, affiliation: Affiliation) -> Vec<&Affiliate> {
        let all = self.in_order().into_iter();
        all.filter(|(_, has)| *has == affiliation)
            .map(|(affiliate, _)| affiliate)
            .collect()
    }

    /// The affiliates whose entries differ in a later version. It skips what the two share.
    pub fn changed_in<'s>(&'s self, later: &'s Self) -> impl Iterator<Item = &'s Affiliate> {
        diff_maps(&self.granted, &later.granted).map(|(affiliate, ..)| affiliate)
    }

    /// The users who stay banned as former members of a group.
    pub fn presumed_outcasts(&self) -> impl Iterator<Item = &BareJid> {
        self.presumed_outcasts
            .iter()
            .flat_map(|(_, members)| members)
    }

    pub(crate) fn affiliates(&self) -> impl Iterator<Item = &Affiliate> {
        self.granted.keys()
    }

    /// All affiliates with their affiliations, in the order of granting.
    pub fn in_order(&self) -> Vec<(&Affiliate, Affiliation)> {
        let mut all: Vec<_> = self.granted.iter().collect();
        all.sort_unstable_by_key(|(_, granted)| granted.number);
        let affiliation = |(affiliate, granted): (_, &Granted)| (affiliate, granted.affiliation);
        all.into_iter().map(affiliation).collect()
    }

    /// How many owners there are. A group counts as one.
    pub fn owners(&self) -> usize {
        self.owners
    }

    pub fn len(&self) -> usize {
        self.granted.len()
    }

    /// The nickname that is reserved for a user.
    pub fn nick(&self, user: &BareJid) -> Option<&Resource> {
        let granted = self.granted.get(&Affiliate::User(user.clone()))?;
        granted.nick.as_ref()
    }

    /// The user for whom a nickname is reserved.
    pub fn holder(&self, nick: &str) -> Option<&BareJid> {
        self.nicks.get(nick)
    }

    /// All reserved nicknames.
    pub fn nicks(&self) -> impl Iterator<Item = (&Resource, &BareJid)> {
        self.nicks.iter()
    }

    /// Reserves a free nickname for an affiliated user, replacing any previous one.
    pub fn reserve(&mut self, user: &BareJid, nick: Option<Resource>) {
        let Some(granted) = self.granted.get_mut(&Affiliate::User(user.clone())) else {
            return;
        };
        if let Some(old) = std::mem::replace(&mut granted.nick, nick.clone()) {
            self.nicks.remove(&old);
        }
        if let Some(nick) = nick {
            self.nicks.insert(nick, user.clone());
        }
    }

    /// Grants an affiliation, replacing the old one, and returns whether anything changed. Only a
    /// ban removes the reserved nickname.
    pub fn grant(&mut self, affiliate: Affiliate, affiliation: Affiliation) -> bool {
        if self.of(&affiliate) == Some(affiliation) {
            return false;
        }
        let old = self.granted.get(&affiliate);
        let nick = old.and_then(|old| old.nick.clone());
        self.revoke(&affiliate);
        self.owners += usize::from(affiliation == Affiliation::Owner);
        let granted = Granted {
            affiliation,
            nick: None,
            number: self.next,
        };
        self.granted.insert(affiliate.clone(), granted);
        self.next += 1;
        if let Affiliate::User(user) = &affiliate
            && affiliation != Affiliation::Outcast
        {
            self.reserve(user, nick);
        }
        true
    }

    /// Revokes whatever affiliation there is, and returns it.
    pub fn revoke(&mut self, affiliate: &Affiliate) -> Option<Affiliation> {
        let old = self.granted.remove(affiliate)?;
        self.owners -= usize::from(old.affiliation == Affiliation::Owner);
        if let Some(nick) = old.nick {
            self.nicks.remove(&nick);
        }
        Some(old.affiliation)
    }

    /// Renames a user or group, keeping its position. If the new name already has an affiliation,
    /// the one with higher precedence stays.
    pub fn rename(&mut self, from: &Affiliate, to: Affiliate) {
        let Some(mut granted) = self.granted.get(from).cloned() else {
            return;
        };
        let nick = granted.nick.take();
        self.revoke(from);
        if self
            .of(&to)
            .is_some_and(|other| other <= granted.affiliation)
        {
            return;
        }
        self.revoke(&to);
        self.owners += usize::from(granted.affiliation == Affiliation::Owner);
        self.granted.insert(to.clone(), granted);
        if let Affiliate::User(user) = &to {
            self.reserve(user, nick);
        }
    }
}

impl FromIterator<(Affiliate, Affiliation)> for Affiliations {
    fn from_iter<T: IntoIterator<Item = (Affiliate, Affiliation)>>(entries: T) -> Self {
        let mut all = Self::default();
        for (affiliate, affiliation) in entries {
            all.grant(affiliate, affiliation);
        }
        all
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn user(name: &str) -> Affiliate {
        Affiliate::User(BareJid::parse(&format!("{name}@example.org")).unwrap())
    }

    fn names(all: &Affiliations, affiliation: Affiliation) -> Vec<String> {
        let domain = Domain::parse("example.org").unwrap();
        all.list(affiliation)
            .into_iter()
            .map(|affiliate| affiliate.jid(&domain))
            .collect()
    }

    #[test]
    fn lists_are_in_the_order_of_granting() {
        let mut all = Affiliations::default();
        for name in ["zoe", "ann", "kim"] {
            assert!(all.grant(user(name), Affiliation::Member));
        }
        assert!(!all.grant(user("zoe"), Affiliation::Member));
        assert_eq!(
            names(&all, Affiliation::Member),
            ["zoe@example.org", "ann@example.org", "kim@example.org"]
        );
        assert!(all.grant(user("zoe"), Affiliation::Owner));
        assert_eq!(
            (
                names(&all, Affiliation::Member).len(),
                all.owners(),
                all.len()
            ),
            (2, 1, 3)
        );
    }

    #[test]
    fn groups_are_listed_by_their_group_jid() {
        let all: Affiliations = [(Affiliate::Group("Some".into()), Affiliation::Admin)]
            .into_iter()
            .collect();
        assert_eq!(
            names(&all, Affiliation::Admin),
            ["adnmqp8=@example.org/695c6ae413c00446733d926ccadefd8b"]
        );
    }

    #[test]
    fn a_ban_outweighs_membership_by_group_but_not_ownership() {
        let ann = BareJid::parse("ann@example.org").unwrap();
        let groups = ["Crew".into(), "Spam".into()];
        let with = |crew, spam| -> Affiliations {
            [
                (Affiliate::Group("Crew".into()), crew),
                (Affiliate::Group("Spam".into()), spam),
            ]
            .into_iter()
            .collect()
        };
        assert_eq!(
            with(Affiliation::Member, Affiliation::Outcast).effective(&ann, &groups),
            Some(Affiliation::Outcast)
        );
        assert_eq!(
            with(Affiliation::Owner, Affiliation::Outcast).effective(&ann, &groups),
            Some(Affiliation::Owner)
        );
        assert_eq!(Affiliations::default().effective(&ann, &groups), None);
    }

    #[test]
    fn a_renamed_user_keeps_position_and_affiliation() {
        let mut all: Affiliations = [
            ("ann", Affiliation::Owner),
            ("kim", Affiliation::Owner),
            ("old", Affiliation::Outcast),
        ]
        .map(|(name, affiliation)| (user(name), affiliation))
        .into_iter()
        .collect();
        all.rename(&user("ann"), user("zoe"));
        assert_eq!(
            names(&all, Affiliation::Owner),
            ["zoe@example.org", "kim@example.org"]
        );
        all.rename(&user("kim"), user("old"));
        assert_eq!(
            names(&all, Affiliation::Owner),
            ["zoe@example.org", "old@example.org"]
        );
        assert_eq!((all.owners(), all.len()), (2, 2));
        all.rename(&user("nobody"), user("zoe"));
        assert_eq!(all.len(), 2);
    }

    #[test]
    fn a_reserved_nickname_follows_its_user() {
        let (ann, zoe) = (user("ann"), user("zoe"));
        let jid = |affiliate: &Affiliate| match affiliate {
            Affiliate::User(jid) => jid.clone(),
            Affiliate::Group(_) => unreachable!(),
        };
        let nick = Resource::parse("Annie").unwrap();
        let mut all = Affiliations::default();
        all.reserve(&jid(&ann), Some(nick.clone()));
        assert_eq!(all.holder("Annie"), None, "an unaffiliated user has none");
        all.grant(ann.clone(), Affiliation::Member);
        all.reserve(&jid(&ann), Some(nick.clone()));
        all.grant(ann.clone(), Affiliation::Admin);
        all.rename(&ann, zoe.clone());
        assert_eq!(all.holder("Annie"), Some(&jid(&zoe)));
        assert_eq!(
            (all.nick(&jid(&zoe)), all.nick(&jid(&ann))),
            (Some(&nick), None)
        );
        all.grant(zoe, Affiliation::Outcast);
        assert_eq!((all.holder("Annie"), all.nicks().count()), (None, 0));
    }

    #[test]
    fn affiliations_keep_their_order_when_restored() {
        let mut all: Affiliations = [("b", Affiliation::Owner), ("a", Affiliation::Member)]
            .map(|(n, a)| (user(n), a))
            .into_iter()
            .collect();
        all.grant(user("b"), Affiliation::Admin);
        let again: Affiliations = all
            .in_order()
            .into_iter()
            .map(|(affiliate, affiliation)| (affiliate.clone(), affiliation))
            .collect();
        assert_eq!(again.in_order(), all.in_order());
        assert_eq!((again.owners(), again.len()), (0, 2));
    }
}
