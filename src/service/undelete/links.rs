//! Lists the links of a state.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_state::State;
use hearth_state::affiliations::Affiliate;
use hearth_state::rooms::Address;
use hearth_state::undeletions::{Link, NodeId, RoomId};

type Visit<'v> = &'v mut dyn FnMut(Link);

/// Of the rosters and privacy lists, it visits only those that belong to one of these users or name one.
pub(super) fn each(state: &State, domain: &Domain, users: &[Localpart], visit: Visit) {
    let mut owners = BTreeSet::from_iter(users.iter().cloned());
    for user in users {
        let jid = BareJid::new(Some(user), domain);
        owners.extend(state.rosters.owners_with(&jid));
        owners.extend(state.blocks.owners_with(&jid).cloned());
    }

    of_accounts(state, &owners, visit);
    of_groups(state, visit);
    of_rooms(state, visit);
    of_rules(state, visit);
    of_nodes(state, visit);
    of_bookmarks(state, domain, visit);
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
