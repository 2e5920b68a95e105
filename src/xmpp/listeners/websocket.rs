//! XMPP over WebSocket (RFC 7395).
//!
//! The HTTP connection stays on its worker thread. Channels carry the elements to and from the XMPP
//! runtime.

use std::sync::Arc;

use actix_web::http::header::{self, HeaderValue};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use actix_ws::{AggregatedMessage, AggregatedMessageStream};
use bytes::Bytes;
use hearth_base::telemetry::metrics::xmpp::ClientTransport;
use hearth_xml::{Limits, websocket};
use tokio::sync::mpsc;

use super::accept;
use super::origin::Origin;
use crate::connection::transport::{ClientSocket, WebSocketChannels};
use crate::server::Server;

/// The capacity of the message channel in each direction.
const CHANNEL_CAPACITY: usize = 4;

pub(super) fn connect(
    server: &Arc<Server>,
    origin: &Origin,
    request: &HttpRequest,
    payload: Payload,
) -> HttpResponse {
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
    let wire = ClientSocket::WebSocket(WebSocketChannels { incoming, outgoing });
    accept::serve(server, origin.connection(wire, ClientTransport::WebSocket));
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
