//! Creates a room, or replaces its settings and affiliations.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Resource};
use serde::{Deserialize, Serialize};

use super::entity::UserOrGroup;
use super::event::{Cause, RoomEvent};
use super::overwrite::Overwrite;
use super::room::{Address, Room, Subject};
use super::settings::Settings;
use super::{ROOMS_MAX, Rooms, invite};
use crate::affiliations::{Affiliate, Affiliation, MAX_AFFILIATES};
use crate::diff::difference;
use crate::{Context, Effect, Exceeded, Output, Refusal, State};

/// One entry in the affiliations of a [`Definition`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AffiliationEntry {
    pub affiliation: Affiliation,
    pub name: UserOrGroup,
    /// Whether a duplicate of this entry is an error. That is the case in lists of users, but not
    /// in lists of groups.
    pub must_be_unique: bool,
}

/// A room as a client defines it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definition {
    pub address: Address,
    /// The name of its service, if the service may be created.
    pub service: Option<String>,
    /// Whether its first owner may create rooms.
    pub permitted: bool,
    pub settings: Settings,
    pub subject: Option<Box<str>>,
    /// `None` keeps the stored time, or uses the current time for a new room.
    pub created: Option<Timestamp>,
    /// `None` uses the current time.
    pub modified: Option<Timestamp>,
    /// Owners, admins, members and outcasts, each with users before groups. Of duplicates, the last
    /// entry wins.
    pub affiliations: Vec<AffiliationEntry>,
    /// Whether to invite the users who get a new affiliation.
    pub invite: bool,
    /// Only set for a room that is imported from another server.
    #[serde(with = "Since::<2>")]
    pub imported: Option<ImportedRoomState>,
    /// Only set for a request that can omit fields.
    #[serde(with = "Since::<8>")]
    pub overwrite: Option<Overwrite>,
}

/// State that an imported room brings from its previous server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedRoomState {
    /// When the subject was set, and by whom.
    pub subject: Option<(Timestamp, Option<Resource>)>,
    /// Reserved nicknames, of users with an affiliation.
    pub nicks: Vec<(BareJid, Resource)>,
}

/// The settings and affiliations that a [`Definition`] gives its room.
pub(super) struct Resolved {
    pub settings: Settings,
    /// Of duplicates, the last entry wins.
    pub affiliations: Vec<(Affiliate, Affiliation)>,
}

impl Definition {
    /// What each entry of the affiliations stands for.
    fn affiliates(
        &self,
        old: Option<&Room>,
        state: &State,
        rooms: &Rooms,
    ) -> Result<Vec<Affiliate>, Refusal> {
        let affiliate = |entry: &AffiliationEntry| match &entry.name {
            UserOrGroup::Bare(name) => {
                let list = old.map(|room| (room, entry.affiliation));
                Ok(Affiliate::User(name.meaning(state, list).clone()))
            }
            name => name.affiliate(state, entry.affiliation, rooms),
        };
        self.affiliations.iter().map(affiliate).collect()
    }

    /// Adds what the room keeps of `old`, and its default owner. `affiliates` has one item for each entry.
    pub(super) fn resolve(
        &self,
        old: Option<&Room>,
        affiliates: Vec<Affiliate>,
        is_admin: impl Fn(&BareJid) -> bool,
    ) -> Result<Resolved, Refusal> {
        let listed = Vec::from_iter(affiliates.into_iter().zip(&self.affiliations));
        let Some(overwrite) = &self.overwrite else {
            return Ok(Resolved {
                settings: self.settings.clone(),
                affiliations: without_duplicates(listed)?,
            });
        };

        // A name that the request lists leaves the list that it was in.
        let named = BTreeSet::from_iter(listed.iter().map(|(affiliate, _)| affiliate));
        let kept = old
            .into_iter()
            .flat_map(|room| overwrite.kept_affiliations(room))
            .filter(|(affiliate, _)| !named.contains(affiliate));
        let mut affiliations = Vec::from_iter(kept.map(|(who, what)| (who.clone(), what)));

        // The default owner may have been renamed or demoted since the proposal.
        let has_owner = (affiliations.iter().map(|(_, what)| *what))
            .chain(self.affiliations.iter().map(|entry| entry.affiliation))
            .any(|affiliation| affiliation == Affiliation::Owner);
        let owner = overwrite
            .added_owner(old.is_some(), has_owner)
            .filter(|owner| is_admin(owner))
            .map(|owner| Affiliate::User(owner.clone()));
        let owner_entry = owner.clone().map(|owner| AffiliationEntry {
            affiliation: Affiliation::Owner,
            name: owner.into(),
            must_be_unique: true,
        });
        let listed = owner.zip(owner_entry.as_ref()).into_iter().chain(listed);
        affiliations.extend(without_duplicates(listed)?);

        let mut settings = self.settings.clone();
        if let Some(old) = old {
            settings = overwrite.settings(&old.settings, &settings);
            overwrite.check(old, &settings, &affiliations)?;
        }
        Ok(Resolved {
            settings,
            affiliations,
        })
    }

    /// Returns the effect that creates the service, if it is missing and may be created.
    fn service(&self, state: &State) -> Result<Option<Effect>, Refusal> {
        let service = &self.address.service;
        match &self.service {
            _ if state.services.contains(service) => Ok(None),
            None => Err(Refusal::ServiceNotFound(service.to_string())),
            Some(_) if state.services.is_full() => Err(Refusal::TooMany(Exceeded::ChatServices)),
            Some(name) => Ok(Some(Effect::ServiceNeeded {
                service: service.clone(),
                name: name.clone(),
            })),
        }
    }
}

/// Refuses a user who is listed twice.
///
/// COMPAT(openfire): Openfire reads a bare name as a domain, so there it conflicts with no JID. If the notations differ, the
/// first entry therefore wins, unless that would drop a ban.
fn without_duplicates<'e>(
    listed: impl IntoIterator<Item = (Affiliate, &'e AffiliationEntry)>,
) -> Result<Vec<(Affiliate, Affiliation)>, Refusal> {
    let is_bare = |entry: &AffiliationEntry| matches!(entry.name, UserOrGroup::Bare(_));
    let mut seen = BTreeMap::<Affiliate, &AffiliationEntry>::new();
    let mut duplicates = BTreeSet::new();
    let mut all = Vec::new();

    for (affiliate, entry) in listed {
        let first = seen.get(&affiliate).filter(|_| entry.must_be_unique);
        let Some(first) = first else {
            if entry.must_be_unique {
                seen.insert(affiliate.clone(), entry);
            }
            all.push((affiliate, entry.affiliation));
            continue;
        };

        let drops_ban =
            entry.affiliation == Affiliation::Outcast && first.affiliation != Affiliation::Outcast;
        if is_bare(first) == is_bare(entry) || drops_ban {
            duplicates.insert(match affiliate {
                Affiliate::User(jid) => jid.to_string(),
                Affiliate::Group(name) => name,
            });
        }
    }

    match duplicates.is_empty() {
        true => Ok(all),
        false => Err(Refusal::AffiliatesTwice(duplicates.into_iter().collect())),
    }
}

/// The affiliations before a change, for everyone who has one before or after it.
type PreviousAffiliations = BTreeMap<Affiliate, Option<Affiliation>>;

impl Rooms {
    pub(super) fn define(
        &mut self,
        cx: &Context,
        definition: Definition,
        state: &State,
    ) -> Result<Output, Refusal> {
        let old = self.at(&definition.address);
        let old = old.map(Arc::as_ref);
        let affiliates = definition.affiliates(old, state, self)?;
        let is_admin = |jid: &BareJid| {
            let name = cx.username(jid);
            name.is_some_and(|name| state.properties.is_admin(&name, &jid.to_domain()))
        };
        let resolved = definition.resolve(old, affiliates, is_admin)?;

        let mut output = Output {
            effects: definition.service(state)?.into_iter().collect(),
            ..Output::default()
        };
        let exists = old.is_some();
        let mut room = match old {
            Some(room) => Room::clone(room),
            None => self.new_room(cx, &definition)?,
        };
        room.affiliations.follow_rules(cx);
        let before = replace_affiliations(&mut room, resolved.affiliations)?;
        if exists {
            let (old, new) = (
                room.settings.audit_values(),
                resolved.settings.audit_values(),
            );
            output.changes = difference(cx.rules(), &old, &new);
        }
        room.settings = Arc::new(resolved.settings);
        room.created = definition.created.unwrap_or(room.created);
        let address = definition.address;
        if definition.invite {
            output.append(invitations(cx, &address, &room, state, &before, exists)?);
        }
        let created = (!exists).then_some(RoomEvent::Created);
        let imported = definition.imported.unwrap_or_default();
        let subject = set_subject(cx, &mut room, definition.subject, imported.subject);
        for (user, nick) in imported.nicks {
            if !room.is_nick_taken(&nick, &user) {
                room.affiliations.reserve(&user, Some(nick));
            }
        }
        room.modified = definition
            .modified
            .unwrap_or_else(|| self.modification_time(cx, &address, &room));

        let events = created.into_iter().chain(subject).collect();
        room.is_locked = false;
        let affiliates = before.into_keys().collect();
        let cause = Cause::default();
        self.commit(&address, room, affiliates, events, &cause, &mut output);
        Ok(output)
    }

    /// The modification time of a stored room that is about to be replaced with `new`, a changed copy of it.
    pub(super) fn modification_time(
        &self,
        cx: &Context,
        address: &Address,
        new: &Room,
    ) -> Timestamp {
        let old = self.at(address);
        let is_unchanged = old.is_some_and(|old| old.visible_fields() == new.visible_fields());

        match is_unchanged && cx.rules().ignores_unchanged_updates() {
            true => new.modified,
            false => cx.at,
        }
    }

    fn new_room(&self, cx: &Context, definition: &Definition) -> Result<Room, Refusal> {
        let address = &definition.address;
        if !definition.permitted || self.retired.contains(address) {
            return Err(Refusal::RoomForbidden(address.room.to_string()));
        }
        if self.len() >= ROOMS_MAX {
            return Err(Refusal::TooMany(Exceeded::Rooms));
        }
        Ok(Room::new(cx.at, cx.index))
    }
}

pub(super) fn set_subject(
    cx: &Context,
    room: &mut Room,
    new: Option<Box<str>>,
    imported: Option<(Timestamp, Option<Resource>)>,
) -> Option<RoomEvent> {
    if room.subject.as_ref().map(|subject| &subject.text) == new.as_ref() {
        return None;
    }
    let (at, by) = imported.unwrap_or((cx.at, None));
    let subject = |text| Subject {
        text,
        at,
        by,
        author: None,
    };
    room.subject = new.clone().map(subject).map(Arc::new);
    Some(RoomEvent::SubjectChanged(new))
}

fn replace_affiliations(
    room: &mut Room,
    affiliates: Vec<(Affiliate, Affiliation)>,
) -> Result<PreviousAffiliations, Refusal> {
    let old = room.affiliations.in_order().into_iter();
    let mut before: PreviousAffiliations = old
        .map(|(affiliate, affiliation)| (affiliate.clone(), Some(affiliation)))
        .collect();
    // Only the last entry counts. Otherwise a user who is listed twice would lose their position in
    // the list.
    let last: BTreeMap<Affiliate, Affiliation> = affiliates.iter().cloned().collect();
    for affiliate in before
        .keys()
        .filter(|affiliate| !last.contains_key(*affiliate))
    {
        room.affiliations.revoke(affiliate);
    }
    for (affiliate, affiliation) in affiliates {
        if last.get(&affiliate) == Some(&affiliation) {
            before.entry(affiliate.clone()).or_insert(None);
            room.affiliations.grant(affiliate, affiliation);
        }
    }
    if room.affiliations.owners() == 0 {
        return Err(Refusal::LastOwner);
    }
    if room.affiliations.len() > MAX_AFFILIATES {
        return Err(Refusal::TooMany(Exceeded::RoomAffiliations));
    }
    Ok(before)
}

/// Invites the users with a new affiliation, except outcasts and the first owner of a new room, who
/// is its creator.
fn invitations(
    cx: &Context,
    address: &Address,
    room: &Room,
    state: &State,
    before: &PreviousAffiliations,
    exists: bool,
) -> Result<Output, Refusal> {
    let owners = room.affiliations.list(Affiliation::Owner);
    let creator = owners.first().filter(|_| !exists);
    let is_new = |affiliate: &&Affiliate| {
        before.get(*affiliate).copied().flatten() != room.affiliations.of(affiliate)
            && creator != Some(affiliate)
    };
    let mut output = Output::default();
    for affiliation in [Affiliation::Admin, Affiliation::Owner, Affiliation::Member] {
        let new = room
            .affiliations
            .list(affiliation)
            .into_iter()
            .filter(is_new);
        output.append(invite::new_affiliates(
            cx,
            address,
            room,
            state,
            affiliation,
            new,
        )?);
    }
    Ok(output)
}
