//! The results of handlers. Each type becomes a response, and describes that response.

use std::marker::PhantomData;

use actix_web::http::StatusCode;
use futures_util::{StreamExt, stream};
use hearth_service::backup::Download;
use schemars::JsonSchema;
use serde::Serialize;

use super::listing::CHUNK_BYTES;
use super::{Call, Json, Response};
use crate::bodies::JsonType;
use crate::entities::{self, Entity};
use crate::error::Result;
use crate::routes::ResponseKind;

/// The result of a handler.
pub(crate) trait Reply {
    const BODY: ResponseKind;
    const STATUS: StatusCode = StatusCode::OK;
    /// Whether the response can be paginated.
    const IS_LIST: bool = false;

    fn into_response(self) -> Result<Response>;
}

impl<T: Reply> Reply for Result<T> {
    const BODY: ResponseKind = T::BODY;
    const STATUS: StatusCode = T::STATUS;
    const IS_LIST: bool = T::IS_LIST;

    fn into_response(self) -> Result<Response> {
        self?.into_response()
    }
}

/// No body.
pub(crate) struct Done;

impl Reply for Done {
    const BODY: ResponseKind = ResponseKind::Nothing;

    fn into_response(self) -> Result<Response> {
        Ok(Response::Empty(Self::STATUS))
    }
}

macro_rules! with_status {
    ($type:ident, $status:ident) => {
        /// Another reply, with this status instead of 200.
        pub(crate) struct $type<T = Done>(pub T);

        impl<T: Reply> Reply for $type<T> {
            const BODY: ResponseKind = T::BODY;
            const STATUS: StatusCode = StatusCode::$status;

            fn into_response(self) -> Result<Response> {
                let mut response = self.0.into_response()?;
                if let Response::Empty(status) | Response::Body { status, .. } = &mut response {
                    *status = Self::STATUS;
                }
                Ok(response)
            }
        }
    };
}

with_status!(Created, CREATED);
with_status!(Accepted, ACCEPTED);

/// The keys are sorted.
impl<T: Serialize + JsonSchema> Reply for Json<T> {
    const BODY: ResponseKind = ResponseKind::Json(JsonType::of::<T>());

    fn into_response(self) -> Result<Response> {
        Ok(Response::json(Self::STATUS, &self.0))
    }
}

/// JSON that the handler encodes, because it borrows its content or needs another encoder.
pub(crate) struct EncodedJson<T>(Vec<u8>, PhantomData<fn(T)>);

impl<T: Serialize> EncodedJson<T> {
    /// Cheaper than [`Json`], for a body whose fields are declared in sorted order.
    pub(crate) fn in_field_order(body: &T) -> Self {
        // Serialisation fails only for a map whose keys are not strings, and no body has one.
        Self(serde_json::to_vec(body).unwrap_or_default(), PhantomData)
    }

    /// For a body with messages, whose metadata must keep the digits of its numbers.
    pub(crate) fn exact(body: &T) -> Self {
        Self(
            hearth_service::exact_json::to_string(body).into_bytes(),
            PhantomData,
        )
    }
}

impl<T: JsonSchema> Reply for EncodedJson<T> {
    const BODY: ResponseKind = ResponseKind::Json(JsonType::of::<T>());

    fn into_response(self) -> Result<Response> {
        Ok(Response::ok("application/json", self.0.into()))
    }
}

/// JSON of any length, from parts that are produced while it is sent.
pub(crate) struct StreamedJson<T>(Box<dyn Iterator<Item = String>>, PhantomData<fn(T)>);

impl<T> StreamedJson<T> {
    pub(crate) fn new(parts: impl Iterator<Item = String> + 'static) -> Self {
        Self(Box::new(parts), PhantomData)
    }
}

impl<T: JsonSchema> Reply for StreamedJson<T> {
    const BODY: ResponseKind = ResponseKind::Json(JsonType::of::<T>());

    fn into_response(self) -> Result<Response> {
        let chunks = stream::unfold(self.0, |mut parts| async move {
            tokio::task::yield_now().await;

            let mut chunk = parts.next()?;
            while chunk.len() < CHUNK_BYTES
                && let Some(part) = parts.next()
            {
                chunk.push_str(&part);
            }
            Some((chunk.into(), parts))
        });

        Ok(Response::Stream {
            content_type: "application/json",
            chunks: chunks.boxed_local(),
        })
    }
}

/// An entity in XML or JSON, as the client accepts. It is encoded already, so the entity can borrow
/// from the handler's variables.
pub(crate) struct Encoded<E>(Response, PhantomData<fn(E)>);

impl Call {
    pub(crate) fn encode<E: Entity>(&self, entity: &E) -> Encoded<E> {
        let bytes = entities::encode(entity, self.accept);
        Encoded(
            Response::ok(self.accept.content_type(), bytes.into()),
            PhantomData,
        )
    }
}

impl<E: Entity> Reply for Encoded<E> {
    const BODY: ResponseKind = ResponseKind::Entity(E::NAME);

    fn into_response(self) -> Result<Response> {
        Ok(self.0)
    }
}

impl Reply for Download {
    const BODY: ResponseKind = ResponseKind::Download;

    fn into_response(self) -> Result<Response> {
        Ok(Response::Download(self))
    }
}
