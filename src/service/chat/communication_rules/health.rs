//! Reports the restrictions that have lost their group.

use hearth_state::State;
use hearth_state::communication_rules::Party;
use hearth_state::groups::PresumedGroup;
use hearth_state::rooms::banned_as;

/// The name of the party's group, if it has left the directory. After its deletion, only while it has presumed members.
pub fn lost_group<'p>(state: &State, party: &'p Party) -> Option<&'p str> {
    match party {
        Party::Group(name) => state.groups.get(name)?.is_missing().then_some(&**name),
        Party::MissingGroup(name) => {
            let presumed = state.communication_rules.presumed();
            presumed
                .get(&PresumedGroup::Deleted(name.clone()))
                .map(|_| &**name)
        }
        _ => None,
    }
}

/// How many users a deny rule with this party still applies to, although a local group no longer lists them.
pub fn last_members(state: &State, party: &Party) -> usize {
    let is_local = |name: &str| {
        state
            .groups
            .get(name)
            .is_some_and(|group| group.entry.is_none())
    };
    let group = match party {
        Party::MissingGroup(name) => PresumedGroup::DeletedLocal(name.clone()),
        Party::Group(name) if is_local(name) => PresumedGroup::Named(name.clone()),
        _ => return 0,
    };
    state.communication_rules.presumed().of(&group).count()
}

fn enabled_parties(state: &State) -> impl Iterator<Item = &Party> {
    let rules = state.communication_rules.list().iter();
    rules
        .filter(|(_, rule)| rule.is_enabled)
        .flat_map(|(_, rule)| rule.parties())
}

/// Names the first room that bans a group, and counts the others.
fn banning_rooms(state: &State, group: &PresumedGroup) -> Option<String> {
    let affiliate = banned_as(group)?;
    let mut rooms = state.rooms.banning(&affiliate);
    let first = rooms.next()?.jid();

    Some(match rooms.count() {
        0 => first.to_string(),
        others => format!("{first} and other rooms ({others})"),
    })
}

/// Names a group of a rule or of a ban that has left the directory.
pub(crate) fn lost_group_warning(state: &State) -> Option<String> {
    if let Some(name) = enabled_parties(state).find_map(|party| lost_group(state, party)) {
        return Some(format!(
            "the group {name} of a communication rule has left the LDAP directory; restore it there, choose another group for the rule, or delete the rule"
        ));
    }

    let mut lost = state.groups.iter().filter(|(_, group)| group.is_missing());
    lost.find_map(|(name, _)| {
        let group = PresumedGroup::Named(name.clone());
        let room = banning_rooms(state, &group)?;
        let members = state.rooms.presumed().of(&group).count();
        Some(format!(
            "the ban of the group {name} from {room} holds only for its last members ({members}), because the group has left the LDAP directory; restore it there, or replace the ban"
        ))
    })
}

pub(crate) fn deleted_rule_group(state: &State, party: &Party) -> Option<String> {
    match (party, last_members(state, party)) {
        (Party::MissingGroup(name), 0) => Some(format!(
            "a communication rule has no effect, because its group {name} is missing; choose a group for the rule, or delete it"
        )),
        (Party::MissingGroup(name), members) => Some(format!(
            "the group {name} of a communication rule was deleted, and its deny rules still hold for its last members ({members}); choose a group for the rule, or delete it"
        )),
        (Party::Group(name), members @ 1..) => Some(format!(
            "the deny rules of the group {name} still hold for members that it was undeleted without ({members}); add them to the group again"
        )),
        _ => None,
    }
}

fn deleted_banned_group(state: &State, group: &PresumedGroup) -> Option<String> {
    let room = banning_rooms(state, group)?;
    let members = state.rooms.presumed().of(group).count();

    match group {
        PresumedGroup::Deleted(name) | PresumedGroup::DeletedLocal(name) => Some(format!(
            "the group {name} was deleted, and its last members ({members}) stay banned from {room}; to lift that, remove \"{name} (deleted)\" from the outcasts there"
        )),
        PresumedGroup::Named(name) if state.groups.get(name)?.entry.is_none() => Some(format!(
            "the ban of the group {name} from {room} still holds for members that it was undeleted without ({members}); add them to the group again"
        )),
        _ => None,
    }
}

/// The health warning for a lost or deleted group.
pub(crate) fn warning(state: &State) -> Option<String> {
    let of_rule = enabled_parties(state).find_map(|party| deleted_rule_group(state, party));
    let of_ban = state
        .rooms
        .presumed()
        .groups()
        .find_map(|group| deleted_banned_group(state, group));

    let warnings = Vec::from_iter(
        [lost_group_warning(state).or(of_rule), of_ban]
            .into_iter()
            .flatten(),
    );
    (!warnings.is_empty()).then(|| warnings.join(". Also, "))
}
