//! The digest of a group's members, from which roster versions are made.

use std::fmt;
use std::sync::{Arc, Weak};

use hearth_base::jid::Domain;
use hearth_base::sync::Mutex;
use sha2::{Digest, Sha256};

use super::Group;
use crate::users::{NamesRevision, Users};

impl Group {
    /// A hash of the members' JIDs, whether each has an account, and its display name. It is cached until the group
    /// changes, or any account is created, deleted or given another name. `domain` is that of `users`.
    pub fn members_digest(&self, users: &Users, domain: &Domain) -> [u8; 32] {
        self.digests.get_or_compute(users.names_revision(), || {
            let mut digest = Sha256::new();
            for jid in self.members() {
                let account = jid.local_name(domain).and_then(|name| users.get(name));
                let name = account.and_then(|account| account.name.as_deref());
                digest.update([u8::from(account.is_some()), u8::from(name.is_some())]);
                for part in [jid.as_str(), name.unwrap_or_default()] {
                    digest.update((part.len() as u64).to_be_bytes());
                    digest.update(part);
                }
            }
            digest.finalize().into()
        })
    }
}

/// Older and newer states share an unchanged group, so it has a digest for each revision that is still in use.
/// The cache is not part of the group's value: it is not stored, compared or cloned.
#[derive(Default)]
pub(super) struct DigestCache(Mutex<Vec<(Weak<NamesRevision>, [u8; 32])>>);

impl DigestCache {
    fn get_or_compute(
        &self,
        revision: &Arc<NamesRevision>,
        compute: impl FnOnce() -> [u8; 32],
    ) -> [u8; 32] {
        let revision = Arc::downgrade(revision);
        let mut cached = self.0.lock();
        if let Some((_, digest)) = cached.iter().find(|(other, _)| other.ptr_eq(&revision)) {
            return *digest;
        }
        cached.retain(|(other, _)| other.strong_count() > 0);
        let digest = compute();
        cached.push((revision, digest));
        digest
    }
}

impl Clone for DigestCache {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl PartialEq for DigestCache {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for DigestCache {}

impl fmt::Debug for DigestCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DigestCache")
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_base::jid::BareJid;

    use crate::testing::{World, domain, name};
    use crate::{State, groups, users};

    fn needs_hashing(state: &State) -> bool {
        let (group, mut is_hashed) = (state.groups.get("Crew").unwrap(), false);
        group
            .digests
            .get_or_compute(state.users.names_revision(), || {
                is_hashed = true;
                [0; 32]
            });
        is_hashed
    }

    #[test]
    fn a_group_is_hashed_once_for_each_change_of_members_or_names() {
        let join = |user, group: &str| groups::Command::Join {
            jid: BareJid::new(Some(&name(user)), &domain()),
            groups: vec![group.into()],
        };
        let update = |full_name: Option<&str>| users::Command::Update {
            username: name("ann"),
            changes: users::Changes {
                name: full_name.map(|text| Some(text.into())),
                email: Some(Some("ann@example.net".into())),
                ..users::Changes::default()
            },
        };
        let mut world = World::with_users(&["ann", "bob"]);
        world.apply(join("ann", "Crew")).outcome.unwrap();
        assert!(needs_hashing(&world.state));
        world.start_node(uuid::Uuid::nil());
        world.open_session("ann@example.org/phone", uuid::Uuid::nil());
        world.apply(update(None)).outcome.unwrap();
        world.apply(join("ann", "Other")).outcome.unwrap();
        assert!(!needs_hashing(&world.state));

        let older = State::clone(&world.state);
        for full_name in ["A", "B", "C"] {
            world.apply(update(Some(full_name))).outcome.unwrap();
            assert!(needs_hashing(&world.state));
            assert!(!needs_hashing(&older) && !needs_hashing(&world.state));
        }
        let cache = &older.groups.get("Crew").unwrap().digests;
        assert_eq!(cache.0.lock().len(), 2);
        world.apply(join("bob", "Crew")).outcome.unwrap();
        assert!(needs_hashing(&world.state));
    }
}
