//! Reports the restrictions that have lost their group.

use hearth_state::State;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::communication_rules::{Party, PresumedGroup};
use hearth_state::groups::Group;

fn is_lost(group: &Group) -> bool {
    group
        .entry
        .as_ref()
        .is_some_and(|entry| entry.missing_since.is_some())
}

/// The name of the party's group, if it has left the directory. After its deletion, only while it has presumed members.
pub fn lost_group<'p>(state: &State, party: &'p Party) -> Option<&'p str> {
    match party {
        Party::Group(name) => is_lost(state.groups.get(name)?).then_some(&**name),
        Party::MissingGroup(name) => {
            let presumed = state.communication_rules.presumed();
            presumed
                .of(&PresumedGroup::Deleted(name.clone()))
                .next()
                .map(|_| &**name)
        }
        _ => None,
    }
}

fn enabled_parties(state: &State) -> impl Iterator<Item = &Party> {
    let rules = state.communication_rules.list().iter();
    rules
        .filter(|(_, rule)| rule.is_enabled)
        .flat_map(|(_, rule)| rule.parties())
}

/// Names a group of a rule or of a ban that has left the directory.
pub(crate) fn lost_group_warning(state: &State) -> Option<String> {
    if let Some(name) = enabled_parties(state).find_map(|party| lost_group(state, party)) {
        return Some(format!(
            "the group {name} of a communication rule has left the LDAP directory; restore it there, choose another group for the rule, or delete the rule"
        ));
    }
    let mut lost = state.groups.iter().filter(|(_, group)| is_lost(group));
    lost.find_map(|(name, _)| {
        let group = Affiliate::Group(name.to_string());
        let (room, _) = state.rooms.of(&group).find(|(_, has)| *has == Affiliation::Outcast)?;
        Some(format!(
            "the ban of the group {name} from {} has no effect, because the group has left the LDAP directory; restore it there, or replace the ban",
            room.jid()
        ))
    })
}

/// The health warning for a lost or deleted group.
pub(crate) fn warning(state: &State) -> Option<String> {
    let deleted = |party: &Party| match party {
        Party::MissingGroup(name) => Some(format!(
            "a communication rule has no effect, because its group {name} is missing; choose a group for the rule, or delete it"
        )),
        _ => None,
    };
    lost_group_warning(state).or_else(|| enabled_parties(state).find_map(deleted))
}
