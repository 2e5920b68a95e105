//! Creating, configuring, purging and deleting nodes (XEP-0060 §8.1 to §8.5).

use hearth_service::profiles::vcard4::DEFAULT_ACCESS;
use hearth_service::pubsub::access::may_create;
use hearth_state::pubsub::{Address, Command, Config, Configuration, Creation, Host, OwnerRequest};
use hearth_xml::Element;
use hearth_xml::forms::Submitted;
use hearth_xml::ns;

use super::forms::{form, parse_settings};
use super::{NAME_MAX, NodeRequest, new_name};
use crate::foundations::iq::IqResult;
use crate::foundations::stanza_error::StanzaCondition;

impl NodeRequest<'_> {
    pub(crate) async fn create(&self) -> IqResult {
        let requested = self.operation.attr("node").filter(|name| !name.is_empty());
        let name = match requested {
            Some(name) if name.len() > NAME_MAX => {
                return Err(StanzaCondition::NotAcceptable.into());
            }
            Some(name) => name.to_owned(),
            None => new_name()?,
        };
        if self.host == Host::Service
            && !may_create(
                &self.state,
                self.sender.service().domain(),
                &self.sender.jid.bare,
                self.sender.address,
            )
        {
            return Err(StanzaCondition::Forbidden.into());
        }
        let configure = self.payload.child("configure", ns::PUBSUB);
        let form = configure.and_then(Submitted::within);
        let settings = form.map(|form| parse_settings(form, false)).transpose()?;
        let defaults = self.profile_owner().map(|_| DEFAULT_ACCESS).into_iter();
        let service = self.sender.service();
        let creation = Creation {
            address: Address::new(self.host.clone(), &name),
            by: self.sender.actor(),
            settings: defaults.chain(settings.unwrap_or_default()).collect(),
            limits: service.pubsub.limits(&self.host),
        };
        service.pubsub.execute(Command::Create(creation)).await?;
        self.result(Element::new("create", ns::PUBSUB).with_attr("node", name))
    }

    pub(crate) fn configuration(&self) -> IqResult {
        let node = self.owned(&self.address()?)?;
        let configure = Element::new("configure", ns::PUBSUB_OWNER).with_attr("node", self.name()?);
        self.result(configure.with_child(form(&node.config, "form")))
    }

    pub(crate) fn default_configuration(&self) -> IqResult {
        let config = Config::default_for(&Address::new(self.host.clone(), ""));
        let default = Element::new("default", ns::PUBSUB_OWNER);
        self.result(default.with_child(form(&config, "form")))
    }

    pub(crate) async fn configure(&self) -> IqResult {
        let address = self.address()?;
        self.check_visible(&address)?;
        let form = self.operation.child("x", ns::DATA);
        let form = form.ok_or(StanzaCondition::BadRequest)?;
        let settings = match (form.attr("type"), Submitted::within(self.operation)) {
            (Some("cancel"), _) => {
                self.owned(&address)?;
                return Ok(None);
            }
            (_, Some(form)) => parse_settings(form, false)?,
            _ => return Err(StanzaCondition::BadRequest.into()),
        };
        let configuration = Configuration {
            address,
            by: self.owner(),
            settings,
        };
        let command = Command::Configure(configuration);
        self.sender.service().pubsub.execute(command).await?;
        Ok(None)
    }

    /// Deletes a node, or purges its items.
    pub(crate) async fn delete_or_purge(&self) -> IqResult {
        let address = self.address()?;
        self.check_visible(&address)?;
        let order = OwnerRequest {
            address,
            by: self.owner(),
        };
        let command = match self.operation.name() {
            "purge" => Command::Purge(order),
            _ => Command::Delete(order),
        };
        self.sender.service().pubsub.execute(command).await?;
        Ok(None)
    }
}
