//! XMPP over WebSocket (RFC 7395).
//!
//! The HTTP connection stays on its worker thread. Channels carry the elements to and from the XMPP
//! runtime.

use std::cell::RefCell;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};

use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::error::PayloadError;
use actix_web::http::header::{self, HeaderValue};
use actix_web::web::Payload;
use actix_web::{FromRequest, dev};
use actix_web::{HttpRequest, HttpResponse};
use actix_ws::{AggregatedMessage, AggregatedMessageStream};
use bytes::Bytes;
use futures_util::stream::unfold;
use futures_util::{Stream, StreamExt};
use hearth_base::panics::{Protocol, contain};
use hearth_base::telemetry::metrics::xmpp::ClientTransport;
use hearth_xml::{Limits, websocket};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::sleep;

use super::accept;
use super::origin::Origin;
use crate::foundations::connection::intake::{Intake, RETRY_INTERVAL};
use crate::foundations::connection::transport::{
    ClientSocket, WEBSOCKET_BUFFER_BYTES, WebSocketChannels,
};
use crate::foundations::server::Server;

/// The capacity of the message channel in each direction.
const CHANNEL_CAPACITY: usize = 4;
/// RFC 6455 §5.2.
const MAX_FRAME_HEADER_BYTES: usize = 14;

pub(super) async fn connect(
    server: &Arc<Server>,
    origin: &Origin,
    request: &HttpRequest,
    payload: Payload,
) -> HttpResponse {
    if !speaks_xmpp(request) {
        return HttpResponse::BadRequest().body("the WebSocket subprotocol must be xmpp");
    }

    // Input counts against the client's network until the login sends the account's `Intake`.
    let (login, logged_in) = oneshot::channel();
    let meter = Rc::new(RefCell::new(Meter {
        intake: Intake::anonymous(origin.address()),
        logged_in,
        bytes: 0,
    }));
    let mut metered: dev::Payload = dev::Payload::Stream {
        payload: Box::pin(metered(payload, Rc::clone(&meter))),
    };

    let payload = Payload::from_request(request, &mut metered).await;
    let (mut response, session, messages) =
        match payload.and_then(|payload| actix_ws::handle(request, payload)) {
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
    let receiving = receive(messages, session.clone(), to_server, meter);
    actix_web::rt::spawn(contain(Protocol::Client, receiving));

    let demand = Rc::new(Notify::new());
    let sending = send(session, to_client, Rc::clone(&demand));
    actix_web::rt::spawn(contain(Protocol::Client, sending));

    let wire = ClientSocket::WebSocket(WebSocketChannels {
        incoming,
        outgoing,
        login: Some(login),
    });
    accept::serve(server, origin.connection(wire, ClientTransport::WebSocket));
    response.map_body(|_, frames| BoxBody::new(Output { frames, demand }))
}

fn speaks_xmpp(request: &HttpRequest) -> bool {
    let offered = request.headers().get_all(header::SEC_WEBSOCKET_PROTOCOL);
    let mut offered = offered
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','));
    offered.any(|one| one.trim().eq_ignore_ascii_case(websocket::PROTOCOL))
}

/// Counts the bytes that have been read from a connection, until its session has taken them.
struct Meter {
    intake: Intake,
    logged_in: oneshot::Receiver<Intake>,
    bytes: usize,
}

impl Meter {
    /// Returns false if the connection must not read further.
    fn reserve(&mut self) -> bool {
        if let Ok(intake) = self.logged_in.try_recv() {
            self.intake = intake;
        }
        self.intake.hold(self.bytes)
    }

    fn release_frame(&mut self, len: usize) {
        self.bytes = self.bytes.saturating_sub(len + MAX_FRAME_HEADER_BYTES);
        self.reserve();
    }
}

fn metered(
    payload: Payload,
    meter: Rc<RefCell<Meter>>,
) -> impl Stream<Item = Result<Bytes, PayloadError>> {
    unfold((payload, meter), |(mut payload, meter)| async move {
        while !meter.borrow_mut().reserve() {
            sleep(RETRY_INTERVAL).await;
        }
        let chunk = payload.next().await?;
        meter.borrow_mut().bytes += chunk.as_ref().map_or(0, Bytes::len);
        Some((chunk, (payload, meter)))
    })
}

async fn receive(
    mut messages: AggregatedMessageStream,
    mut session: actix_ws::Session,
    to_server: mpsc::Sender<Bytes>,
    meter: Rc<RefCell<Meter>>,
) {
    loop {
        let message = tokio::select! {
            message = messages.recv() => message,
            () = to_server.closed() => return,
        };
        let (len, is_taken) = match message {
            Some(Ok(AggregatedMessage::Text(text))) => {
                (text.len(), to_server.send(text.into_bytes()).await.is_ok())
            }
            Some(Ok(AggregatedMessage::Ping(ping))) => {
                (ping.len(), session.pong(&ping).await.is_ok())
            }
            Some(Ok(AggregatedMessage::Pong(pong))) => (pong.len(), true),
            _ => return,
        };
        if !is_taken
            || Intake::is_counted(len) && to_server.reserve_many(CHANNEL_CAPACITY).await.is_err()
        {
            return;
        }
        meter.borrow_mut().release_frame(len);
    }
}

/// The frames for a client. `demand` is notified when the connection has taken them all and could take more, or has ended.
struct Output {
    frames: BoxBody,
    demand: Rc<Notify>,
}

impl MessageBody for Output {
    type Error = <BoxBody as MessageBody>::Error;

    fn size(&self) -> BodySize {
        self.frames.size()
    }

    fn poll_next(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Self::Error>>> {
        let next = Pin::new(&mut self.frames).poll_next(cx);
        if next.is_pending() {
            self.demand.notify_waiters();
        }
        next
    }
}

impl Drop for Output {
    fn drop(&mut self) {
        self.demand.notify_one();
    }
}

/// `actix_ws` would queue 32 messages of any size for a client that does not read.
async fn send(
    mut session: actix_ws::Session,
    mut to_client: mpsc::Receiver<String>,
    demand: Rc<Notify>,
) {
    let mut queued = 0;
    while let Some(text) = to_client.recv().await {
        queued += text.len();
        if session.text(text).await.is_err() {
            return;
        }
        if queued > WEBSOCKET_BUFFER_BYTES {
            demand.notified().await;
            queued = 0;
        }
    }
    let _ = session.close(None).await; // the client may be gone
}
