//! The requests that components and other servers may send to accounts and services. A request that
//! is not listed here is refused. Its handler still checks subscriptions, access models and roles.

use hearth_service::domains::DomainOwner;
use hearth_xml::{Element, ns};

pub(super) fn is_open(owner: DomainOwner, iq: &Element) -> bool {
    let is_set = iq.attr("type") == Some("set");
    iq.children().all(|payload| {
        let operation = payload.children().next().map(Element::name);
        match (owner, payload.namespace(), is_set) {
            (_, ns::PING | ns::DISCO_INFO | ns::DISCO_ITEMS, false) => owner.federates(),
            (
                DomainOwner::Accounts,
                ns::VERSION | ns::TIME | ns::LAST_ACTIVITY | ns::VCARD | ns::VCARD4,
                false,
            ) => true,
            (DomainOwner::Accounts | DomainOwner::PubSub, ns::PUBSUB, false) => {
                operation == Some("items")
            }
            (DomainOwner::Accounts | DomainOwner::PubSub, ns::PUBSUB, true) => {
                matches!(operation, Some("subscribe" | "unsubscribe"))
            }
            (DomainOwner::Rooms, namespace, _) => matches!(
                namespace,
                ns::VCARD | ns::MAM | ns::MUC_ADMIN | ns::MUC_OWNER | ns::MODERATE | ns::FASTEN
            ),
            _ => false,
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(kind: &str, payload: Element) -> Element {
        let iq = Element::new("iq", ns::CLIENT).with_attr("type", kind);
        iq.with_child(payload)
    }

    #[test]
    fn what_needs_an_account_is_closed() {
        let closed = [
            ns::ROSTER,
            ns::MAM,
            ns::PRIVATE,
            ns::UPLOAD,
            ns::SEARCH,
            ns::COMMANDS,
            ns::EXTDISCO,
            ns::REGISTER,
            ns::PUSH,
            ns::PUBSUB_OWNER,
        ];
        let owners = [
            DomainOwner::Accounts,
            DomainOwner::PubSub,
            DomainOwner::Upload,
            DomainOwner::Search,
        ];
        for (namespace, owner) in closed
            .into_iter()
            .flat_map(|one| owners.map(|owner| (one, owner)))
        {
            for kind in ["get", "set"] {
                let iq = request(kind, Element::new("query", namespace));
                assert!(!is_open(owner, &iq), "{kind} {namespace} at {owner:?}");
            }
        }
    }

    #[test]
    fn items_can_be_read_but_not_published() {
        let pubsub = |operation| {
            Element::new("pubsub", ns::PUBSUB).with_child(Element::new(operation, ns::PUBSUB))
        };
        for owner in [DomainOwner::Accounts, DomainOwner::PubSub] {
            assert!(is_open(owner, &request("get", pubsub("items"))));
            assert!(!is_open(owner, &request("set", pubsub("publish"))));
            assert!(!is_open(owner, &request("set", pubsub("create"))));
        }
    }
}
