//! Before format 4, the affiliation of a domain was stored without effect. When the format is raised, bans
//! take effect. Other affiliations are removed, so that an upgrade opens no room.
//!
//! Before format 8, the log cannot hold what a request has omitted, so the proposing node resolves that.

use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::event::Cause;
use super::{Address, AffiliationEntry, Definition, Rooms};
use crate::affiliations::{Affiliate, Affiliation};
use crate::audit::NewEntry;
use crate::{Effect, FormatRules, Output, Refusal, State};

fn is_domain(affiliate: &Affiliate) -> bool {
    matches!(affiliate, Affiliate::User(jid) if !jid.has_node())
}

impl Definition {
    /// The definition with the same effect in this state, and with neither omissions nor bare names.
    ///
    /// # Errors
    /// A user is listed twice, or a creation would weaken the existing room.
    pub fn resolved_in(&self, state: &State) -> Result<Self, Refusal> {
        let old = state.rooms.get(&self.address.service, &self.address.room);
        let old = old.map(Arc::as_ref);
        let affiliates = self.affiliations.iter().map(|entry| {
            let list = old.map(|room| (room, entry.affiliation));
            entry.name.meaning(state, list)
        });

        // The default owner was chosen in the same state.
        let resolved = self.resolve(old, affiliates.collect(), |_: &BareJid| true)?;
        let entry = |(affiliate, affiliation): (Affiliate, Affiliation)| AffiliationEntry {
            affiliation,
            name: affiliate.into(),
            must_be_unique: false,
        };
        Ok(Self {
            settings: resolved.settings,
            affiliations: resolved.affiliations.into_iter().map(entry).collect(),
            overwrite: None,
            ..self.clone()
        })
    }
}

impl Rooms {
    pub(super) fn migrate(&mut self, from: FormatRules, to: FormatRules) -> Output {
        let mut output = Output::default();
        if to.has_domain_affiliations() && !from.has_domain_affiliations() {
            let rooms = self
                .iter()
                .filter(|(_, room)| room.affiliations.affiliates().any(is_domain));
            for address in Vec::from_iter(rooms.map(|(address, _)| address)) {
                self.enforce_domain_bans(&address, &mut output);
            }
        }
        output
    }

    fn enforce_domain_bans(&mut self, address: &Address, output: &mut Output) {
        let Some(mut room) = self.copy(address) else {
            return;
        };
        let owners = room.affiliations.owners();
        let (mut removed, mut lines) = (Vec::new(), Vec::new());
        for (affiliate, affiliation) in room.affiliations.in_order() {
            if is_domain(affiliate) && affiliation != Affiliation::Outcast {
                lines.push(format!(
                    "{} = {}",
                    affiliation.as_str(),
                    affiliate.jid(&address.service)
                ));
                removed.push(affiliate.clone());
            }
        }
        for affiliate in &removed {
            room.affiliations.revoke(affiliate);
        }
        room.affiliations.covers_domains = true;
        if owners > 0 && room.affiliations.owners() == 0 {
            output
                .effects
                .push(Effect::RoomsOrphaned(vec![address.clone()]));
        }
        if !removed.is_empty() {
            output.effects.push(Effect::Audited(Box::new(NewEntry {
                username: "the server".into(),
                node: String::new(),
                summary: format!("removed the affiliations of domains from {}, which had no effect before the upgrade", address.jid()),
                details: Some(lines.join("\n")),
                changes: None, personal: None,
 subjects: None,
            })));
        }
        self.commit(
            address,
            room,
            removed,
            Vec::new(),
            &Cause::default(),
            output,
        );
    }
}
