//! vCard4 (XEP-0292) and vcard-temp (XEP-0054) are two views of one profile.

use serde_json::json;

use crate::harness::user::{PUBSUB, pubsub};
use crate::harness::{Checked, Element, TestNode, User, message};

const NODE: &str = "urn:xmpp:vcard4";
const VCARD4: &str = "urn:ietf:params:xml:ns:vcard-4.0";
const GENDER: &str = "<gender><sex>F</sex></gender>";

/// Each field as vcard-temp and as vCard4.
const FIELDS: [(&str, &str); 18] = [
    ("<FN>Ann Lee</FN>", "<fn><text>Ann Lee</text></fn>"),
    (
        "<N><FAMILY>Lee</FAMILY><GIVEN>Ann</GIVEN></N>",
        "<n><surname>Lee</surname><given>Ann</given><additional/><prefix/><suffix/></n>",
    ),
    (
        "<NICKNAME>annie</NICKNAME>",
        "<nickname><text>annie</text></nickname>",
    ),
    (
        "<BDAY>1990-02-03</BDAY>",
        "<bday><date>1990-02-03</date></bday>",
    ),
    (
        "<ADR><HOME/><STREET>Elm 1</STREET><CTRY>NO</CTRY></ADR>",
        "<adr><parameters><type><text>home</text></type></parameters><pobox/><ext/><street>Elm 1</street><locality/><region/><code/><country>NO</country></adr>",
    ),
    (
        "<TEL><WORK/><FAX/><NUMBER>+47-11</NUMBER></TEL>",
        "<tel><parameters><type><text>work</text><text>fax</text></type></parameters><uri>tel:+47-11</uri></tel>",
    ),
    (
        "<TEL><CELL/><NUMBER>(0) 12</NUMBER></TEL>",
        "<tel><parameters><type><text>cell</text></type></parameters><text>(0) 12</text></tel>",
    ),
    (
        "<EMAIL><INTERNET/><PREF/><USERID>a@mail.example</USERID></EMAIL>",
        "<email><parameters><pref><integer>1</integer></pref></parameters><text>a@mail.example</text></email>",
    ),
    (
        "<JABBERID>a@chat.example</JABBERID>",
        "<impp><uri>xmpp:a@chat.example</uri></impp>",
    ),
    ("<TZ>Europe/Oslo</TZ>", "<tz><text>Europe/Oslo</text></tz>"),
    (
        "<GEO><LAT>59.9</LAT><LON>10.7</LON></GEO>",
        "<geo><uri>geo:59.9,10.7</uri></geo>",
    ),
    ("<TITLE>Chef</TITLE>", "<title><text>Chef</text></title>"),
    ("<ROLE>Cook</ROLE>", "<role><text>Cook</text></role>"),
    (
        "<ORG><ORGNAME>Inn</ORGNAME></ORG>",
        "<org><text>Inn</text></org>",
    ),
    (
        "<CATEGORIES><KEYWORD>a</KEYWORD><KEYWORD>b</KEYWORD></CATEGORIES>",
        "<categories><text>a</text><text>b</text></categories>",
    ),
    ("<DESC>Hello</DESC>", "<note><text>Hello</text></note>"),
    (
        "<URL>https://inn.example/</URL>",
        "<url><uri>https://inn.example/</uri></url>",
    ),
    (
        "<KEY><CRED>AAAA</CRED></KEY>",
        "<key><text>AAAA</text></key>",
    ),
];

/// Every field as vcard-temp, and every field as vCard4.
fn all_fields() -> (String, String) {
    FIELDS.into_iter().unzip()
}

fn legacy(fields: &str) -> String {
    format!("<vCard xmlns='vcard-temp'>{fields}</vCard>")
}

fn vcard4(fields: &str) -> String {
    format!("<vcard xmlns='{VCARD4}'>{fields}</vcard>")
}

fn full_name(name: &str) -> String {
    format!("<fn><text>{name}</text></fn>")
}

fn pubsub_owner(request: &str) -> String {
    format!("<pubsub xmlns='{PUBSUB}#owner'>{request}</pubsub>")
}

fn access_form(kind: &str, model: &str) -> String {
    format!(
        "<x xmlns='jabber:x:data' type='submit'>\
         <field var='FORM_TYPE' type='hidden'><value>{PUBSUB}#{kind}</value></field>\
         <field var='pubsub#access_model'><value>{model}</value></field></x>"
    )
}

fn publish_element(fields: &str) -> String {
    let vcard = vcard4(fields);
    format!("<publish node='{NODE}'><item id='current'>{vcard}</item></publish>")
}

fn publication(fields: &str) -> String {
    pubsub(&publish_element(fields))
}

fn publication_with_access(fields: &str, model: &str) -> String {
    let form = access_form("publish-options", model);
    let options = format!("<publish-options>{form}</publish-options>");
    pubsub(&(publish_element(fields) + &options))
}

fn fields_of(vcard: &Element) -> String {
    vcard.children.iter().map(normalized).collect()
}

/// The source of an element, with every empty element written as one tag.
fn normalized(element: &Element) -> String {
    let mut source = element.source.clone();
    for child in &element.children {
        source = source.replace(&child.source, &normalized(child));
    }
    let name = &element.name;
    source.replace(&format!("<{name}></{name}>"), &format!("<{name}/>"))
}

/// The fields of the document with this name in a stanza, or else the error condition.
fn shown(stanza: &Element, name: &str) -> String {
    match stanza.error() {
        Some(condition) => condition.to_owned(),
        None => stanza.all(name).into_iter().map(fields_of).collect(),
    }
}

fn read_vcard4(reader: &User, owner: &str) -> String {
    let request = pubsub(&format!("<items node='{NODE}' max_items='1'/>"));
    shown(&reader.ask("get", owner, &request), "vcard")
}

fn read_vcard4_by_iq(reader: &User, owner: &str) -> String {
    shown(&reader.ask("get", owner, &vcard4("")), "vcard")
}

fn read_legacy(reader: &User, owner: &str) -> String {
    shown(&reader.ask("get", owner, &legacy("")), "vCard")
}

fn read_api(node: &TestNode, owner: &User) -> String {
    let api = node.openfire().accept("application/xml");
    let response = api.get(&format!("/users/{}/vcard", owner.name));
    assert_eq!(response.status, 200);
    let text = response.text();
    let without_declaration = text.rsplit("?>").next().unwrap();
    fields_of(&Element::parse(without_declaration))
}

fn write_api(node: &TestNode, owner: &User, fields: &str) {
    let (path, vcard) = (format!("/users/{}/vcard", owner.name), legacy(fields));
    let body = Some(("application/xml", vcard.as_bytes()));
    node.openfire().send("PUT", &path, body).with_status(200);
}

#[test]
fn every_field_of_vcard_temp_is_shown_as_vcard4() {
    let node = TestNode::start();
    let (ann, stranger) = (node.user(), node.user());
    let (as_legacy, as_vcard4) = all_fields();
    assert_eq!(read_vcard4(&stranger, &ann.jid), "item-not-found");
    write_api(&node, &ann, &as_legacy);
    assert_eq!(read_vcard4(&stranger, &ann.jid), as_vcard4);
    assert_eq!(read_vcard4_by_iq(&stranger, &ann.jid), as_vcard4);
    assert!(ann.features("").contains(VCARD4));
}

#[test]
fn every_field_of_vcard4_is_shown_as_vcard_temp() {
    let node = TestNode::start();
    let (as_legacy, as_vcard4) = all_fields();
    for request in [publication, vcard4] {
        println!("case: {}", request(""));
        let (ann, stranger) = (node.user(), node.user());
        ann.change("", &request(&as_vcard4));
        assert_eq!(read_legacy(&stranger, &ann.jid), as_legacy);
        assert_eq!(read_api(&node, &ann), as_legacy);
        assert_eq!(read_vcard4(&stranger, &ann.jid), as_vcard4);
        ann.change("", &request(&full_name("Ann")));
        assert_eq!(read_legacy(&stranger, &ann.jid), "<FN>Ann</FN>");
    }
}

#[test]
fn what_only_vcard_temp_expresses_survives_a_vcard4_save() {
    const PICTURE: &str = "R0lGODlhAQABAAAAACwAAAAAAQABAAACAkQBADs=";
    let node = TestNode::start();
    let ann = node.user();
    let photo = format!("<PHOTO><TYPE>image/gif</TYPE><BINVAL>{PICTURE}</BINVAL></PHOTO>");
    let fields = |company| {
        format!(
            "<TEL><MSG/><NUMBER>1</NUMBER></TEL><MAILER>mutt</MAILER>\
             <ORG><ORGNAME>{company}</ORGNAME><ORGUNIT>Kitchen</ORGUNIT></ORG>"
        )
    };
    ann.change("", &legacy(&format!("<FN/>{photo}{}", fields("Inn"))));
    let edited = read_vcard4(&ann, "").replace("Inn", "Hotel") + &full_name("Ann");
    ann.change("", &publication(&edited));
    let expected = format!("{}<FN>Ann</FN>{photo}", fields("Hotel"));
    assert_eq!(read_legacy(&ann, ""), expected);
    let avatar = ann.ask("get", "", &pubsub("<items node='urn:xmpp:avatar:data'/>"));
    assert_eq!(avatar.one("data").text, PICTURE);
}

#[test]
fn what_only_vcard4_expresses_survives_a_vcard_temp_save() {
    let node = TestNode::start();
    let ann = node.user();
    let language = "<language><language-tag>nb</language-tag></language>";
    let title = format!("<title><parameters>{language}</parameters><text>Kokk</text></title>");
    let kept = format!("{GENDER}{title}<impp><uri>sip:ann@inn.example</uri></impp>");
    let fields = full_name("Ann") + &kept + "<note><text>private</text></note>";
    ann.change("", &publication(&fields));
    ann.change("", &legacy("<FN>Anna</FN><TITLE>Kokk</TITLE>"));
    assert_eq!(read_vcard4(&ann, ""), full_name("Anna") + &kept);

    let path = format!("/users/{}/export", ann.name);
    let export = node.api().accept("*/*").get(&path);
    assert_eq!(export.status, 200);
    assert!(export.text().contains("<sex>F</sex>"));
    assert!(!export.text().contains(">private<"));
}

#[test]
fn a_profile_that_was_never_published_can_have_subscribers() {
    let node = TestNode::start();
    let (ann, stranger) = (node.user(), node.online());
    write_api(&node, &ann, "<FN>Ann</FN>");
    let request = pubsub(&format!(
        "<subscribe node='{NODE}' jid='{}'/>",
        stranger.jid
    ));
    stranger.send(&format!(
        "<iq type='set' id='s' to='{}'>{request}</iq>",
        ann.jid
    ));
    let next_profile = || shown(&stranger.expect(message().from(&ann.jid)), "vcard");
    assert_eq!(next_profile(), full_name("Ann"));
    ann.change("", &legacy("<FN>Anna</FN>"));
    assert_eq!(next_profile(), full_name("Anna"));
}

#[test]
fn a_profile_for_contacts_is_hidden_from_others_in_both_formats() {
    let node = TestNode::start();
    let (ann, friend, stranger) = (node.user(), node.user(), node.user());
    for (owner, contact) in [(&friend, &ann), (&ann, &friend)] {
        let path = format!("/users/{}/roster", owner.name);
        let item = json!({"jid": contact.jid, "subscriptionType": 3});
        node.openfire().post(&path, item).with_status(201);
    }
    ann.change("", &publication_with_access(&full_name("Ann"), "presence"));
    assert_eq!(read_vcard4(&friend, &ann.jid), full_name("Ann"));
    assert_eq!(read_legacy(&friend, &ann.jid), "<FN>Ann</FN>");
    assert_eq!(read_vcard4(&stranger, &ann.jid), "item-not-found");
    assert_eq!(read_legacy(&stranger, &ann.jid), "item-not-found");
    assert_eq!(read_vcard4_by_iq(&stranger, &ann.jid), "item-not-found");
    assert_eq!(read_api(&node, &ann), "<FN>Ann</FN>");

    // This is how Gajim makes a profile public.
    let public = publication_with_access(&full_name("Anna"), "open");
    assert_eq!(ann.ask("set", "", &public).error(), Some("conflict"));
    assert_eq!(read_legacy(&ann, ""), "<FN>Ann</FN>");
    let form = access_form("node_config", "open");
    let configure = format!("<configure node='{NODE}'>{form}</configure>");
    ann.change("", &pubsub_owner(&configure));
    ann.change("", &public);
    assert_eq!(read_legacy(&stranger, &ann.jid), "<FN>Anna</FN>");
}

#[test]
fn removing_the_item_removes_the_shared_fields() {
    let node = TestNode::start();
    let stranger = node.user();
    for removal in [
        pubsub(&format!(
            "<retract node='{NODE}'><item id='current'/></retract>"
        )),
        pubsub_owner(&format!("<purge node='{NODE}'/>")),
        pubsub_owner(&format!("<delete node='{NODE}'/>")),
    ] {
        for is_published in [false, true] {
            println!("case: {removal}, published: {is_published}");
            let ann = node.user();
            ann.change("", &legacy("<FN>Ann</FN><MAILER>mutt</MAILER>"));
            if is_published {
                ann.change("", &publication(&(full_name("Ann") + GENDER)));
            }
            let reply = stranger.ask("set", &ann.jid, &removal);
            assert_eq!(reply.error(), Some("forbidden"));
            assert!(read_vcard4(&ann, "").contains(&full_name("Ann")));
            ann.change("", &removal);
            assert_eq!(read_vcard4(&ann, ""), "");
            assert_eq!(read_legacy(&ann, ""), "<MAILER>mutt</MAILER>");
        }
    }
}

#[test]
fn a_refused_publication_changes_neither_format() {
    let node = TestNode::start();
    let (ann, stranger) = (node.user(), node.user());
    ann.change("", &legacy("<FN>Ann</FN>"));
    let other =
        format!("<publish node='{NODE}'><item><other xmlns='urn:example'/></item></publish>");
    let long_name = full_name(&"x".repeat(66_000));
    let photo = format!("<photo><uri>{}</uri></photo>", "x".repeat(200_000));
    for (request, condition) in [
        (pubsub(&other), "bad-request"),
        (publication(&long_name), "policy-violation"),
        (publication(&(full_name("Anna") + &photo)), "not-acceptable"),
    ] {
        assert_eq!(ann.ask("set", "", &request).error(), Some(condition));
    }
    for request in [publication(&full_name("Eve")), vcard4(&full_name("Eve"))] {
        let reply = stranger.ask("set", &ann.jid, &request);
        assert_eq!(reply.error(), Some("forbidden"), "{request}");
    }
    assert_eq!(read_vcard4(&ann, ""), full_name("Ann"));
    assert_eq!(read_legacy(&ann, ""), "<FN>Ann</FN>");
}
