// Runs oidc-provider over HTTPS on 127.0.0.1, and prints its issuer.
// Arguments: certificate, key, client secret, redirect URI. The paths below /test/ let a test control it.

import crypto from "node:crypto";
import fs from "node:fs";
import https from "node:https";
import { json, text } from "node:stream/consumers";

import Provider from "oidc-provider";

const [cert, key, secret, redirectUri] = process.argv.slice(2);
const server = https.createServer({ cert: fs.readFileSync(cert), key: fs.readFileSync(key) });
await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
const issuer = `https://127.0.0.1:${server.address().port}`;

// The claims of each subject, changes to the next ID token, and how often the keys were fetched.
const state = { accounts: {}, tamper: null, keyFetches: 0 };
let keys, provider, handle;

// The key is imported again, because Node 20 can deadlock when it exports a key that it has just generated.
function generate(type, options) {
  const { privateKey } = crypto.generateKeyPairSync(type, { ...options, privateKeyEncoding: { type: "pkcs8", format: "pem" } });
  return { kid: crypto.randomUUID(), privateKey: crypto.createPrivateKey(privateKey) };
}

function rotate() {
  const rsa = generate("rsa", { modulusLength: 2048 });
  keys = { RS256: rsa, PS256: rsa, ES256: generate("ec", { namedCurve: "P-256" }), EdDSA: generate("ed25519") };
  provider = new Provider(issuer, {
    clients: [
      { client_id: "hearth", client_secret: secret, redirect_uris: [redirectUri] },
      { client_id: "portal", client_secret: secret, redirect_uris: [], response_types: [], grant_types: ["client_credentials"] },
    ],
    jwks: { keys: [...new Set(Object.values(keys))].map(({ kid, privateKey }) => ({ kid, ...privateKey.export({ format: "jwk" }) })) },
    claims: { profile: ["preferred_username", "groups"], email: ["email", "email_verified"] },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...state.accounts[sub] }) }),
    cookies: { keys: [secret] },
    pkce: { required: () => true },
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      // Access tokens are opaque unless they are for a resource server that asks for JWTs.
      resourceIndicators: { getResourceServerInfo: () => ({ scope: "", audience: "hearth-api", accessTokenFormat: "jwt" }) },
    },
  });
  provider.use(async (context, next) => {
    await next();
    if (context.path === "/jwks") state.keyFetches += 1;
    if (context.path === "/token" && context.body?.id_token && state.tamper) {
      const claims = JSON.parse(Buffer.from(context.body.id_token.split(".")[1], "base64url"));
      context.body.id_token = sign({ header: state.tamper.header, claims: { ...claims, ...state.tamper.claims } });
      state.tamper = null;
    }
  });
  handle = provider.callback();
}

// Signs any header and claims. HS256 uses the client secret, as OpenID Connect specifies.
function sign({ header = {}, claims }) {
  const alg = header.alg ?? "RS256";
  const { kid, privateKey } = keys[alg] ?? keys.RS256;
  const message = [{ alg, kid, ...header }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  const options = { PS256: { padding: crypto.constants.RSA_PKCS1_PSS_PADDING, saltLength: 32 }, ES256: { dsaEncoding: "ieee-p1363" } }[alg];
  if (alg === "none") return `${message}.`;
  if (alg === "HS256") return `${message}.${crypto.createHmac("sha256", secret).update(message).digest("base64url")}`;
  const signature = crypto.sign(alg === "EdDSA" ? null : "sha256", Buffer.from(message), { key: privateKey, ...options });
  return `${message}.${signature.toString("base64url")}`;
}

// The login page, which accepts any subject and grants every scope.
async function interact(request, response) {
  const { params } = await provider.interactionDetails(request, response);
  if (request.method === "GET") {
    response.setHeader("Content-Type", "text/html");
    return response.end('<!doctype html><link rel="icon" href="data:,"><form method="post"><input name="subject"><button>Log in</button></form>');
  }
  const accountId = new URLSearchParams(await text(request)).get("subject");
  if (!accountId) return provider.interactionFinished(request, response, { error: "access_denied" });
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  return provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}

const controls = {
  "/test/account": ({ subject, claims }) => (state.accounts[subject] = claims),
  "/test/tamper": (changes) => (state.tamper = changes),
  "/test/key-fetches": () => state.keyFetches,
  "/test/rotate": rotate,
  "/test/sign": sign,
};

rotate();
server.on("request", async (request, response) => {
  if (request.url in controls) return response.end(JSON.stringify(controls[request.url](await json(request)) ?? null));
  return request.url.startsWith("/interaction/") ? interact(request, response) : handle(request, response);
});
console.log(`issuer ${issuer}`);
