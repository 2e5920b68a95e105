//! XML namespace constants.

/// Stanzas between client and server.
pub const CLIENT: &str = "jabber:client";
/// Stanzas between an external component and the server (XEP-0114).
pub(crate) const COMPONENT: &str = "jabber:component:accept";
/// The wrapper of BOSH (XEP-0124).
pub(crate) const BOSH: &str = "http://jabber.org/protocol/httpbind";
/// Its attributes for XMPP (XEP-0206).
pub(crate) const XBOSH: &str = "urn:xmpp:xbosh";
/// The stream itself, its features and its errors.
pub const STREAMS: &str = "http://etherx.jabber.org/streams";
/// The stream itself over WebSocket (RFC 7395).
pub(crate) const FRAMING: &str = "urn:ietf:params:xml:ns:xmpp-framing";
/// Conditions of stream errors.
pub const STREAM_ERRORS: &str = "urn:ietf:params:xml:ns:xmpp-streams";
/// Conditions of stanza errors.
pub const STANZA_ERRORS: &str = "urn:ietf:params:xml:ns:xmpp-stanzas";
/// STARTTLS.
pub const TLS: &str = "urn:ietf:params:xml:ns:xmpp-tls";
/// SASL.
pub const SASL: &str = "urn:ietf:params:xml:ns:xmpp-sasl";
/// SASL channel binding types (XEP-0440).
pub(crate) const CHANNEL_BINDING: &str = "urn:xmpp:sasl-cb:0";
/// Resource binding.
pub const BIND: &str = "urn:ietf:params:xml:ns:xmpp-bind";
/// Legacy session establishment (RFC 3921), a no-op.
pub const SESSION: &str = "urn:ietf:params:xml:ns:xmpp-session";
/// The namespace of `xml:lang`.
pub(crate) const XML: &str = "http://www.w3.org/XML/1998/namespace";
/// The namespace of `xmlns:prefix`.
pub(crate) const XMLNS: &str = "http://www.w3.org/2000/xmlns/";
/// Ping (XEP-0199).
pub const PING: &str = "urn:xmpp:ping";
/// Software version (XEP-0092).
pub const VERSION: &str = "jabber:iq:version";
/// Last activity (XEP-0012).
pub const LAST_ACTIVITY: &str = "jabber:iq:last";
/// Entity time (XEP-0202).
pub const TIME: &str = "urn:xmpp:time";
/// Service discovery (XEP-0030): identities and features.
pub const DISCO_INFO: &str = "http://jabber.org/protocol/disco#info";
/// Service discovery: items.
pub const DISCO_ITEMS: &str = "http://jabber.org/protocol/disco#items";
/// Entity capabilities (XEP-0115).
pub const CAPS: &str = "http://jabber.org/protocol/caps";
/// Client state indication (XEP-0352).
pub const CLIENT_STATE: &str = "urn:xmpp:csi:0";
/// The server feature for offline messages (XEP-0160).
pub const OFFLINE: &str = "msgoffline";
/// vCards (XEP-0054).
pub const VCARD: &str = "vcard-temp";
/// vCard4 (XEP-0292).
pub const VCARD4: &str = "urn:ietf:params:xml:ns:vcard-4.0";
/// Private XML storage (XEP-0049).
pub const PRIVATE: &str = "jabber:iq:private";
/// Rosters (RFC 6121 §2).
pub const ROSTER: &str = "jabber:iq:roster";
/// The stream feature for roster versioning (RFC 6121 §2.6).
pub const ROSTER_VERSIONS: &str = "urn:xmpp:features:rosterver";
/// The stream feature for subscription pre-approval (RFC 6121 §3.4).
pub const PRE_APPROVAL: &str = "urn:xmpp:features:pre-approval";
/// Privacy lists (XEP-0016).
pub const PRIVACY: &str = "jabber:iq:privacy";
/// Block lists (XEP-0191).
pub const BLOCKING: &str = "urn:xmpp:blocking";
/// The error condition for a stanza addressed to a JID that its sender blocks.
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
/// Delayed delivery (XEP-0203).
pub const DELAY: &str = "urn:xmpp:delay";
/// Stanza forwarding (XEP-0297).
pub const FORWARD: &str = "urn:xmpp:forward:0";
/// Message carbons (XEP-0280).
pub const CARBONS: &str = "urn:xmpp:carbons:2";
/// Chat state notifications (XEP-0085).
pub const CHAT_STATES: &str = "http://jabber.org/protocol/chatstates";
/// Message delivery receipts (XEP-0184).
pub const RECEIPTS: &str = "urn:xmpp:receipts";
/// Displayed markers (XEP-0333).
pub const MARKERS: &str = "urn:xmpp:chat-markers:0";
/// Reactions to messages (XEP-0444).
pub const REACTIONS: &str = "urn:xmpp:reactions:0";
/// Replies to messages (XEP-0461).
pub const REPLY: &str = "urn:xmpp:reply:0";
/// The parts of a body that only stand in for another element (XEP-0428).
pub const FALLBACK: &str = "urn:xmpp:fallback:0";
/// Out of band data, which clients use for attachments (XEP-0066).
pub const OOB: &str = "jabber:x:oob";
/// Stateless file sharing (XEP-0447), and the URLs in it (XEP-0103).
pub const FILE_SHARING: &str = "urn:xmpp:sfs:0";
pub const URL_DATA: &str = "http://jabber.org/protocol/url-data";
/// JSON containers (XEP-0335).
pub const JSON: &str = "urn:xmpp:json:0";
/// JSON messages (XEP-0432), which wrap such a container.
pub const JSON_MESSAGE: &str = "urn:xmpp:json-msg:0";
/// The kind of end-to-end encryption that a message has (XEP-0380).
pub const ENCRYPTION: &str = "urn:xmpp:eme:0";
/// Hearth's own elements in the messages of its API.
pub const HEARTH_CHAT: &str = "urn:hearth:chat:0";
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
/// Message archive management, MAM (XEP-0313).
pub const MAM: &str = "urn:xmpp:mam:2";
/// Message processing hints (XEP-0334).
pub const HINTS: &str = "urn:xmpp:hints";
/// Occupant ids (XEP-0421).
pub const OCCUPANT_ID: &str = "urn:xmpp:occupant-id:0";
/// MUC (XEP-0045): occupant presence, status codes and invitations.
pub const MUC_USER: &str = "http://jabber.org/protocol/muc#user";
/// Stream management (XEP-0198).
pub const SM: &str = "urn:xmpp:sm:3";
/// Full-text search in MAM (XEP-0431).
pub const FULL_TEXT: &str = "urn:xmpp:fulltext:0";
/// Message displayed synchronization (XEP-0490).
pub const DISPLAYED_SYNC: &str = "urn:xmpp:mds:displayed:0";
/// Extended MAM query fields, and flipped pages.
pub const MAM_EXTENDED: &str = "urn:xmpp:mam:2#extended";
/// Result set management (XEP-0059).
pub const RSM: &str = "http://jabber.org/protocol/rsm";
/// Data forms validation (XEP-0122).
pub const VALIDATE: &str = "http://jabber.org/protocol/xdata-validate";
/// Multi-user chat, MUC (XEP-0045): joining a room.
pub const MUC: &str = "http://jabber.org/protocol/muc";
/// Roles and affiliations in a room.
pub const MUC_ADMIN: &str = "http://jabber.org/protocol/muc#admin";
/// The form for registering with a room.
pub const MUC_REGISTER: &str = "http://jabber.org/protocol/muc#register";
/// The form for voice requests.
pub const MUC_REQUEST: &str = "http://jabber.org/protocol/muc#request";
/// The settings of a room.
pub const MUC_OWNER: &str = "http://jabber.org/protocol/muc#owner";
/// The form with extended room information.
pub const MUC_ROOM_INFO: &str = "http://jabber.org/protocol/muc#roominfo";
/// A form with the settings of a room.
pub const MUC_CONFIG: &str = "http://jabber.org/protocol/muc#roomconfig";
/// The feature for rooms that keep message ids stable (XEP-0045 §18).
pub const MUC_STABLE_ID: &str = "http://jabber.org/protocol/muc#stable_id";
/// MUC self-ping (XEP-0410).
pub const MUC_SELF_PING: &str = "http://jabber.org/protocol/muc#self-ping-optimization";
/// Extended channel search (XEP-0433).
pub const ROOM_SEARCH: &str = "urn:xmpp:channel-search:0:search";
/// The form with the parameters of a channel search.
pub const ROOM_SEARCH_FORM: &str = "urn:xmpp:channel-search:0:search-params";
/// Error conditions of channel search.
pub const ROOM_SEARCH_ERRORS: &str = "urn:xmpp:channel-search:0:error";
/// User search (XEP-0055).
pub const SEARCH: &str = "jabber:iq:search";
/// Publish-subscribe (XEP-0060).
pub const PUBSUB: &str = "http://jabber.org/protocol/pubsub";
/// PubSub requests of node owners.
pub const PUBSUB_OWNER: &str = "http://jabber.org/protocol/pubsub#owner";
/// PubSub event notifications.
pub const PUBSUB_EVENT: &str = "http://jabber.org/protocol/pubsub#event";
/// PubSub error conditions.
pub const PUBSUB_ERRORS: &str = "http://jabber.org/protocol/pubsub#errors";
/// A form with the configuration of a node.
pub const PUBSUB_CONFIG: &str = "http://jabber.org/protocol/pubsub#node_config";
/// The form with the metadata of a node.
pub const PUBSUB_METADATA: &str = "http://jabber.org/protocol/pubsub#meta-data";
/// The form with which an owner approves a subscription.
pub const PUBSUB_APPROVAL: &str = "http://jabber.org/protocol/pubsub#subscribe_authorization";
/// Bookmarks as one list (XEP-0048).
pub const BOOKMARK_LIST: &str = "storage:bookmarks";
/// The avatar hash in presence (XEP-0153).
pub const VCARD_UPDATE: &str = "vcard-temp:x:update";
/// Legacy message events, which Spark sends (XEP-0022).
pub const MESSAGE_EVENTS: &str = "jabber:x:event";
/// Openfire's query for the names of shared groups.
pub const SHARED_GROUPS: &str = "http://www.jivesoftware.org/protocol/sharedgroup";
/// The form with the contact addresses of a server (XEP-0157).
pub const SERVER_INFO: &str = "http://jabber.org/network/serverinfo";
/// HTTP file upload (XEP-0363).
pub const UPLOAD: &str = "urn:xmpp:http:upload:0";
/// External service discovery, for STUN/TURN servers (XEP-0215).
pub const EXTDISCO: &str = "urn:xmpp:extdisco:2";
/// Extended stanza addressing (XEP-0033).
pub const ADDRESSES: &str = "http://jabber.org/protocol/address";
/// Extensible SASL profile, SASL2 (XEP-0388).
pub const SASL2: &str = "urn:xmpp:sasl:2";
/// Bind 2: resource binding during authentication (XEP-0386).
pub const BIND2: &str = "urn:xmpp:bind:0";
/// FAST authentication tokens (XEP-0484).
pub const FAST: &str = "urn:xmpp:fast:0";
/// SASL upgrade tasks (XEP-0480).
pub const UPGRADE: &str = "urn:xmpp:sasl:upgrade:0";
/// The SCRAM hash upgrade task.
pub const SCRAM_UPGRADE: &str = "urn:xmpp:scram-upgrade:0";
/// Server-to-server streams (RFC 6120), and their limits (XEP-0478).
pub const SERVER: &str = "jabber:server";
pub const STREAM_LIMITS: &str = "urn:xmpp:stream-limits:0";
/// Server dialback (XEP-0220).
pub const DIALBACK: &str = "jabber:server:dialback";
pub const DIALBACK_FEATURE: &str = "urn:xmpp:features:dialback";
/// Push notifications (XEP-0357).
pub const PUSH: &str = "urn:xmpp:push:0";
