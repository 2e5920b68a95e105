//! Patches of rooms.

use std::collections::BTreeMap;

use hearth_base::jid::Domain;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::{
    Address, AffiliationEntry, AllowPm, Command as Rooms, Definition, Password, Patch as RoomPatch,
    Role, Room, RoomOrigin, Settings, SettingsPatch,
};
use hearth_state::{Command, Refusal, State};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use super::schema::list_of;
use super::{Document, Patch, PatchManager, creates, jid_of, user_key};
use crate::chat::rooms::{
    NAME_MAX, TEXT_MAX, check_not_a_group, default_owner, is_banned_group, may_create,
};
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

impl Default for RoomDocument {
    fn default() -> Self {
        Self::with_settings(&Settings::initial(RoomOrigin::Administrator))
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
    fn with_settings(settings: &Settings) -> Self {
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
            // The schema has refused other values.
            allow_pm: AllowPm::from_name(&self.allow_pm).unwrap_or_default(),
        }
    }
}

/// The users and groups that a patch names, with their new affiliations. The order is that of a [`Definition`].
fn affiliations(
    patch: &Patch<RoomDocument>,
    own: &Domain,
) -> Result<Vec<(Affiliate, Option<Affiliation>)>, Invalid> {
    let position = |value: &serde_json::Value| {
        Affiliation::ALL
            .iter()
            .position(|one| value == one.as_str())
    };

    let mut entries = Vec::new();
    for (key, value) in patch.entry_values(RoomDocument::USERS) {
        entries.push((Affiliate::User(jid_of(key, own)?), position(value)));
    }
    for (name, value) in patch.entry_values(RoomDocument::GROUPS) {
        entries.push((Affiliate::Group(name.to_owned()), position(value)));
    }

    entries.sort_by_key(|(_, position)| *position);
    let with_affiliation = |(affiliate, position): (_, Option<usize>)| {
        (affiliate, position.map(|at| Affiliation::ALL[at]))
    };
    Ok(entries.into_iter().map(with_affiliation).collect())
}

fn entry(affiliate: Affiliate, affiliation: Affiliation) -> AffiliationEntry {
    AffiliationEntry {
        affiliation,
        name: affiliate.into(),
        must_be_unique: false,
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
        let stored = |state: &State| {
            Some(RoomDocument::of(
                state.rooms.get(&address.service, &address.room)?,
                own,
            ))
        };
        let mut patch = self.with_removals(caller, patch, stored).await?;

        if patch.entries(RoomDocument::GROUPS).next().is_some() {
            let state = self.backend.read_for(caller).await?;
            patch = patch.with_group_names(&state, |name| is_banned_group(name, &state))?;
        }
        self.check_new_bans(caller, address, &patch).await?;
        if creates(caller) {
            return self.create_room(caller, address, &patch, invite).await;
        }

        let values = patch.apply(&address.room, &RoomDocument::default())?;
        let command = Rooms::Patch(Box::new(RoomPatch {
            address: address.clone(),
            settings: SettingsPatch::of(values.settings(), |setting| {
                patch.if_set(setting.name, ()).is_some()
            }),
            subject: patch.if_set("subject", values.subject.as_deref().map(Into::into)),
            affiliations: affiliations(&patch, own)?,
            invite,
        }));
        let text = AuditText::with_details(
            format!("updated MUC room {}", address.room),
            patch.audit_lines(),
        )
        .about_room(address);
        self.execute(caller, text, Command::Rooms(command)).await
    }

    /// Refuses a new ban of a user who has no account and the name of a group.
    async fn check_new_bans(
        &self,
        caller: &Caller,
        address: &Address,
        patch: &Patch<RoomDocument>,
    ) -> Result<(), ServiceError> {
        let own = self.backend.domain();
        let mut bans = affiliations(patch, own)?;
        bans.retain(|(_, affiliation)| *affiliation == Some(Affiliation::Outcast));
        if bans.is_empty() {
            return Ok(());
        }

        let state = self.backend.read_for(caller).await?;
        let room = state.rooms.get(&address.service, &address.room);
        for (affiliate, ban) in bans {
            let is_stored = room.is_some_and(|room| room.affiliations.of(&affiliate) == ban);
            if let Affiliate::User(jid) = &affiliate
                && let Some(name) = jid.local_name(own)
                && !is_stored
                && !state.users.contains(name)
            {
                check_not_a_group(name, &state)?;
            }
        }
        Ok(())
    }

    async fn create_room(
        &self,
        caller: &Caller,
        address: &Address,
        patch: &Patch<RoomDocument>,
        invite: bool,
    ) -> Result<(), ServiceError> {
        let own = self.backend.domain();
        let state = self.backend.read_for(caller).await?;
        if state.rooms.get(&address.service, &address.room).is_some() {
            return Err(Refusal::PreconditionFailed.into());
        }

        let granted = affiliations(patch, own)?.into_iter();
        let granted =
            granted.filter_map(|(affiliate, affiliation)| Some(entry(affiliate, affiliation?)));
        let mut affiliations = Vec::from_iter(granted);
        if affiliations
            .first()
            .is_none_or(|first| first.affiliation != Affiliation::Owner)
        {
            let owner = default_owner(&state, own).ok_or(Refusal::LastOwner)?;
            affiliations.insert(0, entry(Affiliate::User(owner), Affiliation::Owner));
        }

        let values = patch.apply(&address.room, &RoomDocument::default())?;
        let definition = Definition {
            address: address.clone(),
            service: None,
            permitted: may_create(&state, own, affiliations.first().map(|first| &first.name)),
            settings: values.settings(),
            subject: values.subject.as_deref().map(Into::into),
            created: None,
            modified: None,
            affiliations,
            invite,
            imported: None,
            overwrite: None,
        };

        let summary = format!("created new MUC room {}", address.room);
        let text = AuditText::with_details(summary, patch.audit_lines());
        self.execute(
            caller,
            text,
            Command::Rooms(Rooms::Define(Box::new(definition))),
        )
        .await
    }
}

#[cfg(test)]
mod tests {
    use hearth_state::rooms::SETTINGS;
    use serde_json::json;

    use super::*;

    #[test]
    fn each_setting_has_its_name_in_a_document() {
        let all_off = Settings {
            password: Some(Password::new("sesame")),
            ..Settings::default()
        };

        for setting in SETTINGS {
            let mut expected = json!(RoomDocument::with_settings(&all_off));
            assert!(expected.get(setting.name).is_some(), "{}", setting.name);

            if let Some(switch) = setting.switch() {
                let mut settings = all_off.clone();
                (switch.set)(&mut settings, true);
                expected[setting.name] = true.into();
                assert_eq!(json!(RoomDocument::with_settings(&settings)), expected);
            }
        }
    }
}
