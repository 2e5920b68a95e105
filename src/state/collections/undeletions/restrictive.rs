//! What counts as more restrictive.
//!
//! An undeletion must not undo a restriction, and a restore lists those that it undoes. Both ask here, and so do the
//! tombstones. Their digests are stored, so a change to one of these functions is a rule of a store format.

use crate::affiliations::Affiliation;
use crate::groups::Group;
use crate::pubsub::{self, Node};
use crate::rooms::{SETTINGS, Setting, Settings, Strict, Switch};
use crate::rosters::{Contact, Subscription};

use super::Digest;

/// A setting that restricts a room.
pub struct Restriction {
    /// Completes "the room is".
    pub name: &'static str,
    switch: &'static Switch,
    is_on: bool,
}

impl Restriction {
    pub fn all() -> impl Iterator<Item = Self> {
        let switches = SETTINGS.iter().filter_map(Setting::switch);
        let mut all = Vec::from_iter(switches.filter_map(|switch| Some((switch, switch.strict?))));
        all.sort_by_key(|(_, strict)| strict.position);

        all.into_iter()
            .map(|(switch, Strict { is_on, name, .. })| Self {
                name,
                switch,
                is_on,
            })
    }

    fn holds_in(&self, settings: &Settings) -> bool {
        (self.switch.get)(settings) == self.is_on
    }

    /// Returns whether that has changed the settings.
    pub fn impose(&self, settings: &mut Settings) -> bool {
        let is_change = !self.holds_in(settings);
        (self.switch.set)(settings, self.is_on);
        is_change
    }

    /// The names of those that a room has.
    pub fn all_of(settings: &Settings) -> Vec<&'static str> {
        let active = Self::all().filter(|one| one.holds_in(settings));
        active.map(|one| one.name).collect()
    }
}

/// What an affiliation grants. It includes the lower ones, so that a promotion revokes nothing.
pub fn granted_by(affiliation: Affiliation) -> impl Iterator<Item = Affiliation> {
    let ranks = [Affiliation::Owner, Affiliation::Admin, Affiliation::Member];
    let is_included =
        move |rank: &Affiliation| affiliation != Affiliation::Outcast && *rank >= affiliation;
    ranks.into_iter().filter(is_included)
}

/// Whether a group is shared at all, and with everybody.
pub fn sharing_of(group: &Group) -> impl Iterator<Item = Digest> {
    let shared = group.shared.then(|| Digest::sharing(false));
    let with_everybody = group.sharing.with_everybody.then(|| Digest::sharing(true));
    shared.into_iter().chain(with_everybody)
}

/// Who may use a PubSub node, besides its affiliates. Any change counts as a restriction.
pub fn access_to(digest: Digest, node: &Node) -> Digest {
    let affiliations = node.affiliations();
    let outcasts = affiliations.filter(|(_, role)| *role == pubsub::Affiliation::Outcast);
    digest.node_access(&node.config, outcasts.count())
}

/// A roster item with only the directions, and the approval, that it still has later.
pub fn remaining_of(contact: &Contact, later: Subscription, is_still_approved: bool) -> Contact {
    let subscription = match (contact.subscription, later) {
        (other, Subscription::Both) | (Subscription::Both, other) => other,
        (earlier, later) if earlier == later => earlier,
        _ => Subscription::None,
    };

    Contact {
        subscription,
        pre_approved: contact.pre_approved && is_still_approved,
        ..contact.clone()
    }
}
