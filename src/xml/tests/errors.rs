//! Errors as clients see them.

use super::*;

#[test]
fn a_stream_error_names_its_condition() {
    let error = StreamError::from(StreamCondition::Conflict);
    assert_eq!(
        written(&error.to_element(), Transport::Tcp),
        "<stream:error><conflict xmlns='urn:ietf:params:xml:ns:xmpp-streams'/></stream:error>"
    );
    let error = StreamError::new(StreamCondition::PolicyViolation).with_text("a < b");
    assert_eq!(
        written(&error.to_element(), Transport::WebSocket),
        "<stream:error xmlns:stream='http://etherx.jabber.org/streams'>\
         <policy-violation xmlns='urn:ietf:params:xml:ns:xmpp-streams'/>\
         <text xmlns='urn:ietf:params:xml:ns:xmpp-streams' xml:lang='en'>a &lt; b</text></stream:error>"
    );
    let error = StreamError::new(StreamCondition::SeeOtherHost).with_text("b.example.org:5223");
    assert_eq!(
        written(&error.to_element(), Transport::Tcp),
        "<stream:error><see-other-host xmlns='urn:ietf:params:xml:ns:xmpp-streams'>b.example.org:5223\
         </see-other-host></stream:error>"
    );
}

#[test]
fn all_stream_conditions_of_the_rfc_are_known() {
    assert_eq!(StreamCondition::ALL.len(), 25);
}
