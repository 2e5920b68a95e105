//! Tests of SASL2 (XEP-0388): the same mechanisms, and the inline features.

use super::*;

/// A login on an encrypted connection, for a client that does not name its account.
fn login() -> Login {
    of(SaslOffer::new(&BOTH, Vec::new(), true).with_sasl2(false, false))
}

pub(crate) fn authenticate(mechanism: &str, message: impl AsRef<[u8]>) -> Element {
    let text = STANDARD.encode(message);
    let first = Element::new("initial-response", ns::SASL2).with_text(text);
    let agent = Element::new("user-agent", ns::SASL2).with_attr("id", super::token::DEVICE);
    let authenticate = Element::new("authenticate", ns::SASL2).with_attr("mechanism", mechanism);
    authenticate.with_child(first).with_child(agent)
}

/// The condition of a failure.
pub(crate) fn failure(next: &SaslAction) -> &str {
    let SaslAction::Send(failure) = next else {
        panic!("{next:?}")
    };
    assert!(failure.is("failure", ns::SASL2), "{failure}");
    let condition = failure.children().next().unwrap();
    assert_eq!(condition.namespace(), ns::SASL);
    condition.name()
}

fn sent(next: SaslAction) -> Element {
    match next {
        SaslAction::Send(element) => element,
        other => panic!("{other:?}"),
    }
}

fn data(element: &Element) -> String {
    String::from_utf8(STANDARD.decode(element.text().as_ref()).unwrap()).unwrap()
}

/// Runs a SCRAM-SHA-1 exchange up to the response to the proof.
fn scram(login: &mut Login, more: Option<Element>) -> SaslAction {
    let (hash, bare) = (ScramHash::Sha1, "n=ann,r=abc");
    let first = authenticate("SCRAM-SHA-1", format!("n,,{bare}")).with_children(more);
    assert!(matches!(
        login.receive(&first),
        SaslAction::LookUpCredentials { .. }
    ));
    let challenge = sent(login.credential(credential(hash).into(), [9; 18]));
    assert!(challenge.is("challenge", ns::SASL2));
    let challenge = data(&challenge);
    let last = last("n,,", &challenge);
    let proof = STANDARD.encode(prove(hash, "pencil", bare, &challenge, &last));
    let next = login.receive(&Element::new("response", ns::SASL2).with_text(proof));
    assert!(matches!(next, SaslAction::CheckLockout(_)), "{next:?}");
    login.locked(false)
}

#[test]
fn scram_works_over_sasl2() {
    let mut login = login();
    let SaslAction::Done(user, success) = scram(&mut login, None) else {
        panic!()
    };
    assert_eq!(user, "ann");
    let last = success.child("additional-data", ns::SASL2).unwrap();
    assert!(data(last).starts_with("v="));
    assert!(login.request.is_some());
}

#[test]
fn the_profile_cannot_change_during_an_exchange() {
    let mut login = login();
    login.receive(&auth("SCRAM-SHA-1", "n,,n=ann,r=abc"));
    login.credential(credential(ScramHash::Sha1).into(), [9; 18]);
    let other = Element::new("response", ns::SASL2).with_text("bg==");
    assert_eq!(reply_text(&login.receive(&other)), "malformed-request");
    let core = Element::new("authenticate", ns::SASL).with_attr("mechanism", "PLAIN");
    assert_eq!(reply_text(&login.receive(&core)), "malformed-request");
    assert!(login.request.is_none());
}

#[test]
fn inline_requests_are_validated_before_authentication() {
    let with = |child: Element| {
        let request = authenticate("PLAIN", "\0ann\0pencil").with_child(child);
        login().receive(&request)
    };
    let fast = |count| Element::new("fast", ns::FAST).with_attr("count", count);
    let tag = |tag: String| {
        let tag = Element::new("tag", ns::BIND2).with_text(tag);
        Element::new("bind", ns::BIND2).with_child(tag)
    };
    for bad in [
        fast("-1"),
        fast("x"),
        tag("x".repeat(2000)),
        tag("\u{7}".into()),
    ] {
        assert_eq!(failure(&with(bad)), "malformed-request");
    }
    assert!(matches!(
        with(tag("Gajim".into())),
        SaslAction::VerifyPassword { .. }
    ));
    let agent = Element::new("user-agent", ns::SASL2).with_attr("id", "my phone");
    let named = Element::new("authenticate", ns::SASL2).with_attr("mechanism", "PLAIN");
    assert_eq!(
        failure(&login().receive(&named.with_child(agent))),
        "malformed-request"
    );
}

#[test]
fn the_authzid_must_match_the_stream_header() {
    let named = |name: &str| {
        let from = BareJid::parse(name).ok();
        let message = "ann@example.org\0ann\0pencil";
        login()
            .with_header_from(from)
            .receive(&authenticate("PLAIN", message))
    };
    assert!(matches!(
        named("ann@example.org"),
        SaslAction::VerifyPassword { .. }
    ));
    assert_eq!(failure(&named("bob@example.org")), "invalid-authzid");
}

#[test]
fn a_client_upgrades_a_weak_hash() {
    let upgrade = || Element::new("upgrade", ns::UPGRADE).with_text("UPGR-SCRAM-SHA-256");
    let weak = || of(SaslOffer::new(&[ScramHash::Sha1], Vec::new(), true).with_sasl2(true, false));
    let mut login = weak();
    let continuation = sent(scram(&mut login, Some(upgrade())));
    assert!(continuation.is("continue", ns::SASL2));
    assert!(continuation.child("additional-data", ns::SASL2).is_some());
    let next = Element::new("next", ns::SASL2).with_attr("task", "UPGR-SCRAM-SHA-256");
    assert!(matches!(login.receive(&next), SaslAction::GenerateSalt(_)));
    let salt = sent(login.salt([2; 16], DEFAULT_ITERATIONS));
    let salt = salt.child("salt", ns::SCRAM_UPGRADE).unwrap();
    assert_eq!(salt.attr("iterations"), Some("4096"));
    let salted = salted(ScramHash::Sha256, "pencil", &[2; 16], DEFAULT_ITERATIONS);
    let hash = Element::new("hash", ns::SCRAM_UPGRADE).with_text(STANDARD.encode(salted));
    let data = Element::new("task-data", ns::SASL2).with_child(hash);
    let SaslAction::StoreUpgrade(keys) = login.receive(&data) else {
        panic!()
    };
    assert_eq!(keys.weak, credential(ScramHash::Sha1));
    assert!(keys.upgraded.verify("pencil") && !keys.upgraded.verify("pencils"));
    assert!(matches!(login.upgraded(), SaslAction::Done(..)));
    // No upgrade for an account that has strong credentials, or for a client that does not support
    // it.
    assert!(matches!(
        scram(&mut self::login(), Some(upgrade())),
        SaslAction::Done(..)
    ));
    assert!(matches!(scram(&mut weak(), None), SaslAction::Done(..)));
}

#[test]
fn sasl2_is_only_offered_on_encrypted_connections() {
    let offer = |is_secure| {
        SaslOffer::new(&[ScramHash::Sha1], Vec::new(), is_secure).with_sasl2(true, true)
    };
    assert_eq!(offer(false).feature(&[]), None);
    let next = of(offer(false)).receive(&authenticate("SCRAM-SHA-1", "n,,n=ann,r=abc"));
    assert_eq!(failure(&next), "invalid-mechanism");
    assert_eq!(
        offer(true)
            .feature(&[ns::CARBONS, ns::SM])
            .unwrap()
            .to_string(),
        "<authentication xmlns='urn:xmpp:sasl:2'><mechanism>SCRAM-SHA-1</mechanism><mechanism>PLAIN</mechanism>\
         <inline><sm xmlns='urn:xmpp:sm:3'/><bind xmlns='urn:xmpp:bind:0'><inline>\
         <feature var='urn:xmpp:carbons:2'/><feature var='urn:xmpp:sm:3'/></inline></bind>\
         <fast xmlns='urn:xmpp:fast:0'><mechanism>HT-SHA-256-NONE</mechanism></fast></inline>\
         <upgrade xmlns='urn:xmpp:sasl:upgrade:0'>UPGR-SCRAM-SHA-256</upgrade></authentication>"
    );
}
