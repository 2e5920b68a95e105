//! The compliance search (`docs/guides/compliance-search.md`) in the API and the console.

use std::io::ErrorKind;

use cluster_tests::Response;
use hearth_base::clock::{DAY, DAY_MS};

use super::support::*;
use crate::harness::Clock;

const REMOTE: &str = "tom@partner.example";
const MARCH_1_2026: i64 = 1_772_323_200_000;
/// The imported history has fixed dates, which the default retention would expire.
const KEEP_FOREVER: &str = "[xmpp]\narchive_days = 0";

fn bulk() -> Vec<String> {
    (0..250).map(|number| format!("bulk {number}")).collect()
}

/// Imports messages of March 2026 twice. The account `late` is missing the first time.
fn import_history(node: &TestNode) {
    let (early, late, bulk) = (&*jid("early"), &*jid("late"), bulk());
    let mut history = vec![
        (1, early, late, "in both runs"),
        (2, REMOTE, late, "backfilled"),
    ];
    for text in &bulk {
        history.push((3, early, "list@partner.example", text));
    }
    history.push((4, early, REMOTE, "Résumé of the contract"));
    let begin = json!({"source": "dump", "domain": DOMAIN, "messages": history.len(), "about": []});
    let mut lines = vec![json!({"begin": begin}).to_string()];
    for (number, (day, from, to, text)) in (0..).zip(history) {
        let at = MARCH_1_2026 + (day - 1) * DAY_MS + number;
        let stanza =
            format!("<message xmlns='jabber:client' type='chat'><body>{text}</body></message>");
        let message = json!({"at": at, "from": from, "to": to, "stanza": stanza, "waits": false});
        lines.push(json!({"message": message}).to_string());
    }
    lines.push(json!({"end": {"about": []}}).to_string());
    let (dump, import) = (lines.join("\n"), node.api().query("id", "ab".repeat(32)));
    for name in ["early", "late"] {
        node.create_user(name);
        let dump = Some(("application/x-ndjson", dump.as_bytes()));
        import.send("POST", "/import", dump).ok();
        ChatApi::new(node).send(CALLER, name, "live");
    }
}

fn step(api: &ChatApi, request: Value) -> Response {
    api.post("/archive/search", request)
}

/// The messages of all steps of a search.
#[track_caller]
pub(super) fn search(api: &ChatApi, criteria: Value) -> Value {
    let (mut request, mut found) = (json!({"criteria": criteria}), Vec::new());
    loop {
        let mut page = step(api, request.clone()).ok();
        found.extend_from_slice(page["messages"].items());
        match page["next"].take() {
            Value::Null => return found.into(),
            next => request["after"] = next,
        }
    }
}

fn export(api: &ChatApi, criteria: Value, format: &str) -> Response {
    api.post(
        "/archive/export",
        json!({"criteria": criteria, "format": format}),
    )
}

fn warnings(api: &ChatApi, criteria: Value) -> String {
    step(api, json!({"criteria": criteria})).ok()["warnings"].to_string()
}

fn searches_started(audit: &mut Audit) -> usize {
    let is_start = |summary: &&Value| *summary == "started a compliance search";
    audit.summaries().items().iter().filter(is_start).count()
}

#[test]
fn imported_history_is_found_once_by_period_participants_and_words() {
    let (node, api) = start_configured(KEEP_FOREVER);
    import_history(&node);
    let found = |criteria| search(&api, criteria).each("body");
    assert_json!(
        found(json!({"participants": ["late"]})),
        ["in both runs", "backfilled", "live"]
    );
    assert_json!(
        found(json!({"start": "2026-03-02", "end": "2026-03-02"})),
        ["backfilled"]
    );
    assert_json!(
        found(json!({"end": "2026-03-01T01:00:00+01:00"})),
        ["in both runs"]
    );
    assert_eq!(found(json!({"participants": [REMOTE]})).items().len(), 2);
    assert_json!(
        found(json!({"participants": ["late"], "with": [REMOTE]})),
        ["backfilled"]
    );
    assert_json!(
        found(json!({"text": "CONTRACT resume"})),
        ["Résumé of the contract"]
    );
    assert_json!(found(json!({"text": "contract body"})), []);
    assert_json!(found(json!({"end": "2001-01-01"})), []);
}

#[test]
fn no_cursor_or_key_avoids_the_audit_or_the_scope() {
    let (node, api) = start_configured(KEEP_FOREVER);
    import_history(&node);
    let reader = api.key(&node.create_key(&["archive:read"]).1);
    let mut audit = Audit::follow(&node);
    let request = json!({"criteria": {}, "limit": 1});
    step(&reader.idempotent("same"), request.clone()).ok();
    let page = step(&reader.idempotent("same"), request).ok();
    let cursor = page["next"].str();
    step(&reader, json!({"criteria": {}, "after": cursor})).ok();
    let other_letter = if cursor.starts_with('A') { 'B' } else { 'A' };
    let altered = format!("{other_letter}{}", &cursor[1..]);
    for (caller, criteria, after) in [
        (&reader, json!({"text": "other"}), cursor),
        (&api, json!({}), cursor),
        (&reader, json!({}), &altered),
        (&reader, json!({}), ""),
    ] {
        case(&(&criteria, after));
        step(caller, json!({"criteria": criteria, "after": after})).fails(INVALID);
    }
    let (_, limited) =
        node.create_key_with(json!({"scopes": ["archive:read"], "account": "early"}));
    for key in [key_with_older_scopes(&node, &[]), limited] {
        step(&api.key(&key), json!({"criteria": {}})).with_status(403);
        export(&api.key(&key), json!({}), "csv").with_status(403);
    }
    assert_eq!(searches_started(&mut audit), 2);
}

#[test]
fn invalid_criteria_are_refused() {
    let (node, api) = start();
    let ann = node.account();
    for criteria in [
        json!({"start": "01-03-26"}),
        json!({"start": "2026-03-02", "end": "2026-03-01"}),
        json!({"participant": [ann]}),
        json!({"participants": [""]}),
        json!({"participants": vec![&ann; 51]}),
        json!({"participants": [format!("{REMOTE}/phone")]}),
        json!({"participants": [node.create_room(&jid(&ann))]}),
        json!({"with": [ann]}),
        json!({"rooms": [jid(&ann)]}),
        json!({"text": " "}),
        json!({"text": "\"wire transfer"}),
        json!({"text": "wire \"\""}),
        json!({"text": "*"}),
        json!({"text": "OR wire"}),
        json!({"text": "wire OR"}),
        json!({"text": "wire OR AND bribe"}),
        json!({"text": "x".repeat(201)}),
    ] {
        case(&criteria);
        step(&api, json!({"criteria": criteria})).fails(INVALID);
        export(&api, criteria, "csv").fails(INVALID);
    }
    step(&api, json!({"criteria": {}, "limit": 0})).fails(INVALID);
    export(&api, json!({}), "pdf").fails(INVALID);
}

#[test]
fn renamed_and_deleted_users_are_found_but_erased_messages_are_not() {
    let (node, api) = start();
    let [ann, bob, cyd] = &accounts(&node);
    api.send(ann, bob, "sent");
    api.send(bob, ann, "received");
    api.send(ann, &node.create_room(&jid(ann)), "public");
    api.send(cyd, ann, "erased");
    api.post(&format!("/users/{cyd}/erasure?messages=true"), Value::Null)
        .ok();
    node.openfire()
        .put(&format!("/users/{ann}"), json!({"username": "renamed"}))
        .ok();
    delete_user(&node, bob);
    let found = |name: &str| search(&api, json!({"participants": [name]})).each("body");
    assert_json!(found(ann), ["sent", "received", "public"]);
    assert_json!(found("renamed"), ["sent", "received", "public"]);
    assert_json!(found(bob), ["sent", "received"]);
    delete_user(&node, "renamed");
    assert_json!(found("renamed"), ["sent", "received", "public"]);
    let page = step(&api, json!({"criteria": {"participants": [bob]}})).ok();
    assert!(mentions(&page["warnings"][0], &format!("no account {bob}")));
}

#[test]
fn messages_outside_the_archives_are_not_found() {
    let (node, api) = start();
    let (room, owner, author) = meet(&node, json!({"logEnabled": false}));
    author.say(&room, "m", &body("unlogged"));
    let transient = body("transient") + "<no-permanent-store xmlns='urn:xmpp:hints'/>";
    author
        .message(&owner.jid, &transient)
        .message(&owner.jid, &(displayed("m") + STORE))
        .settle();
    for value in ["false", "true"] {
        node.set_property("conversation.messageArchiving", value);
        author
            .message(&owner.jid, &body(&format!("archived: {value}")))
            .settle();
    }
    let found = search(&api, json!({"participants": [author.name]}));
    assert_json!(found.each("body"), ["archived: true"]);

    let gaps = |criteria| {
        let warnings = warnings(&api, criteria);
        [
            "all one-to-one messages from",
            &format!("messages in {room} from"),
        ]
        .map(|gap| warnings.contains(gap))
    };
    assert_eq!(gaps(json!({})), [true, true]);
    assert_eq!(gaps(json!({"rooms": ["other"]})), [true, false]);
    assert_eq!(gaps(json!({"end": "2001-01-01"})), [false, false]);
    assert_eq!(gaps(json!({"start": "2999-01-01"})), [false, false]);
}

#[test]
fn corrections_retractions_attachments_and_encryption_are_shown() {
    const PLAN: &str = "<x xmlns='jabber:x:oob'><url>https://example.org/plan.pdf</url></x>";
    let (node, api) = start();
    let (room, _owner, author) = &meet(&node, json!({}));
    let first = author.say(room, "first", &body("draft"));
    author.say(room, "second", &correction("final", "first"));
    author.retract(room, &author.say(room, "third", &body("regretted")));
    author.expect(message().having("retract"));
    author.say(room, "m", &(body("see") + PLAN));
    author.say(room, "m", &(body("fallback") + OMEMO));
    let found = search(&api, json!({"rooms": [localpart(room)]}));
    let [original, corrected, retracted, attached, encrypted] = exactly(&found);
    assert_json!(
        pick(&original, &["body", "from", "nick", "correction"]),
        ["draft", author.jid, "Author", false]
    );
    assert_json!(
        pick(&corrected, &["body", "correction", "corrects"]),
        ["final", true, first]
    );
    assert_json!(pick(&retracted, &["body", "retracted"]), [null, true]);
    assert_eq!(encrypted["encrypted"], true);
    assert_json!(search(&api, json!({"text": "regretted"})), []);
    assert_json!(search(&api, json!({"text": "plan.pdf"})), [attached]);
}

#[test]
fn a_private_room_message_is_listed_once_with_both_real_addresses() {
    let (node, api) = start();
    let (room, owner, author) = meet(&node, json!({}));
    let occupant = format!("{room}/Owner");
    author.message(&occupant, &body("whisper")).settle();
    for criteria in [
        json!({"rooms": [room]}),
        json!({"participants": [author.name]}),
        json!({"participants": [owner.name], "with": [author.name]}),
    ] {
        case(&criteria);
        let [found] = exactly(&search(&api, criteria));
        assert_json!(
            pick(&found, &["type", "from", "to", "room", "body"]),
            ["private", author.jid, owner.jid, room, "whisper"]
        );
    }
    author.retract(&occupant, "m").settle();
    assert_json!(search(&api, json!({"rooms": [room]})).each("body"), [null]);
}

#[test]
fn the_console_searches_without_javascript() {
    let node = TestNode::configured(KEEP_FOREVER);
    import_history(&node);
    let (mut admin, mut audit) = (node.console(), Audit::follow(&node));
    let archive = admin.page("messages?user=early");
    assert!(archive.contains(r#"href="compliance?participants=early""#));
    let form = admin.page("compliance?participants=early");
    assert!(form.contains(r#"value="early""#));
    let mut submit = |fields: &[(&str, &str)]| admin.submit("compliance", "search", fields).text();
    let refused = submit(&[("start", "2026-03-02"), ("end", "2026-03-01")]);
    assert!(visible_text(&refused).contains("ends before it starts"));

    let (start, end) = (("start", "2026-03-03"), ("end", "2026-03-03"));
    let mut page = submit(&[start, end]);
    let mut found = message_cells(&page);
    while let [cursor, ..] = between(&page, r#"name="cursor" value=""#, "\"")[..] {
        let count = between(&page, r#"name="found" value=""#, "\"")[0];
        page = submit(&[start, end, ("cursor", cursor), ("found", count)]);
        found.extend(message_cells(&page));
    }
    let found: Vec<_> = found.iter().map(|cell| visible_text(cell)).collect();
    assert_eq!(found, bulk());
    assert!(page.contains("Search complete: 250 messages."));
    assert_eq!(searches_started(&mut audit), 1);
}

#[test]
fn a_download_is_aborted_when_its_key_is_revoked() {
    let (node, api) = start();
    // Each line grows in a transcript, which must be larger than the socket buffers.
    let (ann, text) = (node.account(), format!("x{}x", "\n".repeat(15_000)));
    for _ in 0..200 {
        api.send(CALLER, &ann, &text);
    }
    let (name, key) = node.create_key(&["archive:read"]);
    let headers = [
        ("Content-Type", "application/json"),
        ("Authorization", &format!("Bearer {key}")),
    ];
    let request = r#"{"criteria": {}, "format": "transcript"}"#;
    let mut download =
        ChunkedResponse::request(&node, "POST", "/archive/export", &headers, request);
    assert_eq!(download.status, 200);
    api.delete(&format!("/keys/{name}")).ok();
    let error = loop {
        let chunk = match download.chunk() {
            Ok(chunk) => chunk,
            Err(error) => break error,
        };
        assert!(!chunk.is_empty(), "the download is complete");
        assert!(!String::from_utf8_lossy(&chunk).contains("Search complete"));
    };
    let aborts = [ErrorKind::UnexpectedEof, ErrorKind::ConnectionReset];
    assert!(aborts.contains(&error.kind()), "{error}");
}

#[test]
fn a_formatted_body_cannot_hide_a_text() {
    const HTML: &str = "<html xmlns='http://jabber.org/protocol/xhtml-im'>\
        <body xmlns='http://www.w3.org/1999/xhtml'>sell <b>now</b></body></html>";
    let (node, api) = start();
    let ann = node.online();
    ann.message(&ann.jid, &(body("lunch?") + HTML));
    ann.message(&ann.jid, &(body("sell *now*") + HTML)).settle();
    let found = search(&api, json!({"participants": [ann.name], "text": "sell"}));
    assert_json!(found.each("body"), ["lunch?\nsell now", "sell *now*"]);
}

#[test]
fn operators_are_understood_or_named() {
    let (node, api) = start();
    api.send(
        CALLER,
        &node.account(),
        "the Wire\n transfer is a bribe for insiders: کتاب علی ١٢٣٤",
    );
    for (text, count) in [
        ("\"wire transfer\"", 1),
        ("“wire trans”*", 1),
        ("\"transfer wire\"", 0),
        ("insider* AND wire", 1),
        ("kickback OR gift OR \"a bribe\"", 1),
        ("cash kickback OR bribe", 0),
        ("kickback \"OR\" bribe", 0),
        ("كتاب علي 1234 ۱۲۳۴", 1),
        ("1235", 0),
    ] {
        case(&text);
        assert_eq!(search(&api, json!({"text": text})).items().len(), count);
        assert_eq!(warnings(&api, json!({"text": text})), "[]");
    }
    for text in [
        "a NOT b",
        "-a",
        "(a OR b)",
        "br*be",
        "br?be",
        "\"a b\"~2",
        "\"a b*\"",
        "from:ann",
        "a or b",
    ] {
        case(&text);
        assert!(warnings(&api, json!({"text": text})).contains("searched literally"));
    }
}

#[test]
fn metadata_is_searched_and_other_payloads_are_named() {
    const JSON: &str =
        r#"<json xmlns='urn:xmpp:json:0'>{"isin":"XS01","city":"Z\u00fcrich","lots":4711}</json>"#;
    let (node, api) = start();
    let ann = node.online();
    ann.message(
        &ann.jid,
        &format!("{JSON}<order xmlns='urn:example:order'/>{STORE}"),
    )
    .settle();
    let criteria = json!({"text": "xs01 zurich 4711"});
    let [found] = exactly(&search(&api, criteria.clone()));
    assert_eq!(found["metadata"]["city"], "Zürich");
    assert_json!(found["payloads"], ["urn:example:order"]);
    for format in ["csv", "transcript"] {
        let file = export(&api, criteria.clone(), format).text();
        assert!(file.contains("XS01") && file.contains("(not searched): urn:example:order"));
    }
}

#[test]
fn every_format_states_the_query_and_the_gaps() {
    let (node, api) = start();
    node.set_retention("conversation.maxAge", "30");
    let (text, start) = ("wire* bribe OR gift", "2001-01-01");
    let criteria = json!({"participants": ["anm"], "text": text, "start": start});
    let fields = [("participants", "anm"), ("text", text), ("start", start)];
    let csv = export(&api, criteria.clone(), "csv").text();
    assert_eq!(csv.lines().count(), 2);
    for output in [
        csv,
        export(&api, criteria.clone(), "transcript").text(),
        step(&api, json!({"criteria": criteria})).text(),
        node.console()
            .submit("compliance", "search", &fields)
            .text(),
    ] {
        let output = output.replace("&quot;", "").replace(['"', '\\'], "");
        for part in [
            "contains wire AND (bribe OR gift)",
            "start = 2001-01-01T00:00:00",
            "no account anm",
            "older than 30 days",
            "payloads other than metadata",
        ] {
            assert!(output.contains(part), "{part}: {output}");
        }
    }
}

#[test]
fn an_expired_period_is_named() {
    let clock = Clock::exclusive();
    let (node, api) = start();
    node.set_retention("conversation.maxAge", "7");
    let ann = node.account();
    for (text, days) in [("old", 6), ("new", 2)] {
        api.send(CALLER, &ann, text);
        assert_eq!(warnings(&api, json!({})), "[]");
        clock.advance(days * DAY);
        node.run_worker("archive-retention");
        node.run_worker("archive-cleanup");
    }
    let [kept] = exactly(&search(&api, json!({})));
    let time = kept["time"].str();
    assert!(warnings(&api, json!({})).contains(&format!("before {time} have expired")));
    assert_eq!(warnings(&api, json!({"start": time})), "[]");
}
