//! One login at each place that compares a password or a secret, from a chosen address.

use std::net::{Ipv4Addr, SocketAddr, TcpStream};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::node::SECRET;
use cluster_tests::xmpp::{PASSWORD, client_final_message, header, trusting};
use cluster_tests::{Client, Response};
use rustls::{ClientConnection, StreamOwned};
use sha1::{Digest, Sha1};

use crate::harness::{DOMAIN, Element, Pattern, Stream, TIMEOUT, TestNode};

const SASL: &str = "urn:ietf:params:xml:ns:xmpp-sasl";
const SASL2: &str = "urn:xmpp:sasl:2";

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Answer {
    Accepted,
    Refused,
    /// With the whole response, except its digits, which include times.
    Throttled(String),
}

impl Answer {
    fn throttled(response: &str) -> Self {
        Self::Throttled(response.replace(|c: char| c.is_ascii_digit(), ""))
    }

    pub(super) fn is_throttled(&self) -> bool {
        matches!(self, Self::Throttled(_))
    }
}

/// A client at an address of the loopback network. `PASSWORD` stands for the right credential everywhere.
#[derive(Clone, Copy)]
pub(super) struct Visitor<'n> {
    node: &'n TestNode,
    address: Ipv4Addr,
}

pub(super) type LogIn = fn(Visitor<'_>, &str, &str) -> Answer;

impl<'n> Visitor<'n> {
    pub(super) fn new(node: &'n TestNode, number: u8) -> Self {
        let address = Ipv4Addr::new(127, 0, 1, number);
        Self { node, address }
    }

    pub(super) fn http(self) -> Client {
        self.forwarded(self.node.http())
    }

    fn forwarded(self, client: Client) -> Client {
        client.header("X-Forwarded-For", &self.address.to_string())
    }

    fn connect(self, key: &str) -> TcpStream {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(SocketAddr::from((self.address, 0))).unwrap();
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_io().build().unwrap();
        let socket = runtime.block_on(socket.connect(self.node.address(key)));

        let socket = socket.unwrap().into_std().unwrap();
        socket.set_nonblocking(false).unwrap();
        socket.set_nodelay(true).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        socket
    }

    fn xmpp(self) -> Stream {
        let trust = trusting(&self.node.certificate());
        let tls = ClientConnection::new(trust, DOMAIN.try_into().unwrap()).unwrap();
        let socket = StreamOwned::new(tls, self.connect("xmpp.tls_listen"));

        let stream = Stream::new(Box::new(socket));
        stream.send(&header()).expect(Pattern::named("features"));
        stream
    }

    /// Gets a SCRAM challenge, and returns the function that answers it.
    pub(super) fn begin_scram(self, name: &str) -> impl FnOnce(&str) -> Answer + use<> {
        let first = format!("n={name},r=nonce");
        let stream = self.xmpp();
        stream.send(&auth("SCRAM-SHA-1", &format!("n,,{first}")));
        let challenge = stream.expect(Pattern::named("challenge"));
        let challenge = String::from_utf8(STANDARD.decode(challenge.text).unwrap()).unwrap();

        move |password| {
            // A proof for another exchange is as wrong as one for another password.
            let signed = if password == PASSWORD {
                &first
            } else {
                password
            };
            let last = STANDARD.encode(client_final_message(signed, &challenge).unwrap());
            stream.send(&format!("<response xmlns='{SASL}'>{last}</response>"));
            of_sasl(&stream.receive().unwrap())
        }
    }
}

fn of_http(response: &Response) -> Answer {
    let is_stable = |(name, _): &&(String, String)| name != "date" && !name.contains("-id");
    let mut headers = Vec::from_iter(response.headers.iter().filter(is_stable));
    headers.sort();

    match response.status {
        200 if response.text().contains("RequestNotAuthorised") => Answer::Refused,
        200 | 303 => Answer::Accepted,
        401 => Answer::Refused,
        429 => Answer::throttled(&format!("{headers:?}{}", response.text())),
        status => panic!("{status}: {}", response.text()),
    }
}

fn of_api(response: &Response) -> Answer {
    assert_eq!(
        response.header("retry-after").is_some(),
        response.status == 429
    );
    of_http(response)
}

fn of_sasl(element: &Element) -> Answer {
    match element.name.as_str() {
        "success" | "handshake" => Answer::Accepted,
        _ if element.has("not-authorized") => Answer::Refused,
        _ if element.source.contains("too many failed") => Answer::throttled(&element.source),
        _ => panic!("{element:?}"),
    }
}

fn auth(mechanism: &str, message: &str) -> String {
    let message = STANDARD.encode(message);
    format!("<auth xmlns='{SASL}' mechanism='{mechanism}'>{message}</auth>")
}

fn secret_for(password: &str) -> &str {
    if password == PASSWORD {
        SECRET
    } else {
        password
    }
}

pub(super) fn api_secret(visitor: Visitor<'_>, _: &str, password: &str) -> Answer {
    let client = visitor.http().header("Authorization", secret_for(password));
    of_api(&client.get("/groups"))
}

pub(super) fn user_service(visitor: Visitor<'_>, _: &str, password: &str) -> Answer {
    let secret = secret_for(password);
    let target = format!("/userservice?type=grouplist&secret={secret}");
    of_api(&visitor.http().get(&target))
}

pub(super) fn api_basic(visitor: Visitor<'_>, name: &str, password: &str) -> Answer {
    of_api(&visitor.http().basic(name, password).get("/groups"))
}

pub(super) fn console(visitor: Visitor<'_>, name: &str, password: &str) -> Answer {
    let form = form_urlencoded::Serializer::new(String::new())
        .extend_pairs([("name", name), ("password", password)])
        .finish();
    let form = Some(("application/x-www-form-urlencoded", form.as_bytes()));

    let client = visitor.forwarded(visitor.node.browser().client());
    of_http(&client.absolute("POST", "/console/login", form))
}

pub(super) fn plain(visitor: Visitor<'_>, name: &str, password: &str) -> Answer {
    let stream = visitor.xmpp();
    stream.send(&auth("PLAIN", &format!("\0{name}\0{password}")));
    of_sasl(&stream.receive().unwrap())
}

pub(super) fn sasl2(visitor: Visitor<'_>, name: &str, password: &str) -> Answer {
    let message = STANDARD.encode(format!("\0{name}\0{password}"));
    let stream = visitor.xmpp();
    stream.send(&format!(
        "<authenticate xmlns='{SASL2}' mechanism='PLAIN'><initial-response>{message}</initial-response></authenticate>"
    ));
    of_sasl(&stream.receive().unwrap())
}

pub(super) fn scram(visitor: Visitor<'_>, name: &str, password: &str) -> Answer {
    visitor.begin_scram(name)(password)
}

pub(super) fn bosh(visitor: Visitor<'_>, name: &str, password: &str) -> Answer {
    let post = |attributes: &str, content: &str| {
        let body = format!(
            "<body xmlns='http://jabber.org/protocol/httpbind' {attributes}>{content}</body>"
        );
        let client = visitor.http().header("X-Forwarded-Proto", "https");
        let response = client.absolute("POST", "/http-bind", Some(("text/xml", body.as_bytes())));
        Element::parse(&response.text())
    };

    let version = "xmlns:xmpp='urn:xmpp:xbosh' xmpp:version='1.0' ver='1.6'";
    let created = post(
        &format!("rid='1' to='{DOMAIN}' hold='1' wait='30' {version}"),
        "",
    );
    let attributes = format!("rid='2' sid='{}'", created.attr("sid"));
    let answered = post(
        &attributes,
        &auth("PLAIN", &format!("\0{name}\0{password}")),
    );
    of_sasl(answered.children.last().unwrap())
}

pub(super) fn component(visitor: Visitor<'_>, name: &str, password: &str) -> Answer {
    let stream = Stream::new(Box::new(visitor.connect("components.listen")));
    stream.send(&format!(
        "<stream:stream xmlns='jabber:component:accept' xmlns:stream='http://etherx.jabber.org/streams' to='{name}.{DOMAIN}'>"
    ));
    let header = stream.expect(Pattern::named("stream"));

    let digest = Sha1::digest(format!("{}{password}", header.attr("id")));
    let digest = data_encoding::HEXLOWER.encode(&digest);
    stream.send(&format!("<handshake>{digest}</handshake>"));
    of_sasl(&stream.receive().unwrap())
}
