//! XMPP over WebSocket (RFC 7395) on the API port, and the host-meta documents through which
//! browsers discover it (XEP-0156).
//!
//! The HTTP connection stays on its worker thread. Channels carry the elements to and from the XMPP
//! runtime.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use actix_web::http::Method;
use actix_web::http::header::{self, AsHeaderName, HeaderValue};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use actix_ws::{AggregatedMessage, AggregatedMessageStream};
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use hearth_base::addresses::Forwarding;
use hearth_base::telemetry::metrics::xmpp::ClientTransport;
use hearth_http::HttpService;
use hearth_xml::{Element, Limits, websocket};
use tokio::sync::mpsc;

use super::accept::IncomingConnection;
use crate::connection::transport::{ClientSocket, WebSocketChannels};
use crate::server::Server;

const PATH: &str = "/ws/";
/// The host-meta link relation of WebSocket connections, and the XRD namespace.
const WEBSOCKET: &str = "urn:xmpp:alt-connections:websocket";
const XRD: &str = "http://docs.oasis-open.org/ns/xri/xrd-1.0";
const HOST_META: &str = "/.well-known/host-meta";
const HOST_META_JSON: &str = "/.well-known/host-meta.json";

/// The capacity of the message channel in each direction.
const CHANNEL_CAPACITY: usize = 4;

/// Serves the WebSocket endpoint and host-meta.
pub(crate) struct WebSocketService(pub Arc<Server>);

impl HttpService for WebSocketService {
    fn serves(&self, path: &str) -> bool {
        matches!(path, PATH | "/ws" | HOST_META | HOST_META_JSON)
    }

    fn handle(&self, request: HttpRequest, payload: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        let response = match request.path() {
            HOST_META => host_meta(&self.0, &request, "application/xrd+xml", xml),
            HOST_META_JSON => host_meta(&self.0, &request, "application/json", json),
            _ => connect(&self.0, &request, payload),
        };
        Box::pin(std::future::ready(response))
    }
}

fn connect(server: &Arc<Server>, request: &HttpRequest, payload: Payload) -> HttpResponse {
    let Some(origin) = Origin::of(server, request) else {
        return HttpResponse::Forbidden().body("XMPP over WebSocket requires HTTPS");
    };
    if !speaks_xmpp(request) {
        return HttpResponse::BadRequest().body("the WebSocket subprotocol must be xmpp");
    }
    let (mut response, session, messages) = match actix_ws::handle(request, payload) {
        Ok(opened) => opened,
        Err(error) => return HttpResponse::from_error(error),
    };
    let protocol = HeaderValue::from_static(websocket::PROTOCOL);
    response
        .headers_mut()
        .insert(header::SEC_WEBSOCKET_PROTOCOL, protocol);
    let max_bytes = Limits::AFTER_LOGIN.stanza_bytes;
    let messages = messages
        .max_frame_size(max_bytes)
        .aggregate_continuations()
        .max_continuation_size(max_bytes);
    let (to_server, incoming) = mpsc::channel(CHANNEL_CAPACITY);
    let (outgoing, to_client) = mpsc::channel(CHANNEL_CAPACITY);
    actix_web::rt::spawn(receive(messages, session.clone(), to_server));
    actix_web::rt::spawn(send(session, to_client));
    server.serve(IncomingConnection {
        wire: ClientSocket::WebSocket(WebSocketChannels { incoming, outgoing }),
        address: origin.address,
        is_proxy: false, // `X-Forwarded-For` has already been resolved
        transport_kind: ClientTransport::WebSocket,
        is_secure: origin.is_secure,
    });
    response
}

fn speaks_xmpp(request: &HttpRequest) -> bool {
    let offered = request.headers().get_all(header::SEC_WEBSOCKET_PROTOCOL);
    let mut offered = offered
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','));
    offered.any(|one| one.trim().eq_ignore_ascii_case(websocket::PROTOCOL))
}

async fn receive(
    mut messages: AggregatedMessageStream,
    mut session: actix_ws::Session,
    to_server: mpsc::Sender<Bytes>,
) {
    while let Some(Ok(message)) = messages.recv().await {
        let taken = match message {
            AggregatedMessage::Text(text) => to_server.send(text.into_bytes()).await.is_ok(),
            AggregatedMessage::Ping(ping) => session.pong(&ping).await.is_ok(),
            AggregatedMessage::Pong(_) => true,
            AggregatedMessage::Binary(_) | AggregatedMessage::Close(_) => false,
        };
        if !taken {
            return;
        }
    }
}

async fn send(mut session: actix_ws::Session, mut to_client: mpsc::Receiver<String>) {
    while let Some(text) = to_client.recv().await {
        if session.text(text).await.is_err() {
            return;
        }
    }
    let _ = session.close(None).await; // the client may be gone
}

/// The origin of a request, taking trusted proxies into account.
struct Origin {
    address: IpAddr,
    is_secure: bool,
}

/// The address at the other end of the connection.
fn peer(request: &HttpRequest) -> IpAddr {
    let peer = request.peer_addr().map(|peer| peer.ip().to_canonical());
    peer.unwrap_or(Ipv4Addr::UNSPECIFIED.into())
}

fn values(request: &HttpRequest, name: impl AsHeaderName) -> Vec<&str> {
    let values = request.headers().get_all(name);
    values.filter_map(|value| value.to_str().ok()).collect()
}

/// Whether the client used HTTPS, and the host that it requested. Forwarding headers count only
/// from a trusted proxy.
fn requested_origin(forwarding: &Forwarding, request: &HttpRequest) -> (bool, String) {
    let is_proxy = forwarding.trusts(peer(request));
    let forwarded = |name| values(request, name).last().copied().filter(|_| is_proxy);
    let uri = request.uri().host();
    let host = forwarded("x-forwarded-host").or(values(request, header::HOST).first().copied());
    let host = host.or(uri).unwrap_or_default();
    (hearth_http::is_secure(forwarding, request), host.to_owned())
}

impl Origin {
    /// `None` if the request came from a non-loopback address without HTTPS.
    fn of(server: &Server, request: &HttpRequest) -> Option<Self> {
        let forwarding = &server.service.forwarding;
        let hops = values(request, header::X_FORWARDED_FOR);
        let address = forwarding.client(peer(request), hops.into_iter());
        let (is_secure, _) = requested_origin(forwarding, request);
        (is_secure || address.is_loopback()).then_some(Self { address, is_secure })
    }
}

/// The WebSocket URL, in the document that `write` renders. It depends on the request's headers, so
/// it must not be cached for other clients.
fn host_meta(
    server: &Server,
    request: &HttpRequest,
    kind: &'static str,
    write: fn(&str) -> String,
) -> HttpResponse {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return HttpResponse::MethodNotAllowed()
            .insert_header((header::ALLOW, "GET, HEAD"))
            .finish();
    }
    let (is_secure, host) = requested_origin(&server.service.forwarding, request);
    let scheme = if is_secure { "wss" } else { "ws" };
    let url = format!("{scheme}://{host}{PATH}");
    HttpResponse::Ok()
        .content_type(kind)
        .insert_header((header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"))
        .insert_header((header::CACHE_CONTROL, "no-store"))
        .body(write(&url))
}

fn xml(url: &str) -> String {
    let link = Element::new("Link", XRD)
        .with_attr("rel", WEBSOCKET)
        .with_attr("href", url);
    let document = Element::new("XRD", XRD).with_child(link);
    format!("<?xml version='1.0' encoding='utf-8'?>{document}")
}

fn json(url: &str) -> String {
    let link = serde_json::json!({"rel": WEBSOCKET, "href": url});
    serde_json::json!({ "links": [link] }).to_string()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use actix_web::test::TestRequest;

    use super::*;

    #[test]
    fn only_a_trusted_proxy_can_override_the_host() {
        let request = TestRequest::get()
            .peer_addr("192.0.2.1:4711".parse().unwrap())
            .insert_header((header::HOST, "chat.example"))
            .insert_header(("Forwarded", "host=evil.example;proto=https"))
            .insert_header(("X-Forwarded-Host", "other.example"))
            .insert_header(("X-Forwarded-Proto", "https"))
            .to_http_request();
        let untrusted = Forwarding::default();
        assert_eq!(
            requested_origin(&untrusted, &request),
            (false, "chat.example".into())
        );
        let proxy = Forwarding {
            trust_anyone: true,
            ..Forwarding::default()
        };
        assert_eq!(
            requested_origin(&proxy, &request),
            (true, "other.example".into())
        );
    }
}
