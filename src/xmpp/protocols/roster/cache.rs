//! The serialised roster items of large shared groups, so that a wave of logins serialises each member once.

use std::collections::HashMap;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain};
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_service::rosters;
use hearth_state::State;
use hearth_state::groups::Group;
use hearth_state::users::Users;

use super::write_item;

/// A smaller group is serialised for each roster.
const MIN_MEMBERS: usize = 50;

/// By the name of the group. It is cleared periodically, so its size is in proportion to the state's own groups.
#[derive(Default)]
pub(crate) struct RosterCache(Mutex<HashMap<Arc<str>, Arc<GroupItems>>>);

struct GroupItems {
    /// What the items were made from.
    group: Arc<Group>,
    users: Users,
    text: String,
    /// The JID of each item, in order, and where the item begins in `text`.
    starts: Vec<(BareJid, usize)>,
}

impl GroupItems {
    fn new(state: &State, domain: &Domain, (name, group): (&Arc<str>, &Arc<Group>)) -> Self {
        let (mut text, mut starts) = (String::new(), Vec::with_capacity(group.len()));
        for (jid, seen) in rosters::colleagues(state, domain, (name, group)) {
            starts.push((jid.clone(), text.len()));
            write_item(&mut text, jid, &seen);
        }
        Self {
            group: Arc::clone(group),
            users: state.users.clone(),
            text,
            starts,
        }
    }

    /// Where the item of this JID begins and ends in the text. Without an item, both are where it would be.
    fn span(&self, jid: &BareJid) -> (usize, usize) {
        let offset = |at: usize| {
            self.starts
                .get(at)
                .map_or(self.text.len(), |(_, start)| *start)
        };
        match self.starts.binary_search_by_key(&jid, |(other, _)| other) {
            Ok(at) => (offset(at), offset(at + 1)),
            Err(at) => (offset(at), offset(at)),
        }
    }
}

impl RosterCache {
    /// The `item` elements of a user's roster, by JID.
    pub(super) fn items(&self, state: &State, domain: &Domain, owner: &BareJid) -> String {
        let largest = state
            .groups
            .shared_of(owner)
            .max_by_key(|(_, group)| group.len());
        let Some(group) = largest.filter(|(_, group)| group.len() >= MIN_MEMBERS) else {
            return uncached_items(state, domain, owner);
        };
        let cached = self.get(state, domain, group);
        let mut others: Vec<_> = rosters::contacts_besides(state, domain, owner, Some(group.0))
            .map(|(jid, seen)| (jid, Some(seen)))
            .collect();
        if let Err(at) = others.binary_search_by_key(&owner, |(jid, _)| jid) {
            others.insert(at, (owner.clone(), None));
        }
        let (mut out, mut copied) = (String::with_capacity(cached.text.len()), 0);
        for (jid, seen) in others {
            let (start, end) = cached.span(&jid);
            out.push_str(&cached.text[copied..start]);
            copied = end;
            if let Some(seen) = seen {
                write_item(&mut out, &jid, &seen);
            }
        }
        out + &cached.text[copied..]
    }

    fn get(
        &self,
        state: &State,
        domain: &Domain,
        (name, group): (&Arc<str>, &Arc<Group>),
    ) -> Arc<GroupItems> {
        if let Some(cached) = self.lock().get(name)
            && Arc::ptr_eq(&cached.group, group)
            && state.users.is_unchanged_since(&cached.users)
        {
            return Arc::clone(cached);
        }
        let items = Arc::new(GroupItems::new(state, domain, (name, group)));
        self.lock().insert(Arc::clone(name), Arc::clone(&items));
        items
    }

    pub(crate) fn clear(&self) {
        drop(std::mem::take(&mut *self.lock()));
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<Arc<str>, Arc<GroupItems>>> {
        self.0.lock()
    }
}

fn uncached_items(state: &State, domain: &Domain, owner: &BareJid) -> String {
    let mut out = String::new();
    for (jid, seen) in rosters::contacts(state, domain, owner) {
        write_item(&mut out, &jid, &seen);
    }
    out
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_state::testing::{World, domain, name};
    use hearth_state::{groups, users};

    use super::*;

    #[test]
    fn cached_rosters_equal_uncached_ones_after_every_change() {
        let names: Vec<String> = (0..70).map(|number| format!("u{number}")).collect();
        let jid = |name: &String| BareJid::parse(&format!("{name}@{}", domain())).unwrap();
        // Some members have no account.
        let mut world =
            World::with_users(&names.iter().skip(3).map(String::as_str).collect::<Vec<_>>());
        let cache = RosterCache::default();
        let compare = |world: &World| {
            for owner in names.iter().map(jid) {
                let expected = uncached_items(&world.state, &domain(), &owner);
                assert_eq!(
                    cache.items(&world.state, &domain(), &owner),
                    expected,
                    "{owner}"
                );
            }
        };
        for (name, members) in [
            ("most", 0..60),
            ("a few", 55..65),
            ("some", 10..12),
            ("other", 15..70),
        ] {
            let definition = groups::Definition {
                shared: true,
                members: Some(names[members].iter().map(jid).collect()),
                ..groups::Definition::default()
            };
            let name = name.to_owned();
            world.apply(groups::Command::Create { name, definition });
            compare(&world);
        }
        let changes = users::Changes {
            name: Some(Some("Ann & Bob".into())),
            ..users::Changes::default()
        };
        world.apply(users::Command::Update {
            username: name("u20"),
            changes,
        });
        compare(&world);
        world.rename("u21", "u1");
        compare(&world);
        assert_eq!(cache.lock().len(), 2);
    }
}
