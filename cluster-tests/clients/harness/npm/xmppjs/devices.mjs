// Two devices of one user at two nodes share bookmarks, a picture and keys. Then the node of the phone dies.
import { createHash } from "node:crypto";
import { createInterface } from "node:readline/promises";
import { client, xml } from "@xmpp/client";
import WebSocket from "ws";

// The certificate of the test server is its own.
process.env.NODE_TLS_REJECT_UNAUTHORIZED = "0";
globalThis.WebSocket ??= WebSocket;

setTimeout(() => process.exit(1), 60_000).unref();

const [first, second, domain, username, password] = process.argv.slice(2);
const PUBSUB = "http://jabber.org/protocol/pubsub";
const INFO = "http://jabber.org/protocol/disco#info";
const BOOKMARKS = "urn:xmpp:bookmarks:1";
const PICTURE = "urn:xmpp:avatar:metadata";
const DEVICES = "eu.siacs.conversations.axolotl.devicelist";
const BUNDLE = "eu.siacs.conversations.axolotl.bundles:7";
// What a device can do, in the order in which its hash needs it (XEP-0115).
const FEATURES = [DEVICES, BOOKMARKS, PICTURE].map((node) => `${node}+notify`).sort();
const VERSION = createHash("sha1").update(["client/pc//test", ...FEATURES, ""].join("<")).digest("base64");

class Device {
  events = [];
  waiting = [];

  /** Logs in, and says what it wants to hear of. */
  async arrive(service, resource) {
    this.xmpp = client({ service, domain, username, password, resource });
    this.xmpp.reconnect.stop();
    this.xmpp.on("error", () => {});
    const features = FEATURES.map((name) => xml("feature", { var: name }));
    const identity = xml("identity", { category: "client", type: "pc", name: "test" });
    this.xmpp.iqCallee.get(INFO, "query", ({ element }) => {
      return xml("query", { xmlns: INFO, node: element.attrs.node }, identity, ...features);
    });
    this.xmpp.on("stanza", (stanza) => this.take(stanza));
    await this.xmpp.start();
    const caps = { xmlns: "http://jabber.org/protocol/caps", hash: "sha-1", node: "urn:test", ver: VERSION };
    await this.xmpp.send(xml("presence", {}, xml("c", caps)));
    // From then on it is told of everything.
    await this.hears("presence", this.xmpp.jid.toString());
    return this;
  }

  take(stanza) {
    if (stanza.is("presence")) {
      this.events.push(`presence ${stanza.attrs.from}`);
    }
    const items = stanza.getChild("event", `${PUBSUB}#event`)?.getChild("items");
    for (const item of items?.getChildren("item") ?? []) {
      this.events.push(`${items.attrs.node} ${item.attrs.id}`);
    }
    this.waiting.splice(0).forEach((look) => look());
  }

  async hears(node, id) {
    while (!this.events.includes(`${node} ${id}`)) {
      await new Promise((look) => this.waiting.push(look));
    }
  }

  ask(type, child) {
    return this.xmpp.iqCaller.request(xml("iq", { type }, xml("pubsub", PUBSUB, child)), 20_000);
  }

  publish(node, id, payload) {
    return this.ask("set", xml("publish", { node }, xml("item", { id }, payload)));
  }

  async items(node) {
    const answer = await this.ask("get", xml("items", { node }));
    return answer.getChild("pubsub").getChild("items").getChildren("item").map((item) => item.attrs.id);
  }
}

const room = (name) => xml("conference", { xmlns: BOOKMARKS, name, autojoin: "true" });
const phone = await new Device().arrive(first, "phone");
const tablet = await new Device().arrive(second, "tablet");
await phone.publish(BOOKMARKS, "tea@rooms", room("Tea"));
await phone.publish(PICTURE, "abc", xml("metadata", PICTURE, xml("info", { id: "abc", bytes: "1", type: "image/png" })));
await phone.publish(BUNDLE, "current", xml("bundle", "eu.siacs.conversations.axolotl"));
await phone.publish(DEVICES, "current", xml("list", "eu.siacs.conversations.axolotl", xml("device", { id: "7" })));
await tablet.hears(BOOKMARKS, "tea@rooms");
await tablet.hears(PICTURE, "abc");
await tablet.hears(DEVICES, "current");
console.log("heard");

// The test kills the first node, and then sends a line.
await createInterface({ input: process.stdin }).question("");
const again = await new Device().arrive(second, "phone");
await again.hears(DEVICES, "current");
await again.publish(BOOKMARKS, "cake@rooms", room("Cake"));
await tablet.hears(BOOKMARKS, "cake@rooms");
console.log([...(await again.items(BOOKMARKS)), ...(await again.items(BUNDLE))].join(" "));
process.exit(0);
