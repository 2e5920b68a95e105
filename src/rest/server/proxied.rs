//! Adapts the services of the API port to a reverse proxy in front of them.
//!
//! A proxy without health checks, such as nginx, sends `X-Hearth-Require-Ready`. A node that is
//! drained or has no quorum then responds with 503 at once, and the proxy tries the next one. A
//! proxy that strips a path prefix sends `X-Forwarded-Prefix`, which is put back into links.
//! A 401 through a proxy that is not trusted says how to trust it.

use std::sync::Arc;

use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderValue};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::LocalBoxFuture;
use hearth_http::HttpService;
use hearth_service::Service;
use hearth_service::cluster::health::Readiness;

use super::respond::{RequestInfo, error_response};
use crate::auth::advise_on_proxy;
use crate::error::ErrorKind;

const REQUIRE_READY: &str = "x-hearth-require-ready";

pub(super) struct Proxied {
    service: Arc<Service>,
    inner: Arc<dyn HttpService>,
}

impl Proxied {
    pub(super) fn wrap(
        service: &Arc<Service>,
        inner: Arc<dyn HttpService>,
    ) -> Arc<dyn HttpService> {
        let service = Arc::clone(service);
        Arc::new(Self { service, inner })
    }

    /// Unlike the readiness probe, this needs no round trip to the leader.
    async fn is_ready(&self) -> bool {
        self.service.lease().is_valid() && self.service.cluster.is_ready(Readiness::Server).await
    }
}

impl HttpService for Proxied {
    fn serves(&self, path: &str) -> bool {
        self.inner.serves(path)
    }

    fn is_probe(&self, path: &str) -> bool {
        self.inner.is_probe(path)
    }

    fn overloaded(&self, request: &HttpRequest) -> HttpResponse {
        self.inner.overloaded(request)
    }

    fn internal_error(&self, request: &HttpRequest) -> HttpResponse {
        self.inner.internal_error(request)
    }

    fn handle(&self, request: HttpRequest, payload: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        let requires_ready = request.headers().contains_key(REQUIRE_READY);
        let prefix = hearth_http::path_prefix(&self.service.forwarding, &request).to_owned();
        let address = hearth_http::client_address(&self.service.forwarding, &request);
        if !requires_ready && prefix.is_empty() && !address.is_behind_proxy() {
            return self.inner.handle(request, payload);
        }
        Box::pin(async move {
            if requires_ready && !self.is_ready().await {
                let error = ErrorKind::Unavailable.about(request.path());
                return error_response(&error, &RequestInfo::of(&request));
            }
            let mut response = self.inner.handle(request, payload).await;
            prefix_links(&mut response, &prefix);
            if response.status() == StatusCode::UNAUTHORIZED {
                advise_on_proxy(&mut response, address);
            }
            response
        })
    }
}

/// Puts `prefix` before the absolute paths in `Location` and `Link`.
fn prefix_links(response: &mut HttpResponse, prefix: &str) {
    for (name, opening) in [(header::LOCATION, ""), (header::LINK, "<")] {
        if let Some(value) = response.headers_mut().get_mut(name)
            && let Some(path) = value.as_bytes().strip_prefix(opening.as_bytes())
            && path.starts_with(b"/")
            && let Ok(prefixed) =
                HeaderValue::from_bytes(&[opening.as_bytes(), prefix.as_bytes(), path].concat())
        {
            *value = prefixed;
        }
    }
}
