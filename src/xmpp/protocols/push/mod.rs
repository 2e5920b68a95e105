//! Push notifications (XEP-0357). The state machine decides which devices are due one.
//!
//! ```text
//! notifier   publishes the notifications that are due
//! wake       the reasons to wake a device that only its session's node sees
//! ```

mod notifier;
mod wake;

use hearth_base::jid::{BareJid, Jid};
use hearth_base::telemetry::LogRateLimit;
use hearth_service::domains::{DomainOwner, Unroutable};
use hearth_state::messages::push::Target;
use hearth_state::sessions::SessionRef;
use hearth_xml::ns;
pub(crate) use notifier::start;
pub(crate) use wake::Missed;

use crate::foundations::iq::{IqRequest, IqResult, IqTarget};
use crate::foundations::routing::router::Router;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

fn check_push_service(router: &Router, jid: &Jid) -> Result<(), Unroutable> {
    let (service, state) = (&router.service, router.service.local());
    match service.owner_of(&state, jid.domain()) {
        DomainOwner::Component => Ok(()),
        DomainOwner::Remote => router.check_link(
            &state,
            &BareJid::new(None, service.domain()).into(),
            jid,
            true,
        ),
        _ => Err(Unroutable::Service(jid.bare.to_domain())),
    }
}

impl IqRequest<'_> {
    pub(crate) async fn enable_push(&self) -> IqResult {
        let (session, service) = (self.session, self.push_service()?);
        let node = self.payload.attr("node").filter(|node| !node.is_empty());
        let node = node.ok_or_else(|| {
            StanzaError::new(StanzaCondition::BadRequest).with_text("node is missing")
        })?;
        check_push_service(&session.server.router, &service).inspect_err(|why| {
            static LIMIT: LogRateLimit = LogRateLimit::new();
            if let Some(suppressed) = LIMIT.due() {
                let domain = service.domain();
                tracing::warn!(domain, reason = %why, suppressed, "refused a push registration; to accept it, give the domain the policy push");
            }
        })?;
        let target = Target {
            service,
            node: node.into(),
            options: self
                .payload
                .child("x", ns::DATA)
                .map(|form| form.to_string().into()),
        };
        let own = SessionRef {
            jid: session.jid.clone(),
            serial: session.serial,
        };
        session.service().push.enable(own, target).await?;
        Ok(None)
    }

    pub(crate) async fn disable_push(&self) -> IqResult {
        let (service, node) = (
            self.push_service()?,
            self.payload.attr("node").map(Into::into),
        );
        let push = &self.session.service().push;
        push.disable(self.session.user.clone(), service, node)
            .await?;
        Ok(None)
    }

    fn push_service(&self) -> Result<Jid, StanzaError> {
        self.require_target(&[IqTarget::Account, IqTarget::Server])?;
        let jid = self.payload.attr("jid").filter(|_| self.is_set);
        let jid = Jid::parse(jid.ok_or(StanzaCondition::BadRequest)?);
        Ok(jid.map_err(|_| StanzaCondition::JidMalformed)?)
    }
}
