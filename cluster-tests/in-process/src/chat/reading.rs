//! Reading and searching archives: over REST, by XMPP clients and in the console.

use chrono::{DateTime, FixedOffset};
use cluster_tests::xmpp::PASSWORD;
use hearth_base::clock::Timestamp;

use super::support::*;

const FULL_TEXT: &str = "{urn:xmpp:fulltext:0}fulltext";
const TEXTS: [&str; 7] = [
    "Your order has shipped",
    "Where is my ORDER?",
    "Grüße aus Köln",
    "shipped: a <b> & 'c'",
    "reordering",
    "Tea at five",
    "bye",
];
/// Search words, and the indexes of the texts that they find.
const SEARCHES: [(&str, &[usize]); 9] = [
    ("order", &[0, 1, 4]),
    ("SHIPPED  order", &[0]),
    ("KÖLN grüße", &[2]),
    ("ko\u{308}ln GRUSSE", &[2]),
    ("<b> & 'c'", &[3]),
    ("order tea", &[]),
    (" ", &[0, 1, 2, 3, 4, 5, 6]),
    // These occur only in the XML around the text.
    ("body", &[]),
    ("amp", &[]),
];

fn texts_at(indexes: &[usize]) -> Vec<&'static str> {
    indexes.iter().map(|&index| TEXTS[index]).collect()
}

/// Sends `TEXTS` to `ann` and to a room of hers, alternately from `bob` and `cyd`, in different
/// milliseconds. Returns the owners of both archives.
fn fill_archives(node: &TestNode) -> [String; 2] {
    let api = ChatApi::new(node);
    for name in ["ann", "bob", "cyd"] {
        node.create_user(name);
    }
    let owners = ["ann".to_owned(), node.create_room(&jid("ann"))];
    for (text, from) in TEXTS.iter().zip(["bob", "cyd"].iter().cycle()) {
        for to in &owners {
            api.send(from, to, text);
        }
        let accepted = Timestamp::now();
        while Timestamp::now() <= accepted {
            std::thread::yield_now();
        }
    }
    api.send("cyd", "bob", "an order that Ann must not find");
    owners
}

/// Creates a user with 105 unread messages.
fn flooded_account(node: &TestNode) -> String {
    let (name, sender) = (node.account(), node.user());
    for number in 0..105 {
        sender.message(&jid(&name), &body(&format!("number {number}")));
    }
    sender.settle();
    name
}

/// The results of a full-text search (XEP-0431), and its reply.
fn search(client: &User, archive: &str, words: &str) -> (Vec<String>, Element) {
    let form = form("urn:xmpp:mam:2", FULL_TEXT, words);
    let query = format!("<query xmlns='urn:xmpp:mam:2'>{form}</query>");
    let mut results = client.exchange("set", archive, &query);
    let reply = results.pop().unwrap();
    let texts = results.iter().map(|one| one.one("body").text.clone());
    (texts.collect(), reply)
}

#[test]
fn with_selects_a_contact_or_a_sender() {
    let (node, api) = start();
    for owner in &fill_archives(&node) {
        case(owner);
        let with = |contact: &str| api.query("with", contact).bodies(owner);
        assert_json!(with("bob"), texts_at(&[0, 2, 4, 6]));
        assert_json!(with(&jid("cyd")), texts_at(&[1, 3, 5]));
        assert_json!(with("bob@elsewhere.example"), []);
        assert_json!(with("nobody"), []);
    }
}

#[test]
fn start_and_end_are_inclusive() {
    let (node, api) = start();
    for owner in &fill_archives(&node) {
        case(owner);
        let times = api.archived(owner).each("time");
        let (early, late) = (times[2].str(), times[4].str());
        let zone = FixedOffset::east_opt(2 * 3600).unwrap();
        let in_zone = DateTime::parse_from_rfc3339(early)
            .unwrap()
            .with_timezone(&zone);
        let found = |query: &[(&str, &str)]| api.queries(query).bodies(owner);
        assert_json!(found(&[("start", early)]), TEXTS[2..]);
        assert_json!(found(&[("start", &in_zone.to_rfc3339())]), TEXTS[2..]);
        assert_json!(found(&[("end", early)]), TEXTS[..3]);
        assert_json!(
            found(&[("start", early), ("end", late), ("order", "newest")]),
            texts_at(&[4, 3, 2])
        );
        assert_json!(found(&[("start", late), ("end", early)]), []);
        assert_json!(found(&[("end", "1960-01-01T00:00:00Z")]), []);
    }
}

#[test]
fn text_finds_the_bodies_with_all_words() {
    let (node, api) = start();
    for owner in &fill_archives(&node) {
        for (words, expected) in SEARCHES {
            case(&(owner, words));
            assert_json!(api.query("text", words).bodies(owner), texts_at(expected));
        }
        let search = api.queries(&[("text", "order"), ("with", "bob"), ("order", "newest")]);
        assert_json!(
            search.query("limit", 1).paged_bodies(owner),
            texts_at(&[4, 0])
        );
    }
}

#[test]
fn text_ignores_spelling_variants_but_keeps_syllables_apart() {
    let (node, api) = start();
    let ann = node.account();
    let matches = [
        ("lodz", "Łódź"),
        ("TROMSØ", "tromso"),
        ("DIYARBAKIR", "Diyarbakır"),
        ("coeur", "cœur"),
        ("하", "하늘"),
        ("か", "かき"),
        ("don't", "don\u{2019}t"),
        ("\"so\"", "„so“"),
        ("データ", "ﾃﾞｰﾀ"),
        ("abc", "\u{ff21}\u{ff22}\u{ff23}"),
        ("fin", "\u{fb01}n"),
        ("silbe", "Sil\u{ad}be"),
        ("مرحب", "مَرْحَب"),
        ("احمد", "أحـــمد"),
        ("שלם", "שָׁלֵם"),
    ];
    for text in matches
        .iter()
        .map(|(_, text)| *text)
        .chain(["한국", "がき"])
    {
        api.send(CALLER, &ann, text);
    }
    for (words, text) in matches {
        assert_json!(api.query("text", words).bodies(&ann), [text]);
    }
}

#[test]
fn a_client_has_the_same_search() {
    let node = TestNode::start();
    let [_, room] = fill_archives(&node);
    let ann = node.log_in("ann", "r");
    for archive in ["", &room] {
        case(&archive);
        assert!(ann.features(archive).contains("urn:xmpp:fulltext:0"));
        let form = ann.ask("get", archive, "<query xmlns='urn:xmpp:mam:2'/>");
        let fields = form.all("field");
        assert!(fields.iter().any(|field| field.attr("var") == FULL_TEXT));
        for (words, expected) in SEARCHES {
            let (found, reply) = search(&ann, archive, words);
            assert_eq!(found, texts_at(expected), "{words}");
            assert_eq!(reply.one("fin").attr("complete"), "true", "{words}");
        }
        let (_, reply) = search(&ann, archive, &"x".repeat(201));
        assert_eq!(reply.attr("type"), "error");
    }
}

#[test]
fn a_client_cannot_search_an_archive_that_it_cannot_read() {
    let (node, api) = start();
    fill_archives(&node);
    let room = node.create_room_with(&jid("bob"), json!({"membersOnly": true}));
    api.send(CALLER, &room, "a secret order");
    let ann = node.log_in("ann", "r");
    for archive in [jid("bob"), room] {
        case(&archive);
        let (found, reply) = search(&ann, &archive, "order");
        assert_eq!((found, reply.error()), (vec![], Some("forbidden")));
    }
}

#[test]
fn an_archive_lists_what_people_wrote_without_receipts_and_markers() {
    let (node, api) = start();
    let (ann, bob) = (node.user(), node.online());
    ann.message_with_id(&bob.jid, "first", &body("helo"));
    ann.message_with_id(&bob.jid, "second", &correction("hello", "first"));
    ann.message_with_id(&bob.jid, "third", &format!("{OMEMO}{STORE}"));
    let ids = [(); 3].map(|()| bob.expect(message()).stanza_id().to_owned());
    bob.message(&ann.jid, &receipt("first"));
    bob.message(&ann.jid, &displayed("second")).settle();

    let archive = api.archived(&ann.name);
    assert_json!(archive.each("id"), ids);
    let [first, second, third] = exactly(&archive);
    let time = DateTime::parse_from_rfc3339(first["time"].str()).unwrap();
    assert!(time.timestamp().abs_diff(Timestamp::now().seconds()) < 300);
    let stanza = Element::parse(first["stanza"].str());
    assert_eq!((stanza.attr("id"), stanza.body()), ("first", Some("helo")));
    assert_eq!(stanza.attr("from"), ann.full_jid);
    assert_json!(first, {
        "id": ids[0], "time": first["time"], "stanza": first["stanza"],
        "type": "chat", "from": ann.jid, "to": bob.jid, "body": "helo",
        "encrypted": false, "retracted": false, "nick": null, "sentBy": null,
        "attachments": [], "metadata": null, "replyTo": null, "thread": null,
    });
    assert_eq!(second["body"], "hello");
    assert_json!(pick(&third, &["body", "encrypted"]), [null, true]);
    assert_json!(api.query("text", "c2VjcmV0").archived(&ann.name), []);
}

#[test]
fn a_room_message_has_the_real_sender_and_the_nickname() {
    let (node, api) = start();
    let ann = node.user();
    let room = node.create_room(&ann.jid);
    ann.join(&room, "Ann");
    let id = ann.say(&room, "m", &body("hello"));
    let [found] = exactly(&api.archived(&room));
    assert_json!(
        pick(&found, &["id", "type", "from", "to", "nick", "sentBy"]),
        [id, "groupchat", ann.jid, room, "Ann", null]
    );
}

#[test]
fn invalid_parameters_and_unknown_archives_are_rejected() {
    let (node, api) = start();
    for owner in &fill_archives(&node) {
        let (path, foreign) = (archive_path(owner), last(&api.archived("bob")));
        for (name, value) in [
            ("limit", "0"),
            ("limit", "101"),
            ("limit", "many"),
            ("start", "yesterday"),
            ("start", "2026-03-01T09:00:00"),
            ("after", "unknown"),
            ("after", "1"),
            ("after", foreign["id"].str()),
            ("end", "soon"),
            ("order", "random"),
            ("with", "@"),
            ("text", &"x".repeat(201)),
            ("colour", "green"),
        ] {
            case(&(owner, name, value));
            api.query(name, value).get(&path).fails(INVALID);
        }
    }
}

#[test]
fn an_unknown_user_or_room_is_not_found() {
    let (node, api) = start();
    node.create_user("ann");
    for name in ["nobody", "ann@elsewhere"] {
        case(&name);
        api.get(&format!("/users/{name}/messages")).fails(NO_USER);
        api.get(&conversations_path(name)).fails(NO_USER);
    }
    api.get("/rooms/nowhere/messages").fails(NO_ROOM);
}

#[test]
fn a_new_user_or_room_does_not_inherit_the_archive_of_its_name() {
    let (node, api) = start();
    let (name, room) = (node.account(), node.create_room(&jid("admin")));
    api.send(CALLER, &name, "old");
    api.send(CALLER, &room, "old");
    delete_user(&node, &name);
    node.openfire().delete(&room_path(&room)).ok();
    node.create_user(&name);
    let settings = json!({"roomName": localpart(&room), "persistent": true, "logEnabled": true});
    node.openfire().post("/chatrooms", settings).ok();
    assert_json!(api.archived(&name), []);
    assert_json!(api.archived(&room), []);
    assert_json!(api.conversations(&name), []);
}

#[test]
fn a_search_finds_its_matches_in_a_long_archive() {
    let (node, api) = start();
    let (ann, bob) = (node.account(), node.online());
    let text = |number| match number % 97 {
        0 => format!("needle {number}"),
        _ => "hay".to_owned(),
    };
    for number in 0..600 {
        bob.message(&jid(&ann), &body(&text(number)));
    }
    bob.settle();
    let needles: Value = (0..600).step_by(97).map(text).collect();
    let search = api.query("text", "needle").query("limit", 3);
    assert_eq!(search.paged_bodies(&ann), needles);
}

#[test]
fn the_unread_count_stops_at_100_and_a_page_has_50_messages_by_default() {
    let (node, api) = start();
    let name = flooded_account(&node);
    let [conversation] = exactly(&api.conversations(&name));
    assert_json!(conversation, [conversation[0], "number 104", 100]);
    let pages = exactly::<3>(&api.pages(&archive_path(&name)).each("messages"));
    assert_eq!(pages.map(|page| page.items().len()), [50, 50, 5]);
}

#[test]
fn reading_needs_archive_read_and_is_audited_once_without_the_search_text() {
    let (node, api) = start();
    let [_, room] = fill_archives(&node);
    let paths = [
        "/users/ann/messages",
        "/users/ann/messages?text=shipped&with=bob",
        "/users/ann/conversations",
        &archive_path(&room),
    ];
    let weak = api.key(&key_with_older_scopes(
        &node,
        &["chat:write", "logins:write"],
    ));
    let (name, key) = node.create_key(&["archive:read"]);
    let mut audit = Audit::follow(&node);
    for path in paths.repeat(2) {
        case(&path);
        assert!(mentions(&weak.get(path).with_status(403), "archive:read"));
        api.key(&key).read(path);
    }
    let entries = audit.read();
    assert_json!(
        entries.each("summary"),
        [
            "read the messages of user ann",
            "searched the messages of user ann",
            "read the conversations of user ann",
            format!("read the messages of MUC room {room}")
        ]
    );
    for entry in entries.items() {
        assert!(mentions(&entry["username"], &name), "{entry}");
    }
    assert!(mentions(&entries[1]["details"], &jid("bob")));
    assert!(!mentions(&entries, "shipped"));
}

#[test]
fn the_console_links_to_an_archive_searches_it_and_audits_that() {
    let node = TestNode::start();
    let [ann, room] = fill_archives(&node);
    let (mut admin, mut audit) = (node.console(), Audit::follow(&node));
    for (page, noun, owner) in [("user", "user", ann), ("room", "MUC room", room)] {
        case(&owner);
        let path = link(
            &admin.page(&format!("{page}?name={owner}")),
            "Read and search",
        );
        let mut open = |query| admin.page(&format!("{path}{query}"));
        assert_eq!(message_cells(&open("")), texts_at(&[6, 5, 4, 3, 2, 1, 0]));
        assert_eq!(
            message_cells(&open("&text=ORDER&with=bob")),
            texts_at(&[4, 0])
        );
        assert!(visible_text(&open("&text=absent")).contains("No messages found."));
        let entries = pick_each(&audit.read(), &["username", "summary"]);
        for verb in ["read", "searched"] {
            let entry = json!(["admin", format!("{verb} the messages of {noun} {owner}")]);
            assert!(entries.items().contains(&entry), "{entries}");
        }
    }
}

#[test]
fn the_console_pages_to_older_messages() {
    let node = TestNode::start();
    let (name, mut admin) = (flooded_account(&node), node.console());
    let first = admin.page(&format!("messages?user={name}"));
    assert!(visible_text(&first).contains("(100 unread)"));
    let second = admin.page(&link(&first, "Older messages"));
    let expected: Vec<_> = (5..105)
        .rev()
        .map(|number| format!("number {number}"))
        .collect();
    assert_eq!(message_cells(&(first + &second)), expected);
    for query in ["user=nobody", &format!("room=nowhere@conference.{DOMAIN}")] {
        assert_eq!(admin.open(&format!("messages?{query}")).status, 404);
    }
}

#[test]
fn the_console_shows_markup_as_text() {
    const MARKUP: &str = "\"><img src=x onerror=alert(1)>";
    let (node, api) = start();
    let (name, mut admin) = (node.account(), node.console());
    let room = node.create_room(&jid(&name));
    api.send(CALLER, &name, MARKUP);
    api.send_with(CALLER, &room, MARKUP, json!({"nick": MARKUP}));
    let encoded: String = form_urlencoded::byte_serialize(MARKUP.as_bytes()).collect();
    for query in [
        format!("user={name}"),
        format!("room={room}"),
        format!("user={name}&text={encoded}"),
    ] {
        case(&query);
        let page = admin.page(&format!("messages?{query}"));
        assert_eq!(message_cells(&page), [MARKUP]);
        assert!(!page.contains("<img src=x"));
    }
}

#[test]
fn a_delegated_administrator_needs_archive_read_for_the_console_page() {
    let (node, api) = start();
    fill_archives(&node);
    for (scopes, may_read) in [
        (
            json!(["users:write", "messages:write", "chat:write"]),
            false,
        ),
        (json!(["users:read", "archive:read"]), true),
    ] {
        case(&scopes);
        let (name, rights) = (node.account(), json!({"scopes": scopes, "expires": null}));
        api.put(&format!("/users/{name}/rights"), rights).ok();
        let mut deputy = node.browser();
        deputy.log_in(&name, PASSWORD);
        let page = deputy.open("messages?user=ann");
        assert_eq!(page.status, if may_read { 200 } else { 403 });
        assert_eq!(page.text().contains(TEXTS[0]), may_read);
        assert_eq!(
            deputy.page("user?name=ann").contains("Read and search"),
            may_read
        );
    }
}
