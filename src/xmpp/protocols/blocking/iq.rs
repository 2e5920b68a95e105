//! The blocking command (XEP-0191).

use std::sync::atomic::Ordering;

use hearth_base::jid::Jid;
use hearth_xml::Element;
use hearth_xml::ns;

use crate::foundations::iq::{IqRequest, IqResult, IqTarget};
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::blocking::list;

impl IqRequest<'_> {
    pub(crate) fn blocklist(&self) -> IqResult {
        self.require_target(&[IqTarget::Account])?;
        self.require_get()?;
        let session = self.session;
        // Enable pushes before reading the list, so that no change is missed.
        session.client.has_blocklist.store(true, Ordering::SeqCst);
        let state = session.service().local();
        Ok(Some(list("blocklist", state.blocks.of(&session.user))))
    }

    pub(crate) async fn block(&self) -> IqResult {
        let jids = self.requested_jids()?;
        if jids.is_empty() {
            return Err(StanzaCondition::BadRequest.into());
        }
        let (session, service) = (self.session, self.session.service());
        service.privacy.block(session.user.clone(), jids).await?;
        Ok(None)
    }

    /// A request without items unblocks everyone.
    pub(crate) async fn unblock(&self) -> IqResult {
        let jids = self.requested_jids()?;
        let (session, service) = (self.session, self.session.service());
        service.privacy.unblock(session.user.clone(), jids).await?;
        Ok(None)
    }

    fn requested_jids(&self) -> Result<Vec<Jid>, StanzaError> {
        self.require_target(&[IqTarget::Account])?;
        if !self.is_set {
            return Err(StanzaCondition::BadRequest.into());
        }
        let items = self.payload.children();
        let items = items.filter(|item| item.is("item", ns::BLOCKING));
        let jid = |item: &Element| {
            let jid = item.attr("jid").ok_or(StanzaCondition::BadRequest)?;
            Ok(Jid::parse(jid).map_err(|_| StanzaCondition::JidMalformed)?)
        };
        items.map(jid).collect()
    }
}
