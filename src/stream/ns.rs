//! The names of the XML namespaces that clients and server use.

/// Stanzas between client and server.
pub const CLIENT: &str = "jabber:client";
/// The stream itself, its features and its errors.
pub const STREAMS: &str = "http://etherx.jabber.org/streams";
/// The stream itself over WebSocket (RFC 7395).
pub const FRAMING: &str = "urn:ietf:params:xml:ns:xmpp-framing";
/// Conditions of stream errors.
pub const STREAM_ERRORS: &str = "urn:ietf:params:xml:ns:xmpp-streams";
/// Conditions of stanza errors.
pub const STANZA_ERRORS: &str = "urn:ietf:params:xml:ns:xmpp-stanzas";
/// STARTTLS.
pub const TLS: &str = "urn:ietf:params:xml:ns:xmpp-tls";
/// SASL.
pub const SASL: &str = "urn:ietf:params:xml:ns:xmpp-sasl";
/// What of a connection a login can sign (XEP-0440).
pub const CHANNEL_BINDING: &str = "urn:xmpp:sasl-cb:0";
/// Resource binding.
pub const BIND: &str = "urn:ietf:params:xml:ns:xmpp-bind";
/// The session request of RFC 3921, which does nothing today.
pub const SESSION: &str = "urn:ietf:params:xml:ns:xmpp-session";
/// The namespace of `xml:lang`.
pub const XML: &str = "http://www.w3.org/XML/1998/namespace";
/// The namespace of `xmlns:prefix`.
pub const XMLNS: &str = "http://www.w3.org/2000/xmlns/";
/// Ping (XEP-0199).
pub const PING: &str = "urn:xmpp:ping";
/// Software version (XEP-0092).
pub const VERSION: &str = "jabber:iq:version";
/// Last activity (XEP-0012).
pub const LAST_ACTIVITY: &str = "jabber:iq:last";
/// Entity time (XEP-0202).
pub const TIME: &str = "urn:xmpp:time";
/// Service discovery (XEP-0030): what an entity is and can do.
pub const DISCO_INFO: &str = "http://jabber.org/protocol/disco#info";
/// Service discovery: what belongs to an entity.
pub const DISCO_ITEMS: &str = "http://jabber.org/protocol/disco#items";
/// Entity capabilities (XEP-0115).
pub const CAPS: &str = "http://jabber.org/protocol/caps";
/// Whether somebody looks at a client (XEP-0352).
pub const CLIENT_STATE: &str = "urn:xmpp:csi:0";
/// Messages wait for who is away (XEP-0160), as a feature of the server.
pub const OFFLINE: &str = "msgoffline";
/// vCards (XEP-0054).
pub const VCARD: &str = "vcard-temp";
/// vCard4 (XEP-0292).
pub const VCARD4: &str = "urn:ietf:params:xml:ns:vcard-4.0";
/// Private XML storage (XEP-0049).
pub const PRIVATE: &str = "jabber:iq:private";
/// Rosters (RFC 6121 §2).
pub const ROSTER: &str = "jabber:iq:roster";
/// Roster versions (RFC 6121 §2.6), as a feature of the stream.
pub const ROSTER_VERSIONS: &str = "urn:xmpp:features:rosterver";
/// Approval of subscriptions before they are asked for (RFC 6121 §3.4), as a feature of the stream.
pub const PRE_APPROVAL: &str = "urn:xmpp:features:pre-approval";
/// Privacy lists (XEP-0016).
pub const PRIVACY: &str = "jabber:iq:privacy";
/// Block lists (XEP-0191).
pub const BLOCKING: &str = "urn:xmpp:blocking";
/// Says that a stanza is for somebody whom its sender blocks.
pub const BLOCKING_ERRORS: &str = "urn:xmpp:blocking:errors";
/// In-band registration (XEP-0077).
pub const REGISTER: &str = "jabber:iq:register";
/// Registration offered before login.
pub const REGISTER_FEATURE: &str = "http://jabber.org/features/iq-register";
/// Ad-hoc commands (XEP-0050).
pub const COMMANDS: &str = "http://jabber.org/protocol/commands";
/// Data forms (XEP-0004).
pub const DATA: &str = "jabber:x:data";
/// Stanza ids (XEP-0359).
pub const STANZA_ID: &str = "urn:xmpp:sid:0";
/// When a stanza was first sent (XEP-0203).
pub const DELAY: &str = "urn:xmpp:delay";
/// Stanzas in stanzas (XEP-0297).
pub const FORWARD: &str = "urn:xmpp:forward:0";
/// Copies for the other clients of a user (XEP-0280).
pub const CARBONS: &str = "urn:xmpp:carbons:2";
/// Who is typing (XEP-0085).
pub const CHAT_STATES: &str = "http://jabber.org/protocol/chatstates";
/// Receipts (XEP-0184).
pub const RECEIPTS: &str = "urn:xmpp:receipts";
/// What was read (XEP-0333).
pub const MARKERS: &str = "urn:xmpp:chat-markers:0";
/// Reactions to messages (XEP-0444).
pub const REACTIONS: &str = "urn:xmpp:reactions:0";
/// Corrections of messages (XEP-0308).
pub const CORRECT: &str = "urn:xmpp:message-correct:0";
/// Message retraction (XEP-0424).
pub const RETRACT: &str = "urn:xmpp:message-retract:1";
/// Message retraction before version 0.4 of XEP-0424.
pub const RETRACT_0: &str = "urn:xmpp:message-retract:0";
/// Moderated message retraction (XEP-0425).
pub const MODERATE: &str = "urn:xmpp:message-moderate:1";
/// Moderated message retraction before version 0.3 of XEP-0425.
pub const MODERATE_0: &str = "urn:xmpp:message-moderate:0";
/// Message fastening (XEP-0422), which those older versions use to name a message.
pub const FASTEN: &str = "urn:xmpp:fasten:0";
/// The message archive (XEP-0313).
pub const ARCHIVE: &str = "urn:xmpp:mam:2";
/// How a message is to be handled (XEP-0334).
pub const HINTS: &str = "urn:xmpp:hints";
/// Who speaks in a room (XEP-0421).
pub const OCCUPANT_ID: &str = "urn:xmpp:occupant-id:0";
/// What rooms tell users (XEP-0045).
pub const MUC_USER: &str = "http://jabber.org/protocol/muc#user";
/// Stream management (XEP-0198).
pub const SM: &str = "urn:xmpp:sm:3";
/// The fields of queries to an archive that are not in its first version, and flipped pages.
pub const ARCHIVE_EXTENDED: &str = "urn:xmpp:mam:2#extended";
/// Pages of a long result (XEP-0059).
pub const PAGES: &str = "http://jabber.org/protocol/rsm";
/// What the fields of a form can hold (XEP-0122).
pub const VALIDATE: &str = "http://jabber.org/protocol/xdata-validate";
/// Chat rooms (XEP-0045): entering one.
pub const MUC: &str = "http://jabber.org/protocol/muc";
/// Roles and affiliations in a room.
pub const MUC_ADMIN: &str = "http://jabber.org/protocol/muc#admin";
/// Forms of those who want to become members of a room.
pub const MUC_REGISTER: &str = "http://jabber.org/protocol/muc#register";
/// Forms of visitors who want to speak.
pub const MUC_REQUEST: &str = "http://jabber.org/protocol/muc#request";
/// The settings of a room.
pub const MUC_OWNER: &str = "http://jabber.org/protocol/muc#owner";
/// A form with facts about a room.
pub const MUC_ROOM_INFO: &str = "http://jabber.org/protocol/muc#roominfo";
/// A form with the settings of a room.
pub const MUC_CONFIG: &str = "http://jabber.org/protocol/muc#roomconfig";
/// Rooms whose ids of messages are stable (XEP-0045 §18).
pub const MUC_STABLE_ID: &str = "http://jabber.org/protocol/muc#stable_id";
/// A client asks whether it is still inside (XEP-0410).
pub const MUC_SELF_PING: &str = "http://jabber.org/protocol/muc#self-ping-optimization";
/// Searches for rooms (XEP-0433).
pub const ROOM_SEARCH: &str = "urn:xmpp:channel-search:0:search";
/// A form that says which rooms are wanted.
pub const ROOM_SEARCH_FORM: &str = "urn:xmpp:channel-search:0:search-params";
/// What is wrong with it.
pub const ROOM_SEARCH_ERRORS: &str = "urn:xmpp:channel-search:0:error";
/// Searches for people (XEP-0055).
pub const SEARCH: &str = "jabber:iq:search";
/// Publish-subscribe (XEP-0060).
pub const PUBSUB: &str = "http://jabber.org/protocol/pubsub";
/// What only owners of a node ask for.
pub const PUBSUB_OWNER: &str = "http://jabber.org/protocol/pubsub#owner";
/// What subscribers are told.
pub const PUBSUB_EVENT: &str = "http://jabber.org/protocol/pubsub#event";
/// Conditions of errors of publish-subscribe.
pub const PUBSUB_ERRORS: &str = "http://jabber.org/protocol/pubsub#errors";
/// A form with the configuration of a node.
pub const PUBSUB_CONFIG: &str = "http://jabber.org/protocol/pubsub#node_config";
/// A form with facts about a node.
pub const PUBSUB_FACTS: &str = "http://jabber.org/protocol/pubsub#meta-data";
/// A form by which an owner decides who may subscribe.
pub const PUBSUB_APPROVAL: &str = "http://jabber.org/protocol/pubsub#subscribe_authorization";
/// Bookmarks as one list (XEP-0048).
pub const BOOKMARK_LIST: &str = "storage:bookmarks";
/// The hash of a user's picture in presence (XEP-0153).
pub const VCARD_UPDATE: &str = "vcard-temp:x:update";
/// Legacy message events, which Spark sends (XEP-0022).
pub const MESSAGE_EVENTS: &str = "jabber:x:event";
/// Openfire's query for the names of shared groups.
pub const SHARED_GROUPS: &str = "http://www.jivesoftware.org/protocol/sharedgroup";
/// The form with the contact addresses of a server (XEP-0157).
pub const SERVER_INFO: &str = "http://jabber.org/network/serverinfo";
/// Slots to upload files (XEP-0363).
pub const UPLOAD: &str = "urn:xmpp:http:upload:0";
/// Servers by which clients call each other (XEP-0215).
pub const RELAYS: &str = "urn:xmpp:extdisco:2";
/// More addresses of a stanza (XEP-0033).
pub const ADDRESSES: &str = "http://jabber.org/protocol/address";
/// SASL with more than the login in one round trip (XEP-0388).
pub const SASL2: &str = "urn:xmpp:sasl:2";
/// Resource binding within a login (XEP-0386).
pub const BIND2: &str = "urn:xmpp:bind:0";
/// Tokens that stand for the password (XEP-0484).
pub const FAST: &str = "urn:xmpp:fast:0";
/// Better keys for an account, from its client (XEP-0480).
pub const UPGRADE: &str = "urn:xmpp:sasl:upgrade:0";
/// How SCRAM makes them.
pub const SCRAM_UPGRADE: &str = "urn:xmpp:scram-upgrade:0";
