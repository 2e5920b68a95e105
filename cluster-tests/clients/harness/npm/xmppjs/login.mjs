// Logs in with xmpp.js, prints the full JID, pings the server and leaves.
import { client, xml } from "@xmpp/client";
import WebSocket from "ws";

// The certificate of the test server is its own.
process.env.NODE_TLS_REJECT_UNAUTHORIZED = "0";
globalThis.WebSocket ??= WebSocket;

const [service, domain, username, password] = process.argv.slice(2);
const xmpp = client({ service, domain, username, password });
xmpp.reconnect.stop();
xmpp.on("error", (error) => {
  console.error(error);
  process.exit(1);
});
xmpp.on("online", async (jid) => {
  console.log(jid.toString());
  await xmpp.iqCaller.request(xml("iq", { type: "get", to: domain }, xml("ping", "urn:xmpp:ping")));
  await xmpp.stop();
  process.exit(0);
});
await xmpp.start();
