//! Request and response bodies that must outlive their handlers.

use std::cell::RefCell;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};

use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::http::header;
use actix_web::web::Payload;
use actix_web::{FromRequest, HttpRequest, dev};
use bytes::Bytes;
use futures_util::StreamExt;

use super::connections::Connection;

/// The body of a request, shared with the server.
pub(crate) type SharedPayload = Rc<RefCell<dev::Payload>>;

/// Shares a chunked request body between the handler and the server.
///
/// If the handler drops such a body, actix-http waits indefinitely for its end. While the server
/// still holds it, actix-http closes the connection instead.
pub(crate) async fn share(
    request: &HttpRequest,
    payload: Payload,
) -> actix_web::Result<(Option<SharedPayload>, Payload)> {
    if !request.headers().contains_key(header::TRANSFER_ENCODING) {
        return Ok((None, payload));
    }
    let shared = Rc::new(RefCell::new(payload.into_inner()));
    let read = Rc::clone(&shared);
    let chunks = futures_util::stream::poll_fn(move |cx| read.borrow_mut().poll_next_unpin(cx));
    let mut forwarded: dev::Payload = dev::Payload::Stream {
        payload: Box::pin(chunks),
    };
    let payload = Payload::from_request(request, &mut forwarded).await?;
    Ok((Some(shared), payload))
}

/// A response body that holds guards until it has been sent.
pub(crate) struct GuardedBody<T> {
    pub body: BoxBody,
    /// Marked as active each time the client reads a chunk.
    pub connection: Option<Arc<Connection>>,
    pub _guards: T,
}

impl<T: Unpin + 'static> MessageBody for GuardedBody<T> {
    type Error = Box<dyn std::error::Error>;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Self::Error>>> {
        let this = self.get_mut();
        if let Some(connection) = &this.connection {
            connection.touch();
        }
        Pin::new(&mut this.body).poll_next(cx)
    }
}
