//! Ping (XEP-0199), software version (XEP-0092) and entity time (XEP-0202).

use hearth_base::clock::Timestamp;
use hearth_xml::Element;
use hearth_xml::ns;

use crate::foundations::iq::{IqResult, IqTarget, PublicRequest};

/// The software name.
pub(crate) const SOFTWARE_NAME: &str = "Hearth";

impl PublicRequest<'_> {
    pub(crate) fn ping(&self) -> IqResult {
        self.require_get()?;
        self.require_target(&[
            IqTarget::Server,
            IqTarget::Account,
            IqTarget::PubSub,
            IqTarget::Upload,
            IqTarget::Search,
        ])?;
        Ok(None)
    }

    pub(crate) fn version(&self) -> IqResult {
        self.require_get()?;
        self.require_target(&[IqTarget::Server])?;
        let text = |name, text: &str| Element::new(name, ns::VERSION).with_text(text);
        let query = Element::new("query", ns::VERSION)
            .with_child(text("name", SOFTWARE_NAME))
            .with_child(text("version", hearth_base::version::VERSION));
        Ok(Some(query))
    }

    pub(crate) fn time(&self) -> IqResult {
        self.require_get()?;
        self.require_target(&[IqTarget::Server])?;
        let text = |name, text: String| Element::new(name, ns::TIME).with_text(text);
        let time = Element::new("time", ns::TIME)
            .with_child(text("tzo", "+00:00".into()))
            .with_child(text("utc", Timestamp::now().to_stamp()));
        Ok(Some(time))
    }
}
