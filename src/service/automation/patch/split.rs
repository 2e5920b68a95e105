//! Orders the commands of a change that does not fit into one log entry, and divides them into entries.
//!
//! Users can act between the entries. So memberships first only lose access, then each room and the rules go to their new
//! definition in one step, and only then do memberships gain access. The caller's own role changes last.

use hearth_actors::Transition;
use hearth_base::jid::Domain;
use hearth_state::affiliations::Affiliate;
use hearth_state::budget::{Budget, Cost};
use hearth_state::communication_rules::{self as rules, Action, Edit, Party};
use hearth_state::federation::{self, Policy};
use hearth_state::properties::{self, ADMIN_GROUP, ADMINS, SHARED_SECRET};
use hearth_state::{Authority, Command, Part, State, groups, rooms, shared_bookmarks};

use super::change::Step;
use crate::Caller;

/// In the order of execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    /// New groups and services, to which nothing refers yet.
    Prepare,
    Restrict,
    Redefine,
    /// After the rooms have their new owners.
    DeleteGroups,
    Grant,
    AddAdministrators,
    NameAdministrators,
    RemoveAdministrators,
    /// The shared secret, if it is the caller's.
    ReplaceCredentials,
}

/// A change that fits is one entry in the order of its draft.
pub(super) fn into_entries(
    steps: Vec<Step>,
    draft: &Transition,
    caller: &Caller,
    own: &Domain,
) -> Vec<Vec<Step>> {
    let cost = |step: &Step| Cost::of_part(&step.part, own, &draft.before);
    if fits(steps.iter().map(cost).sum()) {
        return vec![steps];
    }

    let order = Order { draft, caller };
    let mut steps = Vec::from_iter(steps.into_iter().flat_map(|step| order.phases_of(step)));
    steps.sort_by_key(|(phase, _)| *phase);

    let mut entries: Vec<Vec<Step>> = Vec::new();
    let mut total = Cost::default();
    let mut previous = Phase::Prepare;
    for (phase, step) in steps {
        // The commands that can take the caller's role get an entry of their own, in which all are still allowed.
        let begins_roles = previous < Phase::AddAdministrators && phase >= Phase::AddAdministrators;
        previous = phase;

        total = total + cost(&step);
        match entries.last_mut() {
            Some(entry) if !begins_roles && fits(total) => entry.push(step),
            _ => {
                total = cost(&step);
                entries.push(vec![step]);
            }
        }
    }
    entries
}

/// The state can grow before the entry is proposed, so some of the budget stays free.
fn fits(cost: Cost) -> bool {
    Budget::ADMINISTRATIVE.check(cost * 2).is_ok()
}

struct Order<'o> {
    draft: &'o Transition,
    caller: &'o Caller,
}

impl Order<'_> {
    fn phases_of(&self, step: Step) -> Vec<(Phase, Step)> {
        let phase = match &step.part.command {
            Command::Groups(groups::Command::Patch(patch)) => return self.divide(&step, patch),
            Command::Groups(groups::Command::Delete(name)) if self.is_admin_group(name) => {
                Phase::RemoveAdministrators
            }
            Command::Groups(groups::Command::Delete(_)) => Phase::DeleteGroups,
            Command::Groups(_) | Command::Services(_) => Phase::Prepare,
            Command::Rooms(rooms::Command::Destroy { .. })
            | Command::SharedBookmarks(shared_bookmarks::Command::Delete(_)) => Phase::Restrict,
            Command::Federation(federation::Command::SetRule((_, rule)))
                if rule.policy == Policy::Deny =>
            {
                Phase::Restrict
            }
            Command::CommunicationRules(rules::Command::Patch(edits))
                if edits.iter().all(|edit| self.restricts(edit)) =>
            {
                Phase::Restrict
            }
            Command::Properties(properties::Command::Patch(values)) => {
                self.phase_of_properties(values)
            }
            _ => Phase::Redefine,
        };
        vec![(phase, step)]
    }

    /// Separates the settings of a group, the users who join it and those who leave.
    fn divide(&self, step: &Step, patch: &groups::Patch) -> Vec<(Phase, Step)> {
        let (joining, leaving) = patch
            .members
            .iter()
            .cloned()
            .partition(|(_, role)| role.is_some());
        let [when_joining, when_leaving] = if self.is_admin_group(&patch.name) {
            [Phase::AddAdministrators, Phase::RemoveAdministrators]
        } else if self.is_restricted(&patch.name) {
            [Phase::Restrict, Phase::Grant]
        } else {
            [Phase::Grant, Phase::Restrict]
        };

        let of_members = |members| groups::Patch {
            name: patch.name.clone(),
            members,
            ..groups::Patch::default()
        };
        let settings = groups::Patch {
            members: Vec::new(),
            ..patch.clone()
        };
        let pieces = [
            (Phase::Redefine, settings),
            (when_joining, of_members(joining)),
            (when_leaving, of_members(leaving)),
        ];

        let changes = pieces
            .into_iter()
            .filter(|(_, piece)| *piece != of_members(Vec::new()));
        let with_step = |(phase, piece)| {
            let part = Part {
                command: Command::Groups(groups::Command::Patch(Box::new(piece))),
                audit: step.part.audit.clone(),
                precondition: None,
            };
            (
                phase,
                Step {
                    item: step.item,
                    part,
                },
            )
        };
        changes.map(with_step).collect()
    }

    fn states(&self) -> [&State; 2] {
        [&self.draft.before, &self.draft.after]
    }

    fn is_admin_group(&self, name: &str) -> bool {
        self.states()
            .iter()
            .any(|state| state.properties.is_admin_group(name))
    }

    /// Whether a room bans the group, or a rule denies it something.
    fn is_restricted(&self, name: &str) -> bool {
        let affiliate = Affiliate::Group(name.to_owned());
        let party = Party::Group(name.into());

        self.states().iter().any(|state| {
            let mut rules = state.communication_rules.list().iter();
            let is_denied = rules
                .any(|(_, rule)| rule.action == Action::Deny && rule.parties().contains(&&party));
            is_denied || state.rooms.banning(&affiliate).next().is_some()
        })
    }

    fn restricts(&self, edit: &Edit) -> bool {
        match edit {
            Edit::Add((rule, _)) => rule.action == Action::Deny,
            Edit::Delete(id) => {
                let mut rules = self.draft.before.communication_rules.list().iter();
                rules.any(|(own, rule)| own == id && rule.action == Action::Allow)
            }
            Edit::Update(_) => false,
        }
    }

    fn phase_of_properties(&self, values: &[(String, Option<String>)]) -> Phase {
        let has = |wanted: &str| values.iter().any(|(key, _)| key == wanted);

        if has(SHARED_SECRET) && self.caller.authority == Authority::Full {
            Phase::ReplaceCredentials
        } else if has(ADMINS) || has(ADMIN_GROUP) {
            Phase::NameAdministrators
        } else {
            Phase::Redefine
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Arc;

    use hearth_base::addresses::ClientAddress;
    use hearth_base::jid::BareJid;
    use hearth_state::testing::{World, domain};

    use super::*;

    /// The item of the steps that only make a change too large for one entry.
    const PADDING: usize = usize::MAX;

    fn step(item: usize, command: impl Into<Command>) -> Step {
        let part = Part {
            command: command.into(),
            audit: None,
            precondition: None,
        };
        Step { item, part }
    }

    fn edit_members(group: &str, members: &[(&str, Option<groups::Role>)]) -> Command {
        let member = |(jid, role): &(&str, _)| (BareJid::parse(jid).unwrap(), *role);
        let patch = groups::Patch {
            name: group.into(),
            members: members.iter().map(member).collect(),
            ..groups::Patch::default()
        };
        groups::Command::Patch(Box::new(patch)).into()
    }

    fn create_group(name: &str) -> Command {
        let name = name.to_owned();
        let definition = groups::Definition::default();
        groups::Command::Create { name, definition }.into()
    }

    fn edit_room() -> Command {
        let jid = BareJid::parse("deals@conference.example.org").unwrap();
        let patch = rooms::Patch {
            address: rooms::Address::of(&jid).unwrap(),
            settings: rooms::SettingsPatch::default(),
            subject: Some(None),
            affiliations: Vec::new(),
            invite: false,
        };
        rooms::Command::Patch(Box::new(patch)).into()
    }

    /// The members of `Admins` are administrators, and a rule denies `Banned` everything.
    fn company() -> Arc<State> {
        let rule = rules::Rule {
            action: Action::Deny,
            from: Party::Group("Banned".into()),
            to: Party::Anyone,
            is_enabled: true,
            description: String::new(),
        };
        let admins = properties::Command::Set {
            key: ADMIN_GROUP.into(),
            value: "Admins".into(),
        };

        let mut world = World::default();
        for command in [
            create_group("Admins"),
            create_group("Banned"),
            rules::Command::Add((Arc::new(rule), None)).into(),
            admins.into(),
        ] {
            world.apply(command).outcome.unwrap();
        }
        Arc::new(world.state)
    }

    #[test]
    fn a_split_change_restricts_first_and_takes_the_callers_role_last() {
        let leaves = ("ann@example.org", None);
        let joins = ("intern@example.org", Some(groups::Role::Member));
        let [admins, banned, sales, board, room] = [0, 1, 2, 3, 4];
        let mut steps = vec![
            step(admins, edit_members("Admins", &[leaves])),
            step(banned, edit_members("Banned", &[leaves])),
            step(sales, edit_members("Sales", &[leaves, joins])),
            step(board, create_group("Board")),
            step(room, edit_room()),
        ];
        steps.extend(vec![step(PADDING, create_group("New")); 25_000]);

        let draft = Transition {
            before: company(),
            after: company(),
        };
        let caller = Caller::new("ann", ClientAddress::LOCALHOST, "REST API");
        let entries = into_entries(steps, &draft, &caller, &domain());

        let items = entries.iter().flatten().map(|step| step.item);
        assert_eq!(
            Vec::from_iter(items.filter(|item| *item != PADDING)),
            [board, sales, room, banned, sales, admins]
        );
        assert_eq!(entries.last().unwrap().len(), 1);
    }
}
