//! The rules for a request of Openfire's API, which overwrites a whole room but can omit fields.
//!
//! Openfire resets whatever is omitted, so a new description would open a private room. Here a field keeps its value if the
//! reset would expose or destroy something. The state machine decides that, because the room can change between a proposal
//! and its execution, for example through an earlier line of the same job.

use std::collections::BTreeMap;

use hearth_base::jid::BareJid;
use serde::{Deserialize, Serialize};

use super::room::Room;
use super::settings::{SETTINGS, Setting, Settings, SettingsPatch};
use crate::Refusal;
use crate::affiliations::{Affiliate, Affiliation};

/// What a request has left out of its [`Definition`](super::Definition).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overwrite {
    /// Positions in [`SETTINGS`].
    pub omitted_settings: Vec<usize>,
    pub omitted_lists: Vec<AffiliationList>,
    /// The administrator who becomes an owner if the room needs one. `None` if the request lists a user as an owner.
    pub default_owner: Option<BareJid>,
    /// Whether the request is for a new room. Its writer may not know the existing one, so it must not weaken that.
    pub is_creation: bool,
}

/// The users, or the groups, with one affiliation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AffiliationList {
    pub affiliation: Affiliation,
    pub has_groups: bool,
}

impl AffiliationList {
    pub fn all() -> impl Iterator<Item = Self> {
        Affiliation::ALL.into_iter().flat_map(|affiliation| {
            [false, true].map(|has_groups| Self {
                affiliation,
                has_groups,
            })
        })
    }

    fn of(affiliate: &Affiliate, affiliation: Affiliation) -> Self {
        Self {
            affiliation,
            has_groups: matches!(affiliate, Affiliate::Group(_)),
        }
    }

    /// Its field in Openfire's API.
    pub fn name(self) -> String {
        let suffix = if self.has_groups { "Groups" } else { "s" };
        [self.affiliation.as_str(), suffix].concat()
    }
}

impl Overwrite {
    fn kept_settings(&self, old: &Settings) -> Vec<&'static str> {
        let omitted = self.omitted_settings.iter();
        omitted
            .filter_map(|position| SETTINGS.get(*position))
            .filter(|setting| setting.is_kept_if_omitted(old))
            .map(|setting| setting.name)
            .collect()
    }

    /// `new` with the values of `old` that must not be reset.
    pub(super) fn settings(&self, old: &Settings, new: &Settings) -> Settings {
        let kept = self.kept_settings(old);
        let is_kept = |setting: &Setting| kept.contains(&setting.name);
        SettingsPatch::of(old.clone(), is_kept).applied_to(new)
    }

    fn keeps(&self, list: AffiliationList) -> bool {
        match list.affiliation {
            Affiliation::Owner | Affiliation::Outcast => self.omitted_lists.contains(&list),
            // Scripts remove all members by sending only the other lists. Keeping them would keep their access.
            Affiliation::Admin | Affiliation::Member => {
                AffiliationList::all().all(|any| self.omitted_lists.contains(&any))
            }
        }
    }

    /// The entries of the lists that stay.
    pub(super) fn kept_affiliations<'r>(
        &self,
        room: &'r Room,
    ) -> Vec<(&'r Affiliate, Affiliation)> {
        let lists = Vec::from_iter(AffiliationList::all().filter(|list| self.keeps(*list)));

        let mut entries = room.affiliations.in_order();
        entries.retain(|(affiliate, affiliation)| {
            lists.contains(&AffiliationList::of(affiliate, *affiliation))
        });
        entries
    }

    /// The owner to add to the listed and the kept ones.
    ///
    /// COMPAT(openfire): an empty list of users gets the default owner, even if a group owns the room.
    pub(super) fn added_owner(&self, exists: bool, has_owner: bool) -> Option<&BareJid> {
        let keeps_owners = self.keeps(AffiliationList {
            affiliation: Affiliation::Owner,
            has_groups: false,
        });

        let is_needed = !(exists && keeps_owners && has_owner);
        self.default_owner.as_ref().filter(|_| is_needed)
    }

    /// Refuses a creation that would open the existing room, lift a ban or end its persistence.
    pub(super) fn check(
        &self,
        old: &Room,
        settings: &Settings,
        affiliations: &[(Affiliate, Affiliation)],
    ) -> Result<(), Refusal> {
        if !self.is_creation {
            return Ok(());
        }

        let safeguards = |settings: &Settings| {
            let has_password = settings.required_password().is_some();
            [settings.members_only, has_password, settings.persistent]
        };
        let mut pairs = std::iter::zip(safeguards(&old.settings), safeguards(settings));
        let loses_safeguard = pairs.any(|(before, after)| before && !after);

        let new = BTreeMap::from_iter(affiliations.iter().map(|(who, what)| (who, *what)));
        let mut banned = old.affiliations.list(Affiliation::Outcast).into_iter();
        let lifts_ban = banned.any(|who| new.get(who) != Some(&Affiliation::Outcast));

        match loses_safeguard || lifts_ban {
            true => Err(Refusal::CreationWeakensRoom),
            false => Ok(()),
        }
    }

    /// The names of the fields in which a room, after this write, differs from what a reset would have left.
    pub fn kept_fields(&self, room: &Room) -> Vec<String> {
        let default_owner = self.default_owner.clone().map(Affiliate::User);
        let mut entries = self.kept_affiliations(room);
        entries.retain(|(affiliate, affiliation)| {
            (Some(*affiliate), *affiliation) != (default_owner.as_ref(), Affiliation::Owner)
        });

        let lists = AffiliationList::all().filter(|list| {
            let mut entries = entries.iter();
            entries.any(|(who, what)| AffiliationList::of(who, *what) == *list)
        });
        let settings = self.kept_settings(&room.settings).into_iter();
        settings
            .map(str::to_owned)
            .chain(lists.map(AffiliationList::name))
            .collect()
    }
}
