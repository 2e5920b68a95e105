//! Updates the properties that list accounts when one is renamed or deleted, so that its rights follow it
//! and never pass to a later account of that name.

use hearth_base::jid::{BareJid, Localpart};

use super::{ADMINS, JID_LISTS, OIDC_EXCLUDED, OIDC_EXCLUDED_DEFAULT, OIDC_ISSUER, Properties};
use crate::undeletions::{Digest, EXCLUDED_FROM_SSO, Tombstone};
use crate::{Context, Effect, Output};

/// The entries of a comma-separated list.
pub(super) fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.split(',')
        .map(str::trim)
        .filter(|entry| !entry.is_empty())
}

/// The list with its matching entries replaced or removed. `None` if none matches.
pub(super) fn replaced(
    list: &str,
    matches: impl Fn(&str) -> bool,
    new: Option<&str>,
) -> Option<String> {
    entries(list).any(&matches).then(|| {
        let replace = |entry| if matches(entry) { new } else { Some(entry) };
        Vec::from_iter(entries(list).filter_map(replace)).join(",")
    })
}

impl Properties {
    pub(super) fn exclude_from_sso(&mut self, account: &Localpart) -> Output {
        let list = self.value(OIDC_EXCLUDED).unwrap_or(OIDC_EXCLUDED_DEFAULT);
        if entries(list).any(|entry| *account == entry) {
            return Output::default();
        }
        let list = Vec::from_iter(entries(list).chain([account.as_str()])).join(",");
        Output::with_event(self.set(OIDC_EXCLUDED.into(), list))
    }

    /// Reports that a deleted account was excluded from single sign-on.
    pub(super) fn exclusion_ending(&self, cx: &Context, account: &Localpart) -> Option<Effect> {
        let list = self.value(OIDC_EXCLUDED).unwrap_or(OIDC_EXCLUDED_DEFAULT);
        entries(list)
            .find(|entry| Localpart::parse(entry).is_ok_and(|listed| listed == *account))?;

        let mut tombstone = Tombstone::default();
        tombstone
            .access
            .facts
            .push(Digest::setting(EXCLUDED_FROM_SSO));
        tombstone.into_effect(cx, Digest::user(&BareJid::new(Some(account), &cx.domain)))
    }

    /// Renames an account in all lists, or without `to` removes it from them.
    pub(super) fn follow_account(
        &mut self,
        cx: &Context,
        from: &Localpart,
        to: Option<&Localpart>,
    ) -> Output {
        if !cx.rules().account_lists_follow_accounts() {
            return self.follow_account_as_spelled(cx, from, to);
        }
        let jid = |name| BareJid::new(Some(name), &cx.domain);
        let (old, new) = (jid(from), to.map(jid));
        let is_old = |entry: &str| BareJid::parse(entry).is_ok_and(|listed| listed == old);
        let mut changes = Vec::new();
        for key in [ADMINS].into_iter().chain(JID_LISTS) {
            let list = self.value(key).unwrap_or_default();
            changes.extend(replaced(list, is_old, new.as_deref()).map(|list| (key, list)));
        }
        let default = self.value(OIDC_ISSUER).map(|_| OIDC_EXCLUDED_DEFAULT);
        let excluded = self.value(OIDC_EXCLUDED).or(default).unwrap_or_default();
        let is_old = |entry: &str| Localpart::parse(entry).is_ok_and(|listed| listed == *from);
        let excluded = replaced(excluded, is_old, to.map(Localpart::as_str));
        changes.extend(excluded.map(|list| (OIDC_EXCLUDED, list)));
        let events = changes
            .into_iter()
            .map(|(key, list)| self.set(key.into(), list));
        Output {
            events: events.collect(),
            ..Output::default()
        }
    }
}
