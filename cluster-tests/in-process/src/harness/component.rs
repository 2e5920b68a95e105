//! An external component (XEP-0114).

use std::ops::Deref;

use serde_json::json;
use sha1::{Digest, Sha1};

use super::{Checked, DOMAIN, Pattern, Stream, TestNode};

const SECRET: &str = "a component's secret";

impl TestNode {
    /// Returns the domain of a new component.
    pub(crate) fn register_component(&self) -> String {
        let name = self.unique("gateway");
        let component = json!({"name": name, "secret": SECRET});
        self.api().post("/components", component).with_status(201);
        format!("{name}.{DOMAIN}")
    }

    #[track_caller]
    pub(crate) fn connect_component(&self, domain: &str) -> Component {
        self.try_component(domain, SECRET).expect("a handshake")
    }

    /// `None` if the node refuses the domain or the secret.
    pub(crate) fn try_component(&self, domain: &str, secret: &str) -> Option<Component> {
        let stream = Stream::new(self.connect("components.listen"));
        stream.send(&format!(
            "<stream:stream xmlns='jabber:component:accept' xmlns:stream='http://etherx.jabber.org/streams' to='{domain}'>"
        ));
        let header = stream.expect(Pattern::named("stream"));

        let digest = Sha1::digest(format!("{}{secret}", header.get("id")?));
        let digest = data_encoding::HEXLOWER.encode(&digest);
        stream
            .try_send(&format!("<handshake>{digest}</handshake>"))
            .ok()?;

        let is_accepted = stream.receive()?.name == "handshake";
        let domain = domain.to_owned();
        is_accepted.then_some(Component { domain, stream })
    }
}

pub(crate) struct Component {
    pub domain: String,
    stream: Stream,
}

impl Deref for Component {
    type Target = Stream;

    fn deref(&self) -> &Stream {
        &self.stream
    }
}

impl Component {
    /// Sends a chat message from the component's user `bot`.
    pub(crate) fn message(&self, to: &str, content: &str) -> &Self {
        let domain = &self.domain;
        self.send(&format!(
            "<message from='bot@{domain}' to='{to}' type='chat' id='m'>{content}</message>"
        ));
        self
    }
}
