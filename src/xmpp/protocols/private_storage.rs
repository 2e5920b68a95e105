//! Private XML storage (XEP-0049): stores opaque elements for clients.
//!
//! The bookmark list is the exception: it is a view of the PEP items that newer clients use.

use hearth_service::profiles::BOOKMARK_LIST;
use hearth_xml::ns;
use hearth_xml::{Element, Limits};

use crate::foundations::iq::{IqRequest, IqResult, IqTarget};
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The maximum size of an element, in bytes.
const MAX_ELEMENT_BYTES: usize = 64 * 1024;

impl IqRequest<'_> {
    pub(crate) async fn private(&self) -> IqResult {
        if self.to != IqTarget::Account {
            return Err(StanzaCondition::Forbidden.into());
        }
        let mut elements = self.payload.children();
        let (Some(element), None) = (elements.next(), elements.next()) else {
            return Err(StanzaCondition::BadRequest.into());
        };
        if element.namespace().is_empty() || element.namespace() == ns::PRIVATE {
            return Err(StanzaCondition::NotAcceptable.into());
        }
        if self.is_set {
            self.store_private(element).await
        } else {
            self.load_private(element).await
        }
    }

    async fn store_private(&self, element: &Element) -> IqResult {
        let text = element.to_string();
        if text.len() > MAX_ELEMENT_BYTES {
            let error = StanzaError::new(StanzaCondition::PolicyViolation);
            return Err(error.with_text("the element exceeds the size limit of 64 KiB"));
        }
        let (session, service) = (self.session, self.session.service());
        if key(element) == BOOKMARK_LIST {
            session.set_bookmark_list(&text).await?;
            return Ok(None);
        }
        service
            .users
            .set_private(session.user.clone(), key(element), text)
            .await?;
        Ok(None)
    }

    /// The element stored under this name and namespace, or else the empty element from the
    /// request.
    async fn load_private(&self, element: &Element) -> IqResult {
        let query = Element::new("query", ns::PRIVATE);
        let state = self.session.service().local();
        if key(element) == BOOKMARK_LIST {
            let list = self.session.bookmark_list(&state).await?;
            return Ok(Some(query.with_child(list)));
        }
        let stored = state.private.get(&self.session.user, &key(element));
        let load_private = match stored {
            Some(text) => Element::parse(text.as_bytes(), &Limits::AFTER_LOGIN)
                .map_err(|_| StanzaCondition::InternalServerError)?,
            None => element.clone(),
        };
        Ok(Some(query.with_child(load_private)))
    }
}

fn key(element: &Element) -> String {
    format!("{} {}", element.namespace(), element.name())
}
