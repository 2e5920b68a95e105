//! The console's router: applies the same checks to every request, then dispatches it to its page.

use std::io;
use std::pin::pin;
use std::sync::Arc;

use actix_web::http::{Method, StatusCode, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::LocalBoxFuture;
use hearth_base::addresses::{ClientAddress, PROXY_ADVICE};
use hearth_base::system;
use hearth_base::telemetry::trace::{self, Phase};
use hearth_http::{Connections, HttpService, HttpSpan, Settings};
use hearth_service::oidc::{CALLBACK_PAGE, CONFIRMATION_PAGE, LOGIN_PAGE, SELF_SERVICE_PAGE};

use super::{dispatch, live};
use crate::assets::Asset;
use crate::context::call::Call;
use crate::context::multipart;
use crate::context::site::Page;
use crate::http::cookies::Cookie;
use crate::http::headers::{redirect, response};
use crate::http::origin::{self, Client};
use crate::pages::cluster::backup;
use crate::pages::table::SITE;
use crate::pages::{app_passwords, avatar, compliance, login, sso, sso_confirmation};
use crate::state::Console;
use crate::ui::layout::error_page;

const BASE: &str = "/console/";
/// The connection limit of the console's dedicated port.
const MAX_CONNECTIONS: usize = 1000;

/// The route that a path maps to. Only assets and the pages for logging in are public.
enum Route {
    /// Redirects to the console's home page.
    Root,
    Asset(&'static Asset),
    Login,
    SsoLogin,
    SsoCallback,
    SsoConfirmation,
    /// It has a login of its own.
    AppPasswords,
    Logout,
    Theme,
    Live,
    Avatar,
    Backup,
    UserExport,
    ComplianceDownload,
    Page(&'static Page),
    NotFound,
}

impl Route {
    fn of(method: &Method, path: &str) -> Self {
        let Some(name) = path.strip_prefix(BASE) else {
            return Self::Root;
        };
        match name {
            "login" => Self::Login,
            LOGIN_PAGE => Self::SsoLogin,
            CALLBACK_PAGE => Self::SsoCallback,
            CONFIRMATION_PAGE => Self::SsoConfirmation,
            SELF_SERVICE_PAGE => Self::AppPasswords,
            "logout" => Self::Logout,
            "theme" => Self::Theme,
            "live" => Self::Live,
            "avatar" => Self::Avatar,
            "backup" if *method == Method::POST => Self::Backup,
            "export" => Self::UserExport,
            compliance::DOWNLOAD => Self::ComplianceDownload,
            _ => match (Asset::find(name), SITE.page(name)) {
                (Some(asset), _) => Self::Asset(asset),
                (_, Some(page)) => Self::Page(page),
                _ => Self::NotFound,
            },
        }
    }

    /// The route as it appears in traces and in the slow request log.
    fn template(&self) -> Option<trace::Route> {
        let name = match self {
            Self::Root | Self::NotFound => return None,
            Self::Asset(_) => "{asset}",
            Self::Login => "login",
            Self::SsoLogin => LOGIN_PAGE,
            Self::SsoCallback => CALLBACK_PAGE,
            Self::SsoConfirmation => CONFIRMATION_PAGE,
            Self::AppPasswords => SELF_SERVICE_PAGE,
            Self::Logout => "logout",
            Self::Theme => "theme",
            Self::Live => "live",
            Self::Avatar => "avatar",
            Self::Backup => "backup",
            Self::UserExport => "export",
            Self::ComplianceDownload => compliance::DOWNLOAD,
            Self::Page(page) => page.name,
        };
        Some(trace::Route(BASE, name))
    }
}

pub struct ConsoleRouter(pub Arc<Console>);

impl HttpService for ConsoleRouter {
    fn serves(&self, path: &str) -> bool {
        matches!(path, "/" | "/console") || path.starts_with(BASE)
    }

    fn handle(&self, request: HttpRequest, payload: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        Box::pin(async move {
            let route = Route::of(request.method(), request.path());
            let is_transfer = matches!(
                route,
                Route::Backup | Route::UserExport | Route::ComplianceDownload
            ) || multipart::has_file(&request);
            let mut span = HttpSpan::start(&request, route.template()).long_running(is_transfer);
            let handler = pin!(self.0.handle_request(route, request, payload));
            span.run(handler).await
        })
    }
}

impl Console {
    /// Serves the console on a dedicated port, if one is configured.
    ///
    /// # Errors
    /// The port cannot be bound.
    pub fn listen(self: &Arc<Self>) -> io::Result<Option<hearth_http::Server>> {
        let config = self.service.config();
        let Some(address) = config.console.listen else {
            return Ok(None);
        };
        let settings = Settings {
            workers: 1,
            connections: Connections::new(MAX_CONNECTIONS),
            idle: config.limits.idle(),
            request_timeout: config.limits.request_timeout(),
        };
        let router = Arc::new(ConsoleRouter(Arc::clone(self)));
        let listener = system::listen(address)?;
        let address = listener.local_addr()?;

        let listener = hearth_http::Listener::Port(listener);
        let listeners = self.service.cluster.listeners();
        listeners.watch_http(&["console.listen"], &listener, &settings.connections)?;

        let server = hearth_http::Server::start("console", listener, vec![router], settings)?;
        tracing::info!("serving the console at http://{address}/console/");
        Ok(Some(server))
    }

    async fn handle_request(
        self: &Arc<Self>,
        route: Route,
        request: HttpRequest,
        payload: Payload,
    ) -> HttpResponse {
        let client = origin::client(&self.service, &request);
        if !origin::is_allowed_host(&self.service, &request) {
            return error_page(
                StatusCode::MISDIRECTED_REQUEST,
                "This host name is not allowed. Add it to [console] hosts in the configuration.",
            );
        }
        if !self
            .service
            .auth
            .allows_address(&self.service.local(), client.address)
        {
            let reason = match client.address {
                ClientAddress::BehindProxy(_) => PROXY_ADVICE,
                _ => "Access from your IP address is not allowed.",
            };
            return error_page(StatusCode::FORBIDDEN, reason);
        }
        let is_form = *request.method() == Method::POST;
        if !is_form && !matches!(*request.method(), Method::GET | Method::HEAD) {
            return response(StatusCode::METHOD_NOT_ALLOWED)
                .insert_header((header::ALLOW, "GET, HEAD, POST"))
                .finish();
        }
        match route {
            Route::Root => redirect("console/").finish(),
            Route::Asset(asset) => asset.response(),
            Route::Login if is_form => {
                let _authentication = trace::phase(Phase::Authentication);
                match login::submit(self, &request, payload, &client).await {
                    Ok(login) => dispatch::after_login(self, login, &request, &client).await,
                    Err(refused) => refused,
                }
            }
            Route::Login => login::show(&self.service, &request, &client),
            Route::SsoLogin | Route::SsoCallback if *request.method() != Method::GET => {
                response(StatusCode::METHOD_NOT_ALLOWED)
                    .insert_header((header::ALLOW, "GET"))
                    .finish()
            }
            Route::SsoLogin => sso::begin(&self.service, &request, &client).await,
            Route::SsoCallback => {
                let _authentication = trace::phase(Phase::Authentication);
                sso::callback(&self.service, &request, &client).await
            }
            Route::SsoConfirmation => {
                let _authentication = trace::phase(Phase::Authentication);
                sso_confirmation::handle(&self.service, &request, payload, &client).await
            }
            Route::AppPasswords => {
                app_passwords::handle(&self.service, &request, payload, &client).await
            }
            Route::NotFound => error_page(StatusCode::NOT_FOUND, "There is no such page."),
            target => {
                self.dispatch_authenticated(target, request, payload, client)
                    .await
            }
        }
    }

    /// Handles the routes that require a login.
    async fn dispatch_authenticated(
        self: &Arc<Self>,
        target: Route,
        request: HttpRequest,
        payload: Payload,
        client: Client,
    ) -> HttpResponse {
        let is_form = *request.method() == Method::POST;
        let Some(call) = Call::of(self, &request, &client).await else {
            return match target {
                Route::Live => live::logged_out(),
                Route::Page(page) if is_form => {
                    dispatch::keep_form(self, page, &request, payload, &client).await
                }
                _ => dispatch::without_login(self, &request, &client),
            };
        };

        match target {
            Route::Live if !is_form => live::stream(call),
            Route::Avatar if !is_form => avatar::response(&call).await,
            Route::Page(page) if !is_form => dispatch::show(call, page, &request, &client).await,
            Route::Page(page) if multipart::has_file(&request) => {
                dispatch::handle_upload(call, page, &request, payload, &client).await
            }
            Route::Page(_)
            | Route::Backup
            | Route::UserExport
            | Route::ComplianceDownload
            | Route::Logout
            | Route::Theme
                if is_form =>
            {
                let (operator, limits) = (
                    call.viewer.operator.name.to_string(),
                    &self.service.config().limits,
                );
                let Some(_memory) = hearth_http::reserve_body(&request, &operator, limits).await
                else {
                    return error_page(
                        StatusCode::SERVICE_UNAVAILABLE,
                        "The server is busy. Try again.",
                    );
                };

                let page = match target {
                    Route::Page(page) => Some(page),
                    _ => None,
                };
                let call = match dispatch::read_form(call, page, &request, payload, &client).await {
                    Ok(call) => call,
                    Err(refused) => return refused,
                };
                match target {
                    Route::Page(page) => dispatch::act(call, page, &client).await,
                    Route::Backup => backup::download(&call).await,
                    Route::UserExport => backup::export_user(&call).await,
                    Route::ComplianceDownload => compliance::download(call).await,
                    Route::Logout => login::log_out(&call, &client).await,
                    _ => theme(&call, &client),
                }
            }
            _ => response(StatusCode::METHOD_NOT_ALLOWED).finish(),
        }
    }
}

/// Stores the theme in a cookie and redirects to the home page.
fn theme(call: &Call, client: &Client) -> HttpResponse {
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
