//! The HTTP side of BOSH: methods, the size limits and CORS.

use std::sync::Arc;
use std::time::Duration;

use actix_web::http::{Method, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse, HttpResponseBuilder};
use hearth_base::telemetry::metrics::xmpp::ClientTransport;
use hearth_http::reading::BodyError;
use hearth_service::properties::{
    CORS_ENABLED, CORS_HEADERS, CORS_MAX_AGE, CORS_METHODS, CORS_ORIGINS,
};

use super::accept;
use super::origin::Origin;
use crate::entry_points::bosh::{MAX_BODY_BYTES, Security, Terminal};
use crate::foundations::connection::transport::ClientSocket;
use crate::foundations::server::Server;

/// How long a client may take to send a request's body.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) async fn handle(
    server: &Arc<Server>,
    origin: &Origin,
    request: &HttpRequest,
    payload: Payload,
) -> HttpResponse {
    let with_cors = |response| add_cors(server, request, response);
    match *request.method() {
        Method::POST => {}
        Method::OPTIONS => return with_cors(HttpResponse::NoContent()).finish(),
        _ => {
            return with_cors(HttpResponse::MethodNotAllowed())
                .insert_header((header::ALLOW, "POST, OPTIONS"))
                .body("This is the BOSH endpoint of an XMPP server. Clients use POST.");
        }
    }

    let read = hearth_http::read_anonymous(
        origin.address(),
        request,
        payload,
        MAX_BODY_BYTES,
        BODY_TIMEOUT,
    );
    let body = match read.await {
        Ok(body) => {
            let connect = |channels| {
                let wire = ClientSocket::Bosh(Box::new(channels));
                accept::serve(server, origin.connection(wire, ClientTransport::Bosh))
            };
            let peer = (origin.address(), security(origin));
            let disconnected = hearth_http::disconnected(request);
            server.bosh.handle(body, peer, connect, disconnected).await
        }
        Err(BodyError::TooLarge) => Some(Terminal::TooLarge.response()),
        Err(BodyError::TimedOut | BodyError::Broken) => None,
    };

    let Some(body) = body else {
        return with_cors(HttpResponse::ServiceUnavailable())
            .insert_header((header::RETRY_AFTER, "1"))
            .force_close()
            .body("The request has not reached its session. Repeat it.");
    };

    with_cors(HttpResponse::Ok())
        .content_type("text/xml; charset=utf-8")
        // A form on another site could make a browser show a response, with a message's XHTML in it, as
        // a page of the console's origin.
        .insert_header((
            header::CONTENT_SECURITY_POLICY,
            "default-src 'none'; sandbox",
        ))
        .body(body)
}

fn security(origin: &Origin) -> Security {
    match (origin.is_secure(), origin.is_private()) {
        (true, _) => Security::Https,
        (false, true) => Security::Loopback,
        (false, false) => Security::None,
    }
}

/// A session needs no cookie, so allowing credentials exposes nothing. Some pages always send them.
fn add_cors(
    server: &Server,
    request: &HttpRequest,
    mut response: HttpResponseBuilder,
) -> HttpResponseBuilder {
    let Some(origin) = request.headers().get(header::ORIGIN) else {
        return response;
    };

    let state = server.service.local();
    let matches = |allowed: &str| {
        allowed == "*"
            || allowed
                .trim_end_matches('/')
                .as_bytes()
                .eq_ignore_ascii_case(origin.as_bytes())
    };
    response.insert_header((header::VARY, "Origin"));
    if !CORS_ENABLED.get(&state) || !CORS_ORIGINS.get(&state).iter().any(matches) {
        return response;
    }

    response
        .insert_header((header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone()))
        .insert_header((header::ACCESS_CONTROL_ALLOW_CREDENTIALS, "true"));
    if request.method() == Method::OPTIONS {
        let [methods, headers] = [&CORS_METHODS, &CORS_HEADERS]
            .map(|list| list.get(&state).iter().collect::<Vec<_>>().join(", "));
        response
            .insert_header((header::ACCESS_CONTROL_ALLOW_METHODS, methods))
            .insert_header((header::ACCESS_CONTROL_ALLOW_HEADERS, headers))
            .insert_header((header::ACCESS_CONTROL_MAX_AGE, CORS_MAX_AGE.get(&state)));
    }
    response
}
