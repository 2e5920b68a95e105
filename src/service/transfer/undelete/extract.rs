//! Takes from the state of a backup what an undeletion needs.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::NEWEST;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_state::groups::Sharing;
use hearth_state::pubsub::{Affiliation, Host, ImportedItem, Item};
use hearth_state::rooms::Room;
use hearth_state::shared_bookmarks::Bookmark;
use hearth_state::undeletions::{
    Account, DeletedGroup, DeletedRoom, HostedNode, Link, Name, Object, RoomId,
};
use hearth_state::{Authority, Command, LogEntry, Proposal, State, audit, nodes};

use super::names::Renamer;
use super::{links, rights};
use crate::common::properties::catalog::OIDC_EXCLUDED_USERS;

/// How many bytes of PubSub items return with one account, so that it fits into a log entry.
const PAYLOAD_BYTES_MAX: u64 = 16 << 20;

/// Everything that can be undeleted from a state, in order.
pub(super) fn undeletable(state: &State) -> impl Iterator<Item = Name> {
    let groups = state
        .groups
        .iter()
        .map(|(name, _)| Name::Group(Arc::clone(name)));
    let users = state
        .users
        .after(None)
        .map(|(name, _)| Name::User(name.clone()));

    let rooms = state.rooms.iter().filter(|(_, room)| is_persistent(room));
    let rooms = rooms.map(|(address, room)| {
        Name::Room(RoomId {
            address,
            since: room.since,
        })
    });
    groups.chain(users).chain(rooms)
}

/// Whether this item can be undeleted from a state.
pub fn is_undeletable(state: &State, name: &Name) -> bool {
    match name {
        Name::Group(name) => state.groups.contains(name),
        Name::User(name) => state.users.contains(name),
        Name::Room(id) => id
            .find(&state.rooms)
            .is_some_and(|room| is_persistent(room)),
    }
}

/// A temporary room ends by itself, so it is not undeleted. Nor is a locked one, which its owner has not configured yet.
fn is_persistent(room: &Room) -> bool {
    room.settings.persistent && !room.is_locked
}

pub fn is_excluded_from_sso(state: &State, name: &Localpart) -> bool {
    let mut excluded = OIDC_EXCLUDED_USERS.get(state).iter();
    excluded.any(|entry| Localpart::parse(entry).is_ok_and(|one| one == *name))
}

pub(super) struct BackupState {
    pub state: State,
    pub domain: Domain,
    /// Its newest audit entry.
    pub anchor: audit::Link,
}

impl BackupState {
    /// Migrates the state and finishes its cleanups, as the cluster has done since.
    pub(super) fn new(state: State, domain: Domain) -> Self {
        let anchor = audit::Link {
            id: state.audit.last(),
            hash: *state.audit.head(),
        };
        let mut backup = Self {
            state,
            domain,
            anchor,
        };
        backup.apply(Command::Nodes(nodes::Command::RaiseFormat(NEWEST)));
        while let Some(next) = backup.state.cleanups.next() {
            backup.apply(Command::Cleanups(next));
        }
        backup
    }

    fn apply(&mut self, command: Command) {
        let proposal = Proposal {
            id: None,
            fingerprint: None,
            at: Timestamp::now(),
            domain: self.domain.clone(),
            audit: None,
            command,
            precondition: None,
            authority: Authority::Full,
            quotas: Default::default(),
            credential: None,
        };
        let entry = LogEntry {
            format: NEWEST,
            proposed_after: u64::MAX,
            proposal,
        };
        self.state.apply(self.state.index + 1, entry);
    }

    /// The links of each of these names.
    pub(super) fn links(
        &self,
        names: impl Iterator<Item = Name>,
    ) -> BTreeMap<Name, Vec<Arc<Link>>> {
        let mut found: BTreeMap<_, Vec<Arc<Link>>> = names.map(|name| (name, Vec::new())).collect();
        let users = Vec::from_iter(found.keys().filter_map(|name| match name {
            Name::User(user) => Some(user.clone()),
            Name::Group(_) | Name::Room(_) => None,
        }));

        links::each(&self.state, &self.domain, &users, &mut |mut link| {
            // Replace each name with itself, to learn which of the wanted ones the link has.
            let mut named = BTreeSet::new();
            let replace = &mut |name: Name| {
                named.extend(found.contains_key(&name).then(|| name.clone()));
                Some(name)
            };
            Renamer {
                domain: &self.domain,
                replace,
            }
            .link(&mut link);

            let link = Arc::new(link);
            for name in named {
                found.entry(name).or_default().push(Arc::clone(&link));
            }
        });
        found
    }

    /// The node fills in what depends on the time after the backup.
    pub(super) fn object(&self, name: &Name) -> Option<Object> {
        Some(match name {
            Name::User(name) => Object::Account(Box::new(self.account(name)?)),
            Name::Group(name) => Object::Group(Box::new(self.group(name)?)),
            Name::Room(id) => Object::Room(Box::new(self.room(id)?)),
        })
    }

    fn account(&self, name: &Localpart) -> Option<Account> {
        let state = &self.state;
        Some(Account {
            name: name.clone(),
            user: Arc::clone(state.users.get(name)?),
            deletion: 0,
            archive: state.messages.archives.number(name),
            locked: state
                .lockouts
                .since(name)
                .filter(|_| state.lockouts.is_by_administrator(name)),
            last_seen: state.sessions.last_seen(name),
            vcard: state.vcards.get(name).cloned(),
            private: state
                .private
                .entries(name)
                .map(|(key, xml)| (Arc::clone(key), Arc::clone(xml)))
                .collect(),
            binding: state.identities.of(name).cloned(),
            is_excluded_from_sso: is_excluded_from_sso(state, name),
        })
    }

    fn group(&self, name: &Arc<str>) -> Option<DeletedGroup> {
        let group = self.state.groups.get(name)?;
        Some(DeletedGroup {
            name: Arc::clone(name),
            description: group.description.clone(),
            shared: group.shared,
            sharing: Sharing {
                with_groups: BTreeSet::new(),
                ..group.sharing.clone()
            },
            entry: group.entry.clone(),
            rules: Vec::new(),
            deletion: 0,
        })
    }

    fn room(&self, id: &RoomId) -> Option<DeletedRoom> {
        let room = id.find(&self.state.rooms)?;
        let unlinked = |one: &Arc<Bookmark>| Bookmark {
            groups: BTreeSet::new(),
            users: BTreeSet::new(),
            ..Bookmark::clone(one)
        };
        Some(DeletedRoom {
            id: id.clone(),
            settings: Arc::clone(&room.settings),
            subject: room.subject.clone(),
            created: room.created,
            modified: room.modified,
            history: Vec::new(),
            bookmark: self
                .state
                .shared_bookmarks
                .get(&id.address.jid())
                .map(unlinked)
                .map(Arc::new),
        })
    }

    /// The PubSub nodes of an object. `payload` returns `None` if the backup has lost one.
    pub(super) fn nodes(
        &self,
        object: &Object,
        notes: &mut Vec<String>,
        mut payload: impl FnMut(&Item) -> io::Result<Option<Arc<str>>>,
    ) -> io::Result<Vec<HostedNode>> {
        let host = object.host();
        let mut stored = Vec::from_iter(
            host.iter()
                .flat_map(|host| self.state.pubsub.after(host, "")),
        );
        // Smallest first, so that it is the largest nodes that return empty if not all items fit.
        stored.sort_by_key(|(_, node)| node.bytes());

        let mut nodes = Vec::new();
        let mut bytes = 0;
        for (name, node) in stored {
            bytes += node.bytes();
            let fits = bytes <= PAYLOAD_BYTES_MAX;

            let mut items = Vec::new();
            for item in node.items().iter().filter(|_| fits) {
                items.extend(payload(item)?.map(|payload| ImportedItem {
                    id: Arc::clone(&item.id),
                    payload,
                    at: item.at,
                    publisher: item.publisher.clone(),
                }));
            }

            if items.len() < node.items().len() {
                let reason = if fits {
                    "the backup lacks"
                } else {
                    "are too large"
                };
                notes.push(format!(
                    "does not return: items of the node {name}, which {reason}"
                ));
            }

            nodes.push(HostedNode {
                name: Arc::clone(name),
                config: node.config.clone(),
                created: node.created,
                items,
            });
        }
        Ok(nodes)
    }

    /// A note on the rights, credentials and nodes that an item has in the backup, and that never return.
    pub(super) fn withheld(&self, name: &Name) -> Option<String> {
        let all = match name {
            Name::User(name) => [
                rights::withheld(&self.state, &self.domain, name),
                self.service_nodes(name),
            ]
            .concat(),
            Name::Group(name) if self.state.properties.is_privileged_group(name) => {
                vec!["the administrative rights of its members".into()]
            }
            Name::Group(_) | Name::Room(_) => Vec::new(),
        };
        (!all.is_empty()).then(|| format!("does not return: {}", all.join(", ")))
    }

    /// The nodes of the PubSub service that were deleted with their only owner.
    fn service_nodes(&self, name: &Localpart) -> Vec<String> {
        let jid = BareJid::new(Some(name), &self.domain);
        let nodes = self
            .state
            .pubsub
            .referring_to(&jid)
            .filter(|(address, node)| {
                address.host == Host::Service
                    && node
                        .affiliations()
                        .all(|(one, role)| *one == jid || role != Affiliation::Owner)
            });
        nodes
            .map(|(address, _)| format!("PubSub node {}", address.node))
            .collect()
    }
}
