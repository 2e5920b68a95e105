//! User groups, in which each user is a member or an admin.
//!
//! Room affiliations can be granted to a whole group. The users of a shared group appear in each
//! other's rosters, and in other rosters if the group's [`Sharing`] says so.

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
mod change;
mod digest;
mod directory;
mod feed;
mod index;
mod member_union;
mod patch;
mod presumed;
mod regrouping;
mod sharing;
#[cfg(test)]
mod tests;
mod undeletion;

use std::ops::Bound;
use std::sync::Arc;

use digest::DigestCache;
pub use directory::{Entry, GroupRename, SyncedGroup};
use hearth_base::formats::Since;
use hearth_base::jid::BareJid;
use imbl::OrdMap;
use index::Index;
pub use index::fold_name;
pub use member_union::MergedJids;
pub use patch::{MAX_SHARED_WITH, Patch};
pub(crate) use presumed::memberships_unknown;
pub use presumed::{PresumedGroup, PresumedMembers};
pub use regrouping::{AffectedContacts, SharedGroupChange};
use serde::{Deserialize, Serialize};
pub(crate) use sharing::SharedGroupLinks;
pub use sharing::{Sharing, Viewer};

use crate::changes::{ItemChange, Kind, TrackedMap, diff_maps, item_changes};
use crate::diff::Values;
use crate::encoding::{self, DecodeError};
use crate::util::prefix_scan::prefix_scan;
use crate::{Collection, Context, Effect, Item, Output, Records, Refusal, State};

/// The maximum number of users or groups listed in one audit log value.
const MAX_AUDITED_NAMES: usize = 20;
/// The maximum number of users in a group, including admins.
pub const MAX_GROUP_SIZE: usize = 100_000;

/// A user's role in a group. A user who is given both roles is an admin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    Member,
    Admin,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Group {
    pub description: Option<Box<str>>,
    /// Whether its users appear in rosters, at least in each other's.
    pub shared: bool,
    /// Only applies while the group is shared.
    pub sharing: Sharing,
    /// The group's LDAP directory entry, or `None` for a local group.
    pub entry: Option<Entry>,
    /// Any JIDs; they need not be users of this server.
    members: OrdMap<BareJid, Role>,
    digests: DigestCache,
}

impl Group {
    /// For the audit log.
    fn audit_values(&self) -> Values {
        self.audit_values_of(self.roles())
    }

    /// Like [`Self::audit_values`], with these users in place of all.
    fn audit_values_of<'u>(&self, users: impl Iterator<Item = (&'u BareJid, Role)>) -> Values {
        let users = Vec::from_iter(users);
        let members = |role| {
            let members = users.iter().filter(|(_, own)| *own == role);
            let members = members.take(MAX_AUDITED_NAMES).map(|(jid, _)| jid.as_str());
            members.collect::<Vec<_>>().join(", ")
        };
        let mut audit_values = vec![
            (
                "description",
                self.description.as_deref().unwrap_or_default().to_owned(),
            ),
            ("shared", self.shared.to_string()),
            ("admins", members(Role::Admin)),
            ("members", members(Role::Member)),
        ];
        audit_values.extend(self.sharing.audit_values());
        audit_values
    }

    pub fn role(&self, jid: &BareJid) -> Option<Role> {
        self.members.get(jid).copied()
    }

    /// All members and admins, sorted by JID.
    pub fn members(&self) -> impl Iterator<Item = &BareJid> {
        self.members.keys()
    }

    /// All members and admins with their roles, sorted by JID.
    pub fn roles(&self) -> impl Iterator<Item = (&BareJid, Role)> {
        self.members.iter().map(|(jid, role)| (jid, *role))
    }

    /// The number of members and admins.
    pub fn len(&self) -> usize {
        self.members.len()
    }

    /// The users with this role, sorted by JID.
    pub fn with_role(&self, role: Role) -> impl Iterator<Item = &BareJid> {
        let has_role = move |(_, has): &(&BareJid, &Role)| **has == role;
        self.members.iter().filter(has_role).map(|(jid, _)| jid)
    }

    /// The members who are not the same in a later version of the group. It skips what the two share.
    pub fn changed_in<'s>(&'s self, later: &'s Self) -> impl Iterator<Item = &'s BareJid> {
        diff_maps(&self.members, &later.members).map(|(jid, ..)| jid)
    }
}

/// A group as a client defines it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Definition {
    pub description: Option<Box<str>>,
    /// See [`Group::shared`].
    pub shared: bool,
    /// `None` keeps the current admins.
    pub admins: Option<Vec<BareJid>>,
    /// `None` keeps the current members.
    pub members: Option<Vec<BareJid>>,
    /// See [`Group::sharing`]. `None` keeps the current settings.
    #[serde(with = "Since::<2>")]
    pub sharing: Option<Sharing>,
    /// Whether `shared` is ignored, and the group stays as shared as it is.
    #[serde(with = "Since::<8>")]
    pub keeps_shared: bool,
    /// Whether a new group may be the [twin](fold_name) of another. An import needs that for the twins of its source.
    #[serde(with = "Since::<8>")]
    pub allows_twin: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    Create {
        /// Any string. Case-sensitive.
        name: String,
        definition: Definition,
    },
    Update {
        name: String,
        definition: Definition,
    },
    Delete(String),
    /// Adds a user to groups as a member, creating those that are missing. An admin stays an admin.
    Join {
        jid: BareJid,
        groups: Vec<String>,
    },
    /// Removes a user from groups, which must exist.
    Leave {
        jid: BareJid,
        groups: Vec<String>,
    },
    /// Like [`Command::Join`], and removes a member from all other groups.
    SetMemberships {
        jid: BareJid,
        groups: Vec<String>,
    },
    /// Applies changes to groups from a directory sync.
    #[serde(serialize_with = "Since::<2>::variant")]
    SyncFromDirectory(Vec<SyncedGroup>),
    /// Empties groups that are missing from the directory. Replies with the number of newly missing
    /// groups.
    #[serde(serialize_with = "Since::<2>::variant")]
    MarkMissing(Vec<Arc<str>>),
    /// Renames the group that is bound to a directory entry, with everything that refers to it.
    #[serde(serialize_with = "Since::<3>::variant")]
    RenameEntry(GroupRename),
    #[serde(serialize_with = "Since::<7>::variant")]
    Patch(Box<Patch>),
    /// Gives a group another name, with everything that refers to it: the old name, and the new one.
    #[serde(serialize_with = "Since::<7>::variant")]
    Rename([String; 2]),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Groups {
    by_name: TrackedMap<Arc<str>, Arc<Group>>,
    /// Derived from `by_name`.
    index: Index,
}

impl Groups {
    pub fn get(&self, name: &str) -> Option<&Arc<Group>> {
        self.by_name.get(name)
    }

    /// The names that a later version of the collection lacks. It skips what the two share.
    pub fn removed_in<'s>(&'s self, later: &'s Self) -> impl Iterator<Item = &'s Arc<str>> {
        self.by_name
            .diff(&later.by_name)
            .filter_map(|item| match item {
                imbl::ordmap::DiffItem::Remove(name, _) => Some(name),
                _ => None,
            })
    }

    /// The names of the groups that differ in a later version of the collection. It skips what the two share.
    pub fn changed_in<'s>(&'s self, later: &'s Self) -> impl Iterator<Item = &'s Arc<str>> {
        diff_maps(&self.by_name, &later.by_name).map(|(name, ..)| name)
    }

    /// A group with its name.
    pub fn find(&self, name: &str) -> Option<(&Arc<str>, &Arc<Group>)> {
        self.by_name.get_key_value(name)
    }

    pub fn contains(&self, name: &str) -> bool {
        self.by_name.contains_key(name)
    }

    pub(crate) fn check_exists(&self, name: &str) -> Result<(), Refusal> {
        if !self.contains(name) {
            return Err(Refusal::GroupNotFound(name.to_owned()));
        }
        Ok(())
    }

    /// The sorted names of the groups that differ from `name` at most in letter case and surrounding spaces.
    pub fn spellings(&self, name: &str) -> Vec<Arc<str>> {
        self.index.spellings(name)
    }

    pub fn len(&self) -> usize {
        self.by_name.len()
    }

    /// All groups, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<Group>)> {
        self.by_name.iter()
    }

    /// The groups after `name`, sorted by name.
    pub fn after(&self, name: Option<&Arc<str>>) -> impl Iterator<Item = (&Arc<str>, &Arc<Group>)> {
        let from = name.map_or(Bound::Unbounded, Bound::Excluded);
        self.by_name.range::<_, Arc<str>>((from, Bound::Unbounded))
    }

    /// The groups whose names start with `prefix` and sort after `after`.
    pub fn with_prefix<'s>(
        &'s self,
        prefix: &'s str,
        after: &str,
    ) -> impl Iterator<Item = (&'s Arc<str>, &'s Arc<Group>)> + use<'s> {
        prefix_scan(&self.by_name, prefix, after)
    }

    /// The sorted names of the groups that contain `jid`.
    pub fn of<'a>(&'a self, jid: &'a BareJid) -> impl Iterator<Item = &'a Arc<str>> + 'a {
        self.index.of(jid)
    }
}

/// A group's snapshot record.
#[derive(Serialize, Deserialize)]
struct Record<Members> {
    name: Arc<str>,
    description: Option<Box<str>>,
    shared: bool,
    members: Members,
    #[serde(with = "Since::<2>")]
    sharing: Sharing,
    #[serde(with = "Since::<2>")]
    entry: Option<Entry>,
}

fn record<'g>((name, group): (&Arc<str>, &'g Arc<Group>)) -> impl Serialize + use<'g> {
    let members: Vec<(&BareJid, &Role)> = group.members.iter().collect();
    Record {
        name: Arc::clone(name),
        description: group.description.clone(),
        shared: group.shared,
        members,
        sharing: group.sharing.clone(),
        entry: group.entry.clone(),
    }
}

impl Collection for Groups {
    type Command = Command;

    fn content(&self, item: &Item) -> Option<Vec<u8>> {
        match item {
            Item::Group(name) => {
                let group = self.by_name.get_key_value(name.as_str())?;
                Some(encoding::tag_content(&record(group)))
            }
            Item::Memberships(jid) => Some(encoding::tag_content(&Vec::from_iter(self.of(jid)))),
            _ => None,
        }
    }

    fn execute(&mut self, cx: &Context, command: Command, _: &State) -> Result<Output, Refusal> {
        if cx.rules().refuses_twin_groups() {
            self.check_no_new_twin(&command)?;
        }

        match command {
            Command::Create { name, definition } => self.create(&name, definition),
            Command::Update { name, definition } => self.update(cx.rules(), &name, definition),
            Command::Delete(name) => self.delete(cx, &name),
            Command::Join { jid, groups } => self.join(&jid, &groups),
            Command::Leave { jid, groups } => self.leave(&jid, &groups),
            Command::SetMemberships { jid, groups } => self.join_only(&jid, &groups),
            Command::SyncFromDirectory(renewed) => Ok(self.sync(renewed)),
            Command::MarkMissing(names) => Ok(self.mark_missing(cx, &names)),
            Command::RenameEntry(rename) => self.rename_entry(rename),
            Command::Patch(patch) => self.patch(cx.rules(), &patch),
            Command::Rename([from, to]) => self.rename(from.into(), to.into()),
        }
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        let jid = |name| BareJid::new(Some(&name), &cx.domain);
        match effect {
            Effect::FilterNeedsGroups(filtering) => filtering.add_groups(self),
            Effect::Undeleted(new) => self.undelete(cx, &new),
            Effect::UserDeleted(name) => self.remove_user(cx, &jid(name)),
            Effect::UserRenamed { from, to } => self.rename_user(&jid(from), &jid(to)),
            Effect::MembershipsUnknown(PresumedGroup::Any, users) => {
                self.report_ungrouped(cx, users)
            }
            Effect::UsersCreated(users) => self.rosters_after_creation(users, &cx.domain),
            Effect::FullNamesChanged(users) => self.rosters_listing(&users, &cx.domain),
            _ => Output::default(),
        }
    }

    fn track(&mut self) {
        self.by_name.track();
    }

    fn derived_effects(&self, cx: &Context) -> Vec<Effect> {
        self.rosters_after_change(&cx.domain).into_iter().collect()
    }

    fn touched(&mut self, _: &Context) -> Vec<ItemChange> {
        let before = self.by_name.finish_tracking();
        let changed = self.by_name.since(&before);
        item_changes(Kind::Groups, changed, |name, _| name.to_string(), Some)
    }

    fn records(&self) -> Records<'_> {
        Box::new(
            self.by_name
                .iter()
                .map(|group| encoding::record(&record(group))),
        )
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let Record {
            name,
            description,
            shared,
            members,
            sharing,
            entry,
        } = encoding::decode::<Record<Vec<(BareJid, Role)>>>(record)?;
        let group = Group {
            description,
            shared,
            sharing,
            entry,
            members: members.into_iter().collect(),
            digests: DigestCache::default(),
        };
        self.set(&name, group);
        Ok(())
    }
}
