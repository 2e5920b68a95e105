//! Global search: pages and settings by their words, users by any substring of their name or email
//! address, and everything else by name prefix.

use hearth_base::jid::{BareJid, Localpart};
use hearth_service::users::lookup::SearchTerms;
use hearth_state::pubsub::service;
use maud::{Markup, html};

use super::page_search::{self, Hit};
use crate::context::call::Call;
use crate::context::content::PageContent;
use crate::context::errors::Result;
use crate::http::fields::link;
use crate::state::overview::display_name;
use crate::ui::format::prose;
use crate::ui::listing::scan;
use crate::ui::names;

/// The maximum number of results of each kind.
const MAX_RESULTS: usize = 10;

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let text = call.query.get("q").trim();
    let lower = text.to_lowercase();
    // For a JID, search by its localpart.
    let name = BareJid::parse(text)
        .ok()
        .filter(BareJid::has_node)
        .map_or_else(|| lower.clone(), |jid| jid.display_node().to_string());
    let state = &call.state;
    if let Some(page) = exact(call, &names::stored(call, text)).filter(|page| call.may_open(page)) {
        return Ok(PageContent::redirect(page));
    }
    let users = find_users(call, &name, text).await;
    let rooms = state.services.iter().flat_map(|(domain, _)| {
        let rooms = state.rooms.with_prefix(domain, &name, "");
        rooms.map(move |(room, _)| format!("{room}@{domain}"))
    });
    let rooms = rooms
        .take(MAX_RESULTS)
        .map(|jid| (jid.clone(), link("room", &[("name", &jid)])))
        .collect();
    let groups = state.groups.with_prefix(text, "").take(MAX_RESULTS);
    let groups = groups
        .map(|(name, _)| (name.to_string(), link("group", &[("name", name)])))
        .collect();
    let nodes = call.console.overview().await;
    let nodes = nodes
        .members
        .iter()
        .map(|member| (display_name(member), format!("node?id={}", member.id)));
    let nodes = nodes
        .filter(|(name, _)| name.to_lowercase().starts_with(&lower))
        .collect();
    let named = |found: Vec<(String, String)>| -> Vec<Hit> {
        let hit = |(title, href)| Hit {
            title,
            href,
            summary: String::new(),
        };
        found.into_iter().map(hit).collect()
    };
    let found = [
        ("Pages", page_search::pages(text)),
        ("Users", named(users)),
        ("Rooms", named(rooms)),
        ("Groups", named(groups)),
        ("Nodes", named(nodes)),
        ("Settings", page_search::settings(text)),
    ];
    let found = found.map(|(kind, mut found)| {
        found.retain(|hit| call.may_open(&hit.href));
        (kind, found)
    });
    let is_empty = found.iter().all(|(_, found)| found.is_empty());
    let main = html! {
        h1 { "Results for “" (text) "”" }
        @if is_empty { p.empty { "No results. Pages and settings match on their words, users on any part of their name or email address, and everything else on the start of its name." } }
        @for (kind, found) in &found { (list(kind, found)) }
    };
    Ok(PageContent::new(format!("{text} · Search"), main))
}

/// Finds users. Username prefix matches come first.
async fn find_users(call: &Call, prefix: &str, text: &str) -> Vec<(String, String)> {
    let users = &call.state.users;
    let first = users.with_prefix(prefix, "").take(MAX_RESULTS);
    let mut names: Vec<Localpart> = first.map(|(name, _)| name.clone()).collect();
    if names.len() < MAX_RESULTS && !text.is_empty() {
        let words = SearchTerms::new(text);
        let others = users.with_prefix("", "");
        let others = others.map(|(name, user)| names::matches(&words, name, user).then_some(name));
        scan(others, |name| {
            if !names.contains(name) {
                names.push(name.clone());
            }
            names.len() == MAX_RESULTS
        })
        .await;
    }
    let shown = |name: &Localpart| {
        let full = users.get(name).and_then(|user| user.name.as_deref());
        let full = full.filter(|full| !full.is_empty());
        let own = names::shown(name);
        let text = full.map_or_else(|| own.clone(), |full| format!("{own} ({full})"));
        (text, link("user", &[("name", name)]))
    };
    names.iter().map(shown).collect()
}

/// The page of the user, room or PubSub service with exactly this JID.
fn exact(call: &Call, text: &str) -> Option<String> {
    let jid = BareJid::parse(text).ok()?;
    if let Some(user) = jid.local_user(call.service().domain()) {
        let exists = call.state.users.contains(&user);
        return exists.then(|| link("user", &[("name", &user)]));
    }
    if service(call.service().domain()).as_ref() == Some(&jid) {
        return Some("pubsub".to_owned());
    }
    let address = hearth_state::rooms::Address::of(&jid)?;
    let room = call.state.rooms.get(&address.service, &address.room);
    room.map(|_| link("room", &[("name", &jid)]))
}

fn list(kind: &str, found: &[Hit]) -> Markup {
    let items = |hits: &[Hit]| {
        html! {
            ul.found { @for hit in hits { li {
                a href=(hit.href) { (hit.title) }
                @if !hit.summary.is_empty() { p.hint { (prose(&hit.summary)) } }
            } } }
        }
    };
    let (first, others) = found.split_at(found.len().min(MAX_RESULTS));
    html! {
        @if !first.is_empty() { h2 { (kind) } (items(first)) }
        @if !others.is_empty() { details { summary { (others.len()) " more" } (items(others)) } }
    }
}
