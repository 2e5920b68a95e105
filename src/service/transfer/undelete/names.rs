//! The accounts, groups and rooms that a link names.
//!
//! One traversal serves both sides: the client finds the links of a name with it, and the node replaces
//! each name with the one that its holder has today.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_state::affiliations::Affiliate;
use hearth_state::blocks::Peer;
use hearth_state::communication_rules::Party;
use hearth_state::pubsub::Host;
use hearth_state::undeletions::{Link, Name, NodeId, RoomId};

/// Replaces names. Each method returns `None` if a name has no replacement.
pub(super) struct Renamer<'r> {
    pub domain: &'r Domain,
    pub replace: &'r mut dyn FnMut(Name) -> Option<Name>,
}

impl Renamer<'_> {
    pub(super) fn link(&mut self, link: &mut Link) -> Option<()> {
        match link {
            Link::Contact { owner, jid, .. } | Link::Request { owner, jid, .. } => {
                self.user(owner).and(self.jid(jid))
            }
            Link::Member { group, jid, .. } => self.group(group).and(self.jid(jid)),
            Link::Audience { group, viewers } => self.group(group).and(self.group(viewers)),
            Link::Affiliation {
                room, affiliate, ..
            } => self.room(room).and(self.affiliate(affiliate)),
            Link::PrivacyItem { owner, item, .. } => match &mut item.peer {
                Peer::Jid(jid) => self.user(owner).and(self.jid(&mut jid.bare)),
                _ => self.user(owner),
            },
            Link::Rule { rule, .. } => {
                let rule = Arc::make_mut(rule);
                self.party(&mut rule.from).and(self.party(&mut rule.to))
            }
            Link::NodeAffiliation { node, jid, .. } | Link::Publisher { node, jid, .. } => {
                self.node(node).and(self.jid(jid))
            }
            Link::NodeSubscription { node, jid, .. } => {
                self.node(node).and(self.jid(&mut jid.bare))
            }
            Link::Bookmark { local, holder, .. } => {
                local.iter().try_for_each(|room| self.room(room))?;
                self.affiliate(holder)
            }
        }
    }

    pub(super) fn jid(&mut self, jid: &mut BareJid) -> Option<()> {
        if let Some(mut name) = jid.local_user(self.domain) {
            self.user(&mut name)?;
            if jid.local_name(self.domain) != Some(name.as_str()) {
                *jid = BareJid::new(Some(&name), self.domain);
            }
        }
        Some(())
    }

    fn user(&mut self, name: &mut Localpart) -> Option<()> {
        if let Name::User(new) = (self.replace)(Name::User(name.clone()))? {
            *name = new;
        }
        Some(())
    }

    fn group(&mut self, name: &mut Arc<str>) -> Option<()> {
        if let Name::Group(new) = (self.replace)(Name::Group(Arc::clone(name)))? {
            *name = new;
        }
        Some(())
    }

    fn room(&mut self, id: &RoomId) -> Option<()> {
        (self.replace)(Name::Room(id.clone())).map(drop)
    }

    fn affiliate(&mut self, affiliate: &mut Affiliate) -> Option<()> {
        match affiliate {
            Affiliate::User(jid) => self.jid(jid),
            Affiliate::Group(name) => {
                let mut new = Arc::from(name.as_str());
                self.group(&mut new).map(|()| *name = new.to_string())
            }
        }
    }

    fn node(&mut self, id: &mut NodeId) -> Option<()> {
        match &mut id.address.host {
            Host::Account(name) => self.user(name),
            Host::Service | Host::Room(_) => Some(()),
        }
    }

    /// A rule outlives a group, so a group without a replacement becomes a missing one, and the rule stays.
    fn party(&mut self, party: &mut Party) -> Option<()> {
        if let Party::Group(name) = party
            && self.group(name).is_none()
        {
            *party = Party::MissingGroup(Arc::clone(name));
        }
        match party {
            Party::User(jid) => self.jid(jid),
            _ => Some(()),
        }
    }
}
