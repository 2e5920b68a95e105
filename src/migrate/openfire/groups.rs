//! Converts groups and their shared roster settings.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use hearth_base::jid::Domain;
use hearth_base::userref::user_reference;
use hearth_service::import::check;
use hearth_service::import::line::{Group, GroupSharing, Line};
use hearth_state::groups::Sharing;

use super::Openfire;

/// The property that says in whose rosters a group appears.
const SHOW_IN_ROSTER: &str = "sharedRoster.showInRoster";
pub(super) const GROUP_LIST: &str = "sharedRoster.groupList";
const DISPLAY_NAME: &str = "sharedRoster.displayName";

/// Property values by group name and property name.
type Properties = HashMap<(String, String), String>;

/// The users in a group, as Openfire has stored their names.
#[derive(Default)]
struct Membership {
    members: Vec<String>,
    admins: Vec<String>,
}

impl Membership {
    /// The number of rows in `ofGroupUser`.
    fn rows(&self) -> usize {
        self.members.len() + self.admins.len()
    }
}

/// A group's shared roster settings, limited to the groups that `exists` accepts.
fn sharing_of(name: &str, properties: &Properties, exists: impl Fn(&str) -> bool) -> GroupSharing {
    let property = |key: &str| {
        let value = properties.get(&(name.to_owned(), key.to_owned()));
        value.map(String::as_str).unwrap_or_default()
    };

    let shown = property(SHOW_IN_ROSTER);
    let listed = property(GROUP_LIST).split(',').map(str::trim);
    let listed = listed.filter(|other| !other.is_empty() && exists(other));
    let displayed = Some(property(DISPLAY_NAME)).filter(|title| !title.is_empty());
    GroupSharing {
        name: name.to_owned(),
        shared: matches!(shown, "onlyGroup" | "everybody"),
        sharing: Sharing {
            display_name: displayed.map(Arc::from),
            with_everybody: shown == "everybody",
            with_groups: listed.map(Arc::from).collect(),
        },
    }
}

impl Openfire {
    /// Whether some groups are not in the database. The cluster may have them.
    pub(super) fn has_external_groups(&self) -> bool {
        !self.providers("group").is_empty()
    }

    pub(super) fn convert_groups(&mut self, domain: &Domain) {
        let mut memberships = self.memberships();
        let properties = self.sharing_properties();
        let rows = self.take_if_used("ofgroup", "group");

        let names: HashSet<String> = rows
            .iter()
            .map(|row| row.name("groupname").into())
            .collect();
        let has_external = self.has_external_groups();
        let exists = |name: &str| has_external || names.contains(name);
        for mut row in rows {
            let name = row.take("groupname").unwrap_or_default();
            let sharing = sharing_of(&name, &properties, exists);
            let mut membership = memberships.remove(&name).unwrap_or_default();
            self.drop_bad_members(&name, &mut membership, domain);
            let group = Group {
                description: row.take("description"),
                shared: sharing.shared,
                sharing: sharing.sharing,
                admins: membership.admins,
                members: membership.members,
                name,
            };
            self.push_group(group, domain);
        }

        // Openfire keeps the sharing settings of external groups, such as those in LDAP, in its database.
        let external = properties.keys().map(|(name, _)| name);
        let external: BTreeSet<_> = external
            .filter(|name| has_external && !names.contains(*name))
            .collect();
        self.count_sharing_properties(&properties, &external);
        for name in external {
            let sharing = sharing_of(name, &properties, exists);
            if sharing.shared {
                self.report.count("shared external groups", 1);
                self.after_accounts.push(Line::GroupSharing(sharing));
            }
        }

        for (name, membership) in memberships {
            let reason = "has members, but the group no longer exists";
            self.report
                .lose("ofgroupuser", membership.rows(), name, reason);
        }
    }

    /// The rows of `ofGroupUser`, by group name.
    fn memberships(&mut self) -> HashMap<String, Membership> {
        let mut memberships = HashMap::<String, Membership>::new();
        for mut row in self.take_if_used("ofgroupuser", "group") {
            let group = row.take("groupname").unwrap_or_default();
            let user = row.take("username").unwrap_or_default();
            let membership = memberships.entry(group).or_default();
            if row.is_set("administrator") {
                membership.admins.push(user);
            } else {
                membership.members.push(user);
            }
        }
        memberships
    }

    /// The shared roster settings in `ofGroupProp`. All other properties are reported as lost.
    fn sharing_properties(&mut self) -> Properties {
        let mut properties = Properties::new();
        for mut row in self.take("ofgroupprop") {
            let group = row.take("groupname").unwrap_or_default();
            let key = row.take("name").unwrap_or_default();
            if ![SHOW_IN_ROSTER, GROUP_LIST, DISPLAY_NAME].contains(&key.as_str()) {
                let reason = "a property of a group; Hearth's groups have no properties";
                self.report
                    .lose("ofgroupprop", 1, format!("{key} of {group}"), reason);
                continue;
            }

            let value = row.take("propvalue").unwrap_or_default();
            if properties.insert((group, key), value).is_some() {
                self.report.duplicate("ofgroupprop");
            }
        }
        properties
    }

    /// Drops invalid users, and members who are also administrators.
    fn drop_bad_members(&mut self, group: &str, membership: &mut Membership, domain: &Domain) {
        let Membership { members, admins } = membership;

        // Openfire may list a user as both member and administrator. The administrator role wins.
        let reference = |user: &String| user_reference(user, domain).ok();
        let admin_jids: HashSet<_> = admins.iter().filter_map(reference).collect();
        let is_admin =
            |user: &mut String| reference(user).is_some_and(|user| admin_jids.contains(&user));
        for _ in members.extract_if(.., is_admin) {
            self.report.duplicate("ofgroupuser");
        }

        let is_invalid = |user: &mut String| user_reference(user, domain).is_err();
        for list in [members, admins] {
            for user in list.extract_if(.., is_invalid) {
                let reason = "not a valid JID, so the member is skipped";
                self.report
                    .lose("ofgroupuser", 1, format!("{user} in {group}"), reason);
            }
        }
    }

    /// Adds the group to the import, unless the cluster would reject it.
    fn push_group(&mut self, group: Group, domain: &Domain) {
        let users = group.admins.len() + group.members.len();
        let rows = [("ofgroup", 1), ("ofgroupuser", users)];
        if let Err(reason) = check::group(group.clone(), domain) {
            self.report
                .settle(&rows, &group.name, Some(&reason.to_string()));
            return;
        }

        self.report.count("groups", 1);
        self.report.settle(&rows, &group.name, None);
        self.after_accounts.push(Line::Group(group));
    }

    /// Counts each sharing setting as imported or lost, depending on its group.
    fn count_sharing_properties(&mut self, properties: &Properties, external: &BTreeSet<&String>) {
        let imported: HashSet<String> =
            self.after_accounts.iter().filter_map(Line::group).collect();
        for (name, _) in properties.keys() {
            if imported.contains(name) || external.contains(name) {
                self.report.imported("ofgroupprop", 1);
            } else {
                let reason = "has sharing settings, but the group is not imported";
                self.report.lose("ofgroupprop", 1, name, reason);
            }
        }
    }
}
