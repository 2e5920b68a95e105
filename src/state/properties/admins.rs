//! The server's administrators: those listed in [`ADMINS`], and the members of [`ADMIN_GROUP`].

use std::cell::LazyCell;

use hearth_base::jid::{BareJid, Domain, Localpart};
use imbl::OrdSet;

use super::{ADMIN_GROUP, ADMINS, AdminRoleChange, Properties};
use crate::{Context, Effect, Output, Refusal};

impl Properties {
    /// The server's administrators: those listed (or else the account `admin`), plus the members of
    /// the admin group.
    pub fn admins<'a>(&'a self, domain: &Domain) -> impl Iterator<Item = BareJid> + 'a {
        self.configured_admins(domain)
            .chain(self.group.iter().cloned())
    }

    /// [`Properties::admins`] for display: a user who is both listed and in the group appears once.
    pub fn distinct_admins<'a>(&'a self, domain: &Domain) -> impl Iterator<Item = BareJid> + 'a {
        let mut seen = std::collections::BTreeSet::new();
        self.admins(domain)
            .filter(move |jid| seen.insert(jid.clone()))
    }

    /// Whether a local user is one of [`Properties::admins`]. This runs on every request, so names
    /// that are already in canonical form are not parsed.
    pub fn is_admin(&self, username: &Localpart, domain: &Domain) -> bool {
        let jid = LazyCell::new(|| BareJid::new(Some(username), domain));
        let is_same = |name: &str| {
            name == jid.as_str() || BareJid::parse(name).is_ok_and(|listed| listed == *jid)
        };
        let mut listed = self.listed_admins().peekable();
        let is_listed = match listed.peek() {
            Some(_) => listed.any(is_same),
            None => *username == "admin",
        };
        is_listed || !self.group.is_empty() && self.group.contains(&*jid)
    }

    /// The group that makes this user an administrator, if one does.
    pub fn admin_group_of(&self, jid: &BareJid) -> Option<&str> {
        self.value(ADMIN_GROUP).filter(|_| self.group.contains(jid))
    }

    fn configured_admins<'a>(&'a self, domain: &Domain) -> impl Iterator<Item = BareJid> + 'a {
        configured_admins(self.value(ADMINS), domain)
    }

    /// The account that is the only administrator because no list names any.
    pub fn implied_admin(&self, domain: &Domain) -> Option<BareJid> {
        implied_admin(self.value(ADMINS), domain)
    }

    fn listed_admins(&self) -> impl Iterator<Item = &str> {
        listed_admins(self.value(ADMINS))
    }

    /// Renames an administrator in the list, or removes it.
    pub(super) fn rename_admin(&mut self, from: &BareJid, to: Option<&BareJid>) -> Output {
        let old: Vec<&str> = self.listed_admins().collect();
        if !old.contains(&from.as_str()) {
            return Output::default();
        }
        let new: Vec<&str> = old
            .into_iter()
            .filter_map(|jid| {
                if jid == from.as_str() {
                    to.map(BareJid::as_str)
                } else {
                    Some(jid)
                }
            })
            .collect();
        let event = self.set(ADMINS.into(), new.join(","));
        Output::with_event(event)
    }

    /// Grants or revokes the administrator role. Other administrators are unaffected, including an
    /// implied `admin`.
    pub(super) fn set_admin_role(
        &mut self,
        cx: &Context,
        role_change: &AdminRoleChange,
    ) -> Result<Output, Refusal> {
        let AdminRoleChange { jid, is_admin } = role_change;
        if !is_admin && self.group.contains(jid) {
            let group = self.value(ADMIN_GROUP).unwrap_or_default();
            return Err(Refusal::AdministratorByGroup(group.to_owned()));
        }
        let mut admins: Vec<BareJid> = self.configured_admins(&cx.domain).collect();
        admins.retain(|admin| admin != jid);
        if *is_admin {
            admins.push(jid.clone());
        }
        let admins: Vec<&str> = admins.iter().map(BareJid::as_str).collect();
        self.change(ADMINS.into(), admins.join(","))
    }

    /// Updates the admin group's members, and emits an effect if the administrators changed.
    pub(super) fn update_admin_group(
        &mut self,
        cx: &Context,
        change: impl FnOnce(&mut OrdSet<BareJid>),
    ) -> Output {
        let before: Vec<BareJid> = self.admins(&cx.domain).collect();
        change(&mut self.group);
        let after: Vec<BareJid> = self.admins(&cx.domain).collect();
        match before == after {
            true => Output::default(),
            false => Output::with_effect(Effect::AdminsChanged { before, after }),
        }
    }
}

/// The administrators that the value of [`ADMINS`] names, else the one that is implied.
pub(super) fn configured_admins<'a>(
    list: Option<&'a str>,
    domain: &Domain,
) -> impl Iterator<Item = BareJid> + 'a {
    let readable = listed_admins(list).filter_map(|jid| BareJid::parse(jid).ok());
    readable.chain(implied_admin(list, domain))
}

fn implied_admin(list: Option<&str>, domain: &Domain) -> Option<BareJid> {
    match listed_admins(list).next() {
        Some(_) => None,
        None => BareJid::parse(&format!("admin@{domain}")).ok(),
    }
}

fn listed_admins(list: Option<&str>) -> impl Iterator<Item = &str> {
    let listed = list.unwrap_or_default().split(',');
    listed.map(str::trim).filter(|jid| !jid.is_empty())
}
