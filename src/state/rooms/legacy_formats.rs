//! Before format 4, the affiliation of a domain was stored without effect. When the format is raised, bans
//! take effect. Other affiliations are removed, so that an upgrade opens no room.

use super::event::Cause;
use super::{Address, Rooms};
use crate::affiliations::{Affiliate, Affiliation};
use crate::audit::NewEntry;
use crate::{Effect, FormatRules, Output};

fn is_domain(affiliate: &Affiliate) -> bool {
    matches!(affiliate, Affiliate::User(jid) if !jid.has_node())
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
