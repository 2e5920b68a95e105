//! Warnings about likely mistakes in the LDAP settings or in the permissions of `ldap.adminDN`.
//! Both the sync and the check report them.

use std::collections::BTreeSet;

use super::settings::Settings;
use super::user_entry::UserEntry;

/// Active Directory refers to these partitions in every search from the domain root. They hold no users.
const SYSTEM_PARTITIONS: [&str; 3] = [
    "/cn=configuration,",
    "/dc=domaindnszones,",
    "/dc=forestdnszones,",
];

#[derive(Debug, Default)]
pub(crate) struct Warnings {
    without_id: usize,
    without_account_control: usize,
    computers: usize,
    referrals: BTreeSet<String>,
}

impl Warnings {
    pub(crate) fn add_user(&mut self, found: &UserEntry) {
        self.without_id += usize::from(found.user.entry.id.is_none());
        self.without_account_control += usize::from(found.lacks_account_control);
        self.computers += usize::from(found.is_computer);
    }

    pub(crate) fn add_referrals(&mut self, urls: Vec<String>) {
        let may_have_users = |url: &String| {
            let url = url.to_ascii_lowercase();
            !SYSTEM_PARTITIONS.iter().any(|name| url.contains(name))
        };
        self.referrals
            .extend(urls.into_iter().filter(may_have_users));
    }

    pub(crate) fn messages(&self, settings: &Settings) -> Vec<String> {
        let mut messages = Vec::new();
        if self.without_id > 0 && !settings.id_attributes.is_empty() {
            messages.push(format!(
                "{} entries have no {} and are identified by username, so a new user with a former user's name gets that account: let ldap.adminDN read the attribute, or set ldap.idField",
                self.without_id,
                settings.id_attributes.join(" or ")
            ));
        }
        if self.without_account_control > 0 {
            messages.push(format!(
                "{} entries have no userAccountControl, so disabling them does not revoke their sessions and tokens: let ldap.adminDN read the attribute",
                self.without_account_control
            ));
        }
        if self.computers > 0 {
            messages.push(format!(
                "{} entries are computer accounts: set ldap.searchFilter to (&(objectCategory=person)(objectClass=user))",
                self.computers
            ));
        }
        if !self.referrals.is_empty() {
            let urls: Vec<&str> = self.referrals.iter().map(String::as_str).collect();
            messages.push(format!(
                "referrals are not followed, so users and groups at {} are missing: for several Active Directory domains, use a global catalog (port 3269)",
                urls.join(", ")
            ));
        }
        messages
    }
}
