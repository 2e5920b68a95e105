//! Global search: pages and settings by their words, nodes by the start of their name, and users, rooms and groups by any
//! part of theirs, in any letter case.

use hearth_base::jid::{BareJid, Localpart};
use hearth_service::names::Field;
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
    if let Some(page) = exact(call, text).filter(|page| call.may_open(page)) {
        return Ok(PageContent::redirect(page));
    }

    let users = find_users(call, &name, text).await;
    let rooms = find_rooms(call, &name).await;
    let groups = find_groups(call, text).await;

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
        @if is_empty { p.empty { "No results. Pages and settings match on their words, nodes on the start of their name, and users, rooms and groups on any part of theirs." } }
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

/// Finds rooms by their names and titles. Name prefix matches come first.
async fn find_rooms(call: &Call, text: &str) -> Vec<(String, String)> {
    let state = &call.state;
    let words = SearchTerms::new(text);

    let by_prefix = state.services.iter().flat_map(|(domain, _)| {
        let rooms = state.rooms.with_prefix(domain, text, "");
        rooms.map(|(name, room)| Some((BareJid::new(Some(name), domain), name.clone(), room)))
    });
    let by_words = state.rooms.iter().map(|(address, room)| {
        let name = names::shown(&address.room);
        let is_match =
            words.matches_fields([Some(name.as_str()), room.settings.natural_name.as_deref()]);
        is_match.then(|| (address.jid(), address.room, room))
    });

    let hits = by_prefix.chain(by_words).map(|found| {
        let (jid, name, room) = found?;
        let title = room
            .settings
            .natural_name
            .as_deref()
            .filter(|title| *title != name.as_str());
        let title = title.map(|title| format!(" ({title})")).unwrap_or_default();
        Some((names::shown(&jid) + &title, link("room", &[("name", &jid)])))
    });
    first_distinct(hits).await
}

/// Exact prefix matches come first.
async fn find_groups(call: &Call, text: &str) -> Vec<(String, String)> {
    let groups = &call.state.groups;
    let words = SearchTerms::new(text);

    let by_prefix = groups.with_prefix(text, "").map(|(name, _)| Some(name));
    let by_words = groups
        .iter()
        .map(|(name, _)| words.matches_fields([Some(&**name)]).then_some(name));
    let hits = by_prefix
        .chain(by_words)
        .map(|name| name.map(|name| (name.to_string(), link("group", &[("name", name)]))));
    first_distinct(hits).await
}

async fn first_distinct<T: PartialEq>(candidates: impl Iterator<Item = Option<T>>) -> Vec<T> {
    let mut found = Vec::new();
    scan(candidates, |hit| {
        if !found.contains(&hit) {
            found.push(hit);
        }
        found.len() == MAX_RESULTS
    })
    .await;
    found
}

/// The page of the user, room or PubSub service with exactly this JID.
fn exact(call: &Call, text: &str) -> Option<String> {
    let own = call.service().domain();
    let jid = match text.contains('@') {
        true => Field::User.readings(text, own).pop()?.jid(own)?,
        false => BareJid::parse(text).ok()?,
    };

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
