//! The rosters that a change affects through shared groups.
//!
//! Contacts from shared groups are not stored, so the feed cannot find these changes by comparing
//! records. One change can also affect every user, so the search is bounded.

use std::collections::BTreeSet;

use hearth_base::jid::Localpart;

use super::{ChangeKind, ItemChange, Kind};
use crate::{Effect, Output};

/// The maximum number of rosters that get individual events.
pub const NAMED_ROSTERS_MAX: usize = 256;

/// A superset of the rosters that have changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AffectedRosters {
    /// The rosters of these owners. An owner need not have an account.
    Of(BTreeSet<Localpart>),
    /// Too many to list.
    All,
}

impl AffectedRosters {
    /// Stops reading `owners` as soon as there are too many.
    pub fn of(owners: impl Iterator<Item = Localpart>) -> Self {
        let mut named = BTreeSet::new();
        for owner in owners {
            named.insert(owner);
            if named.len() > NAMED_ROSTERS_MAX {
                return Self::All;
            }
        }
        Self::Of(named)
    }

    /// `None` if no roster is affected.
    pub(crate) fn into_effect(self) -> Option<Effect> {
        let is_empty = matches!(&self, Self::Of(owners) if owners.is_empty());
        (!is_empty).then_some(Effect::RostersAffected(self))
    }

    /// The events for the feed.
    pub(crate) fn into_output(self, has_account: impl Fn(&Localpart) -> bool) -> Output {
        let touch = |name, change_kind| ItemChange {
            kind: Kind::Rosters,
            name,
            change_kind,
        };
        let touched = match self {
            Self::All => vec![touch(String::new(), ChangeKind::Invalidated)],
            Self::Of(owners) => {
                let owners = owners.iter().filter(|owner| has_account(owner));
                let touched = owners.map(|owner| touch(owner.to_string(), ChangeKind::Updated));
                touched.collect()
            }
        };
        Output {
            touched,
            ..Output::default()
        }
    }
}
