//! Cost estimates for changes to rooms: invitations times their text, and events times the
//! occupants.

use std::collections::BTreeMap;

use hearth_base::clock::Timestamp;
use hearth_base::formats::NEWEST;
use hearth_base::jid::{BareJid, Domain, Resource};

use super::Cost;
use super::messages::{from_server, sessions_of};
use super::pubsub;
use super::sizes::{ENVELOPE_BYTES, text_len};
use crate::affiliations::{Affiliate, Affiliation};
use crate::communication_rules::{self, AffectedOccupants, OccupantCheck};
use crate::pubsub::Host;
use crate::rooms::{
    Address, Change, Command, Definition, Grant, MAX_AFFILIATION_NOTICES, ModerationAction,
    PRESENCE_MAX, Patch, Role, Room, Settings, UserOrGroup,
};
use crate::{Context, State};

/// Granting or revoking one affiliation, in microseconds.
const PER_AFFILIATION: usize = 4;
/// The maximum number of admins that a membership request is sent to.
const MAX_ADMINS_NOTIFIED: usize = 100;

pub(super) fn cost(command: &Command, size: usize, state: &State) -> Cost {
    let with = |address: &Address, cost: &dyn Fn(&Target) -> Cost| {
        Target::find(address, state).map_or_else(Cost::default, |target| cost(&target))
    };
    match command {
        Command::Define(definition) => define(definition, state),
        Command::DefineEach(all) => all.iter().map(|one| define(one, state)).sum(),
        Command::Destroy {
            address,
            reason,
            password,
            ..
        } => with(address, &|target| {
            let password = password.as_ref().map(|one| one.expose());
            target.destroy(optional_len(reason.as_deref()) + optional_len(password))
        }),
        Command::Patch(patch) => {
            let entries = Cost::work(PER_AFFILIATION * patch.affiliations.len());
            entries + with(&patch.address, &|target| target.patch(patch))
        }
        Command::Grant(grant) => with(&grant.address, &|target| target.grant(grant)),
        Command::Invite {
            address,
            names,
            reason,
            ..
        } => with(address, &|target| target.invite(names, reason.as_deref())),
        Command::Enter { address, entrant } => with(address, &|target| {
            target.commit() + target.announce(1, entrant.presence.len())
        }),
        Command::Register(new) => with(&new.address, &|target| {
            let admins = target.room.affiliations.len().min(MAX_ADMINS_NOTIFIED);
            let search = Cost::work(target.room.affiliations.len() / 4);
            target.commit()
                + search
                + from_server(ENVELOPE_BYTES + new.approval_request.len(), 1) * admins
        }),
        Command::Moderate {
            address, changes, ..
        } => with(address, &|target| target.moderate(changes)),
        Command::Configure {
            address, settings, ..
        } => with(address, &|target| target.configure(settings)),
        Command::SetRole {
            address,
            nicks,
            reason,
            ..
        } => with(address, &|target| {
            target.commit() + target.set_roles(nicks.iter(), optional_len(reason.as_deref()))
        }),
        Command::SetVcard(new) => {
            pubsub::revision(Host::Room(new.address.clone()), &new.revision, state)
        }
        Command::Retire(_) => Cost::bulk(size),
        Command::Decline(_) => Cost::default(),
        // One event each, or a slice of them. Leaving must always be possible.
        Command::Revoke { .. }
        | Command::Leave { .. }
        | Command::Evict(_)
        | Command::Expire(_)
        | Command::ExpireLostOccupants(_) => Cost::default(),
    }
}

/// Finding and removing the occupants whom the rules deny their rooms after this command.
pub(super) fn denials(
    command: &communication_rules::Command,
    domain: &Domain,
    state: &State,
) -> Cost {
    let cx = Context::new(state.index, Timestamp(0), domain.clone(), NEWEST);
    let mut rules = state.communication_rules.clone();
    if !state.rules().removes_denied_occupants() || rules.apply(&cx, command.clone()).is_err() {
        return Cost::default();
    }

    let search = state.rooms.len() / 10 + state.rooms.occupied() * (1 + rules.list().len() / 50);
    let check = OccupantCheck {
        rules,
        groups: state.groups.clone(),
        affected: AffectedOccupants::All,
    };
    let removal = |(address, serials): &(Address, Vec<u64>)| {
        let target = Target::find(address, state)?;
        let staying = target.occupants().saturating_sub(serials.len());
        Some(target.commit() + target.announce_to(staying + 1, serials.len(), 0))
    };

    let denied = check.denied(&state.rooms, domain);
    Cost::work(search) + denied.iter().filter_map(removal).sum()
}

/// Presuming that new directory users are in the groups that rooms ban.
pub(super) fn presumptions(new_users: usize, state: &State) -> Cost {
    if new_users == 0 || !state.rules().bans_ungrouped_users() {
        return Cost::default();
    }

    let of_group = |name: &str| {
        let group = Affiliate::Group(name.to_owned());
        let banning = state.rooms.banning(&group);
        let commits = banning.filter_map(|address| Some(Target::find(address, state)?.commit()));
        commits
            .reduce(|sum, one| sum + one)
            .map_or(Cost::work(1), |sum| sum + Cost::work(new_users))
    };
    state.groups.in_directory().map(|name| of_group(name)).sum()
}

fn define(definition: &Definition, state: &State) -> Cost {
    let target = Target::find(&definition.address, state);
    let new = definition.affiliations.iter().filter(|entry| {
        let granted = |target: &Target| target.affiliation_of(&entry.name);
        target.as_ref().and_then(granted) != Some(entry.affiliation)
    });
    let invited = new.clone().filter(|_| definition.invite);
    let bytes = invitation_len(&definition.address, &definition.settings, None);
    let invited: Cost = invited
        .map(|entry| invitations(&entry.name, bytes, state))
        .sum();
    let existing = target.as_ref().map_or_else(Cost::default, |target| {
        Cost::work(target.room.affiliations.len())
            + target.configure(&definition.settings)
            + target.announce_affiliations(new.count(), 0)
    });
    Cost::work(30 + PER_AFFILIATION * definition.affiliations.len()) + invited + existing
}

/// An existing room that a command is about.
struct Target<'s> {
    address: &'s Address,
    room: &'s Room,
    state: &'s State,
}

impl<'s> Target<'s> {
    fn find(address: &'s Address, state: &'s State) -> Option<Self> {
        let room = state.rooms.get(&address.service, &address.room)?;
        Some(Self {
            address,
            room,
            state,
        })
    }

    fn occupants(&self) -> usize {
        self.room.occupant_count()
    }

    fn affiliation_of(&self, name: &UserOrGroup) -> Option<Affiliation> {
        self.room.affiliations.of(&name.meaning(self.state, None))
    }

    /// Storing the room re-evaluates the role of every occupant.
    fn commit(&self) -> Cost {
        Cost::work(20 + self.occupants() / 2)
    }

    /// Events with a text of this many bytes, each sent to all occupants.
    fn announce(&self, events: usize, text: usize) -> Cost {
        self.announce_to(self.occupants(), events, text)
    }

    /// An event is rendered in up to three variants, and all occupants are scanned for it.
    fn announce_to(&self, recipients: usize, events: usize, text: usize) -> Cost {
        if self.occupants() == 0 {
            return Cost::default();
        }
        let bytes = ENVELOPE_BYTES + text;
        let rendered = Cost::stored(bytes) * recipients.clamp(1, 3);
        let search = Cost::work(5 + self.occupants() / 50);
        (rendered + search + Cost::sent(bytes, recipients)) * events
    }

    /// New affiliations of users who are not in the room go to those who may see real JIDs.
    fn announce_affiliations(&self, changes: usize, reason: usize) -> Cost {
        let recipients = match self.room.settings.can_anyone_discover_jid {
            true => self.occupants(),
            false => self
                .room
                .iter()
                .filter(|one| one.role == Role::Moderator)
                .count(),
        };
        self.announce_to(recipients, changes.min(MAX_AFFILIATION_NOTICES), reason)
    }

    /// Each occupant gets a stanza of its own.
    fn destroy(&self, text: usize) -> Cost {
        let farewell = Cost::stored(text) + Cost::work(1) + Cost::sent(ENVELOPE_BYTES + text, 1);
        farewell * self.occupants() + Cost::work(self.room.affiliations.len() / 2)
    }

    fn grant(&self, grant: &Grant) -> Cost {
        let is_new = |name: &&UserOrGroup| self.affiliation_of(name) != Some(grant.affiliation);
        let new = grant.names.iter().filter(is_new);
        let bytes = invitation_len(self.address, &self.room.settings, None);
        let invited = new.clone().filter(|_| grant.invite);
        let replaced = usize::from(grant.replace) * self.room.affiliations.len();
        self.commit()
            + Cost::work(PER_AFFILIATION * (grant.names.len() + replaced))
            + self.announce_affiliations(new.count() + replaced, 0)
            + invited
                .map(|name| invitations(name, bytes, self.state))
                .sum()
    }

    fn patch(&self, patch: &Patch) -> Cost {
        let settings = patch.settings.applied_to(&self.room.settings);
        let bytes = invitation_len(self.address, &settings, None);
        let new = patch
            .affiliations
            .iter()
            .filter(|(affiliate, new)| self.room.affiliations.of(affiliate) != *new);

        let invited = new
            .clone()
            .filter(|_| patch.invite)
            .map(|(affiliate, _)| match affiliate {
                Affiliate::User(jid) => UserOrGroup::Jid(jid.clone().into()),
                Affiliate::Group(name) => UserOrGroup::Group(name.clone()),
            });
        let invitations: Cost = invited
            .map(|name| invitations(&name, bytes, self.state))
            .sum();

        self.configure(&settings) + self.announce_affiliations(new.count(), 0) + invitations
    }

    fn invite(&self, names: &[UserOrGroup], reason: Option<&str>) -> Cost {
        let bytes = invitation_len(self.address, &self.room.settings, reason);
        let invited = names
            .iter()
            .map(|name| invitations(name, bytes, self.state));
        let admitted = match self.room.settings.members_only {
            true => self.commit() + self.announce_affiliations(names.len(), 0),
            false => Cost::default(),
        };
        admitted + invited.sum()
    }

    /// The last reason in a request is attached to all its events.
    fn moderate(&self, changes: &[Change]) -> Cost {
        let reason = changes.iter().rev().find_map(|one| one.reason.as_deref());
        let reason = optional_len(reason);
        let mut inside = BTreeMap::<&BareJid, usize>::new();
        for occupant in self.room.iter() {
            *inside.entry(&occupant.session.bare).or_default() += 1;
        }
        let invitation = invitation_len(self.address, &self.room.settings, None);
        let (mut cost, mut nicks, mut outsiders) = (self.commit(), Vec::new(), 0);
        for change in changes {
            cost = cost
                + match &change.action {
                    ModerationAction::Role(nick, _) => {
                        nicks.push(nick);
                        Cost::default()
                    }
                    ModerationAction::Nickname(..) => {
                        Cost::work(PER_AFFILIATION + self.occupants() / 50)
                    }
                    ModerationAction::Affiliation(user, affiliation) => {
                        let sessions = inside.get(user).copied().unwrap_or(0);
                        outsiders += usize::from(sessions == 0);
                        let invites = self.room.settings.members_only
                            && affiliation.is_some_and(|new| new != Affiliation::Outcast);
                        let invited = from_server(invitation, sessions_of(user, self.state));
                        Cost::work(PER_AFFILIATION)
                            + self.change_occupant(sessions, reason)
                            + invited * usize::from(invites)
                    }
                };
        }
        cost + self.set_roles(nicks.into_iter(), reason)
            + self.announce_affiliations(outsiders, reason)
    }

    fn set_roles<'n>(&self, nicks: impl Iterator<Item = &'n Resource>, reason: usize) -> Cost {
        let mut inside = BTreeMap::<&Resource, usize>::new();
        for occupant in self.room.iter() {
            *inside.entry(&occupant.nick).or_default() += 1;
        }
        let sessions = nicks.map(|nick| inside.get(nick).copied().unwrap_or(0));
        sessions
            .map(|sessions| self.change_occupant(sessions, reason))
            .sum()
    }

    /// Each session of the occupant gets a stanza of its own, and the others get one for all of them.
    fn change_occupant(&self, sessions: usize, reason: usize) -> Cost {
        let own = Cost::work(5) + Cost::stored(ENVELOPE_BYTES + reason);
        let others = self.announce(usize::from(sessions > 0), PRESENCE_MAX + reason);
        own * sessions + others
    }

    /// A room that becomes members-only removes all unaffiliated occupants.
    fn configure(&self, settings: &Settings) -> Cost {
        let guests = self.room.iter().filter(|one| one.affiliation.is_none());
        let removed = usize::from(settings.members_only) * guests.count();
        let staying = self.occupants() - removed;
        self.commit() + self.announce(3, 0) + self.announce_to(staying, removed, 0)
    }
}

/// The invitations for a user, or for all members of a group.
fn invitations(name: &UserOrGroup, bytes: usize, state: &State) -> Cost {
    let invite = |user: &BareJid| from_server(bytes + user.len(), sessions_of(user, state));
    let group = |name: &str| Some(from_server(bytes, 1) * state.groups.get(name)?.len());
    match name {
        UserOrGroup::Jid(jid) => {
            invite(&jid.bare) + Cost::stored(jid.resource.as_ref().map_or(0, |one| one.len()))
        }
        UserOrGroup::Bare(name) => invite(name.account()),
        UserOrGroup::Group(name) => group(name).unwrap_or_default(),
        UserOrGroup::Either(name, user) => group(name)
            .or_else(|| user.as_ref().map(invite))
            .unwrap_or_default(),
    }
}

/// An invitation names its room up to four times, and carries the room's password.
fn invitation_len(address: &Address, settings: &Settings, reason: Option<&str>) -> usize {
    let password = settings.required_password().map(|one| one.expose());
    let room = address.room.len() + address.service.len();
    ENVELOPE_BYTES + 4 * room + optional_len(password) + optional_len(reason)
}

fn optional_len(text: Option<&str>) -> usize {
    text.map_or(0, text_len)
}
