//! Groups.

use super::describe::{entity, list, readable};

entity! {
    /// A group of users. In a listing of groups, admins and members are left out.
    pub struct Group("group") {
        /// The name: any text, case-sensitive.
        name: Option<String> => element("name"),
        /// What the group is for.
        description: Option<String> => element("description"),
        /// Members who lead the group, as bare JIDs.
        admins: Option<Vec<String>> => wrapped("admins", "admin").unlisted(),
        /// Members who do not, as bare JIDs.
        members: Option<Vec<String>> => wrapped("members", "member").unlisted(),
        /// Whether the group is in the rosters of its members.
        shared: Option<bool> => element("shared").or("isshared"),
    }
}

list! {
    /// Many groups.
    pub struct Groups("groups") {
        /// The groups.
        groups: Vec<Group> => bare("groups", "group")
    } of Group
}

entity! {
    /// A group of users as Hearth's own API has it: also with who sees it in contact lists. In a
    /// listing, admins and members are left out.
    pub struct SharedGroup("group") {
        /// The name: any text, case-sensitive.
        name: Option<String> => element("name"),
        /// What the group is for.
        description: Option<String> => element("description"),
        /// Members who lead the group, as bare JIDs.
        admins: Option<Vec<String>> => wrapped("admins", "admin").unlisted(),
        /// Members who do not, as bare JIDs.
        members: Option<Vec<String>> => wrapped("members", "member").unlisted(),
        /// Whether the group is in the rosters of its members.
        shared: Option<bool> => element("shared"),
        /// What a shared group is called in rosters; its name unless given.
        display_name: Option<String> => element("displayName"),
        /// Whether a shared group is in the roster of everybody else, too.
        with_everybody: Option<bool> => element("sharedWithEverybody"),
        /// Other groups whose members have a shared group in their rosters.
        with_groups: Option<Vec<String>> => wrapped("sharedWithGroups", "sharedWithGroup"),
    }
}

list! {
    /// Many of them.
    pub struct SharedGroups("groups") {
        /// The groups.
        groups: Vec<SharedGroup> => bare("groups", "group")
    } of SharedGroup
}

readable!(Group, SharedGroup);
