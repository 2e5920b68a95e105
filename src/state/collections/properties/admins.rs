//! The server's administrators: those listed in [`ADMINS`], and the members of [`ADMIN_GROUP`].

use std::cell::LazyCell;

use hearth_base::jid::{BareJid, Domain, Localpart};
use imbl::OrdSet;

use super::account_references::entries;
use super::{ADMIN_GROUP, ADMINS, AdminRoleChange, FIRST_ADMIN, Properties};
use crate::{Context, Effect, Output, Refusal};

/// Where the value of [`ADMINS`] comes from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum AdminList {
    /// From before format 4: while it is empty, the account [`FIRST_ADMIN`] is the administrator.
    #[default]
    Legacy,
    /// The server has listed its first administrator, and nobody has set the property since.
    Initial,
    Edited,
}

impl AdminList {
    /// Its name in a snapshot. Older formats have no such record.
    pub(super) fn name(self) -> Option<&'static str> {
        match self {
            Self::Legacy => None,
            Self::Initial => Some("initial"),
            Self::Edited => Some("edited"),
        }
    }

    pub(super) fn named(name: &str) -> Self {
        match Self::Initial.name() == Some(name) {
            true => Self::Initial,
            false => Self::Edited,
        }
    }
}

impl Properties {
    /// The server's administrators: those listed, plus the members of the admin group.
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
    ///
    /// [`State::is_administrator`](crate::State::is_administrator) also admits limited administrators.
    pub fn is_admin(&self, username: &Localpart, domain: &Domain) -> bool {
        let jid = LazyCell::new(|| BareJid::new(Some(username), domain));
        let is_same = |name: &str| {
            name.split_once('@') == Some((username.as_str(), domain.as_str()))
                || BareJid::parse(name).is_ok_and(|listed| listed == *jid)
        };
        let mut listed = self.listed_admins().peekable();
        let is_listed = match listed.peek() {
            Some(_) => listed.any(is_same),
            None => self.admin_list == AdminList::Legacy && *username == FIRST_ADMIN,
        };
        is_listed || !self.group.is_empty() && self.group.contains(&*jid)
    }

    /// Whether the members of this group are administrators.
    pub fn is_admin_group(&self, name: &str) -> bool {
        self.value(ADMIN_GROUP) == Some(name)
    }

    /// The group that makes this user an administrator, if one does.
    pub fn admin_group_of(&self, jid: &BareJid) -> Option<&str> {
        self.value(ADMIN_GROUP).filter(|_| self.group.contains(jid))
    }

    fn configured_admins<'a>(&'a self, domain: &Domain) -> impl Iterator<Item = BareJid> + 'a {
        let readable = self
            .listed_admins()
            .filter_map(|jid| BareJid::parse(jid).ok());
        readable.chain(self.implied_admin(domain))
    }

    /// The first administrator, as long as nobody has set the list of administrators.
    pub fn first_admin(&self, domain: &Domain) -> Option<BareJid> {
        match self.admin_list {
            AdminList::Initial => self.configured_admins(domain).next(),
            _ => self.implied_admin(domain),
        }
    }

    /// Whether the list of administrators is the one that the server has set.
    pub fn has_initial_admins(&self) -> bool {
        self.admin_list == AdminList::Initial
    }

    pub(super) fn listed_admins(&self) -> impl Iterator<Item = &str> {
        entries(self.value(ADMINS).unwrap_or_default())
    }

    /// Grants or revokes the administrator role. Other administrators are unaffected.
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
        self.change(cx, ADMINS.into(), admins.join(","))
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
