//! The overview's facts about the installation: domain, certificate, backup and client addresses.

use std::net::SocketAddr;

use hearth_base::config::Xmpp;
use hearth_base::version::VERSION;
use hearth_service::cluster::listeners::ListenerKind;
use hearth_service::properties::BOSH_ENABLED;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::pages::cluster::{backup, certificates};

pub(super) fn panels(call: &Call) -> Markup {
    let served = call.service().certificates.served();
    let facts = html! {
        dl.rows {
            div { dt { "Domain" } dd { b { (call.service().domain()) } } }
            @if let Some(certificate) = served.xmpp.or(served.https) {
                div { dt { (call.anchor("certificates", "Certificate")) } dd { (certificates::status(&certificate)) } }
            }
            @if call.may_open("backup") || call.may_open("cluster") {
                div { dt { (call.anchor("backup", "Last backup")) } dd { (backup::status(call)) } }
            }
            div { dt { "Version" } dd { (VERSION) } }
        }
    };
    html! {
        div.panels {
            section.panel { h2 { "Server" } (call.block("installation", facts)) }
            section.panel id="addresses" { h2 { "Addresses for clients" } (addresses(call)) }
        }
    }
}

/// The port for browsers, and whether it has TLS. Without a port of their own, they use the API's,
/// which serves them without TLS only on loopback.
fn web_listener(call: &Call) -> Option<(SocketAddr, bool)> {
    let config = call.service().config();
    let preferred = [
        (config.web.tls_listen, true),
        (config.web.listen, false),
        (config.rest.tls_listen, true),
        (
            Some(config.rest.listen).filter(|address| address.ip().is_loopback()),
            false,
        ),
    ];
    preferred
        .into_iter()
        .find_map(|(address, has_tls)| Some((address?, has_tls)))
}

/// The open ports for XMPP streams, and whether each has direct TLS.
fn stream_listeners(call: &Call) -> Vec<(SocketAddr, bool)> {
    let (xmpp, open) = (
        &call.service().config().xmpp,
        call.service().cluster.listeners(),
    );
    let mut all = vec![
        (xmpp.listen.unwrap_or(Xmpp::DEFAULT_LISTEN), false),
        (xmpp.tls_listen.unwrap_or(Xmpp::DEFAULT_TLS_LISTEN), true),
    ];
    all.retain(|(_, has_tls)| open.has(ListenerKind::Clients, *has_tls));
    all
}

fn addresses(call: &Call) -> Markup {
    let service = call.service();
    if !service.config().xmpp.enabled {
        return html! { p.quiet { "XMPP is turned off on this node." } };
    }
    let host = |address: SocketAddr| match address.ip().is_unspecified() {
        true => format!("{}:{}", service.domain(), address.port()),
        false => address.to_string(),
    };
    let row = |label: &str, address: SocketAddr, text: String| {
        html! {
            div { dt { (label) } dd {
                @if address.port() == 0 { "a random port, named in the log" } @else { code { (text) } }
                @if address.ip().is_loopback() { " " span.tag { "local only" } }
            } }
        }
    };
    let streams = stream_listeners(call);
    html! {
        dl.rows {
            @for (address, has_tls) in &streams { (row(if *has_tls { "Direct TLS" } else { "STARTTLS" }, *address, host(*address))) }
            @if let Some((address, has_tls)) = web_listener(call) {
                @let secure = if has_tls { "s" } else { "" };
                (row("WebSocket", address, format!("ws{secure}://{}/ws/", host(address))))
                @if BOSH_ENABLED.get(&call.state) { (row("BOSH", address, format!("http{secure}://{}/http-bind/", host(address)))) }
            } @else {
                div { dt { "Browsers" } dd { code { "/ws/" } " on your HTTPS proxy, or set " code { "web.tls_listen" } } }
            }
        }
        p.hint {
            @if streams.iter().all(|(address, _)| address.ip().is_loopback()) {
                "For clients on other machines, set " code { "xmpp.listen" } " in the node's configuration."
            } @else {
                "These are this node's ports. A load balancer may use others."
            }
        }
    }
}
