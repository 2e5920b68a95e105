//! Changes single settings and affiliations of a room, at a cost that does not depend on its size.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::definition::set_subject;
use super::entity::UserOrGroup;
use super::event::Cause;
use super::room::{Address, Room, check_affiliations};
use super::settings::SettingsPatch;
use super::{Rooms, invite};
use crate::affiliations::{Affiliate, Affiliation};
use crate::diff::difference;
use crate::{Context, Output, Refusal, State};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Patch {
    pub address: Address,
    pub settings: SettingsPatch,
    /// `None` keeps the subject.
    pub subject: Option<Option<Box<str>>>,
    /// An affiliate without an affiliation loses the one that it has.
    pub affiliations: Vec<(Affiliate, Option<Affiliation>)>,
    /// Whether to invite the users who get a new affiliation.
    pub invite: bool,
}

impl Patch {
    /// Whether it has anything besides affiliations.
    pub fn configures(&self) -> bool {
        self.subject.is_some() || self.settings != SettingsPatch::default()
    }
}

impl Rooms {
    pub(super) fn patch(
        &mut self,
        cx: &Context,
        state: &State,
        patch: Patch,
    ) -> Result<Output, Refusal> {
        let address = &patch.address;
        let mut room = self.find(state, address)?;
        let changed = self.patch_affiliations(cx, state, &mut room, &patch)?;

        let settings = patch.settings.applied_to(&room.settings);
        let mut output = Output {
            changes: difference(
                cx.rules(),
                &room.settings.audit_values(),
                &settings.audit_values(),
            ),
            ..Output::default()
        };
        room.settings = Arc::new(settings);
        room.is_locked &= !patch.configures();

        for affiliation in [Affiliation::Admin, Affiliation::Owner, Affiliation::Member] {
            let has_it =
                |one: &&Affiliate| patch.invite && room.affiliations.of(one) == Some(affiliation);
            let invited = Vec::from_iter(changed.iter().filter(has_it));
            if !invited.is_empty() {
                output.append(invite::new_affiliates(
                    cx,
                    address,
                    &room,
                    state,
                    affiliation,
                    invited,
                )?);
            }
        }

        let subject = patch
            .subject
            .and_then(|new| set_subject(cx, &mut room, new, None));
        room.modified = self.modification_time(cx, address, &room);

        self.commit(
            address,
            room,
            changed,
            Vec::from_iter(subject),
            &Cause::default(),
            &mut output,
        );
        Ok(output)
    }

    /// Returns those whose affiliation has changed.
    fn patch_affiliations(
        &self,
        cx: &Context,
        state: &State,
        room: &mut Room,
        patch: &Patch,
    ) -> Result<Vec<Affiliate>, Refusal> {
        let owners = room.affiliations.owners();
        room.affiliations.follow_rules(cx);

        let mut changed = Vec::new();
        for (affiliate, new) in &patch.affiliations {
            // A misspelt removal is refused too, because it would leave the access in place.
            let is_listed = room.affiliations.of(affiliate).is_some();
            if let Affiliate::Group(name) = affiliate
                && (new.is_some() || !is_listed)
            {
                UserOrGroup::Group(name.clone()).affiliate(
                    state,
                    new.unwrap_or(Affiliation::Outcast),
                    self,
                )?;
            }

            let is_change = match new {
                Some(new) => room.affiliations.grant(affiliate.clone(), *new),
                None => room.affiliations.revoke(affiliate).is_some(),
            };
            changed.extend(is_change.then(|| affiliate.clone()));
        }

        check_affiliations(room, owners)?;
        Ok(changed)
    }
}
