//! System properties: settings that administrators change while the server runs.
//!
//! Only values that were set are here. Each version of the server has its own list of properties
//! and defaults.

mod account_references;
mod admins;
#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
pub mod boolean;
mod edit;
mod group_references;
mod key_filter;
mod legacy_formats;
mod secret_names;
mod service_admins;
mod shared_secret;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use hearth_base::formats::Since;
use hearth_base::jid::BareJid;
use imbl::OrdSet;
use serde::{Deserialize, Serialize};

use self::admins::AdminList;
pub use self::edit::{Edit, MAX_EDITS};
use self::key_filter::KeyFilter;
pub use self::secret_names::is_secret;
use self::shared_secret::SecretStorage;
use crate::changes::{ItemChange, Kind, TrackedMap, item_changes};
use crate::encoding::{self, DecodeError};
use crate::groups::Groups;
use crate::known_networks::Principal;
use crate::nodes::{RetentionLimits, RetentionProperties};
use crate::util::text::truncate;
use crate::{Collection, Context, Effect, Event, Item, Output, Records, Refusal, Reply, State};

/// The bare JIDs of the administrators, comma-separated.
pub const ADMINS: &str = "admin.authorizedJIDs";

/// The secret that gives API clients an administrator's rights.
pub const SHARED_SECRET: &str = "plugin.restapi.secret";

/// The account that a new installation starts with.
pub const FIRST_ADMIN: &str = "admin";
/// The name of a group whose members are also administrators. The key is Openfire's.
pub const ADMIN_GROUP: &str = "provider.group.groupBasedAdminProvider.groupName";

/// Lists of user and group JIDs that grant permissions in the MUC and PubSub services.
pub const MUC_CREATORS: &str = "xmpp.muc.create.jid";
pub const MUC_SYSADMINS: &str = "xmpp.muc.sysadmin.jid";
pub const PUBSUB_CREATORS: &str = "xmpp.pubsub.create.jid";
pub const PUBSUB_SYSADMINS: &str = "xmpp.pubsub.sysadmin.jid";
pub const JID_LISTS: [&str; 4] = [
    MUC_CREATORS,
    MUC_SYSADMINS,
    PUBSUB_CREATORS,
    PUBSUB_SYSADMINS,
];

/// Openfire's property for the secret that derives the salts of nonexistent accounts. Hearth uses
/// it to seed the [cluster key](Properties::cluster_key).
pub const CLUSTER_KEY: &str = "sasl.scram-sha-1.server-secret.nonexistent-users";

/// Openfire's property for the LDAP servers. If it is unset, there is no directory.
pub const DIRECTORY: &str = "ldap.host";
/// The settings of single sign-on are below this key.
pub const OIDC: &str = "oidc";
/// The provider for single sign-on. If it is unset, single sign-on is off.
pub const OIDC_ISSUER: &str = "oidc.issuer";
/// The usernames that cannot use single sign-on, comma-separated, and the default list.
pub const OIDC_EXCLUDED: &str = "oidc.excludedUsers";
pub const OIDC_EXCLUDED_DEFAULT: &str = "admin";

/// Whether clients can log in without an account.
pub const GUESTS_ENABLED: &str = "xmpp.auth.anonymous";

/// The properties of Openfire's Monitoring plugin: whether one-to-one chats are archived, and for how many days
/// messages are.
pub const ARCHIVE_CHATS: &str = "conversation.messageArchiving";
pub const ARCHIVE_MAX_AGE: &str = "conversation.maxAge";
/// The largest value of a property that is a number of days.
pub const MAX_RETENTION_DAYS: u32 = 36_500;
pub const ARCHIVING_POLICY: [&str; 2] = [ARCHIVE_CHATS, ARCHIVE_MAX_AGE];
/// Whether all messages and files are kept for the compliance search.
pub const RECORD_ALL: &str = "conversation.recordAll";
/// For how many days uploaded files are kept.
pub const UPLOAD_DAYS: &str = "xmpp.upload.days";
/// For how many days audit entries are kept.
pub const AUDIT_DAYS: &str = "securityAudit.daystolive";

/// Openfire's properties for the welcome message to new accounts: whether it is sent, and its text.
pub const WELCOME_ENABLED: &str = "registration.welcome.enabled";
pub const WELCOME: &str = "registration.welcome.message";

/// The zone in which the leader is kept.
pub const LEADER_ZONE: &str = "cluster.leaderZone";

/// The longest key, in characters.
pub const MAX_KEY_CHARS: usize = 255;
/// The longest value, in characters.
pub const MAX_VALUE_CHARS: usize = 16_384;
/// How many properties can be stored.
pub(crate) const MAX_PROPERTIES: usize = 10_000;
/// The longest value in the audit log, in characters. A longer one is truncated.
const MAX_AUDITED_CHARS: usize = 1000;

/// A stored property.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredProperty {
    pub value: String,
    /// Whether Openfire would encrypt it. Such values are masked when read.
    pub encrypted: bool,
    /// Marks internal state, such as the cluster key, that is not a property. Set only in snapshot
    /// records.
    #[serde(with = "Since::<2>")]
    hidden: bool,
}

impl StoredProperty {
    pub fn new(value: String, encrypted: bool) -> Self {
        Self {
            value,
            encrypted,
            hidden: false,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    Set {
        key: String,
        value: String,
    },
    /// Sets a property that exists.
    Update {
        key: String,
        value: String,
        /// Whether it exists even if it is not stored.
        registered: bool,
    },
    /// Deletes a stored property and all below it (`key.*`). Replies with how many.
    Delete {
        key: String,
        /// Whether it may be missing.
        lenient: bool,
        /// New values for properties that need one, if they are among those deleted.
        refill: Vec<(String, String)>,
    },
    /// Sets those properties that are not stored yet.
    Seed(Vec<(String, String)>),
    /// Grants or revokes the administrator role.
    #[serde(serialize_with = "Since::<2>::variant")]
    SetAdminRole(AdminRoleChange),
    /// Changes several properties at once, if all of them have the expected values.
    #[serde(serialize_with = "Since::<3>::variant")]
    Edit(Vec<Edit>),
    /// Sets or deletes several properties at once, by their canonical keys. Those below a deleted one stay.
    #[serde(serialize_with = "Since::<7>::variant")]
    Patch(Vec<(String, Option<String>)>),
}

impl Command {
    fn may_change_admins(&self) -> bool {
        match self {
            Self::Set { key, .. } | Self::Update { key, .. } => {
                matches!(canonical_key(key), ADMINS | ADMIN_GROUP)
            }
            _ => true,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminRoleChange {
    pub jid: BareJid,
    pub is_admin: bool,
}

/// The key as it is stored: without one dot at its end, then without white space around it.
pub fn canonical_key(key: &str) -> &str {
    key.strip_suffix('.').unwrap_or(key).trim()
}

/// All stored properties.
#[derive(Clone, Debug, Default)]
pub struct Properties {
    stored: TrackedMap<String, Arc<StoredProperty>>,
    filter: KeyFilter,
    /// See [`Properties::cluster_key`]. In format 1 it is a property that can be deleted.
    key: Option<Arc<str>>,
    /// The members of the group that [`ADMIN_GROUP`] names.
    group: OrdSet<BareJid>,
    admin_list: AdminList,
    secret_storage: SecretStorage,
}

impl Properties {
    pub fn get(&self, key: &str) -> Option<&StoredProperty> {
        let stored = self.filter.may_contain(key).then(|| self.stored.get(key));
        stored.flatten().map(Arc::as_ref)
    }

    pub fn value(&self, key: &str) -> Option<&str> {
        self.get(key).map(|stored| stored.value.as_str())
    }

    /// The welcome message for new accounts.
    pub(crate) fn welcome(&self) -> Option<&str> {
        let is_on = self.value(WELCOME_ENABLED) == Some("true");
        let text = self.value(WELCOME).filter(|_| is_on);
        text.filter(|text| !text.trim().is_empty())
    }

    fn records_all(&self) -> bool {
        self.value(RECORD_ALL).and_then(boolean::parse) == Some(true)
    }

    /// For how many days messages are kept, if [`ARCHIVE_MAX_AGE`] has a valid value.
    fn max_age(&self) -> Option<u32> {
        let days = self.value(ARCHIVE_MAX_AGE)?.trim().parse::<i128>().ok()?;
        u32::try_from(days)
            .ok()
            .filter(|days| *days <= MAX_RETENTION_DAYS)
    }

    /// The limits on the age of data.
    pub fn retention(&self) -> RetentionProperties {
        // Earlier releases stored any text. A number out of range means the nearest bound.
        let days = |key| {
            let days = self.value(key)?.parse::<i128>().ok()?;
            u32::try_from(days.min(MAX_RETENTION_DAYS.into())).ok()
        };
        RetentionProperties {
            max_age: self.max_age(),
            file_days: days(UPLOAD_DAYS).unwrap_or(0),
            audit_days: days(AUDIT_DAYS).unwrap_or(0),
        }
    }

    /// Reports a change of [`Self::retention`], so that a shorter one is delayed.
    fn retention_change(&self, cx: &Context, old: RetentionProperties) -> Option<Effect> {
        let new = self.retention();
        let is_changed = match cx.rules().delays_every_shortening() {
            true => new != old,
            false => cx.rules().guards_retention() && new.max_age != old.max_age,
        };
        is_changed.then_some(Effect::RetentionPropertiesChanged([old, new]))
    }

    fn archives_chats(&self) -> bool {
        self.value(ARCHIVE_CHATS).and_then(boolean::parse) != Some(false)
    }

    /// Formats 1 and 2 send a welcome message only for a lowercase `true`. From format 3 on, other
    /// spellings are stored as that one.
    fn normalize_welcome(&mut self) {
        let value = self.value(WELCOME_ENABLED);
        if value.is_some_and(|value| value != "true" && boolean::is_true(value)) {
            self.set(WELCOME_ENABLED.into(), "true".into());
        }
    }

    /// The cluster's secret, which no interface shows or changes. Entity tags, occupant ids and the
    /// salts of nonexistent accounts are derived from it. Backups have it, so no credential may be.
    pub fn cluster_key(&self) -> &str {
        let key = self.key.as_deref();
        key.or_else(|| self.value(CLUSTER_KEY)).unwrap_or_default()
    }

    /// The zone that should have the cluster's leader.
    pub fn leader_zone(&self) -> Option<&str> {
        Some(self.value(LEADER_ZONE)?.trim()).filter(|zone| !zone.is_empty())
    }

    /// Whether users come from an LDAP directory.
    pub fn has_directory(&self) -> bool {
        self.value(DIRECTORY)
            .is_some_and(|hosts| !hosts.trim().is_empty())
    }

    /// All stored properties, by key.
    pub fn iter(&self) -> impl Iterator<Item = (&String, &StoredProperty)> {
        self.stored.iter().map(|(key, stored)| (key, &**stored))
    }

    fn set(&mut self, key: String, value: String) -> Event {
        let encrypted = self.stored.get(&key).is_some_and(|old| old.encrypted);
        self.store(key, StoredProperty::new(value, encrypted))
    }

    fn store(&mut self, key: String, property: StoredProperty) -> Event {
        self.filter.insert(&key);
        self.stored.insert(key.clone(), Arc::new(property));
        Event::PropertyChanged(key)
    }

    /// Sets a property, and notes its old value for the audit log.
    fn change(&mut self, cx: &Context, key: String, value: String) -> Result<Output, Refusal> {
        let old = self.stored.get(&key);
        if old.is_none() && self.stored.len() >= MAX_PROPERTIES {
            return Err(Refusal::TooManyProperties);
        }
        let encrypted = old.is_some_and(|old| old.encrypted);
        let masked = self.is_hidden(&key, cx.rules());
        let was = old.map_or_else(|| "not set".into(), |old| quoted(&old.value, masked));
        let is = quoted(&value, masked);
        Ok(Output {
            note: Some(["old value = ", was.as_str(), "\nnew value = ", is.as_str()].concat()),
            changes: Some(["value: ", was.as_str(), " → ", is.as_str()].concat()),
            ..Output::with_event(self.store(key, StoredProperty::new(value, encrypted)))
        })
    }

    fn delete(&mut self, key: &str, refill: Vec<(String, String)>) -> Output {
        let deleted = self.subtree(key);
        for key in &deleted {
            self.stored.remove(key);
        }
        let below: Vec<&str> = deleted
            .iter()
            .map(String::as_str)
            .filter(|other| *other != key)
            .collect();
        let note = (!below.is_empty()).then(|| {
            let keys = below.join(", ");
            format!("also deleted: {}", truncate(&keys, MAX_AUDITED_CHARS))
        });
        let reply = Some(Reply::Count(deleted.len() as u64));
        for (key, value) in refill {
            if deleted.contains(&key) {
                self.set(key, value);
            }
        }
        Output {
            reply,
            note,
            events: deleted.into_iter().map(Event::PropertyChanged).collect(),
            ..Output::default()
        }
    }

    /// The key, if it is stored, and every stored key below it.
    fn subtree(&self, key: &str) -> Vec<String> {
        let below = format!("{key}.");
        let from = (std::ops::Bound::Included(key), std::ops::Bound::Unbounded);
        let near = self
            .stored
            .range::<_, str>(from)
            .map(|(k, _)| k)
            .take_while(|k| k.starts_with(key));
        near.filter(|k| *k == key || k.starts_with(&below))
            .cloned()
            .collect()
    }

    /// Returns whether `key` is the cluster key's property, and adopts the value if there is no
    /// cluster key yet.
    fn adopt_cluster_key(&mut self, key: &str, value: &str) -> bool {
        if key == CLUSTER_KEY && self.key.is_none() {
            self.key = Some(value.into());
        }
        key == CLUSTER_KEY
    }

    fn apply_command(&mut self, cx: &Context, command: Command) -> Result<Output, Refusal> {
        match command {
            Command::Set { key, value } => self.change(cx, canonical_key(&key).into(), value),
            Command::Update {
                key, registered, ..
            } if !registered && !self.stored.contains_key(&key) => {
                Err(Refusal::PropertyNotFound(key))
            }
            Command::Update { key, value, .. } => self.change(cx, key, value),
            Command::Delete { key, lenient, .. } if !lenient && !self.stored.contains_key(&key) => {
                Err(Refusal::PropertyNotFound(key))
            }
            Command::Delete { key, refill, .. } => Ok(self.delete(&key, refill)),
            Command::SetAdminRole(role_change) => self.set_admin_role(cx, &role_change),
            Command::Edit(edits) => self.edit(cx, edits),
            Command::Patch(values) => self.edit(cx, self.edits_for(values)),
            Command::Seed(mut defaults) => {
                if cx.rules().hides_cluster_key() {
                    defaults.retain(|(key, value)| !self.adopt_cluster_key(key, value));
                }
                let absent: Vec<_> = defaults
                    .into_iter()
                    .filter(|(key, _)| !self.stored.contains_key(key))
                    .collect();
                Ok(Output {
                    events: absent
                        .into_iter()
                        .map(|(key, value)| self.set(key, value))
                        .collect(),
                    ..Output::default()
                })
            }
        }
    }
}

impl Collection for Properties {
    type Command = Command;

    /// Many properties exist without being stored, so all of them have a tag.
    fn content(&self, item: &Item) -> Option<Vec<u8>> {
        match item {
            Item::Property(key) => Some(encoding::tag_content(&self.get(key))),
            Item::Properties(keys) => {
                let values = Vec::from_iter(keys.iter().map(|key| self.get(key)));
                Some(encoding::tag_content(&values))
            }
            _ => None,
        }
    }

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        let value = |key: &str| self.value(key).map(str::to_owned);
        let old = command.may_change_admins().then(|| {
            let admins: Vec<BareJid> = self.admins(&cx.domain).collect();
            (value(ADMINS), value(ADMIN_GROUP), admins)
        });
        // Nodes must agree with earlier releases, in which a seeded or refilled value names no group.
        let groups = match command {
            Command::Seed(_) | Command::Delete { .. } => &Groups::default(),
            _ => &state.groups,
        };
        let is_seed = matches!(command, Command::Seed(_));
        let archived_chats = self.archives_chats();
        let recorded_all = self.records_all();
        let retention = self.retention();
        let secret = value(SHARED_SECRET);
        let service_admins = self.service_admin_lists();
        let mut output = self.apply_command(cx, command)?;
        output
            .effects
            .extend(self.appoint_listed(cx, &service_admins, groups));
        if self.settle_secret(secret.as_deref()) && cx.rules().records_known_networks() {
            output
                .effects
                .push(Effect::SecretChanged(Principal::SharedSecret));
        }
        output.effects.extend(self.retention_change(cx, retention));
        if cx.rules().has_recording() && self.records_all() != recorded_all {
            output.effects.push(Effect::RecordingSet(!recorded_all));
        }
        if cx.rules().has_archiving_policy() && self.archives_chats() != archived_chats {
            output
                .effects
                .push(Effect::ChatArchivingSet(!archived_chats));
        }
        if cx.rules().normalizes_welcome_switch() {
            self.normalize_welcome();
        }
        let Some((list, group, before)) = old else {
            return Ok(output);
        };
        let is_list = |event: &Event| matches!(event, Event::PropertyChanged(key) if key == ADMINS);
        if cx.rules().lists_first_administrator() && output.events.iter().any(is_list) {
            self.admin_list = if is_seed {
                AdminList::Initial
            } else {
                AdminList::Edited
            };
        }
        if self.value(ADMINS) != list.as_deref() {
            let after = self.admins(&cx.domain).collect();
            output.effects.push(Effect::AdminsChanged { before, after });
        }
        if cx.rules().has_admin_group() && self.value(ADMIN_GROUP) != group.as_deref() {
            let group = self.value(ADMIN_GROUP).and_then(|name| groups.get(name));
            let members = group.into_iter().flat_map(|group| group.members().cloned());
            let members: OrdSet<BareJid> = members.collect();
            output.append(self.update_admin_group(cx, |group| *group = members));
        }
        Ok(output)
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::Undeleted(new) => {
                let excluded = new.account().filter(|one| one.is_excluded_from_sso);
                excluded.map_or_else(Output::default, |one| self.exclude_from_sso(&one.name))
            }
            Effect::UserDeleted(name) => {
                let exclusion = self.exclusion_ending(cx, &name);
                let mut output = self.follow_account(cx, &name, None);
                output.effects.extend(exclusion);
                output
            }
            Effect::UserRenamed { from, to } => self.follow_account(cx, &from, Some(&to)),
            Effect::FirstAdminChecked(exists) => self.list_first_admin(&cx.domain, exists),
            Effect::FormatRaised { from, to } => {
                self.migrate(from, to, cx.at);
                Output::default()
            }
            Effect::GroupChanged { name, joined, left } => {
                self.follow_members(cx, &name, joined, &left)
            }
            Effect::GroupRenamed { from, to, members } => {
                self.rename_group(cx, &from, &to, members)
            }
            // Before format 6, only a group with the id of a directory entry leaves the properties.
            Effect::GroupDeleted { name, entry }
                if cx.rules().keeps_restrictions_of_lost_groups()
                    || entry.as_ref().is_some_and(|entry| entry.id.is_some()) =>
            {
                self.replace_group(cx, &name, None)
            }
            Effect::ArchiveLimitsChanged(limits) => {
                let limits = limits.map(|limits| RetentionLimits::new(limits, self.retention()));
                Output::with_effect(Effect::RetentionChanged(limits))
            }
            Effect::RoomsOrphaned(rooms) => {
                let owner = self.admins(&cx.domain).next();
                owner.map_or_else(Output::default, |owner| {
                    Output::with_effect(Effect::RoomsInherited { rooms, owner })
                })
            }
            _ => Output::default(),
        }
    }

    fn track(&mut self) {
        self.stored.track();
    }

    fn touched(&mut self, _: &Context) -> Vec<ItemChange> {
        let before = self.stored.finish_tracking();
        let changed = self.stored.since(&before);
        item_changes(Kind::Properties, changed, |key, _| key.clone(), Some)
    }

    fn records(&self) -> Records<'_> {
        let hidden = |key: &str, value| {
            let hidden = StoredProperty {
                hidden: true,
                ..StoredProperty::new(value, true)
            };
            encoding::record(&(key, hidden))
        };
        let key = self.key.as_ref();
        let key = key.map(|key| hidden(CLUSTER_KEY, key.to_string()));
        let members: Vec<&str> = self.group.iter().map(BareJid::as_str).collect();
        let group = (!members.is_empty()).then(|| hidden(ADMIN_GROUP, members.join("\n")));
        let stored = self.iter().map(|entry| encoding::record(&entry));
        let admin_list = self
            .admin_list
            .name()
            .map(|name| hidden(ADMINS, name.into()));
        let secret_storage = self.secret_storage.encode();
        let secret_storage = secret_storage.map(|text| hidden(SHARED_SECRET, text));
        let internal = [key, group, admin_list, secret_storage];
        Box::new(internal.into_iter().flatten().chain(stored))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let (key, stored): (String, StoredProperty) = encoding::decode(record)?;
        if stored.hidden && key == ADMIN_GROUP {
            let members = stored.value.lines();
            self.group = members.filter_map(|jid| BareJid::parse(jid).ok()).collect();
        } else if stored.hidden && key == ADMINS {
            self.admin_list = AdminList::named(&stored.value);
        } else if stored.hidden && key == SHARED_SECRET {
            self.secret_storage = SecretStorage::decode(&stored.value);
        } else if stored.hidden {
            self.key = Some(stored.value.into());
        } else {
            self.store(key, stored);
        }
        Ok(())
    }
}

/// A value for the audit log.
fn quoted(value: &str, masked: bool) -> String {
    if masked {
        "(hidden)".into()
    } else {
        ["'", &*truncate(value, MAX_AUDITED_CHARS), "'"].concat()
    }
}
