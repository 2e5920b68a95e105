//! The roles for which a name at the provider is not enough: administrators, whether listed, in the administrators'
//! group, limited or delegated, and the administrators of the chat and PubSub services.

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_base::userref::{Reference, reference};

use crate::State;
use crate::users::User;

impl State {
    /// Whether single sign-on takes this account only with a confirmed binding.
    pub fn has_role(&self, name: &Localpart, domain: &Domain, at: Timestamp) -> bool {
        let Some(user) = self.users.get(name) else {
            return false;
        };

        let jid = BareJid::new(Some(name), domain);
        let is_in = |group: &str| {
            let group = self.groups.get(group);
            group.is_some_and(|group| group.role(&jid).is_some())
        };
        self.properties.is_admin(name, domain)
            || has_permissions(user, at)
            || is_listed(&self.properties.service_admins(), &jid, is_in)
    }
}

/// Allowed addresses do not count, because a binding outlasts the login that makes it.
fn has_permissions(user: &User, at: Timestamp) -> bool {
    let permissions = user.permissions.as_deref();
    permissions.is_some_and(|permissions| !permissions.is_expired(at))
}

fn is_listed(list: &str, jid: &BareJid, is_in: impl Fn(&str) -> bool) -> bool {
    list.split(',').any(|entry| match reference(entry.trim()) {
        Ok(Reference::Jid(listed)) => listed == *jid,
        Ok(Reference::Group(group)) => is_in(&group),
        Ok(Reference::GroupOrName(_)) | Err(_) => false,
    })
}
