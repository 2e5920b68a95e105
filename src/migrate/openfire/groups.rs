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
        let mut memberships = HashMap::<String, [Vec<String>; 2]>::new();
        for mut row in self.take_if_used("ofgroupuser", "group") {
            let (is_admin, group) = (row.is_set("administrator"), row.take("groupname"));
            let lists = memberships.entry(group.unwrap_or_default()).or_default();
            lists[usize::from(is_admin)].push(row.take("username").unwrap_or_default());
        }
        let mut properties = Properties::new();
        for mut row in self.take("ofgroupprop") {
            let key = (
                row.take("groupname").unwrap_or_default(),
                row.take("name").unwrap_or_default(),
            );
            if ![SHOW_IN_ROSTER, GROUP_LIST, DISPLAY_NAME].contains(&key.1.as_str()) {
                let reason = "a property of a group; Hearth's groups have no properties";
                self.report
                    .lose("ofgroupprop", 1, format!("{} of {}", key.1, key.0), reason);
                continue;
            }
            if properties
                .insert(key, row.take("propvalue").unwrap_or_default())
                .is_some()
            {
                self.report.duplicate("ofgroupprop");
            }
        }
        let rows = self.take_if_used("ofgroup", "group");
        let names: HashSet<String> = rows
            .iter()
            .map(|row| row.name("groupname").into())
            .collect();
        let has_external = self.has_external_groups();
        let exists = |name: &str| has_external || names.contains(name);
        for mut row in rows {
            let name = row.take("groupname").unwrap_or_default();
            let GroupSharing {
                shared, sharing, ..
            } = sharing_of(&name, &properties, exists);
            let [mut members, mut admins] = memberships.remove(&name).unwrap_or_default();
            // Openfire may list a user as both member and administrator. The administrator role
            // wins.
            let reference = |user: &String| user_reference(user, domain).ok();
            let admin_jids: HashSet<_> = admins.iter().filter_map(reference).collect();
            let is_admin =
                |user: &mut String| reference(user).is_some_and(|user| admin_jids.contains(&user));
            for _ in members.extract_if(.., is_admin) {
                self.report.duplicate("ofgroupuser");
            }
            for list in [&mut members, &mut admins] {
                list.retain(|user| {
                    let is_valid = user_reference(user, domain).is_ok();
                    if !is_valid {
                        self.report.lose(
                            "ofgroupuser",
                            1,
                            format!("{user} in {name}"),
                            "not a valid JID, so the member is skipped",
                        );
                    }
                    is_valid
                });
            }
            let rows = [
                ("ofgroup", 1),
                ("ofgroupuser", admins.len() + members.len()),
            ];
            let group = Group {
                description: row.take("description"),
                shared,
                sharing,
                admins,
                members,
                name,
            };
            match check::group(group.clone(), domain) {
                Ok(_) => {
                    self.report.count("groups", 1);
                    self.report.settle(&rows, &group.name, None);
                    self.after_accounts.push(Line::Group(group));
                }
                Err(reason) => self
                    .report
                    .settle(&rows, &group.name, Some(&reason.to_string())),
            }
        }
        let external = properties.keys().map(|(name, _)| name);
        let external: BTreeSet<_> = external
            .filter(|name| has_external && !names.contains(*name))
            .collect();
        let imported: HashSet<String> =
            self.after_accounts.iter().filter_map(Line::group).collect();
        for (name, _) in properties.keys() {
            match imported.contains(name) || external.contains(name) {
                true => self.report.imported("ofgroupprop", 1),
                false => self.report.lose(
                    "ofgroupprop",
                    1,
                    name,
                    "has sharing settings, but the group is not imported",
                ),
            }
        }
        for name in external {
            let sharing = sharing_of(name, &properties, exists);
            if sharing.shared {
                self.report.count("shared external groups", 1);
                self.after_accounts.push(Line::GroupSharing(sharing));
            }
        }
        for (name, [members, admins]) in memberships {
            let reason = "has members, but the group no longer exists";
            self.report
                .lose("ofgroupuser", members.len() + admins.len(), name, reason);
        }
    }
}
