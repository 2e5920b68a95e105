//! Private XML storage (XEP-0049): stores opaque elements for clients.
//!
//! The bookmark list is the exception: it is a view of the PEP items that newer clients use.

use hearth_service::pubsub::{BOOKMARK_LIST, is_on};
use hearth_xml::ns;
use hearth_xml::{Element, Limits};

use super::iq::{Answer, Request, To};
use crate::stanza_error::{StanzaCondition, StanzaError};

/// The maximum size of an element, in bytes.
const MOST: usize = 64 * 1024;

impl Request<'_> {
    pub async fn private(&self) -> Answer {
        if self.to != To::Account {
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
            self.keep(element).await
        } else {
            self.kept(element).await
        }
    }

    async fn keep(&self, element: &Element) -> Answer {
        let text = element.to_string();
        if text.len() > MOST {
            let error = StanzaError::new(StanzaCondition::PolicyViolation);
            return Err(error.with_text("an element has 64 KiB at most"));
        }
        let (session, service) = (self.session, self.session.service());
        if self.is_list(element) {
            session.set_bookmark_list(&text).await?;
            return Ok(None);
        }
        service
            .set_private(session.user.clone(), key(element), text)
            .await?;
        Ok(None)
    }

    fn is_list(&self, element: &Element) -> bool {
        is_on(&self.session.service().local()) && key(element) == BOOKMARK_LIST
    }

    /// The element stored under this name and namespace, or else the empty element from the
    /// request.
    async fn kept(&self, element: &Element) -> Answer {
        let query = Element::new("query", ns::PRIVATE);
        let state = self.session.service().local();
        if self.is_list(element) {
            let list = self.session.bookmark_list(&state).await?;
            return Ok(Some(query.with_child(list)));
        }
        let stored = state.private.get(&self.session.user, &key(element));
        let kept = match stored {
            Some(text) => Element::parse(text.as_bytes(), &Limits::AFTER_LOGIN)
                .map_err(|_| StanzaCondition::InternalServerError)?,
            None => element.clone(),
        };
        Ok(Some(query.with_child(kept)))
    }
}

fn key(element: &Element) -> String {
    format!("{} {}", element.namespace(), element.name())
}
