//! A MUC room: its settings, affiliations, occupants and history.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Domain, Jid, Localpart, Resource};
use imbl::{OrdMap, Vector};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::decline::SentInvitation;
use super::settings::{AllowPm, Role, Settings};
use crate::affiliations::{Affiliate, Affiliation, Affiliations, MAX_AFFILIATES};
use crate::{Exceeded, IndexKey, Refusal, encoding};

/// The JID of a room, in its parts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Address {
    pub service: Domain,
    pub room: Localpart,
}

impl Address {
    /// The room that a JID would name. `None` for the JID of a service.
    pub fn of(jid: &BareJid) -> Option<Self> {
        let service = jid.to_domain();
        let room = jid.local_user(&service)?;
        Some(Self { service, room })
    }

    pub fn jid(&self) -> BareJid {
        BareJid::new(Some(&self.room), &self.service)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subject {
    pub text: Box<str>,
    /// When it was set.
    pub at: Timestamp,
    /// The nickname of the occupant who set it, or `None` if it was set through the API.
    pub by: Option<Resource>,
    /// See [`GroupchatMessage::author`].
    #[serde(with = "Since::<4>")]
    pub author: Option<IndexKey>,
}

/// A session in a room. A user may be in it with several.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Occupant {
    /// The full JID of the session.
    pub session: Jid,
    /// The serial of the session: a later one may have the same JID.
    pub serial: u64,
    /// The node that holds the connection, and its number for the stream. Nil and 0 for a remote
    /// occupant.
    pub node: Uuid,
    pub stream: u64,
    pub nick: Resource,
    /// The user's own affiliation, or that of a group.
    pub affiliation: Option<Affiliation>,
    pub role: Role,
    /// The user's groups, kept up to date while the session is in the room.
    pub groups: Box<[Arc<str>]>,
    /// Log index at which the session entered.
    pub entered: u64,
    /// The children of the occupant's presence, as canonical XML.
    pub presence: Arc<str>,
}

/// A message to all occupants of a room.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupchatMessage {
    /// Its number in the archive.
    pub id: u64,
    /// The sender's nickname.
    pub nick: Resource,
    /// The sender's real JID.
    pub from: Jid,
    pub body: Box<str>,
    pub at: Timestamp,
    /// The [author key](crate::messages::Archives::author_key) of a local sender. Unlike the JID, it follows
    /// the account.
    #[serde(with = "Since::<4>")]
    pub author: Option<IndexKey>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Room {
    pub settings: Arc<Settings>,
    pub subject: Option<Arc<Subject>>,
    pub created: Timestamp,
    /// When the settings last changed.
    pub modified: Timestamp,
    pub affiliations: Affiliations,
    /// The latest messages, oldest first.
    pub history: Vector<Arc<GroupchatMessage>>,
    /// Log index at which the room was created. It distinguishes the room from an earlier one with
    /// the same name.
    pub since: u64,
    /// Nobody but its owners may enter until one of them has configured it (XEP-0045 §10.1).
    pub is_locked: bool,
    /// Since when the room has been waiting for occupants that were lost with their node.
    pub abandoned: Option<Timestamp>,
    /// By the serial of their session.
    pub(super) occupants: OrdMap<u64, Arc<Occupant>>,
    /// Oldest first.
    pub(super) invitations: Vector<SentInvitation>,
}

/// A room's snapshot record.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredRoom {
    settings: Arc<Settings>,
    subject: Option<Arc<Subject>>,
    created: Timestamp,
    modified: Timestamp,
    affiliations: Vec<(Affiliate, Affiliation)>,
    nicks: Vec<(Resource, BareJid)>,
    history: Vec<Arc<GroupchatMessage>>,
    since: u64,
    is_locked: bool,
    abandoned: Option<Timestamp>,
    occupants: Vec<Arc<Occupant>>,
    #[serde(with = "Since::<4>")]
    covers_domains: bool,
    #[serde(with = "Since::<4>")]
    invitations: Vec<SentInvitation>,
}

impl Room {
    pub fn new(created: Timestamp, since: u64) -> Self {
        Self {
            settings: Arc::default(),
            subject: None,
            created,
            modified: created,
            affiliations: Affiliations::default(),
            history: Vector::new(),
            since,
            is_locked: false,
            abandoned: None,
            occupants: OrdMap::new(),
            invitations: Vector::new(),
        }
    }

    /// The fields of [`Room::content`], for comparison without encoding them.
    pub(super) fn visible_fields(&self) -> impl PartialEq {
        let times = (self.created, self.modified, self.since);
        (&self.settings, &self.subject, times, &self.affiliations)
    }

    /// The encoded parts of the room that the API can change.
    pub fn content(&self) -> Vec<u8> {
        let affiliations = self.affiliations.in_order();
        let times = (self.created, self.modified, self.since);
        encoding::tag_content(&(&self.settings, &self.subject, times, affiliations))
    }

    /// Whether the room is publicly discoverable.
    pub fn is_listed(&self) -> bool {
        self.settings.public && !self.is_locked
    }

    /// The occupant with this session.
    pub fn occupant(&self, serial: u64) -> Option<&Arc<Occupant>> {
        self.occupants.get(&serial)
    }

    pub fn occupant_count(&self) -> usize {
        self.occupants.len()
    }

    /// All occupants, in no meaningful order.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Occupant>> {
        self.occupants.values()
    }

    /// The sessions with this nickname: a user may have several in the room.
    pub fn with_nick(&self, nick: &str) -> impl Iterator<Item = &Arc<Occupant>> {
        self.iter().filter(move |one| one.nick == nick)
    }

    /// Whether a nickname is reserved or in use by another user.
    pub(crate) fn is_nick_taken(&self, nick: &str, user: &BareJid) -> bool {
        let holder = self.affiliations.holder(nick);
        holder.is_some_and(|holder| holder != user)
            || self
                .with_nick(nick)
                .any(|other| other.session.bare != *user)
    }

    /// The occupant, if it may send groupchat messages (XEP-0045 §7.4).
    ///
    /// # Errors
    /// [`Refusal::NotAnOccupant`] or [`Refusal::NoVoice`].
    pub fn speaker(&self, serial: u64) -> Result<&Arc<Occupant>, Refusal> {
        let speaker = self.occupant(serial).ok_or(Refusal::NotAnOccupant)?;
        match speaker.role {
            Role::Visitor if self.settings.moderated => Err(Refusal::NoVoice),
            _ => Ok(speaker),
        }
    }

    /// The occupant, if it may change the subject (XEP-0045 §8.1).
    ///
    /// # Errors
    /// [`Refusal::NotAnOccupant`] or [`Refusal::NotPrivileged`].
    pub(crate) fn subject_setter(&self, serial: u64) -> Result<&Arc<Occupant>, Refusal> {
        let occupant = self.occupant(serial).ok_or(Refusal::NotAnOccupant)?;
        let is_allowed = match occupant.role {
            Role::Moderator => true,
            Role::Participant => self.settings.can_occupants_change_subject,
            Role::Visitor => false,
        };
        is_allowed.then_some(occupant).ok_or(Refusal::NotPrivileged)
    }

    /// The occupant, if it may send private messages.
    ///
    /// # Errors
    /// [`Refusal::NotAnOccupant`] or [`Refusal::NotPrivileged`].
    pub fn private_sender(&self, serial: u64) -> Result<&Arc<Occupant>, Refusal> {
        let occupant = self.occupant(serial).ok_or(Refusal::NotAnOccupant)?;
        let is_allowed = match self.settings.allow_pm {
            AllowPm::Anyone => true,
            AllowPm::Participants => occupant.role != Role::Visitor,
            AllowPm::Moderators => occupant.role == Role::Moderator,
            AllowPm::None => false,
        };
        is_allowed.then_some(occupant).ok_or(Refusal::NotPrivileged)
    }

    /// All occupants, in the order in which they entered.
    pub fn occupants(&self) -> Vec<&Arc<Occupant>> {
        let mut occupants: Vec<_> = self.occupants.values().collect();
        occupants.sort_unstable_by_key(|occupant| occupant.entered);
        occupants
    }
}

impl From<&Room> for StoredRoom {
    fn from(room: &Room) -> Self {
        let affiliations = room.affiliations.in_order().into_iter();
        Self {
            settings: Arc::clone(&room.settings),
            subject: room.subject.clone(),
            created: room.created,
            modified: room.modified,
            affiliations: affiliations
                .map(|(affiliate, what)| (affiliate.clone(), what))
                .collect(),
            nicks: room
                .affiliations
                .nicks()
                .map(|(nick, user)| (nick.clone(), user.clone()))
                .collect(),
            history: room.history.iter().cloned().collect(),
            since: room.since,
            is_locked: room.is_locked,
            abandoned: room.abandoned,
            occupants: room.occupants.values().cloned().collect(),
            covers_domains: room.affiliations.covers_domains,
            invitations: room.invitations.iter().copied().collect(),
        }
    }
}

impl From<StoredRoom> for Room {
    fn from(stored: StoredRoom) -> Self {
        let occupants = stored.occupants.into_iter();
        let mut affiliations: Affiliations = stored.affiliations.into_iter().collect();
        affiliations.covers_domains = stored.covers_domains;
        for (nick, user) in stored.nicks {
            affiliations.reserve(&user, Some(nick));
        }
        Self {
            settings: stored.settings,
            subject: stored.subject,
            created: stored.created,
            modified: stored.modified,
            affiliations,
            history: stored.history.into_iter().collect(),
            since: stored.since,
            is_locked: stored.is_locked,
            abandoned: stored.abandoned,
            invitations: stored.invitations.into(),
            occupants: occupants
                .map(|occupant| (occupant.serial, occupant))
                .collect(),
        }
    }
}

/// Checks that a room that had an owner still has one, and that it does not have too many
/// affiliations.
pub(super) fn check_affiliations(room: &Room, owners_before: usize) -> Result<(), Refusal> {
    if owners_before > 0 && room.affiliations.owners() == 0 {
        return Err(Refusal::LastOwner);
    }
    if room.affiliations.len() > MAX_AFFILIATES {
        return Err(Refusal::TooMany(Exceeded::RoomAffiliations));
    }
    Ok(())
}
