//! The items of a cluster as the documents of a manifest.

use std::sync::Arc;

use data_encoding::HEXLOWER;
use hearth_base::jid::Domain;
use hearth_base::scopes::{Area, Scope};
use hearth_state::communication_rules::Rule;
use hearth_state::properties::CLUSTER_KEY;
use hearth_state::rooms::Address;
use hearth_state::services::MucService;
use hearth_state::{State, federation};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::Kind;
use crate::automation::patch::{BookmarkDocument, Document, GroupDocument, RoomDocument};
use crate::chat::communication_rules::{MAX_DESCRIPTION_CHARS, action_name, party_name};
use crate::chat::federation::policy_name;
use crate::chat::rooms::services;
use crate::common::properties::{DOMAIN, is_masked};
use crate::{Caller, Invalid};

/// All items of one kind.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct ManifestSection {
    /// The XMPP domain of the cluster.
    pub domain: String,
    /// Rules are in the order in which they are tried.
    pub items: Vec<ManifestItem>,
}

/// One item of a cluster's configuration.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ManifestItem {
    /// Its name in a manifest. A rule has none.
    pub name: String,
    /// Its fields, as in a manifest, without a secret. A property has the field `value`.
    #[schemars(with = "serde_json::Map<String, Value>")]
    pub settings: Value,
    /// Whether the LDAP directory manages it.
    pub from_directory: bool,
    /// Whether it is a room with a password, or a secret property.
    pub has_secret: bool,
    /// The SHA-256 digest of the name, a zero byte and the secret, in hex. Null unless the caller can read the secret
    /// elsewhere: with `backup:read`, or for a room with `rooms:write`.
    pub secret_digest: Option<String>,
}

impl ManifestItem {
    fn new(name: impl Into<String>, settings: impl Serialize) -> Self {
        Self {
            name: name.into(),
            settings: json!(settings),
            from_directory: false,
            has_secret: false,
            secret_digest: None,
        }
    }

    fn with_secret(self, secret: Option<&str>, is_readable: bool) -> Self {
        Self {
            has_secret: secret.is_some(),
            secret_digest: secret
                .filter(|_| is_readable)
                .map(|secret| secret_digest(&self.name, secret)),
            ..self
        }
    }
}

/// Lets a client find out whether a secret is unchanged, without sending it over the network.
pub fn secret_digest(name: &str, secret: &str) -> String {
    HEXLOWER.encode(&Sha256::digest([name, "\0", secret].concat()))
}

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ServiceDocument {
    #[schemars(length(max = services::DESCRIPTION_MAX))]
    pub(super) description: Option<String>,
    pub(super) hidden: bool,
}

impl ServiceDocument {
    pub(super) fn of(service: &MucService) -> Self {
        Self {
            description: service.description.clone(),
            hidden: service.hidden,
        }
    }
}

impl Document for ServiceDocument {
    const PATCH_NAME: &'static str = "ServicePatch";

    fn normalize(&mut self, _: &str) -> Result<(), Invalid> {
        self.description.take_if(|text| text.trim().is_empty());
        Ok(())
    }
}

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FederationDocument {
    #[schemars(extend("enum" = ["allow", "deny", "push"]))]
    pub(super) policy: String,
    pub(super) dialback: bool,
}

impl FederationDocument {
    pub(super) fn of(rule: &federation::Rule) -> Self {
        Self {
            policy: policy_name(rule.policy).to_owned(),
            dialback: rule.dialback,
        }
    }
}

impl Document for FederationDocument {
    const PATCH_NAME: &'static str = "FederationPatch";

    fn normalize(&mut self, _: &str) -> Result<(), Invalid> {
        require("policy", &self.policy)
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RuleDocument {
    #[schemars(extend("enum" = ["allow", "deny"]))]
    pub(super) action: String,
    pub(super) from: String,
    pub(super) to: String,
    pub(super) enabled: bool,
    #[schemars(length(max = MAX_DESCRIPTION_CHARS))]
    pub(super) description: String,
}

impl Default for RuleDocument {
    fn default() -> Self {
        Self {
            action: String::new(),
            from: String::new(),
            to: String::new(),
            enabled: true,
            description: String::new(),
        }
    }
}

impl RuleDocument {
    pub(super) fn of(rule: &Rule, own: &Domain) -> Self {
        Self {
            action: action_name(rule.action).to_owned(),
            from: party_name(&rule.from, own),
            to: party_name(&rule.to, own),
            enabled: rule.is_enabled,
            description: rule.description.clone(),
        }
    }

    /// A rule has no name of its own, so its parties identify it.
    pub(super) fn name(&self) -> String {
        format!("{} to {}", self.from, self.to)
    }
}

impl Document for RuleDocument {
    const PATCH_NAME: &'static str = "RulePatch";

    fn normalize(&mut self, _: &str) -> Result<(), Invalid> {
        require("action", &self.action)
    }
}

fn require(field: &str, value: &str) -> Result<(), Invalid> {
    match value.is_empty() {
        true => Err(Invalid::field([field], "is missing")),
        false => Ok(()),
    }
}

/// The name of a room in a manifest: its JID, or only the localpart in the default service.
pub fn room_name(address: &Address, own: &Domain) -> String {
    match hearth_state::services::label(&address.service, own) == services::DEFAULT {
        true => address.room.to_string(),
        false => address.jid().to_string(),
    }
}

/// Whether the caller can read the secrets of this kind elsewhere, and so may find out whether one is unchanged.
pub(super) fn reads_secrets(caller: &Caller, kind: Kind) -> bool {
    let changes_rooms = caller.has_scope(Scope {
        area: Area::Rooms,
        writes: true,
    });
    caller.has_scope(Area::Backup.read()) || kind == Kind::Rooms && changes_rooms
}

type Items = Box<dyn Iterator<Item = ManifestItem>>;

/// The items of one kind. The document of a group or a room can be large, so it is built only when it is taken.
pub fn items(state: &State, own: &Domain, caller: &Caller, kind: Kind) -> Items {
    let reads_secrets = reads_secrets(caller, kind);

    let small: Vec<ManifestItem> = match kind {
        Kind::Groups => return groups(state, own.clone()),
        Kind::Rooms => return rooms(state, own.clone(), reads_secrets),
        Kind::Services => chat_services(state, own).collect(),
        Kind::Bookmarks => bookmarks(state, own).collect(),
        Kind::Federation => federation_rules(state).collect(),
        Kind::Rules => communication_rules(state, own).collect(),
        Kind::Properties => properties(state, reads_secrets).collect(),
    };
    Box::new(small.into_iter())
}

fn groups(state: &State, own: Domain) -> Items {
    let all = state
        .groups
        .iter()
        .map(|(name, group)| (Arc::clone(name), Arc::clone(group)));
    let has_directory = state.properties.has_directory();

    Box::new(
        Vec::from_iter(all)
            .into_iter()
            .map(move |(name, group)| ManifestItem {
                from_directory: has_directory && group.entry.is_some(),
                ..ManifestItem::new(&*name, GroupDocument::of(&group, &own))
            }),
    )
}

fn rooms(state: &State, own: Domain, reads_passwords: bool) -> Items {
    let persistent = state
        .rooms
        .iter()
        .filter(|(_, room)| room.settings.persistent);
    let all = Vec::from_iter(persistent.map(|(address, room)| (address, Arc::clone(room))));

    Box::new(all.into_iter().map(move |(address, room)| {
        let mut document = RoomDocument::of(&room, &own);
        document.password = None;

        let password = room
            .settings
            .required_password()
            .map(|password| password.expose());
        ManifestItem::new(room_name(&address, &own), document)
            .with_secret(password, reads_passwords)
    }))
}

fn chat_services(state: &State, own: &Domain) -> impl Iterator<Item = ManifestItem> {
    state.services.iter().map(|(domain, service)| {
        ManifestItem::new(
            hearth_state::services::label(domain, own),
            ServiceDocument::of(service),
        )
    })
}

fn bookmarks(state: &State, own: &Domain) -> impl Iterator<Item = ManifestItem> {
    state
        .shared_bookmarks
        .iter()
        .filter_map(|(room, bookmark)| {
            let name = room_name(&Address::of(room)?, own);
            Some(ManifestItem::new(name, BookmarkDocument::of(bookmark)))
        })
}

fn federation_rules(state: &State) -> impl Iterator<Item = ManifestItem> {
    let rules = state.federation.rules();
    rules.map(|(domain, rule)| ManifestItem::new(domain.as_str(), FederationDocument::of(rule)))
}

fn communication_rules(state: &State, own: &Domain) -> impl Iterator<Item = ManifestItem> {
    let rules = state.communication_rules.list().iter();
    rules.map(|(_, rule)| ManifestItem::new("", RuleDocument::of(rule, own)))
}

/// The domain and the cluster key identify the cluster, and cannot be set.
fn properties(state: &State, reads_secrets: bool) -> impl Iterator<Item = ManifestItem> {
    let stored = state.properties.iter();
    let settable = stored.filter(|(key, _)| ![DOMAIN.key, CLUSTER_KEY].contains(&key.as_str()));

    settable.map(move |(key, stored)| {
        let is_secret = is_masked(state, key) && !stored.value.is_empty();
        let value = Some(stored.value.clone()).filter(|_| !is_secret);
        let secret = Some(stored.value.as_str()).filter(|_| is_secret);
        ManifestItem::new(key, json!({ "value": value })).with_secret(secret, reads_secrets)
    })
}
