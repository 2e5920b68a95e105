//! The search requests for users and groups.

use hearth_ldap::Search;

use super::settings::{GroupSettings, Settings};
use super::user_entry;

impl Settings {
    pub(super) fn search<'s>(
        &self,
        base: &'s str,
        filter: &'s str,
        attributes: Vec<String>,
    ) -> Search<'s> {
        Search {
            base,
            scope: self.scope,
            filter,
            attributes,
            page_size: self.page_size,
        }
    }

    /// A search for users under a base DN.
    pub(crate) fn search_users<'s>(&'s self, base: &'s str, filter: &'s str) -> Search<'s> {
        self.search(base, filter, user_entry::attributes(self))
    }

    /// A search for all groups under a base DN.
    pub(crate) fn search_groups<'s>(&self, base: &'s str, groups: &'s GroupSettings) -> Search<'s> {
        let attributes = [&groups.name, &groups.description, &groups.member];
        let attributes = attributes.into_iter().chain(&self.id_attributes).cloned();
        let attributes = attributes.chain([user_entry::SID.to_owned()]);
        self.search(base, &groups.filter, attributes.collect())
    }
}
