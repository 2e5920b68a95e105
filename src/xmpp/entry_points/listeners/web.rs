//! The HTTP service for browsers: WebSocket, BOSH, and the host-meta documents through which clients
//! discover them (XEP-0156).

use std::sync::Arc;

use actix_web::http::{ConnectionType, Method, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::LocalBoxFuture;
use hearth_base::telemetry::metrics::Bound;
use hearth_http::HttpService;
use hearth_service::properties::BOSH_ENABLED;
use hearth_xml::Element;
use tokio::sync::Semaphore;

use super::origin::{Origin, requested_origin};
use super::{bosh, websocket};
use crate::foundations::server::Server;

const WEBSOCKET: &str = "/ws/";
const BOSH: &str = "/http-bind/";
const HOST_META: &str = "/.well-known/host-meta";
const HOST_META_JSON: &str = "/.well-known/host-meta.json";
const XRD: &str = "http://docs.oasis-open.org/ns/xri/xrd-1.0";

pub(super) struct WebService {
    pub server: Arc<Server>,
    pub port: WebPort,
}

pub(super) enum WebPort {
    /// The API port. It has a permit for each open BOSH request, so that those cannot take all of its
    /// connections.
    Shared(Semaphore),
    /// A port of `[web]`. Only here has the operator asked for plain HTTP.
    Dedicated,
}

impl HttpService for WebService {
    fn serves(&self, path: &str) -> bool {
        matches!(
            path,
            WEBSOCKET | "/ws" | BOSH | "/http-bind" | HOST_META | HOST_META_JSON
        )
    }

    fn handle(&self, request: HttpRequest, payload: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        Box::pin(async move {
            let service = &self.server.service;
            let is_dedicated = matches!(self.port, WebPort::Dedicated);
            let _permit = match &self.port {
                WebPort::Dedicated => None,
                WebPort::Shared(requests) => match requests.try_acquire() {
                    Ok(permit) => Some(permit),
                    Err(_) => {
                        Bound::Connections.hit();
                        let mut response = self.overloaded(&request);
                        response
                            .head_mut()
                            .set_connection_type(ConnectionType::Close);
                        return response;
                    }
                },
            };

            let allows_plain = is_dedicated && service.config().web.allow_plain;
            let origin = Origin::of(&service.forwarding, &request, allows_plain);
            let is_allowed = is_dedicated || origin.is_private();

            match request.path() {
                HOST_META => self.host_meta(&request, "application/xrd+xml", xml),
                HOST_META_JSON => self.host_meta(&request, "application/json", json),
                WEBSOCKET | "/ws" if is_allowed => {
                    websocket::connect(&self.server, &origin, &request, payload).await
                }
                WEBSOCKET | "/ws" => {
                    HttpResponse::Forbidden().body("XMPP over WebSocket requires HTTPS")
                }
                _ if !BOSH_ENABLED.get(&service.local()) => {
                    HttpResponse::NotFound().body("BOSH is turned off by httpbind.enabled")
                }
                _ if is_allowed => bosh::handle(&self.server, &origin, &request, payload).await,
                _ => HttpResponse::Forbidden().body("BOSH requires HTTPS on this port"),
            }
        })
    }
}

/// The relation and the URL of each link.
type Links = Vec<(&'static str, String)>;

impl WebService {
    /// The URLs depend on the request's headers, so the response must not be cached for other clients.
    fn host_meta(
        &self,
        request: &HttpRequest,
        kind: &'static str,
        write: fn(Links) -> String,
    ) -> HttpResponse {
        if !matches!(*request.method(), Method::GET | Method::HEAD) {
            return HttpResponse::MethodNotAllowed()
                .insert_header((header::ALLOW, "GET, HEAD"))
                .finish();
        }

        let (is_secure, host) = requested_origin(&self.server.service.forwarding, request);
        let prefix = hearth_http::path_prefix(&self.server.service.forwarding, request);
        let s = if is_secure { "s" } else { "" };
        let websocket = format!("ws{s}://{host}{prefix}{WEBSOCKET}");
        let mut links = vec![("urn:xmpp:alt-connections:websocket", websocket)];
        if BOSH_ENABLED.get(&self.server.service.local()) {
            let bosh = format!("http{s}://{host}{prefix}{BOSH}");
            links.push(("urn:xmpp:alt-connections:xbosh", bosh));
        }

        HttpResponse::Ok()
            .content_type(kind)
            .insert_header((header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"))
            .insert_header((header::CACHE_CONTROL, "no-store"))
            .body(write(links))
    }
}

fn xml(links: Links) -> String {
    let links = links.into_iter().map(|(rel, url)| {
        Element::new("Link", XRD)
            .with_attr("rel", rel)
            .with_attr("href", url)
    });
    let document = Element::new("XRD", XRD).with_children(links);
    format!("<?xml version='1.0' encoding='utf-8'?>{document}")
}

fn json(links: Links) -> String {
    let link = |(rel, url)| serde_json::json!({"rel": rel, "href": url});
    let links: Vec<_> = links.into_iter().map(link).collect();
    serde_json::json!({ "links": links }).to_string()
}
