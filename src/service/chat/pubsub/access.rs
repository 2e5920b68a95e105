//! PubSub access control: who may read a node, and who may create one.

use hearth_base::addresses::ClientAddress;
use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_state::State;
use hearth_state::pubsub::config::AVATAR_DATA;
use hearth_state::pubsub::{AccessModel, Address, Affiliation, Fault, Host, Node};

use crate::chat::rosters::contact;
use crate::chat::rosters::visibility::{is_blocked, is_granted};
use crate::common::properties::{
    PEP_ENABLED, PUBSUB_ANYONE_CREATES, PUBSUB_CREATORS, PUBSUB_SYSADMINS, list_contains_user,
};

/// Whether PEP is offered to clients.
pub fn is_pep_enabled(state: &State) -> bool {
    PEP_ENABLED.get(state)
}

/// Whether a user may create nodes at the service.
pub fn may_create(
    state: &State,
    domain: &Domain,
    requester: &BareJid,
    from: ClientAddress,
) -> bool {
    PUBSUB_ANYONE_CREATES.get(state)
        || list_contains_user(state, &PUBSUB_CREATORS, requester)
        || is_administrator(state, domain, requester, from)
}

/// Whether a user has owner privileges on all nodes of the service. `from` is the client's address.
pub fn is_administrator(
    state: &State,
    domain: &Domain,
    requester: &BareJid,
    from: ClientAddress,
) -> bool {
    let name = requester.local_user(domain);
    name.is_some_and(|name| state.is_administrator(&name, domain, Timestamp::now(), from))
        || list_contains_user(state, &PUBSUB_SYSADMINS, requester)
}

/// Checks that an entity may subscribe to a node and read it. PEP nodes appear not to exist to
/// entities that their owner has blocked.
///
/// # Errors
/// The reason why access is denied.
pub fn admit(
    state: &State,
    domain: &Domain,
    (address, node): (&Address, &Node),
    requester: &BareJid,
) -> Result<(), Fault> {
    if let Host::Account(_) = address.host
        && let Some(owner) = address.host.jid(domain)
        && owner != *requester
        && is_blocked(state, domain, &owner, requester)
    {
        return Err(Fault::NoNode);
    }
    let affiliation = node.affiliation(&address.host, requester, domain);
    node.check_access(requester, affiliation, || {
        has_contact_access(state, domain, (address, node), requester)
    })
}

/// Whether an entity satisfies the node's `presence` or `roster` access model: it is subscribed to
/// an owner's presence, or is in one of the allowed roster groups.
pub fn has_contact_access(
    state: &State,
    domain: &Domain,
    (address, node): (&Address, &Node),
    requester: &BareJid,
) -> bool {
    if !node.config.access.depends_on_roster() {
        return false;
    }
    let account = match address.host {
        Host::Service | Host::Room(_) => None,
        Host::Account(_) => address.host.jid(domain),
    };
    let owners = node
        .affiliations()
        .filter(|(_, affiliation)| *affiliation == Affiliation::Owner);
    let mut owners = owners.map(|(owner, _)| owner).chain(&account);
    owners.any(|owner| match node.config.access {
        AccessModel::Roster => {
            is_in_group(state, domain, owner, requester, &node.config.texts().groups)
        }
        _ => is_granted(state, domain, requester, owner),
    })
}

fn is_in_group(
    state: &State,
    domain: &Domain,
    owner: &BareJid,
    requester: &BareJid,
    groups: &[Box<str>],
) -> bool {
    let Some(seen) = contact(state, domain, owner, requester) else {
        return false;
    };
    let own = seen.contact.groups.iter().map(AsRef::as_ref);
    let mut all = own.chain(seen.shared_groups.iter().map(AsRef::as_ref));
    all.any(|name: &str| groups.iter().any(|group| **group == *name))
}

/// Whether an entity may see a user's avatar.
pub fn may_see_avatar(
    domain: &Domain,
    state: &State,
    user: &Localpart,
    requester: &BareJid,
) -> bool {
    let address = Address::of_account(user, AVATAR_DATA);
    let node = state.pubsub.get(&address);
    node.is_some_and(|node| admit(state, domain, (&address, node), requester).is_ok())
}
