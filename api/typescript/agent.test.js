// What the client does with an agent, and with permits.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { after, test } from "node:test";
import { checkPermit, connect, UnavailableError } from "./dist/index.js";

const folder = mkdtempSync(`${tmpdir()}/strongroom-`);
after(() => rmSync(folder, { recursive: true }));

// serve starts an agent on loopback, and returns its client and the headers of its requests.
async function serve(t, respond, timeout) {
  const seen = [];
  const server = createServer((request, answer) => (seen.push(request.headers), respond(answer))).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  return { seen, client: connect({ agent: { address: `127.0.0.1:${server.address().port}`, token: "right" }, timeout }) };
}

const says = (status, body) => (answer) => answer.writeHead(status).end(JSON.stringify(body));
const check = (client) => checkPermit(client, "u-1042", "permit.x");

test("the agent is reached at its socket", async (t) => {
  const socket = `${folder}/agent.sock`, client = connect({ agent: { socket } });
  await assert.rejects(check(client), UnavailableError);

  const server = createServer((_, answer) => says(204)(answer)).listen(socket);
  await once(server, "listening");
  t.after(() => server.close());
  assert.equal(await check(client), true);
});

test("the agent gets its token at its port", async (t) => {
  const { client, seen } = await serve(t, says(204));
  assert.equal(await check(client), true);
  assert.equal(seen[0].authorization, "Bearer right");
});

test("a failure isn't repeated, and an unknown outcome has its key", async (t) => {
  const unavailable = await serve(t, says(503, { effect: "none" }));
  await assert.rejects(check(unavailable.client), UnavailableError);
  assert.equal(unavailable.seen.length, 1);

  const dies = (answer) => answer.destroy(), hangs = () => {};
  for (const [respond, timeout] of [[says(502, { effect: "unknown" })], [dies], [hangs, 3000]]) {
    const { client, seen } = await serve(t, respond, timeout);
    const isUnknown = (error) => error.name === "UnknownOutcomeError" && error.idempotencyKey === seen[0]["idempotency-key"];
    await assert.rejects(check(client), isUnknown);
    assert.equal(seen.length, 1);
  }
});

test("only the status 204 lets a session go on, and only permit-ended ends it", async (t) => {
  assert.equal(await check((await serve(t, says(403, { type: "urn:strongroom:problem:permit-ended" }))).client), false);
  assert.equal(await checkPermit((await serve(t, says(204))).client, "u-1042", undefined), false);
  for (const respond of [says(200, {}), says(404), says(401, { type: "urn:strongroom:problem:token-required" })]) {
    await assert.rejects(check((await serve(t, respond)).client), /checking the permit/);
  }
});

test("the agent's settings are checked", () => {
  connect({ agent: { address: "[::1]:731", token: "token" } });
  for (const agent of [{}, { socket: undefined }, { address: "127.0.0.1:731" }, { address: "192.0.2.1:731", token: "token" }]) {
    assert.throws(() => connect({ agent }), TypeError, JSON.stringify(agent));
  }
  assert.throws(() => connect({ agent: { socket: "s" }, nodes: ["n1:7300"] }), TypeError);
});
