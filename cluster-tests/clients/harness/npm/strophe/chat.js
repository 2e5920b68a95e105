// A web chat over BOSH. It restores its session after a reload, and logs in again when the session has ended.

const stored = JSON.parse(sessionStorage.chat ?? '{"texts": [], "traffic": [], "logins": 0}');
const save = () => (sessionStorage.chat = JSON.stringify(stored));
let connection;
let isOnline = false;

function open() {
  connection = new Strophe.Connection(stored.service, { keepalive: true });
  connection.rawInput = (text) => record(`got  ${text}`);
  connection.rawOutput = (text) => record(`sent ${text}`);
  return connection;
}

function record(line) {
  stored.traffic.push(line);
  save();
}

function ping() {
  const request = $iq({ type: "get", to: connection.domain }).c("ping", { xmlns: "urn:xmpp:ping" });
  return new Promise((resolve) => connection.sendIQ(request, () => resolve(true)));
}

function onMessage(message) {
  const body = message.querySelector("body");
  if (body) stored.texts.push(body.textContent);
  save();
  return true;
}

function onStatus(status) {
  if (status === Strophe.Status.CONNECTED || status === Strophe.Status.ATTACHED) {
    connection.addHandler(onMessage, null, "message");
    if (status === Strophe.Status.CONNECTED) stored.logins += 1;
    save();
    if (!connection.restored) connection.send($pres());
    ping().then(() => (isOnline = true));
  } else if (status === Strophe.Status.DISCONNECTED) {
    isOnline = false;
    if (stored.password) setTimeout(() => open().connect(stored.jid, stored.password, onStatus), 200);
  }
}

window.chat = {
  logIn(service, jid, password) {
    Object.assign(stored, { service, jid, password });
    open().connect(jid, password, onStatus);
  },
  attach(service, jid, sid, rid) {
    Object.assign(stored, { service, jid });
    open().attach(jid, sid, rid, onStatus);
  },
  write: (to, text) => connection.send($msg({ to, type: "chat" }).c("body").t(text)),
  ping,
  isOnline: () => isOnline,
  sid: () => connection._proto.sid,
  texts: () => stored.texts,
  takeTexts() {
    const texts = stored.texts.splice(0);
    save();
    return texts;
  },
  traffic: () => stored.traffic,
  logins: () => stored.logins,
};

if (stored.service) open().restore(stored.jid, onStatus);

// A page in the back/forward cache keeps its held request open, and would get a response that is meant for the next page.
addEventListener("pagehide", ({ persisted }) => {
  record(`hidden, cached: ${persisted}`);
  connection?.pause();
  window.stop();
});
