// Logs in with Strophe.js by one SASL mechanism, prints the full JID, pings the server and leaves.
import { $iq, Strophe } from "strophe.js";

const [service, jid, password, mechanism] = process.argv.slice(2);
const mechanisms = { "SCRAM-SHA-256": Strophe.SASLSHA256, "SCRAM-SHA-1": Strophe.SASLSHA1, PLAIN: Strophe.SASLPlain };

function fail(reason) {
  console.error(reason);
  process.exit(1);
}

Strophe.setLogLevel(Strophe.LogLevel.FATAL);
const connection = new Strophe.Connection(service, { mechanisms: [mechanisms[mechanism]] });
connection.connect(jid, password, (status, condition) => {
  if (status === Strophe.Status.CONNECTED) {
    console.log(connection.jid);
    const ping = $iq({ type: "get", to: connection.domain }).c("ping", { xmlns: "urn:xmpp:ping" });
    connection.sendIQ(ping, () => connection.disconnect(), () => fail("the ping failed"));
  } else if (status === Strophe.Status.AUTHFAIL) {
    fail("authentication failed");
  } else if (status === Strophe.Status.CONNFAIL || status === Strophe.Status.ERROR) {
    fail(`the connection failed: ${condition}`);
  }
});
