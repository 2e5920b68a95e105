//! Lists the links of a state.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_state::affiliations::Affiliate;
use hearth_state::rooms::Address;
use hearth_state::undeletions::{Link, NodeId, RoomId};
use hearth_state::{CollectionId, State};

type Visit<'v> = &'v mut dyn FnMut(Link);

/// What holds links, in the order in which they return.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Accounts,
    Groups,
    Rooms,
    Rules,
    Nodes,
    Bookmarks,
}

fn source_of(collection: CollectionId) -> Option<Source> {
    use CollectionId::*;

    match collection {
        Rosters | Blocks => Some(Source::Accounts),
        Groups => Some(Source::Groups),
        Rooms => Some(Source::Rooms),
        CommunicationRules => Some(Source::Rules),
        PubSub => Some(Source::Nodes),
        SharedBookmarks => Some(Source::Bookmarks),

        // They return as a part of the object; see `extract`.
        Users | Lockouts | Vcards | Private | Identities | Sessions | Messages => None,
        // An account's uploads return as objects of their own.
        Files => None,
        // Rights and credentials never return, and `rights` tells the operator which.
        Properties | Keys | Webhooks | LoginTokens | Devices => None,
        // The next login records them again.
        Logins | KnownNetworks => None,
        // A deletion takes nothing from them that could return.
        Services | Audit | Nodes | Changes | Jobs | Cleanups | Certificates | Components
        | Federation | Undeletions | Atomic => None,
    }
}

/// Of the rosters and privacy lists, it visits only those that belong to one of these users or name one.
pub(super) fn each(state: &State, domain: &Domain, users: &[Localpart], visit: Visit) {
    let mut owners = BTreeSet::from_iter(users.iter().cloned());
    for user in users {
        let jid = BareJid::new(Some(user), domain);
        owners.extend(state.rosters.owners_with(&jid));
        owners.extend(state.blocks.owners_with(&jid).cloned());
    }

    for source in CollectionId::parts(source_of) {
        match source {
            Source::Accounts => of_accounts(state, &owners, visit),
            Source::Groups => of_groups(state, visit),
            Source::Rooms => of_rooms(state, visit),
            Source::Rules => of_rules(state, visit),
            Source::Nodes => of_nodes(state, visit),
            Source::Bookmarks => of_bookmarks(state, domain, visit),
        }
    }
}

fn of_accounts(state: &State, owners: &BTreeSet<Localpart>, visit: Visit) {
    for owner in owners.iter().filter(|owner| state.users.contains(owner)) {
        for (jid, contact) in state.rosters.of(owner) {
            visit(Link::Contact {
                owner: owner.clone(),
                jid: jid.clone(),
                contact: Arc::clone(contact),
            });
        }
        for (jid, children) in state.rosters.requests(owner) {
            visit(Link::Request {
                owner: owner.clone(),
                jid: jid.clone(),
                children: Arc::clone(children),
            });
        }
        let Some(lists) = state.blocks.lists(owner) else {
            continue;
        };
        for (name, list) in lists.iter() {
            for item in list.items() {
                visit(Link::PrivacyItem {
                    owner: owner.clone(),
                    list: Arc::clone(name),
                    is_default: lists.default_name() == Some(name),
                    item: item.clone(),
                });
            }
        }
    }
}

fn of_groups(state: &State, visit: Visit) {
    for (name, group) in state.groups.iter() {
        for (jid, role) in group.roles() {
            visit(Link::Member {
                group: Arc::clone(name),
                jid: jid.clone(),
                role,
            });
        }
        for viewers in &group.sharing.with_groups {
            visit(Link::Audience {
                group: Arc::clone(name),
                viewers: Arc::clone(viewers),
            });
        }
    }
}

fn of_rooms(state: &State, visit: Visit) {
    for (address, room) in state.rooms.iter() {
        let id = RoomId {
            address,
            since: room.since,
        };
        for (affiliate, affiliation) in room.affiliations.in_order() {
            let nick = match affiliate {
                Affiliate::User(jid) => room.affiliations.nick(jid).cloned(),
                Affiliate::Group(_) => None,
            };
            visit(Link::Affiliation {
                room: id.clone(),
                affiliate: affiliate.clone(),
                affiliation,
                nick,
            });
        }
    }
}

fn of_rules(state: &State, visit: Visit) {
    let rules = state.communication_rules.list();
    let order: Arc<[u64]> = rules.iter().map(|(id, _)| *id).collect();
    for (id, rule) in rules {
        visit(Link::Rule {
            id: *id,
            rule: Arc::clone(rule),
            order: Arc::clone(&order),
        });
    }
}

fn of_nodes(state: &State, visit: Visit) {
    for (address, node) in state.pubsub.iter() {
        let id = || NodeId {
            address: address.clone(),
            created: node.created,
        };
        for (jid, affiliation) in node.affiliations() {
            visit(Link::NodeAffiliation {
                node: id(),
                jid: jid.clone(),
                affiliation,
            });
        }
        for (jid, subscription) in node.subscriptions() {
            visit(Link::NodeSubscription {
                node: id(),
                jid,
                subscription,
            });
        }
        for item in node.items() {
            if let Some(jid) = item.publisher.clone() {
                visit(Link::Publisher {
                    node: id(),
                    jid,
                    item: Arc::clone(&item.id),
                    at: item.at,
                });
            }
        }
    }
}

fn of_bookmarks(state: &State, domain: &Domain, visit: Visit) {
    for (room, bookmark) in state.shared_bookmarks.iter() {
        let local = Address::of(room).and_then(|address| {
            let since = state.rooms.get(&address.service, &address.room)?.since;
            Some(RoomId { address, since })
        });
        let users = bookmark
            .users
            .iter()
            .map(|name| Affiliate::User(BareJid::new(Some(name), domain)));
        let groups = bookmark
            .groups
            .iter()
            .map(|name| Affiliate::Group(name.to_string()));
        for holder in users.chain(groups) {
            visit(Link::Bookmark {
                room: room.clone(),
                local: local.clone(),
                holder,
            });
        }
    }
}
