//! Carries the restrictions of lost groups into an export.
//!
//! The [presumed members](hearth_state::groups::PresumedMembers) of a group are exported as an ordinary group named
//! `NAME (deleted)`, which has the bans and deny rules of the lost one, and none of its grants.

use std::collections::{BTreeMap, BTreeSet};

use hearth_base::jid::BareJid;
use hearth_state::State;
use hearth_state::affiliations::{Affiliate, Affiliation, Affiliations};
use hearth_state::communication_rules::{Action, Party, Rule};
use hearth_state::groups::{PresumedGroup, Sharing};
use hearth_state::rooms::deleted_group_name;

use crate::transfer::import::line::Group;

/// The groups that stand in for the lost ones.
pub(super) fn groups(state: &State) -> impl Iterator<Item = Group> {
    let mut all = BTreeMap::<&str, BTreeSet<&BareJid>>::new();
    for presumed in [state.rooms.presumed(), state.communication_rules.presumed()] {
        for group in presumed.groups() {
            if let Some(name) = group.name() {
                all.entry(name).or_default().extend(presumed.of(group));
            }
        }
    }

    all.into_iter().map(|(name, members)| Group {
        name: deleted_group_name(name),
        description: Some(format!("The last members of {name}")),
        shared: false,
        sharing: Sharing::default(),
        admins: Vec::new(),
        members: members.into_iter().map(BareJid::to_string).collect(),
    })
}

/// The bans that a room needs besides its own. It already lists those of deleted groups under their stand-in's name.
pub(super) fn bans(state: &State, affiliations: &Affiliations) -> Vec<Affiliate> {
    let named = state
        .rooms
        .presumed()
        .groups()
        .filter_map(|group| match group {
            PresumedGroup::Named(name) => Some(name),
            _ => None,
        });
    let is_banned = |group: &Affiliate| affiliations.of(group) == Some(Affiliation::Outcast);

    named
        .filter(|name| is_banned(&Affiliate::Group(name.to_string())))
        .map(|name| Affiliate::Group(deleted_group_name(name)))
        .filter(|stand_in| !is_banned(stand_in))
        .collect()
}

/// The rules that replace one in an export.
pub(super) fn rules(state: &State, rule: &Rule) -> Vec<Rule> {
    if rule.action != Action::Deny {
        return vec![rule.clone()];
    }

    let mut all = Vec::new();
    for from in parties(state, &rule.from) {
        all.extend(parties(state, &rule.to).into_iter().map(|to| Rule {
            from: from.clone(),
            to,
            ..rule.clone()
        }));
    }
    all
}

fn parties(state: &State, party: &Party) -> Vec<Party> {
    let has_members =
        |group: &PresumedGroup| state.communication_rules.presumed().get(group).is_some();
    let stand_in = |name: &str| Party::Group(deleted_group_name(name).into());

    match party {
        Party::Group(name) if has_members(&PresumedGroup::Named(name.clone())) => {
            vec![party.clone(), stand_in(name)]
        }
        Party::MissingGroup(name) if PresumedGroup::deleted(name).iter().any(has_members) => {
            vec![stand_in(name)]
        }
        _ => vec![party.clone()],
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use hearth_state::testing::World;
    use hearth_state::{communication_rules, groups as group};

    use super::*;

    #[test]
    fn a_stand_in_has_the_last_members_and_the_deny_rules_of_a_deleted_group() {
        let ann = BareJid::parse("ann@example.org").unwrap();
        let rule = |action, from| Rule {
            action,
            from,
            to: Party::Anyone,
            is_enabled: true,
            description: String::new(),
        };
        let interns = || Party::Group("Interns".into());

        let mut world = World::with_users(&["ann"]);
        world.apply(group::Command::Join {
            jid: ann.clone(),
            groups: vec!["Interns".into()],
        });
        let list = vec![
            rule(Action::Allow, interns()),
            rule(Action::Deny, interns()),
        ];
        world.apply(communication_rules::Command::Replace(
            list.into_iter().map(Into::into).collect(),
        ));
        world.apply(group::Command::Delete("Interns".into()));

        let state = &world.state;
        let exported = Vec::from_iter(groups(state).map(|one| (one.name, one.members)));
        assert_eq!(
            exported,
            [("Interns (deleted)".into(), vec![ann.to_string()])]
        );

        let stored = state.communication_rules.list().iter();
        assert_eq!(
            Vec::from_iter(stored.flat_map(|(_, one)| rules(state, one))),
            [
                rule(Action::Allow, Party::MissingGroup("Interns".into())),
                rule(Action::Deny, Party::Group("Interns (deleted)".into())),
            ]
        );
    }
}
