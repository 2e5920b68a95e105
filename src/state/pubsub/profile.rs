//! Deletes a user's vCard together with the node that restricts it. Without that node, everybody could read it.

use hearth_base::jid::Localpart;

use super::config::PROFILE;
use super::{AccessModel, Address, Affiliation, Command, Host, Node, OwnerRequest, PubSub};
use crate::{Context, Effect, Lookup, Output, ReadSet, Refusal};

/// The user whose vCard ends with this node, if it is restricted.
fn owner<'a>(cx: &Context, address: &'a Address) -> Option<&'a Localpart> {
    let is_profile = *address.node == *PROFILE && cx.rules().deletes_restricted_profiles();
    match &address.host {
        Host::Account(user) if is_profile => Some(user),
        _ => None,
    }
}

pub(super) fn lookups(cx: &Context, command: &Command) -> Vec<Lookup> {
    let Command::Delete(request) = command else {
        return Vec::new();
    };
    owner(cx, &request.address).map_or_else(Vec::new, |user| {
        vec![Lookup::User(user.clone()), Lookup::HasDirectory]
    })
}

fn is_restricted(node: &Node) -> bool {
    let mut affiliations = node.affiliations();
    node.config.access != AccessModel::Open
        || affiliations
            .any(|(_, one)| matches!(one, Affiliation::Outcast | Affiliation::PublishOnly))
}

/// A vCard that is mapped from LDAP is public whatever the node says.
fn is_mapped(reads: &ReadSet, user: &Localpart) -> bool {
    let entry = reads.user(user).and_then(|user| user.entry.as_ref());
    entry.is_some_and(|entry| entry.has_vcard) && reads.is(&Lookup::HasDirectory)
}

impl PubSub {
    pub(super) fn delete_with_profile(
        &mut self,
        cx: &Context,
        request: OwnerRequest,
        reads: &ReadSet,
    ) -> Result<Output, Refusal> {
        let node = self.nodes.get(&request.address);
        let exposed = owner(cx, &request.address)
            .filter(|user| node.is_some_and(|node| is_restricted(node)) && !is_mapped(reads, user))
            .cloned();

        let mut output = self.delete(cx, request)?;
        output
            .effects
            .extend(exposed.map(Effect::RestrictedProfileDeleted));
        Ok(output)
    }
}
