// A command line that signs in as a public client: with PKCE, and on a loopback port that the system chooses.
// Usage: node login.mjs PORTAL-URL CLIENT-ID ALGORITHM
import { once } from "node:events";
import { createServer } from "node:http";
import * as client from "openid-client";

const [portal, clientID, algorithm] = process.argv.slice(2);
const execute = [client.enableNonRepudiationChecks, client.allowInsecureRequests]; // the second is for http on loopback only
const config = await client.discovery(new URL(portal), clientID, { id_token_signed_response_alg: algorithm }, client.None(), { execute });

const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
const callback = `http://127.0.0.1:${port}/callback`;

/** @type {{expectedState: string, expectedNonce: string, pkceCodeVerifier: string}} */
const checks = { expectedState: client.randomState(), expectedNonce: client.randomNonce(), pkceCodeVerifier: client.randomPKCECodeVerifier() };
const address = client.buildAuthorizationUrl(config, {
  scope: "openid email",
  redirect_uri: callback,
  state: checks.expectedState,
  nonce: checks.expectedNonce,
  code_challenge: await client.calculatePKCECodeChallenge(checks.pkceCodeVerifier),
  code_challenge_method: "S256",
});
console.log(`Open ${address}`);

const [request, response] = await once(server, "request");
const tokens = await client.authorizationCodeGrant(config, new URL(request.url, callback), checks);
const { email } = await client.fetchUserInfo(config, tokens.access_token, tokens.claims().sub);
response.setHeader("Connection", "close").end(`Signed in as ${email}`);
server.close();
