//! The configuration of a cluster as named documents, which `hearth manifest` exports and compares with a file.

use std::sync::Arc;

use data_encoding::HEXLOWER;
use hearth_base::jid::Domain;
use hearth_base::scopes::{Area, Scope};
use hearth_state::State;
use hearth_state::properties::{CLUSTER_KEY, MAX_VALUE_CHARS};
use hearth_state::rooms::Address;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::communication_rules::{MAX_DESCRIPTION_CHARS, action_name, party_name};
use crate::federation::policy_name;
use crate::patch::{BookmarkDocument, Document, GroupDocument, RoomDocument};
use crate::properties::{DOMAIN, is_masked};
use crate::rooms::services;
use crate::{Caller, Invalid};

/// In the order in which they are written: an item can refer only to its own kind and to earlier ones. Properties come
/// last, because they can restrict the other writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Groups,
    Services,
    Rooms,
    Bookmarks,
    Federation,
    Rules,
    Properties,
}

impl Kind {
    pub const ALL: [Self; 7] = [
        Self::Groups,
        Self::Services,
        Self::Rooms,
        Self::Bookmarks,
        Self::Federation,
        Self::Rules,
        Self::Properties,
    ];

    pub const NAMES: [&str; 7] = [
        "groups",
        "services",
        "rooms",
        "bookmarks",
        "federation",
        "rules",
        "properties",
    ];

    pub const fn name(self) -> &'static str {
        Self::NAMES[self as usize]
    }

    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// The scope that reads it.
    pub fn scope(self) -> Scope {
        let area = match self {
            Self::Groups | Self::Rules => Area::Groups,
            Self::Services | Self::Rooms | Self::Bookmarks => Area::Rooms,
            Self::Federation => Area::Federation,
            Self::Properties => Area::Properties,
        };
        area.read()
    }
}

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
    description: Option<String>,
    hidden: bool,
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
    policy: String,
    dialback: bool,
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
    action: String,
    from: String,
    to: String,
    enabled: bool,
    #[schemars(length(max = MAX_DESCRIPTION_CHARS))]
    description: String,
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

impl Document for RuleDocument {
    const PATCH_NAME: &'static str = "RulePatch";

    fn normalize(&mut self, _: &str) -> Result<(), Invalid> {
        require("action", &self.action)
    }
}

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PropertyDocument {
    /// `None` if the property is not set, or is a secret.
    #[schemars(length(max = MAX_VALUE_CHARS))]
    value: Option<String>,
}

impl Document for PropertyDocument {
    const PATCH_NAME: &'static str = "PropertyPatch";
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

type Items = Box<dyn Iterator<Item = ManifestItem>>;

/// The items of one kind. The document of a group or a room can be large, so it is built only when it is taken.
pub fn items(state: &State, own: &Domain, caller: &Caller, kind: Kind) -> Items {
    let reads_backups = caller.has_scope(Area::Backup.read());
    let changes_rooms = caller.has_scope(Scope {
        area: Area::Rooms,
        writes: true,
    });

    let small: Vec<ManifestItem> = match kind {
        Kind::Groups => return groups(state, own.clone()),
        Kind::Rooms => return rooms(state, own.clone(), reads_backups || changes_rooms),
        Kind::Services => chat_services(state, own).collect(),
        Kind::Bookmarks => bookmarks(state, own).collect(),
        Kind::Federation => federation_rules(state).collect(),
        Kind::Rules => communication_rules(state, own).collect(),
        Kind::Properties => properties(state, reads_backups).collect(),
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
        let document = ServiceDocument {
            description: service.description.clone(),
            hidden: service.hidden,
        };
        ManifestItem::new(hearth_state::services::label(domain, own), document)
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
    state.federation.rules().map(|(domain, rule)| {
        let document = FederationDocument {
            policy: policy_name(rule.policy).to_owned(),
            dialback: rule.dialback,
        };
        ManifestItem::new(domain.as_str(), document)
    })
}

fn communication_rules(state: &State, own: &Domain) -> impl Iterator<Item = ManifestItem> {
    state.communication_rules.list().iter().map(|(_, rule)| {
        let document = RuleDocument {
            action: action_name(rule.action).to_owned(),
            from: party_name(&rule.from, own),
            to: party_name(&rule.to, own),
            enabled: rule.is_enabled,
            description: rule.description.clone(),
        };
        ManifestItem::new("", document)
    })
}

/// The domain and the cluster key identify the cluster, and cannot be set.
fn properties(state: &State, reads_secrets: bool) -> impl Iterator<Item = ManifestItem> {
    let stored = state.properties.iter();
    let settable = stored.filter(|(key, _)| ![DOMAIN.key, CLUSTER_KEY].contains(&key.as_str()));

    settable.map(move |(key, stored)| {
        let is_secret = is_masked(state, key) && !stored.value.is_empty();
        let value = Some(stored.value.clone()).filter(|_| !is_secret);
        let secret = Some(stored.value.as_str()).filter(|_| is_secret);
        ManifestItem::new(key, PropertyDocument { value }).with_secret(secret, reads_secrets)
    })
}
