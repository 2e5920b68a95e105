//! Tests of FAST token authentication (XEP-0484).

use hearth_base::clock::Timestamp;
use hearth_state::devices::{Signed, Token};

use super::extensible::{authenticate, failure};
use super::*;

pub const DEVICE: &str = "d4565fa7-4d72-4749-b3d3-740edbf87770";
const NOW: Timestamp = Timestamp(1000);

fn known(number: u64, text: &str, signed: Signed) -> (Token, Secret) {
    let token = Token {
        number,
        signed,
        ends: Timestamp(2000),
        count: Some(3),
    };
    (token, Secret::new(text))
}

fn sign(token: &str, who: &str, channel: &str) -> Vec<u8> {
    ScramHash::Sha256.hmac(token.as_bytes(), format!("{who}{channel}").as_bytes())
}

/// The response to a client that presents `token`, when the device has `tokens`.
fn show(
    mechanism: &str,
    channel: &str,
    token: &str,
    tokens: &[(Token, Secret)],
    fast: Element,
) -> Next {
    let binding = ChannelBinding {
        kind: BindingType::Exporter,
        data: b"this connection".to_vec(),
    };
    let offer = Offer::new(&BOTH, vec![binding], true).extended(true, true);
    let mut login = of(offer);
    let message = [&b"ann\0"[..], &sign(token, "Initiator", channel)].concat();
    let next = login.receive(&authenticate(mechanism, message).with_child(fast));
    let Next::Tokens { name, device } = &next else {
        return next;
    };
    assert_eq!(
        (name.as_str(), device.to_string().as_str()),
        ("ann", DEVICE)
    );
    match login.tokens(tokens, NOW) {
        Next::Locked(_) => login.locked(false),
        other => other,
    }
}

fn fast() -> Element {
    Element::new("fast", ns::FAST)
}

#[test]
fn a_token_that_signs_the_connection_stands_for_the_password() {
    let tokens = [
        known(2, "new", Signed::Exporter),
        known(1, "old", Signed::Exporter),
    ];
    for token in ["new", "old"] {
        let next = show("HT-SHA-256-EXPR", "this connection", token, &tokens, fast());
        let Next::Done(user, success) = next else {
            panic!("{next:?}")
        };
        assert_eq!(user, "ann");
        let answer = success.child("additional-data", ns::SASL2).unwrap().text();
        let expected = sign(token, "Responder", "this connection");
        assert_eq!(STANDARD.decode(answer.as_ref()).unwrap(), expected);
    }
}

#[test]
fn other_tokens_do_not() {
    let tokens = [known(1, "right", Signed::Exporter)];
    for (mechanism, channel, token) in [
        ("HT-SHA-256-EXPR", "this connection", "wrong"),
        ("HT-SHA-256-EXPR", "another connection", "right"),
        // The token was issued for a mechanism with channel binding.
        ("HT-SHA-256-NONE", "", "right"),
    ] {
        let next = show(mechanism, channel, token, &tokens, fast());
        assert_eq!(failure(&next), "not-authorized", "{mechanism} {channel}");
    }
    for unknown in ["HT-SHA-256-ENDP", "HT-SHA-256-UNIQ"] {
        let next = show(unknown, "", "right", &tokens, fast());
        assert_eq!(failure(&next), "invalid-mechanism");
    }
}

#[test]
fn the_count_may_repeat_without_early_data() {
    let tokens = [known(1, "right", Signed::Nothing)];
    let counted = |count| {
        let fast = fast().with_attr("count", count);
        show("HT-SHA-256-NONE", "", "right", &tokens, fast)
    };
    for count in ["4", "3", "0"] {
        assert!(matches!(counted(count), Next::Done(..)), "{count}");
    }
}

#[test]
fn a_client_learns_that_its_token_has_ended() {
    let mut ended = known(1, "right", Signed::Nothing);
    ended.0.ends = NOW;
    for tokens in [&[ended][..], &[]] {
        let next = show("HT-SHA-256-NONE", "", "right", tokens, fast());
        assert_eq!(failure(&next), "credentials-expired");
    }
}
