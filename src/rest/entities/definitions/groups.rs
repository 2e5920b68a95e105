//! Groups.

use crate::entities::codec::describe::{entity, list, readable};

entity! {
    /// A group of users. In a listing of groups, admins and members are left out.
    pub struct Group("group") {
        /// The name: any text. It must differ from the others in more than letter case.
        name: Option<String> => element("name"),
        /// What the group is for.
        description: Option<String> => element("description"),
        /// The administrators of the group, as bare JIDs.
        admins: Option<Vec<String>> => wrapped("admins", "admin").unlisted(),
        /// The other members, as bare JIDs.
        members: Option<Vec<String>> => wrapped("members", "member").unlisted(),
        /// Whether the group is in the rosters of its members.
        shared: Option<bool> => element("shared").or("isshared"),
    }
}

list! {
    /// A list of groups.
    pub struct Groups("groups") {
        /// The groups.
        groups: Vec<Group> => bare("groups", "group")
    } of Group
}

entity! {
    /// A group of users, with its roster sharing settings. In a listing, admins and members are
    /// left out.
    pub struct SharedGroup("group") {
        /// The name: any text. It must differ from the others in more than letter case.
        name: Option<String> => element("name"),
        /// What the group is for.
        description: Option<String> => element("description"),
        /// The administrators of the group, as bare JIDs.
        admins: Option<Vec<String>> => wrapped("admins", "admin").unlisted(),
        /// The other members, as bare JIDs.
        members: Option<Vec<String>> => wrapped("members", "member").unlisted(),
        /// Whether the group is in the rosters of its members.
        shared: Option<bool> => element("shared"),
        /// The name of a shared group in rosters. Defaults to the group's name.
        display_name: Option<String> => element("displayName"),
        /// Whether a shared group is in the roster of everybody else, too.
        with_everybody: Option<bool> => element("sharedWithEverybody"),
        /// Other groups whose members have a shared group in their rosters.
        with_groups: Option<Vec<String>> => wrapped("sharedWithGroups", "sharedWithGroup"),
    }
}

list! {
    /// A list of groups with their sharing settings.
    pub struct SharedGroups("groups") {
        /// The groups.
        groups: Vec<SharedGroup> => bare("groups", "group")
    } of SharedGroup
}

readable!(Group, SharedGroup);
