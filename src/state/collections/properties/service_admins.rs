//! The administrators of the chat services and of the PubSub service.

use hearth_base::jid::BareJid;
use hearth_base::userref::{Reference, reference};

use super::account_references::entries;
use super::{MUC_SYSADMINS, PUBSUB_SYSADMINS, Properties};
use crate::groups::Groups;
use crate::{Context, Effect};

const LISTS: [&str; 2] = [MUC_SYSADMINS, PUBSUB_SYSADMINS];

impl Properties {
    /// The users and groups in both lists, separated by commas.
    pub(crate) fn service_admins(&self) -> String {
        self.service_admin_lists().join(",")
    }

    pub(super) fn service_admin_lists(&self) -> [String; 2] {
        LISTS.map(|key| self.value(key).unwrap_or_default().to_owned())
    }

    pub(super) fn is_service_admin_group(&self, group: &str) -> bool {
        let is_group = |entry| matches!(entry, Reference::Group(name) if name == group);
        references(&self.service_admins()).any(is_group)
    }

    /// The effects of a command on the users and the members of the groups that it has added to a list.
    pub(super) fn appoint_listed(
        &self,
        cx: &Context,
        before: &[String; 2],
        groups: &Groups,
    ) -> Vec<Effect> {
        let mut appointed = Vec::new();
        for (old, new) in before.iter().zip(self.service_admin_lists()) {
            if *old == new {
                continue;
            }

            let old = Vec::from_iter(references(old));
            for added in references(&new).filter(|entry| !old.contains(entry)) {
                match added {
                    Reference::Jid(jid) => appointed.push(jid),
                    Reference::Group(name) => {
                        let group = groups.get(&name).into_iter();
                        appointed.extend(group.flat_map(|group| group.members().cloned()));
                    }
                    Reference::GroupOrName(_) => {}
                }
            }
        }
        appoint(cx, &appointed)
    }

    /// The effects on users who are new in the group with this name.
    pub(super) fn appoint_members(
        &self,
        cx: &Context,
        group: &str,
        members: &[BareJid],
    ) -> Vec<Effect> {
        match self.is_service_admin_group(group) {
            true => appoint(cx, members),
            false => Vec::new(),
        }
    }
}

fn references(list: &str) -> impl Iterator<Item = Reference> {
    entries(list).filter_map(|entry| reference(entry).ok())
}

fn appoint(cx: &Context, jids: &[BareJid]) -> Vec<Effect> {
    if !cx.rules().revokes_tokens_of_service_admins() {
        return Vec::new();
    }

    let users = jids.iter().filter_map(|jid| jid.local_user(&cx.domain));
    users.map(Effect::AdminAppointed).collect()
}
