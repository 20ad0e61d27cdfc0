// What the client does when the nodes' TPMs are overloaded.
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:https";
import { createServer as createTCPServer } from "node:net";
import { tmpdir } from "node:os";
import { after, test } from "node:test";
import { connect } from "./dist/index.js";

const credentials = mkdtempSync(`${tmpdir()}/strongroom-`);
after(() => rmSync(credentials, { recursive: true }));
execSync("openssl req -x509 -newkey ed25519 -nodes -subj /CN=node -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem",
  { cwd: credentials, stdio: "ignore" });
copyFileSync(`${credentials}/cert.pem`, `${credentials}/authority.pem`);
const tls = { key: readFileSync(`${credentials}/key.pem`), cert: readFileSync(`${credentials}/cert.pem`) };

// verifyAt returns a function that verifies a code at some servers.
async function verifyAt(t, ...servers) {
  const nodes = [];
  for (const server of servers) {
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close().closeAllConnections?.());
    nodes.push(`127.0.0.1:${server.address().port}`);
  }
  const client = connect({ nodes, credentials, timeout: 60_000 });
  return () => client.POST("/v1/accounts/{account}/verifications", { params: { path: { account: "alice" } }, body: {} });
}

test("a sign-in that TPMs refuse asks each node once", async (t) => {
  let requests = 0;
  const refuse = (_, answer) => {
    requests++;
    answer.writeHead(503, { "Module-Wait": "1000" }).end(JSON.stringify({ type: "urn:strongroom:problem:overloaded", effect: "none" }));
  };
  const verify = await verifyAt(t, createServer(tls, refuse), createServer(tls, refuse));

  await assert.rejects(verify(), (error) => error.name === "UnavailableError" && error.overloaded);
  assert.equal(requests, 2);
});

test("a handshake that a TPM refuses counts as overload", async (t) => {
  const userCanceled = Buffer.from([21, 3, 3, 0, 2, 2, 90]);
  const verify = await verifyAt(t, createTCPServer((socket) => socket.once("data", () => socket.end(userCanceled))));

  await assert.rejects(verify(), (error) => error.overloaded);
});

test("concurrent requests make one handshake at a time", async (t) => {
  let handshakes = 0, most = 0;
  const server = createServer(tls, (_, answer) => answer.end("{}"));
  server.on("connection", () => (most = Math.max(most, ++handshakes))).on("secureConnection", () => handshakes--);
  const verify = await verifyAt(t, server);

  await Promise.all(Array.from({ length: 20 }, verify));
  assert.ok(most <= 2, `${most} at once`); // the client's handshake ends before the server's
});
