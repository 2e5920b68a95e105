//! The rules of older formats for properties, and their migration when the cluster raises its format.

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Localpart};

use super::account_references::replaced;
use super::admins::AdminList;
use super::{
    ADMINS, ARCHIVING_POLICY, CLUSTER_KEY, FIRST_ADMIN, GUESTS_ENABLED, OIDC, OIDC_EXCLUDED,
    OIDC_EXCLUDED_DEFAULT, OIDC_ISSUER, Properties,
};
use crate::{Context, FormatRules, Output};

impl Properties {
    pub(super) fn migrate(&mut self, from: FormatRules, to: FormatRules, at: Timestamp) {
        let introduces = |rule: fn(FormatRules) -> bool| rule(to) && !rule(from);
        if introduces(FormatRules::normalizes_welcome_switch) {
            self.normalize_welcome();
        }
        // Until now, any caller who could change properties could have stored these.
        if introduces(FormatRules::has_single_sign_on) {
            for key in self.subtree(OIDC) {
                self.stored.remove(&key);
            }
        }
        // Until now it had no effect.
        if introduces(FormatRules::has_guests) {
            self.stored.remove(GUESTS_ENABLED);
        }
        // A value that had no effect must not start to delete messages.
        if introduces(FormatRules::has_archiving_policy) {
            for key in ARCHIVING_POLICY {
                self.stored.remove(key);
            }
        }
        // Until now it had no effect, and was not guarded.
        if introduces(FormatRules::has_recording) {
            self.stored.remove(super::RECORD_ALL);
        }
        if let Some(stored) = self.stored.remove(CLUSTER_KEY) {
            self.adopt_cluster_key(CLUSTER_KEY, &stored.value);
        }
        // The salt comes from the cluster key, so this is last.
        if introduces(FormatRules::hashes_shared_secret) {
            self.migrate_secret(from, at);
        }
    }

    /// The administrator whom an empty list stands for before format 4.
    pub(super) fn implied_admin(&self, domain: &Domain) -> Option<BareJid> {
        let is_implied =
            self.admin_list == AdminList::Legacy && self.listed_admins().next().is_none();
        is_implied.then(|| BareJid::parse(&format!("{FIRST_ADMIN}@{domain}")).ok())?
    }

    /// Lists the implied administrator, if that account exists. From now on nobody is implied.
    pub(super) fn list_first_admin(&mut self, domain: &Domain, exists: bool) -> Output {
        let Some(admin) = self.implied_admin(domain).filter(|_| exists) else {
            self.admin_list = AdminList::Edited;
            return Output::default();
        };
        self.admin_list = AdminList::Initial;
        Output::with_event(self.set(ADMINS.into(), admin.to_string()))
    }

    /// Before format 4, only the administrators follow an account, and only in canonical form. A rename
    /// also keeps it excluded from single sign-on.
    pub(super) fn follow_account_as_spelled(
        &mut self,
        cx: &Context,
        from: &Localpart,
        to: Option<&Localpart>,
    ) -> Output {
        let mut output = to.map_or_else(Output::default, |to| self.rename_excluded(cx, from, to));
        let jid = |name| BareJid::new(Some(name), &cx.domain);
        let (old, new) = (jid(from), to.map(jid));
        let list = self.value(ADMINS).unwrap_or_default();
        if let Some(list) = replaced(list, |entry| entry == old.as_str(), new.as_deref()) {
            output.events.push(self.set(ADMINS.into(), list));
        }
        output
    }

    fn rename_excluded(&mut self, cx: &Context, from: &str, to: &str) -> Output {
        let old = self.value(OIDC_EXCLUDED).unwrap_or(OIDC_EXCLUDED_DEFAULT);
        let old: Vec<&str> = old.split(',').map(str::trim).collect();
        let is_renamed = |name: &str| name.to_lowercase() == from;
        let is_enabled = cx.rules().has_single_sign_on() && self.value(OIDC_ISSUER).is_some();
        if !is_enabled || !old.iter().any(|name| is_renamed(name)) {
            return Output::default();
        }
        let rename = |name| if is_renamed(name) { to } else { name };
        let new = Vec::from_iter(old.into_iter().map(rename)).join(",");
        Output::with_event(self.set(OIDC_EXCLUDED.into(), new))
    }
}
