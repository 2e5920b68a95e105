//! The layout shared by all pages: header, side navigation, flash messages and footer.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use hearth_base::telemetry::health::Severity;
use hearth_service::oidc::SELF_SERVICE_PAGE;
use maud::{DOCTYPE, Markup, PreEscaped, html};

use super::format::{number, prose, time};
use super::{menu, names};
use crate::assets::{ICON, SCRIPT, STYLE};
use crate::context::call::Call;
use crate::context::content::{Flash, PageContent};
use crate::http::fields::link;
use crate::http::headers::{html, response};
use crate::state::logins::Viewer;

const FLAME: &str = r#"<svg viewBox="0 0 20 20" fill="none" stroke="currentColor" stroke-width="1.8" stroke-linecap="round" stroke-linejoin="round" aria-hidden="true"><path d="M2.5 17.5v-7L10 3l7.5 7.5v7"/><path d="M10 17.5c-2 0-3.2-1.3-3.2-3 0-2.3 2.2-2.9 2.6-5 2 1 3.8 2.9 3.8 5 0 1.7-1.2 3-3.2 3Z"/></svg>"#;

/// A flash message: the result of the previous form submission.
pub(crate) enum Message {
    Done(Flash),
    Failed(String),
}

/// The whole document. `theme` is `light`, `dark` or empty.
pub(crate) fn document(title: &str, theme: &str, body: Markup) -> String {
    let theme = Some(theme).filter(|theme| !theme.is_empty());
    let page = html! {
        (DOCTYPE)
        html lang="en" data-theme=[theme] {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Hearth" }
                link rel="icon" href=(ICON.name);
                link rel="stylesheet" href=(STYLE.name);
                script src=(SCRIPT.name) defer {}
            }
            (body)
        }
    };
    page.into_string()
}

/// A page that at once starts a same-site navigation, in which browsers send `SameSite=Strict`
/// cookies. An empty `to` reloads it.
pub(crate) fn forward(to: &str) -> String {
    let refresh = match to {
        "" => "0".to_owned(),
        to => format!("0;url={to}"),
    };
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="refresh" content=(refresh);
                title { "Hearth" }
                link rel="icon" href=(ICON.name);
            }
            body { a href=(to) { "Continue" } }
        }
    };
    page.into_string()
}

/// The logo, which links to the page `home`.
pub(crate) fn brand(home: &str) -> Markup {
    html! { a.brand href=(home) { (PreEscaped(FLAME)) "Hearth" } }
}

/// Renders a page in the layout. `path` is its URL, and `name` its name in the table of pages.
pub(crate) async fn page(
    call: &Call,
    name: &str,
    path: &str,
    shown: PageContent,
    message: Option<Message>,
) -> String {
    let viewer = &call.viewer;
    let tab = menu::current(call, name);
    let banner = critical_banner(call).await;
    let body = html! {
        body.framed data-live=(path) data-index=(call.state.index) data-ends=(viewer.expires.0) {
            a.skip href="#main" { "Skip to content" }
            (bar(call))
            (menu::render(call, tab))
            (banner)
            main id="main" tabindex="-1" {
                (menu::breadcrumb(call, tab))
                (quorum_notice(call))
                div role="status" id="said" { @if let Some(message) = message { (flash_message(call, message)) } }
                (shown.main)
            }
            (page_footer(call))
        }
    };
    document(&shown.title, &viewer.theme, body)
}

fn bar(call: &Call) -> Markup {
    let name = &call.viewer.operator.name;
    html! {
        header.bar {
            (menu::button())
            (brand("./"))
            form.find role="search" aria-label="Everything" action="find" {
                input type="search" name="q" id="find" autocomplete="off" aria-label="Search for a page, setting, user, room, group or node" placeholder="Search" value=(call.query.get("q"));
            }
            span.account { span.unseen { "Logged in as " } (call.anchor(&link("user", &[("name", name)]), names::shown(name))) }
            form method="post" action="logout" { (call.hidden_fields("logout")) button { "Log out" } }
        }
    }
}

/// A banner while the cluster is critical. Only viewers who may open the cluster page learn the cause.
pub(crate) async fn critical_banner(call: &Call) -> Markup {
    let overview = call.console.banner_overview().await;
    let verdict = overview.map(|overview| call.service().cluster.verdict(&overview));
    let critical = verdict.filter(|verdict| verdict.severity() == Some(Severity::Critical));
    let banner = html! {
        @if let Some(verdict) = critical {
            p role="alert" {
                @if call.may_open("cluster") {
                    (prose(&verdict.headline())) " " a href="cluster" { "Cluster status" }
                } @else {
                    "Critical: the cluster needs an administrator's attention. Changes may fail."
                }
            }
        }
    };
    call.block("critical", banner)
}

/// A notice if this node has lost its quorum or the login is read-only.
pub(crate) fn quorum_notice(call: &Call) -> Markup {
    let quorum_lost_at = call.console.history.quorum_lost_at();
    let notice = html! {
        @if let Some(since) = quorum_lost_at {
            p.notice.bad { span {
                b { "This node has had no contact with a quorum since " (time(since)) "." }
                " It shows its state as of log entry " (number(call.state.index)) ". It is read-only until the quorum is restored."
            } }
        } @else if let Some(reason) = call.viewer.read_only_reason {
            p.notice { span { (reason) " " a href="login" { "Log in again" } } }
        }
    };
    call.block("contact", notice)
}

/// It changes when a load balancer moves the live updates to another node.
pub(crate) fn serving_node(call: &Call) -> Markup {
    call.value("serving-node", html! { (call.service().host()) })
}

fn flash_message(call: &Call, message: Message) -> Markup {
    match message {
        Message::Done(Flash {
            text,
            undo,
            is_warning,
        }) => html! {
            div.notice.done[!is_warning] {
                span { (text) }
                @if let Some(undo) = undo {
                    @let fields: Vec<(&str, &str)> = undo.fields.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
                    (call.action_button(&undo.page, &undo.action, &fields, &undo.label))
                }
            }
        },
        Message::Failed(text) => html! { p.notice.failed { span { b { "Failed. " } (text) } } },
    }
}

fn page_footer(call: &Call) -> Markup {
    let Viewer {
        operator, theme, ..
    } = &call.viewer;
    html! {
        footer {
            span { (call.service().domain()) " on " span.keep { (serving_node(call)) } }
            span.quiet { "Time zone: " span data-zone { "UTC" } }
            span.choices {
                a href="about" { "About" }
                @if call.state.identities.of(&operator.name).is_some() { a href=(SELF_SERVICE_PAGE) { "App passwords" } }
                button type="button" id="pause" hidden aria-pressed="false" { "Pause updates" }
                button type="button" id="help" hidden { "Shortcuts" }
            }
            form.choices method="post" action="theme" {
                (call.hidden_fields("theme"))
                fieldset {
                    legend.unseen { "Theme" }
                    @for (value, label) in [("", "System"), ("light", "Light"), ("dark", "Dark")] {
                        button name="theme" value=(value) aria-pressed=(if theme == value { "true" } else { "false" }) { (label) }
                    }
                }
            }
        }
    }
}

/// A minimal error page that needs no login.
pub(crate) fn error_page(status: StatusCode, text: &str) -> HttpResponse {
    let body = html! {
        body.alone { main { (brand("./")) h1 { (text) } p { a href="./" { "Go to the overview" } } } }
    };
    html(response(status), document(text, "", body))
}
