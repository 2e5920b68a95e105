//! The console's router: applies the same checks to every request, then dispatches it to its page.

use std::net::IpAddr;
use std::sync::Arc;

use actix_web::http::{Method, StatusCode, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::LocalBoxFuture;
use hearth_http::HttpService;
use maud::html;

use super::cookies::Cookie;
use super::headers::{html, redirect, response};
use super::{dispatch, live, multipart, origin, request};
use crate::Console;
use crate::assets::Asset;
use crate::pages::{self, Page};
use crate::pages::{avatar, backup, login};
use crate::ui::layout;

const BASE: &str = "/console/";

/// The route that a path maps to. Only assets and the login page are public.
enum Target {
    /// Redirects to the console's home page.
    Start,
    Asset(&'static Asset),
    Login,
    Logout,
    Theme,
    Live,
    Avatar,
    Backup,
    Person,
    Page(&'static Page),
    Nothing,
}

impl Target {
    fn of(path: &str) -> Self {
        let Some(name) = path.strip_prefix(BASE) else {
            return Self::Start;
        };
        match name {
            "login" => Self::Login,
            "logout" => Self::Logout,
            "theme" => Self::Theme,
            "live" => Self::Live,
            "avatar" => Self::Avatar,
            "backup" => Self::Backup,
            "export" => Self::Person,
            _ => match (Asset::find(name), pages::find(name)) {
                (Some(asset), _) => Self::Asset(asset),
                (_, Some(page)) => Self::Page(page),
                _ => Self::Nothing,
            },
        }
    }
}

/// The client of a request.
pub struct Client {
    pub address: IpAddr,
    /// Whether the client uses TLS, as reported by a trusted proxy.
    pub is_secure: bool,
}

pub struct Door(pub Arc<Console>);

impl HttpService for Door {
    fn serves(&self, path: &str) -> bool {
        matches!(path, "/" | "/console") || path.starts_with(BASE)
    }

    fn answer(&self, request: HttpRequest, payload: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        Box::pin(self.0.answer(request, payload))
    }
}

impl Console {
    async fn answer(self: &Arc<Self>, request: HttpRequest, payload: Payload) -> HttpResponse {
        let client = origin::client(&self.service, &request);
        if !origin::is_own_name(&self.service, &request) {
            return problem(
                StatusCode::MISDIRECTED_REQUEST,
                "This host name is not allowed. Add it to [console] hosts in the configuration.",
            );
        }
        if !self
            .service
            .allows_address(&self.service.local(), client.address)
        {
            return problem(
                StatusCode::FORBIDDEN,
                "Access from your IP address is not allowed.",
            );
        }
        let is_form = *request.method() == Method::POST;
        if !is_form && !matches!(*request.method(), Method::GET | Method::HEAD) {
            return response(StatusCode::METHOD_NOT_ALLOWED)
                .insert_header((header::ALLOW, "GET, HEAD, POST"))
                .finish();
        }
        match Target::of(request.path()) {
            Target::Start => redirect("console/").finish(),
            Target::Asset(asset) => asset.response(),
            Target::Login if is_form => login::enter(self, &request, payload, &client).await,
            Target::Login => login::show(&request, &client),
            Target::Nothing => problem(StatusCode::NOT_FOUND, "There is no such page."),
            target => self.inside(target, request, payload, client).await,
        }
    }

    /// Handles the routes that require a login.
    async fn inside(
        self: &Arc<Self>,
        target: Target,
        request: HttpRequest,
        payload: Payload,
        client: Client,
    ) -> HttpResponse {
        let Some(call) = request::Call::of(self, &request, &client).await else {
            if request.path().strip_prefix(BASE) == Some("import")
                && let Some(status) = self.moving.status_page(&request, &client)
            {
                return status;
            }
            return match target {
                Target::Live => live::logged_out(),
                _ => login::needed(&self.service, &request, &client),
            };
        };
        let is_form = *request.method() == Method::POST;
        match target {
            Target::Live if !is_form => live::stream(call),
            Target::Avatar if !is_form => avatar::response(&call).await,
            Target::Page(page) if !is_form => dispatch::show(call, page, &request, &client).await,
            Target::Page(page) if multipart::has_file(&request) => {
                dispatch::take(call, page, &request, payload, &client).await
            }
            Target::Page(_) | Target::Backup | Target::Person | Target::Logout | Target::Theme
                if is_form =>
            {
                let call = match dispatch::received(call, &request, payload).await {
                    Ok(call) => call,
                    Err(refused) => return refused,
                };
                match target {
                    Target::Page(page) => dispatch::act(call, page, &client).await,
                    Target::Backup => backup::download(&call).await,
                    Target::Person => backup::person(&call).await,
                    Target::Logout => login::leave(&call, &client).await,
                    _ => theme(&call, &client),
                }
            }
            _ => response(StatusCode::METHOD_NOT_ALLOWED).finish(),
        }
    }
}

/// Stores the theme in a cookie and redirects to the home page.
fn theme(call: &request::Call, client: &Client) -> HttpResponse {
    const YEAR: u32 = 365 * 24 * 60 * 60;
    let theme = match call.form.get("theme") {
        known @ ("light" | "dark") => known,
        _ => "",
    };
    let cookie = Cookie::Theme.set(theme, client.is_secure, Some(YEAR));
    redirect("./")
        .append_header((header::SET_COOKIE, cookie))
        .finish()
}

/// A minimal error page that needs no login.
pub fn problem(status: StatusCode, text: &str) -> HttpResponse {
    let body = html! {
        body.alone { main { (layout::brand()) h1 { (text) } p { a href="./" { "Go to the overview" } } } }
    };
    html(response(status), layout::document(text, "", body))
}
