//! Attachments, metadata, replies and threads, between the API and XMPP clients.

use super::support::*;

const PICTURE: &str = "https://shop.example/tea.png?size=2&format=%3Cpng%3E";
const INVOICE: &str = "http://shop.example/invoice.pdf";

fn all_extras() -> Value {
    json!({
        "attachments": [{"url": PICTURE, "description": "Tea & <cake> 🍰"}, {"url": INVOICE}],
        "metadata": {
            "order": 1042,
            "lines": [{"name": "<b>]]>&'\"", "price": 1.5, "gift": null}],
            "note": "für\nzwei \u{1}",
        },
        "thread": "order <1042>",
    })
}

fn no_extras() -> Value {
    json!({"attachments": [], "metadata": null, "thread": null})
}

fn extras(message: &Value) -> Value {
    let field = |name| (name, message.get(name).expect(name).clone());
    Value::from_iter(["attachments", "metadata", "thread"].map(field))
}

/// An attachment (XEP-0066) with further children.
fn oob(url: &str, more: &str) -> String {
    let url = url.replace('&', "&amp;");
    format!("<x xmlns='jabber:x:oob'><url>{url}</url>{more}</x>")
}

fn payload(text: &str) -> String {
    let json = format!("<json xmlns='urn:xmpp:json:0'>{text}</json>");
    format!("<payload xmlns='urn:xmpp:json-msg:0' datatype='urn:example:shop'>{json}</payload>")
}

#[test]
fn an_attachment_without_text_has_only_its_url_as_the_body_so_that_clients_show_it_inline() {
    let node = TestNode::start();
    for talk in Dialogue::each_kind(&node) {
        let sent = talk.post(json!({"attachments": [{"url": PICTURE}]}));
        assert_eq!(sent.body(), Some(PICTURE));
        assert_eq!(sent.one("url").text, PICTURE);
        assert_json!(talk.versions().each("attachments"), [[{"url": PICTURE}]]);
        assert_eq!(talk.inbox()[1], 1);
    }
}

#[test]
fn the_extras_of_a_client_appear_in_the_api_without_unsafe_links_and_invalid_json() {
    let node = TestNode::start();
    for talk in Dialogue::each_kind(&node) {
        let links = oob(PICTURE, "<desc>Tea</desc>") + &oob(INVOICE, "");
        let thread = "<thread parent='p'>t1</thread>";
        talk.write(&(body("see") + &links + &payload(r#"{"order":7}"#) + thread));
        let links = oob("javascript:alert(1)", "") + &oob("ftp://shop.example/a", "");
        talk.write(&(body("unsafe") + &links + "<x xmlns='jabber:x:oob'/>" + &payload("{")));
        talk.write(&(body("not an object") + &payload("[1]")));
        let first = json!({
            "attachments": [{"url": PICTURE, "description": "Tea"}, {"url": INVOICE}],
            "metadata": {"order": 7},
            "thread": "t1",
        });
        let found: Value = talk.versions().items().iter().map(extras).collect();
        assert_json!(found, [first, no_extras(), no_extras()]);
    }
}

#[test]
fn a_payload_is_delivered_but_is_never_unread_and_is_read_only_with_updates() {
    let (node, api) = start();
    for (kind, by) in [
        (Kind::Chat, By::Api),
        (Kind::Chat, By::Client),
        (Kind::Room, By::Api),
    ] {
        case(&(kind, by));
        let talk = Dialogue::new(&node, kind);
        talk.say(By::Api, "text");
        let (start, typing) = (api.position(), json!({"typing": true}));
        let sent = match by {
            By::Api => talk.post(json!({"metadata": typing})),
            By::Client => talk.write(&(payload(&typing.to_string()) + STORE)),
        };
        assert_eq!(sent.body(), None);
        assert_json!(talk.versions().each("body"), ["text"]);
        assert_json!(api.events(&start), []);
        let [event] = exactly(&api.updates().events(&start));
        assert_eq!(event["type"], "messages.created");
        for read in [&event["data"], &last(&talk.states()), &talk.state(&sent)] {
            assert_json!(
                pick(read, &["id", "body", "metadata"]),
                [sent.stanza_id(), null, typing]
            );
        }
        assert_json!(talk.inbox(), ["text", 1]);
    }
}

#[test]
fn the_reply_of_a_client_names_the_archive_id_and_its_state_omits_the_quotation() {
    const FALLBACK: &str = "<fallback xmlns='urn:xmpp:fallback:0' for='urn:xmpp:reply:0'>\
        <body start='0' end='9'/></fallback>";
    const QUOTING: &str = "> Tea 🍰?\nYes";
    let node = TestNode::start();
    let summary = |message| pick(&message, &["body", "replyTo"]);
    for (kind, by) in [(Kind::Chat, By::Api), (Kind::Room, By::Client)] {
        case(&(kind, by));
        let talk = Dialogue::new(&node, kind);
        let question = talk.say(by, "Tea 🍰?");
        let answer = talk.answer(&(body(QUOTING) + &reply(talk.reference(&question)) + FALLBACK));
        assert_json!(
            summary(last(&talk.versions())),
            [QUOTING, question.stanza_id()]
        );
        assert_json!(summary(talk.state(&answer)), ["Yes", question.stanza_id()]);
        let out_of_range = FALLBACK.replace("start='0'", "start='99'");
        let unknown = talk.answer(&(body("What?") + &reply("unknown") + &out_of_range));
        assert_json!(summary(talk.state(&unknown)), ["What?", null]);
    }
}

#[test]
fn a_reply_to_a_correction_is_a_reply_to_the_original() {
    let node = TestNode::start();
    for talk in Dialogue::each_kind(&node) {
        let original = talk.write(&body("Tae?"));
        let edit = talk.edit(By::Client, &original, "Tea?");
        for answer in [
            talk.answer(&(body("Yes") + &reply(talk.reference(&edit)))),
            talk.post(json!({"body": "Well?", "replyTo": edit.stanza_id()})),
        ] {
            assert_eq!(talk.state(&answer)["replyTo"], original.stanza_id());
        }
    }
}

#[test]
fn an_edit_keeps_the_extras_and_a_retraction_removes_them() {
    let node = TestNode::start();
    for talk in Dialogue::each_kind(&node) {
        let question = talk.answer(&body("Where is my invoice?"));
        let asked = question.stanza_id();
        let sent = talk.post(json!({"body": "Hree", "replyTo": asked}).with(all_extras()));
        let edit = talk.edit(By::Api, &sent, "Here");
        assert_eq!(edit.body().unwrap(), format!("Here\n{PICTURE}\n{INVOICE}"));
        let counts = ["url", "json", "thread", "reply"].map(|name| edit.all(name).len());
        assert_eq!(counts, [2, 1, 1, 1]);
        let state = talk.state(&sent);
        assert_json!(pick(&state, &["body", "replyTo"]), ["Here", asked]);
        assert_eq!(extras(&state), all_extras());

        talk.retract(By::Api, &sent);
        assert_eq!(extras(&talk.state(&sent)), no_extras());
        assert!(!mentions(&talk.versions(), "shop.example"));
        assert!(!mentions(&talk.states(), "shop.example"));
    }
}

#[test]
fn reply_to_must_name_a_message_of_the_same_conversation() {
    let (node, api) = start();
    let [ann, bob, cyd] = &accounts(&node);
    let (tea, lab) = (&node.create_room(&jid(ann)), &node.create_room(&jid(ann)));
    let pairs = [
        (CALLER, bob),
        (ann, bob),
        (ann, tea),
        (ann, lab),
        (ann, cyd),
        (cyd, bob),
    ];
    let ids = pairs.map(|(from, to)| api.send(from, to, "hello"));
    let [notice, chat, in_tea, ..] = &ids;
    for (from, to, own) in [
        (CALLER, bob, notice),
        (ann, bob, chat),
        (bob, ann, chat),
        (bob, tea, in_tea),
    ] {
        let others = ids.iter().filter(|id| *id != own).map(String::as_str);
        for other in others.chain(["unknown", ""]) {
            case(&(from, to, other));
            api.submit(draft(from, to, "reply").with(json!({"replyTo": other})))
                .fails(INVALID);
        }
        let id = api.send_with(from, to, "reply", json!({"replyTo": own}));
        assert_json!(api.fetch(to, &id)["replyTo"], own);
    }
    let group = node.create_group(&[bob]);
    api.submit(json!({"from": ann, "group": group, "body": "reply", "replyTo": chat}))
        .fails(INVALID);
}

#[test]
fn extras_are_accepted_up_to_their_limits_and_refused_beyond() {
    let (node, api) = start();
    let ann = node.account();
    let links: Vec<_> = (0..21)
        .map(|number| json!({"url": format!("{INVOICE}?{number}")}))
        .collect();
    let filler = "x".repeat(16 * 1024 - r#"{"a":""}"#.len());
    let invalid_values = json!({
        "attachments": [
            links, [{}], [INVOICE], {"url": INVOICE},
            [{"url": ""}], [{"url": "https://"}], [{"url": "/invoice.pdf"}],
            [{"url": "javascript:alert(1)"}], [{"url": "data:text/html,a"}],
            [{"url": "https://a b"}], [{"url": "https://a/\0"}],
            [{"url": INVOICE.to_owned() + &"x".repeat(2048)}],
            [{"url": INVOICE, "size": 1}], [{"url": INVOICE, "description": "\0"}],
        ],
        "metadata": [[], "text", 1, {"a": format!("{filler}x")}],
        "thread": ["", "ü".repeat(129), "\0", 1],
    });
    let largest =
        json!({"attachments": links[..20], "metadata": {"a": filler}, "thread": "ü".repeat(128)});
    for to in [&ann, &node.create_room(&jid(&ann))] {
        for (field, values) in invalid_values.as_object().unwrap() {
            for value in values.items() {
                case(&(to, field, value));
                api.submit(json!({"to": to, "body": "text", field: value}))
                    .with_status(400);
            }
        }
        for empty in [
            json!({"to": to}),
            json!({"to": to, "attachments": []}),
            json!({"to": to, "thread": "t"}),
            json!({"to": to, "body": " ", "metadata": {}}),
        ] {
            case(&empty);
            api.submit(empty).fails(INVALID);
        }
        assert_json!(api.updates().archived(to), []);
        let id = api.send_with(CALLER, to, "text", largest.clone());
        assert_eq!(extras(&api.fetch(to, &id)), largest);
    }
}

#[test]
fn each_member_of_a_group_gets_the_extras() {
    let (node, api) = start();
    let [ann, bob] = &accounts(&node);
    let news = json!({"group": node.create_group(&[ann, bob]), "body": "news"});
    api.submit(news.with(all_extras())).with_status(201);
    for member in [ann, bob] {
        let [copy] = exactly(&api.archived(member));
        assert_eq!(extras(&copy), all_extras());
    }
}

#[test]
fn a_retry_of_a_reply_with_extras_is_delivered_once() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let question = talk.answer(&body("question"));
        let fields = all_extras().with(json!({"replyTo": question.stanza_id()}));
        let once = api.idempotent(&talk.ann.name);
        let send = || once.send_with(&talk.ann.name, &talk.to_bob, "answer", fields.clone());
        let id = send();
        assert_eq!([send(), send()], [id.as_str(); 2]);
        assert_json!(talk.versions().each("body"), ["question", "answer"]);
    }
}

#[test]
fn a_file_without_a_text_is_a_message() {
    let (node, api) = start();
    let url = "https://files.example/a.jpg";
    for talk in Dialogue::each_kind(&node) {
        let start = api.position();
        talk.write(&format!("<x xmlns='jabber:x:oob'><url>{url}</url></x>"));
        talk.write(&format!(
            "<file-sharing xmlns='urn:xmpp:sfs:0'><sources>\
             <url-data xmlns='http://jabber.org/protocol/url-data' target='{url}'/></sources></file-sharing>"
        ));
        assert_json!(talk.inbox(), [null, 2]);
        for messages in [talk.versions(), api.events(&start).each("data")] {
            assert_json!(messages.each("attachments"), [[{"url": url}], [{"url": url}]]);
        }
    }
}

#[test]
fn the_numbers_in_metadata_keep_their_digits() {
    let (node, api) = start();
    let ([ann, bob], start) = (&accounts(&node), api.position());
    let numbers = "[-93.31137037688033,1.10,123456789012345678901234567890]";
    let request = format!(
        "{{\"from\":\"{ann}\",\"to\":\"{bob}\",\"body\":\"x\",\"metadata\":{{\n\"n\": {numbers}}}}}"
    );
    let request = Some(("application/json", request.as_bytes()));
    let sent = node
        .api()
        .send("POST", "/messages", request)
        .with_status(201);
    api.edit(ann, sent["id"].str(), "y").ok();
    for response in [
        api.get(&message_path(bob, sent["id"].str())),
        api.get(&archive_path(bob)),
        api.get(&conversations_path(bob)),
        api.query("after", start).get("/messages"),
    ] {
        let text = String::from_utf8(response.body).unwrap();
        assert!(
            text.contains(&format!("\"metadata\":{{\"n\":{numbers}}}")),
            "{text}"
        );
    }
}
