//! Finds out from the tombstones which links of a backup still held at a deletion.
//!
//! A link has two ends, such as a group and its member, and is recorded in the tombstone of the end that is deleted first. So
//! it counts as held if the item's own tombstone has it, or that of the other end, if that end was already deleted then.

use std::borrow::Cow;

use hearth_base::jid::BareJid;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::communication_rules::{Party, Rule};
use hearth_state::pubsub::{self, Host};
use hearth_state::rosters::{Contact, Subscription};
use hearth_state::undeletions::{Digest, Link, Name, NodeId, restrictive};

use super::holders::{Deletion, Evidence, Holder, Position};
use super::planner::Planner;

/// Compares the backup with the deletion that is being undone.
pub(super) struct Comparison<'w> {
    pub planner: &'w Planner<'w>,
    pub holder: &'w Holder,
    pub deletion: &'w Deletion,
}

/// One end of a link.
enum End<'e> {
    Holder(Cow<'e, Holder>),
    /// A user of another server, or the PubSub service.
    Fixed(Digest),
}

impl Comparison<'_> {
    /// Removes or lowers the grants that did not hold at the deletion, and returns how many.
    pub(super) fn drop_revoked_grants(&self, links: &mut Vec<Link>) -> usize {
        let before = links.len();
        let mut lowered = 0;

        links.retain_mut(|link| match link {
            _ if !self.is_covered(link) => self.keeps_uncovered(link),
            Link::Contact {
                owner,
                jid,
                contact,
            } => {
                let ends = [self.end(Name::User(owner.clone())), self.end_of_jid(jid)];
                let Some(held) = self.contact_as_held(&ends, contact) else {
                    return false;
                };
                lowered += usize::from(held != **contact);
                *contact = held.into();
                true
            }
            link => self.has_held(link),
        });

        let removed = before - links.len();
        removed + lowered
    }

    /// Whether the tombstone records this kind of link, so that its absence there means that it was revoked.
    fn is_covered(&self, link: &Link) -> bool {
        match self.deletion.evidence {
            Evidence::Complete => true,
            Evidence::Partial => matches!(link, Link::Member { .. } | Link::Affiliation { .. }),
            Evidence::None => false,
        }
    }

    /// Whether a link returns although the tombstone cannot confirm it.
    ///
    /// An account keeps all its links, because it returns locked out and an administrator can review them. A group or a room
    /// loses its grants. Membership is not counted as one, because a group's restrictions apply through it.
    fn keeps_uncovered(&self, link: &Link) -> bool {
        let is_grant = match link {
            Link::Affiliation { affiliation, .. } => *affiliation != Affiliation::Outcast,
            link => matches!(link, Link::Audience { .. }),
        };
        !is_grant || matches!(self.holder.name, Name::User(_))
    }

    /// Whether a grant still held at the deletion. Always true for a link that grants nothing.
    fn has_held(&self, link: &Link) -> bool {
        match link {
            Link::Member { group, jid, .. } => {
                let ends = [self.end(Name::Group(group.clone())), self.end_of_jid(jid)];
                self.held(&ends, |group, user| group.link(user, Affiliation::Member))
            }
            Link::Audience { group, viewers } => {
                let ends = [group, viewers].map(|name| self.end(Name::Group(name.clone())));
                self.held(&ends, Digest::audience)
            }
            Link::Affiliation {
                room,
                affiliate,
                affiliation,
                ..
            } if *affiliation != Affiliation::Outcast => {
                let ends = [
                    self.end(Name::Room(room.clone())),
                    self.end_of_affiliate(affiliate),
                ];
                self.held(&ends, |room, holder| room.link(holder, *affiliation))
            }
            Link::NodeAffiliation {
                node,
                jid,
                affiliation,
            } if *affiliation != pubsub::Affiliation::Outcast => {
                let ends = [self.end_of_host(node), self.end_of_jid(jid)];
                self.held(&ends, |host, user| {
                    host.node(&node.address.node)
                        .node_affiliation(user, *affiliation)
                })
            }
            Link::NodeSubscription {
                node,
                jid,
                subscription,
            } => {
                let ends = [self.end_of_host(node), self.end_of_jid(&jid.bare)];
                self.held(&ends, |host, user| {
                    host.node(&node.address.node)
                        .node_subscription(user, *subscription)
                })
            }
            _ => true,
        }
    }

    /// A roster item without the subscriptions that had been cancelled. `None` if it had been removed.
    fn contact_as_held(&self, ends: &[End; 2], contact: &Contact) -> Option<Contact> {
        use Subscription::{Both, From, None, To};

        // A digest cannot be read, so try each state that the roster item can have had.
        let mut states = [Both, None, To, From]
            .into_iter()
            .flat_map(|subscription| [(subscription, false), (subscription, true)]);
        let (at_deletion, was_pre_approved) = states.find(|(subscription, is_pre_approved)| {
            self.held(ends, |owner, other| {
                owner.contact(other, *subscription, *is_pre_approved)
            })
        })?;

        Some(restrictive::remaining_of(
            contact,
            at_deletion,
            was_pre_approved,
        ))
    }

    /// The digest that the tombstone would have for this link. `None` unless it is a ban or a block.
    pub(super) fn barrier(&self, link: &Link) -> Option<Digest> {
        let at_deletion = |end: End| self.digest_at(&end, self.deletion.position);

        match link {
            Link::Affiliation {
                room,
                affiliate,
                affiliation: Affiliation::Outcast,
                ..
            } => {
                let outcast = at_deletion(self.end_of_affiliate(affiliate));
                Some(Digest::room(room).link(outcast, Affiliation::Outcast))
            }
            Link::NodeAffiliation {
                node,
                jid,
                affiliation: ban @ pubsub::Affiliation::Outcast,
            } => {
                let node = at_deletion(self.end_of_host(node)).node(&node.address.node);
                Some(node.node_affiliation(at_deletion(self.end_of_jid(jid)), *ban))
            }
            Link::PrivacyItem { owner, item, .. } if !item.allows => {
                let owner = at_deletion(self.end(Name::User(owner.clone())));
                Some(owner.denial(&item.peer, |jid| at_deletion(self.end_of_jid(jid))))
            }
            _ => None,
        }
    }

    /// Whether the account was in this group at its deletion.
    pub(super) fn was_member(&self, group: &Holder) -> bool {
        let ends = [group, self.holder].map(|holder| End::Holder(Cow::Borrowed(holder)));
        self.held(&ends, |group, user| group.link(user, Affiliation::Member))
    }

    /// Whether a rule was deleted with this account, or with the other account that it names, if that was deleted first.
    pub(super) fn has_ended_with_account(&self, id: u64, rule: &Rule) -> bool {
        let accounts = Vec::from_iter(rule.parties().into_iter().filter_map(|party| match party {
            Party::User(jid) => Some(self.end_of_jid(jid)),
            _ => None,
        }));
        self.relevant_deletions(&accounts)
            .any(|deletion| deletion.tombstone.rules.contains(&id))
    }

    /// Whether one of the relevant tombstones has a link. `fact` computes the link's digest from those of its ends.
    fn held(&self, ends: &[End; 2], fact: impl Fn(Digest, Digest) -> Digest) -> bool {
        self.relevant_deletions(ends).any(|deletion| {
            let [first, second] = ends
                .each_ref()
                .map(|end| self.digest_at(end, deletion.position));
            deletion.has(fact(first, second))
        })
    }

    /// The deletion that is being undone, and those of the ends that were already deleted at its time.
    fn relevant_deletions<'s>(&'s self, ends: &'s [End]) -> impl Iterator<Item = &'s Deletion> {
        let all = ends.iter().flat_map(|end| match end {
            End::Holder(holder) => holder.deletions.as_slice(),
            End::Fixed(_) => &[],
        });
        let others = all.filter(|other| {
            other.position != self.deletion.position && other.covers(self.deletion.position)
        });
        std::iter::once(self.deletion).chain(others)
    }

    fn digest_at(&self, end: &End, position: Position) -> Digest {
        match end {
            End::Holder(holder) => holder.name_at(position).digest(self.planner.domain),
            End::Fixed(digest) => *digest,
        }
    }

    /// What has this name in the backup.
    fn end(&self, name: Name) -> End<'_> {
        End::Holder(self.planner.holder(&name))
    }

    fn end_of_jid(&self, jid: &BareJid) -> End<'_> {
        match jid.local_user(self.planner.domain) {
            Some(name) => self.end(Name::User(name)),
            None => End::Fixed(Digest::user(jid)),
        }
    }

    fn end_of_affiliate(&self, affiliate: &Affiliate) -> End<'_> {
        match affiliate {
            Affiliate::User(jid) => self.end_of_jid(jid),
            Affiliate::Group(name) => self.end(Name::Group(name.as_str().into())),
        }
    }

    fn end_of_host(&self, node: &NodeId) -> End<'_> {
        match &node.address.host {
            Host::Account(name) => self.end(Name::User(name.clone())),
            Host::Service | Host::Room(_) => End::Fixed(Digest::pubsub_service()),
        }
    }
}
