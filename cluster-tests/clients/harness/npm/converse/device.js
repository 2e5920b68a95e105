// Tells Converse what a person does, and reads what Converse knows. Converse writes every stanza itself.

const { NS } = converse.env.Strophe;
const stanzas = [];
const foreign = [];
let api, state;
let hasStarted = false;

document.addEventListener("securitypolicyviolation", ({ blockedURI }) => blockedURI.includes("://") && foreign.push(blockedURI));

// Converse 14 picks one of a hundred prekeys at random, and cannot decrypt with the one whose id is 0.
converse.env.u.getRandomInt = (end) => 1 + Math.floor(Math.random() * (end - 1));

// Only a plugin gets the API.
converse.plugins.add("device", {
  initialize() {
    ({ api, state } = this._converse);
    api.listen.on("connectionInitialized", () => {
      api.connection.get().rawInput = (text) => stanzas.push(`got  ${text}`);
      api.connection.get().rawOutput = (text) => stanzas.push(`sent ${text}`);
    });
    // Converse 14 asks for news of bookmarks in the old form, but reads only the new form if the server has both.
    api.listen.on("addClientFeatures", () => api.disco.own.features.add(`${NS.BOOKMARKS2}+notify`));
  },
});

window.device = {
  async logIn(jid, password, websocket_url, settings = {}) {
    await converse.initialize({
      jid,
      password,
      websocket_url,
      auto_login: true,
      auto_reconnect: false,
      assets_path: "/node_modules/converse.js/dist",
      discover_connection_methods: false, // or it asks the web site of the domain
      view_mode: "overlayed", // the full screen has logos from the web site of Converse
      i18n: "en",
      lazy_load_vcards: false,
      omemo_default: true,
      play_sounds: false,
      send_chat_markers: [], // or both devices begin to encrypt at the same moment
      send_chat_state_notifications: false,
      whitelisted_plugins: ["device"],
      ...settings,
    });
    Promise.all(["bookmarksInitialized", "VCardsInitialized", "OMEMOInitialized"].map(api.waitUntil)).then(() => (hasStarted = true));
  },
  logOut: () => void api.connection.disconnect(),
  hasStarted: () => hasStarted,
  hasHeard: (word) => stanzas.some((text) => text.includes(`${NS.PUBSUB}#event`) && text.includes(word)),
  isConnected: () => Boolean(api.connection.connected()),

  bookmark: (jid, name) => api.bookmarks.set({ jid, name, autojoin: false }),
  bookmarks: () => state.bookmarks.pluck("name").sort(),

  async setAvatar(jid, image) {
    await api.vcard.set(jid, { image, image_type: "image/gif" });
  },
  avatar: (jid) => state.vcards.get(jid)?.get("image"),
  fetchAvatar: async (jid) => (await api.vcard.get(jid)).image,

  id: () => api.omemo.getDeviceID(),
  // The devices that Converse has heard of, and whose bundle the server gives now. One list for each version of OMEMO.
  keys(jid) {
    const withBundle = (one) => one.fetchBundleFromServer().then((bundle) => bundle?.prekeys.length && one.id, () => null);
    const ids = async (version) => {
      const { devices } = await api.omemo.devicelists.get(jid, true, version);
      return (await Promise.all(devices.where({ active: true }).map(withBundle))).sort();
    };
    return Promise.all([NS.OMEMO, NS.OMEMO2].map(ids));
  },

  encrypts: async (jid) => (await api.chats.open(jid)).get("omemo_active"),
  async write(jid, body) {
    await (await api.chats.get(jid)).sendMessage({ body });
  },
  decrypted: (jid) => state.chatboxes.get(jid)?.messages?.where({ is_encrypted: true }).map((one) => one.get("plaintext")),
  async say(jid, body) {
    await (await api.chats.open(jid)).sendMessage({ body });
  },
  async join(jid, nick) {
    await api.rooms.open(jid, { nick }, true);
  },
  members: (jid) => state.chatboxes.get(jid)?.occupants.where({ affiliation: "member" }).map((one) => one.get("jid")).sort(),
  async encryptTo(jid, body) {
    const room = await api.rooms.get(jid);
    room.save({ omemo_active: true });
    await room.sendMessage({ body });
  },
  texts: (jid) => state.chatboxes.get(jid)?.messages?.where({ sender: "them" }).map((one) => one.get("body")),
  sid: () => api.connection.get()._proto.sid,

  stanzas: () => stanzas,
  foreign: () => foreign,
};
