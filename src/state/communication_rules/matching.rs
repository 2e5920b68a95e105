//! Finds the rule that decides whether one address may contact another.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain};

use super::{Action, CommunicationRules, Party, Rule};
use crate::groups::Groups;
use crate::{Context, Lookup, LookupResult, ReadSet, Refusal};

/// Whom a sender wants to contact.
#[derive(Clone, Copy, Debug)]
pub enum Target<'a> {
    /// A user, a guest, or any address at a component or another server.
    Peer(&'a BareJid),
    /// A room of this server. It has its own access control, so only a rule that names it or its service applies.
    Room(&'a BareJid),
}

impl CommunicationRules {
    /// The first enabled rule that matches, with its id. None applies to the server itself, or among a user's own clients.
    pub fn first_match(
        &self,
        groups: &Groups,
        own: &Domain,
        from: &BareJid,
        target: Target,
    ) -> Option<&(u64, Arc<Rule>)> {
        let (Target::Peer(to) | Target::Room(to)) = target;
        if from == to || from.as_str() == own.as_str() || to.as_str() == own.as_str() {
            return None;
        }
        let (is_sender, is_recipient) = (matcher(groups, own, from), matcher(groups, own, to));
        let is_exempt = |party: &Party| matches!((target, party), (Target::Room(_), Party::Anyone));
        self.list.iter().find(|(_, rule)| {
            rule.is_enabled
                && is_sender(&rule.from)
                && is_recipient(&rule.to)
                && !is_exempt(&rule.to)
        })
    }
}

/// Tests whether a party includes `jid`.
fn matcher<'a>(groups: &'a Groups, own: &'a Domain, jid: &'a BareJid) -> impl Fn(&Party) -> bool {
    let memberships = LazyCell::new(move || BTreeSet::from_iter(groups.of(jid)));
    move |party| match party {
        Party::Anyone => true,
        Party::Guests => jid.domain() == own.as_str() && jid.is_guest(),
        Party::User(user) => user == jid,
        Party::Group(name) => memberships.contains(name),
        Party::MissingGroup(_) => false,
        // Neither the server's domain nor one above it stands for the server's rooms and components.
        Party::Domain(domain) if is_within(own, domain) && is_within(jid.domain(), own) => {
            jid.domain() == domain.as_str()
        }
        Party::Domain(domain) => is_within(jid.domain(), domain),
    }
}

fn is_within(domain: &str, parent: &str) -> bool {
    domain
        .strip_suffix(parent)
        .is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

impl ReadSet {
    /// A node proposes messages without first catching up with the log, so they are checked again when they are applied.
    /// Needs [`Lookup::CommunicationRules`].
    pub(crate) fn check_communication(
        &self,
        cx: &Context,
        from: &BareJid,
        to: Target,
    ) -> Result<(), Refusal> {
        if let LookupResult::CommunicationRules(Some(rules)) = self.get(&Lookup::CommunicationRules)
            && let LookupResult::AllGroups(groups) = self.get(&Lookup::AllGroups)
            && let Some((_, rule)) = rules.first_match(groups, &cx.domain, from, to)
            && rule.action == Action::Deny
        {
            return Err(Refusal::DeniedByRule);
        }
        Ok(())
    }
}
