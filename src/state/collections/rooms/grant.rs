//! Granting and revoking affiliations with a room.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::entity::UserOrGroup;
use super::event::Cause;
use super::room::{Address, Room, check_affiliations};
use super::{Rooms, invite};
use crate::affiliations::{Affiliate, Affiliation};
use crate::{Context, Output, Refusal, State};

/// Grants an affiliation to several users and groups atomically.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    pub address: Address,
    pub affiliation: Affiliation,
    pub names: Vec<UserOrGroup>,
    /// Whether all others lose the affiliation.
    pub replace: bool,
    /// Whether to invite those who did not have it before.
    pub invite: bool,
}

impl Rooms {
    pub(super) fn grant(
        &mut self,
        cx: &Context,
        state: &State,
        grant: Grant,
    ) -> Result<Output, Refusal> {
        let named = grant
            .names
            .iter()
            .map(|name| name.affiliate(state, grant.affiliation, self));
        let named: Vec<Affiliate> = named.collect::<Result<_, _>>()?;
        let mut room = self.find(state, &grant.address)?;
        room.affiliations.follow_rules(cx);
        let owners = room.affiliations.owners();
        let mut changed = if grant.replace {
            revoke_others(&mut room, grant.affiliation, &named)
        } else {
            Vec::new()
        };
        let is_new = |affiliate: &Affiliate| {
            room.affiliations
                .grant(affiliate.clone(), grant.affiliation)
        };
        let new: Vec<Affiliate> = named.into_iter().filter(is_new).collect();
        check_affiliations(&room, owners)?;
        let mut output = Output::default();
        if grant.invite && grant.affiliation != Affiliation::Outcast {
            let address = &grant.address;
            output = invite::new_affiliates(cx, address, &room, state, grant.affiliation, &new)?;
        }
        changed.extend(new);
        let cause = Cause::default();
        self.commit(
            &grant.address,
            room,
            changed,
            Vec::new(),
            &cause,
            &mut output,
        );
        Ok(output)
    }

    pub(super) fn revoke(
        &mut self,
        state: &State,
        address: &Address,
        affiliation: Affiliation,
        name: &UserOrGroup,
    ) -> Result<Output, Refusal> {
        let affiliate = name.affiliate(state, affiliation, self)?;
        let mut room = self.find(state, address)?;
        let owners = room.affiliations.owners();
        if room.affiliations.of(&affiliate) != Some(affiliation) {
            return Err(Refusal::NotAffiliated(affiliation.as_str().into()));
        }
        room.affiliations.revoke(&affiliate);
        check_affiliations(&room, owners)?;
        let mut output = Output::default();
        let cause = Cause::default();
        self.commit(
            address,
            room,
            vec![affiliate],
            Vec::new(),
            &cause,
            &mut output,
        );
        Ok(output)
    }
}

/// Revokes the affiliation of everybody who is not in `kept`, and returns them.
fn revoke_others(room: &mut Room, affiliation: Affiliation, kept: &[Affiliate]) -> Vec<Affiliate> {
    let kept: BTreeSet<&Affiliate> = kept.iter().collect();
    let all = room.affiliations.list(affiliation).into_iter();
    let others: Vec<Affiliate> = all
        .filter(|affiliate| !kept.contains(affiliate))
        .cloned()
        .collect();
    for affiliate in &others {
        room.affiliations.revoke(affiliate);
    }
    others
}
