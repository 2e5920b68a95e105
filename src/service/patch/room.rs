//! Patches of rooms.

use std::collections::BTreeMap;

use hearth_base::jid::Domain;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::{
    Address, AffiliationEntry, AllowPm, Command as Rooms, Definition, Grant, Password, Role, Room,
    Settings, UserOrGroup,
};
use hearth_state::{Command, Item, Refusal, State};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use super::schema::list_of;
use super::{
    Document, Patch, PatchManager, changed_entries, check_groups, creates, jid_of, stored_or_new,
    user_key,
};
use crate::backend::Request;
use crate::rooms::{NAME_MAX, TEXT_MAX, default_owner, details, may_create};
use crate::{AuditText, Caller, Invalid, ServiceError};

/// The settings and the affiliations of a room.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
#[schemars(rename = "Room")]
#[allow(
    clippy::struct_excessive_bools,
    reason = "each is a setting of its own"
)]
pub struct RoomDocument {
    /// The display name.
    #[schemars(length(max = NAME_MAX))]
    natural_name: Option<String>,
    /// What the room is for.
    #[schemars(length(max = TEXT_MAX))]
    description: Option<String>,
    /// The password required to enter. Only callers who may change the room can read it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>", length(max = NAME_MAX), extend("format" = "password"))]
    pub password: Option<Password>,
    /// The current subject.
    #[schemars(length(max = TEXT_MAX))]
    subject: Option<String>,
    /// The maximum number of occupants; 0 means unlimited.
    max_users: u32,
    /// Whether the room outlives its last occupant.
    persistent: bool,
    /// Whether the room is listed.
    public_room: bool,
    /// Whether users may register with the room.
    registration_enabled: bool,
    /// Whether everyone sees the occupants' real JIDs.
    #[serde(rename = "canAnyoneDiscoverJID")]
    can_anyone_discover_jid: bool,
    /// Whether occupants may change the subject.
    can_occupants_change_subject: bool,
    /// Whether occupants may invite others.
    can_occupants_invite: bool,
    /// Whether occupants may change their nickname.
    can_change_nickname: bool,
    /// Whether messages are archived.
    log_enabled: bool,
    /// Whether members may only enter under their registered nickname.
    login_restricted_to_nickname: bool,
    /// Whether only members may enter.
    members_only: bool,
    /// Whether only those with voice may speak.
    moderated: bool,
    /// The roles whose presence is broadcast.
    #[schemars(schema_with = "roles_schema")]
    broadcast_presence_roles: Vec<String>,
    /// Who may send private messages.
    #[serde(rename = "allowPM")]
    #[schemars(extend("enum" = ["anyone", "participants", "moderators", "none"]))]
    allow_pm: String,
    /// The affiliation of each user, by username or JID, and of each domain, as `@example.org`.
    #[schemars(schema_with = "affiliations_schema")]
    affiliations: BTreeMap<String, String>,
    /// The affiliation of each group's members, by the name of the group.
    #[schemars(schema_with = "affiliations_schema")]
    group_affiliations: BTreeMap<String, String>,
}

fn roles_schema(_: &mut SchemaGenerator) -> Schema {
    list_of(Role::ALL.map(Role::as_str))
}

fn affiliations_schema(_: &mut SchemaGenerator) -> Schema {
    let names = Affiliation::ALL.map(Affiliation::as_str);
    json_schema!({ "type": "object", "additionalProperties": { "type": "string", "enum": names } })
}

/// A room as a client creates it.
impl Default for RoomDocument {
    fn default() -> Self {
        Self::with_settings(&Settings {
            persistent: true,
            public: true,
            can_change_nickname: true,
            broadcast: Role::ALL.to_vec(),
            ..Settings::default()
        })
    }
}

impl Document for RoomDocument {
    const PATCH_NAME: &'static str = "RoomPatch";
    const USERS: Option<&'static str> = Some("affiliations");
    const GROUPS: Option<&'static str> = Some("groupAffiliations");

    fn normalize(&mut self, _: &str) -> Result<(), Invalid> {
        let mut roles = Vec::new();
        for role in self.broadcast_presence_roles.drain(..) {
            if !roles.contains(&role) {
                roles.push(role);
            }
        }
        self.broadcast_presence_roles = roles;
        Ok(())
    }
}

impl RoomDocument {
    pub fn of(room: &Room, own: &Domain) -> Self {
        let mut document = Self::with_settings(&room.settings);
        document.subject = room
            .subject
            .as_ref()
            .map(|subject| subject.text.to_string());

        for (affiliate, affiliation) in room.affiliations.in_order() {
            let affiliation = affiliation.as_str().to_owned();
            match affiliate {
                Affiliate::User(jid) => document
                    .affiliations
                    .insert(user_key(jid, own), affiliation),
                Affiliate::Group(name) => document
                    .group_affiliations
                    .insert(name.clone(), affiliation),
            };
        }
        document
    }

    /// A document without a subject and affiliations.
    pub fn with_settings(settings: &Settings) -> Self {
        Self {
            natural_name: settings.natural_name.as_deref().map(str::to_owned),
            description: settings.description.as_deref().map(str::to_owned),
            password: settings.password.clone(),
            subject: None,
            max_users: settings.max_users,
            persistent: settings.persistent,
            public_room: settings.public,
            registration_enabled: settings.registration_enabled,
            can_anyone_discover_jid: settings.can_anyone_discover_jid,
            can_occupants_change_subject: settings.can_occupants_change_subject,
            can_occupants_invite: settings.can_occupants_invite,
            can_change_nickname: settings.can_change_nickname,
            log_enabled: settings.log_enabled,
            login_restricted_to_nickname: settings.login_restricted_to_nickname,
            members_only: settings.members_only,
            moderated: settings.moderated,
            broadcast_presence_roles: settings
                .broadcast
                .iter()
                .map(|role| role.as_str().to_owned())
                .collect(),
            allow_pm: settings.allow_pm.as_str().to_owned(),
            affiliations: BTreeMap::new(),
            group_affiliations: BTreeMap::new(),
        }
    }

    fn settings(&self) -> Settings {
        Settings {
            natural_name: self.natural_name.as_deref().map(Into::into),
            description: self.description.as_deref().map(Into::into),
            password: self.password.clone(),
            max_users: self.max_users,
            persistent: self.persistent,
            public: self.public_room,
            registration_enabled: self.registration_enabled,
            can_anyone_discover_jid: self.can_anyone_discover_jid,
            can_occupants_change_subject: self.can_occupants_change_subject,
            can_occupants_invite: self.can_occupants_invite,
            can_change_nickname: self.can_change_nickname,
            log_enabled: self.log_enabled,
            login_restricted_to_nickname: self.login_restricted_to_nickname,
            members_only: self.members_only,
            moderated: self.moderated,
            broadcast: self
                .broadcast_presence_roles
                .iter()
                .filter_map(|name| Role::from_name(name))
                .collect(),
            allow_pm: AllowPm::from_name(&self.allow_pm),
        }
    }

    /// In the order of a [`Definition`].
    fn entries(&self, own: &Domain) -> Result<Vec<AffiliationEntry>, Invalid> {
        let mut entries = Vec::new();
        for affiliation in Affiliation::ALL {
            let has_it = |(_, own): &(&String, &String)| *own == affiliation.as_str();
            let entry = |name| AffiliationEntry {
                affiliation,
                name,
                must_be_unique: false,
            };

            for (key, _) in self.affiliations.iter().filter(has_it) {
                entries.push(entry(UserOrGroup::Jid(jid_of(key, own)?.into())));
            }
            for (name, _) in self.group_affiliations.iter().filter(has_it) {
                entries.push(entry(UserOrGroup::Group(name.clone())));
            }
        }
        Ok(entries)
    }

    fn has_same_affiliations(&self, other: &Self) -> bool {
        self.affiliations == other.affiliations
            && self.group_affiliations == other.group_affiliations
    }
}

impl PatchManager {
    /// With `invite`, those who gain an affiliation are invited.
    ///
    /// # Errors
    /// Those of `PATCH /hearth/v1/rooms/{roomName}`.
    pub async fn patch_room(
        &self,
        caller: &Caller,
        address: &Address,
        patch: &Patch<RoomDocument>,
        invite: bool,
    ) -> Result<(), ServiceError> {
        let own = self.backend.domain();

        // A grant does not depend on the rest of the room, so it neither conflicts nor takes longer in a large one.
        if let Some((text, grant)) =
            as_grant(own, address, patch, invite)?.filter(|_| !creates(caller))
        {
            let command = Command::Rooms(Rooms::Grant(grant));
            return self
                .backend
                .execute(Request::audited(caller, text, command))
                .await;
        }

        let attempt = async |attempting: &Caller, state: &State| {
            let room = state.rooms.get(&address.service, &address.room);
            let old =
                stored_or_new(
                    caller,
                    room.map(|room| RoomDocument::of(room, own)),
                    || match state.services.get(&address.service) {
                        Some(_) => Refusal::RoomNotFound(address.room.to_string()),
                        None => Refusal::ServiceNotFound(address.service.to_string()),
                    },
                )?;

            let new = patch.apply(&address.room, &old)?;
            let definition = definition(state, own, address, &new, invite)?;
            check_groups(patch, |name| {
                // A deleted group lives on in the rooms that ban it.
                let is_banned = || {
                    state
                        .rooms
                        .banning(&Affiliate::Group(name.to_owned()))
                        .next()
                        .is_some()
                };
                state.groups.contains(name)
                    || old.group_affiliations.contains_key(name)
                    || is_banned()
            })?;

            let verb = if room.is_some() {
                "updated"
            } else {
                "created new"
            };
            let mut lines = details(&definition).to_vec();
            lines.extend(changed_entries(
                "affiliations",
                &old.affiliations,
                &new.affiliations,
            ));
            lines.extend(changed_entries(
                "group affiliations",
                &old.group_affiliations,
                &new.group_affiliations,
            ));
            let text = AuditText::with_details(format!("{verb} MUC room {}", address.room), lines);

            // The smaller command keeps thousands of unchanged affiliations out of the log.
            let command = match room.is_some()
                && new.subject == old.subject
                && new.has_same_affiliations(&old)
            {
                true => Rooms::Configure {
                    address: address.clone(),
                    by: None,
                    settings: Box::new(definition.settings),
                },
                false => Rooms::Define(Box::new(definition)),
            };
            self.backend
                .execute(Request::audited(attempting, text, Command::Rooms(command)))
                .await
        };

        self.until_no_conflict(caller, Item::Room(address.clone()), attempt)
            .await
    }
}

/// The equivalent of a patch that gives some users the same affiliation, and does nothing else.
fn as_grant(
    own: &Domain,
    address: &Address,
    patch: &Patch<RoomDocument>,
    invite: bool,
) -> Result<Option<(AuditText, Grant)>, Invalid> {
    let Some(entries) = patch
        .only(RoomDocument::USERS)
        .filter(|entries| !entries.is_empty())
    else {
        return Ok(None);
    };
    let is_common =
        |affiliation: &Affiliation| entries.values().all(|value| value == affiliation.as_str());
    let Some(affiliation) = Affiliation::ALL.into_iter().find(is_common) else {
        return Ok(None);
    };

    let names = entries
        .keys()
        .map(|key| Ok(UserOrGroup::Jid(jid_of(key, own)?.into())));
    let grant = Grant {
        address: address.clone(),
        affiliation,
        names: names.collect::<Result<_, Invalid>>()?,
        replace: false,
        invite,
    };

    let details = changed_entries(
        "affiliations",
        &BTreeMap::new(),
        &entries.clone().into_iter().collect(),
    );
    let text = AuditText::with_details(
        format!("updated MUC room {}", address.room),
        Vec::from_iter(details),
    );
    Ok(Some((text, grant)))
}

fn definition(
    state: &State,
    own: &Domain,
    address: &Address,
    new: &RoomDocument,
    invite: bool,
) -> Result<Definition, Invalid> {
    let mut affiliations = new.entries(own)?;

    let is_new = state.rooms.get(&address.service, &address.room).is_none();
    if is_new
        && affiliations
            .first()
            .is_none_or(|first| first.affiliation != Affiliation::Owner)
    {
        let owner = AffiliationEntry {
            affiliation: Affiliation::Owner,
            name: default_owner(own)?,
            must_be_unique: false,
        };
        affiliations.insert(0, owner);
    }

    Ok(Definition {
        address: address.clone(),
        service: None,
        permitted: may_create(state, own, affiliations.first().map(|first| &first.name)),
        settings: new.settings(),
        subject: new.subject.as_deref().map(Into::into),
        created: None,
        modified: None,
        affiliations,
        invite,
        imported: None,
    })
}
