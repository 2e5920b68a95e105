//! Tests of FAST token authentication (XEP-0484).

use hearth_base::clock::Timestamp;
use hearth_state::devices::{Token, TokenBinding};

use super::extensible::{authenticate, failure};
use super::*;

pub(crate) const DEVICE: &str = "d4565fa7-4d72-4749-b3d3-740edbf87770";
const NOW: Timestamp = Timestamp(1000);

fn known(number: u64, text: &str, signed: TokenBinding) -> (Token, Secret) {
    let token = Token {
        number,
        binding: signed,
        expires_at: Timestamp(2000),
        count: Some(3),
        key: None,
    };
    (token, Secret::new(text))
}

fn sign(token: &str, role: &str, channel: &str) -> Vec<u8> {
    ScramHash::Sha256.hmac(token.as_bytes(), format!("{role}{channel}").as_bytes())
}

/// The response to a client that presents `token`, when the device has `tokens`.
fn present(
    mechanism: &str,
    channel: &str,
    token: &str,
    tokens: &[(Token, Secret)],
    fast: Element,
) -> SaslAction {
    let binding = ChannelBinding {
        kind: BindingType::Exporter,
        data: b"this connection".to_vec(),
    };
    let offer = SaslOffer::new(&BOTH, vec![binding], true).with_sasl2(true, true);
    let mut login = of(offer);
    let message = [&b"ann\0"[..], &sign(token, "Initiator", channel)].concat();
    let next = login.receive(&authenticate(mechanism, message).with_child(fast));
    let SaslAction::LookUpTokens { name, device } = &next else {
        return next;
    };
    assert_eq!(
        (name.as_str(), device.to_string().as_str()),
        ("ann", DEVICE)
    );
    match login.tokens(tokens, NOW) {
        SaslAction::CheckLockout(_) => login.locked(false),
        other => other,
    }
}

fn fast() -> Element {
    Element::new("fast", ns::FAST)
}

#[test]
fn a_channel_bound_token_authenticates() {
    let tokens = [
        known(2, "new", TokenBinding::Exporter),
        known(1, "old", TokenBinding::Exporter),
    ];
    for token in ["new", "old"] {
        let next = present("HT-SHA-256-EXPR", "this connection", token, &tokens, fast());
        let SaslAction::Done(user, success) = next else {
            panic!("{next:?}")
        };
        assert_eq!(user, "ann");
        let responder_proof = success.child("additional-data", ns::SASL2).unwrap().text();
        let expected = sign(token, "Responder", "this connection");
        assert_eq!(STANDARD.decode(responder_proof.as_ref()).unwrap(), expected);
    }
}

#[test]
fn wrong_tokens_and_bindings_are_rejected() {
    let tokens = [known(1, "right", TokenBinding::Exporter)];
    for (mechanism, channel, token) in [
        ("HT-SHA-256-EXPR", "this connection", "wrong"),
        ("HT-SHA-256-EXPR", "another connection", "right"),
        // The token was issued for a mechanism with channel binding.
        ("HT-SHA-256-NONE", "", "right"),
    ] {
        let next = present(mechanism, channel, token, &tokens, fast());
        assert_eq!(failure(&next), "not-authorized", "{mechanism} {channel}");
    }
    for unknown in ["HT-SHA-256-ENDP", "HT-SHA-256-UNIQ"] {
        let next = present(unknown, "", "right", &tokens, fast());
        assert_eq!(failure(&next), "invalid-mechanism");
    }
}

#[test]
fn the_count_may_repeat_without_early_data() {
    let tokens = [known(1, "right", TokenBinding::Nothing)];
    let counted = |count| {
        let fast = fast().with_attr("count", count);
        present("HT-SHA-256-NONE", "", "right", &tokens, fast)
    };
    for count in ["4", "3", "0"] {
        assert!(matches!(counted(count), SaslAction::Done(..)), "{count}");
    }
}

#[test]
fn an_expired_or_revoked_token_is_reported_as_expired() {
    let mut ended = known(1, "right", TokenBinding::Nothing);
    ended.0.expires_at = NOW;
    for tokens in [&[ended][..], &[]] {
        let next = present("HT-SHA-256-NONE", "", "right", tokens, fast());
        assert_eq!(failure(&next), "credentials-expired");
    }
}
