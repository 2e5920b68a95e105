//! Deletes a user's vCard together with the node that restricts it. Without that node, everybody could read it.

use hearth_base::jid::Localpart;

use super::config::PROFILE;
use super::{AccessModel, Address, Affiliation, Host, Node, OwnerRequest, PubSub};
use crate::{Context, Effect, Output, Refusal, State};

/// The user whose vCard ends with this node, if it is restricted.
fn owner<'a>(cx: &Context, address: &'a Address) -> Option<&'a Localpart> {
    let is_profile = *address.node == *PROFILE && cx.rules().deletes_restricted_profiles();
    match &address.host {
        Host::Account(user) if is_profile => Some(user),
        _ => None,
    }
}

fn is_restricted(node: &Node) -> bool {
    let mut affiliations = node.affiliations();
    node.config.access != AccessModel::Open
        || affiliations
            .any(|(_, one)| matches!(one, Affiliation::Outcast | Affiliation::PublishOnly))
}

/// A vCard that is mapped from LDAP is public whatever the node says.
fn is_mapped(state: &State, user: &Localpart) -> bool {
    let entry = state.users.get(user).and_then(|user| user.entry.as_ref());
    entry.is_some_and(|entry| entry.has_vcard) && state.properties.has_directory()
}

impl PubSub {
    pub(super) fn delete_with_profile(
        &mut self,
        cx: &Context,
        request: OwnerRequest,
        state: &State,
    ) -> Result<Output, Refusal> {
        let node = self.nodes.get(&request.address);
        let exposed = owner(cx, &request.address)
            .filter(|user| node.is_some_and(|node| is_restricted(node)) && !is_mapped(state, user))
            .cloned();

        let mut output = self.delete(cx, request)?;
        output
            .effects
            .extend(exposed.map(Effect::RestrictedProfileDeleted));
        Ok(output)
    }
}
