// How the client leaves a bad path to the cluster: a node behind a load balancer, or a name that doesn't resolve.
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import dns from "node:dns";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:https";
import { tmpdir } from "node:os";
import { after, test } from "node:test";
import { connect } from "./dist/index.js";
import { ReconnectRule } from "./dist/reconnects.js";
import { Resolver } from "./dist/resolver.js";

const credentials = mkdtempSync(`${tmpdir()}/strongroom-`);
after(() => rmSync(credentials, { recursive: true }));

// makeCertificate writes PREFIXkey.pem and PREFIXcert.pem, and returns them as the options of a server.
function makeCertificate(prefix, names) {
  execSync(`openssl req -x509 -newkey ed25519 -nodes -subj /CN=${prefix}node -addext subjectAltName=${names} ` +
    `-keyout ${prefix}key.pem -out ${prefix}cert.pem`, { cwd: credentials, stdio: "ignore" });
  const read = (name) => readFileSync(`${credentials}/${prefix}${name}.pem`);
  return { key: read("key"), cert: read("cert") };
}

const tls = makeCertificate("", "IP:127.0.0.1,DNS:node.test");
const otherTLS = makeCertificate("other-", "IP:127.0.0.1,DNS:other.test");
execSync("cat cert.pem other-cert.pem >authority.pem", { cwd: credentials });

// serve starts a server, and counts its connections. handle gets the response and its connection's number, from 1.
async function serve(t, handle) {
  const numbers = new WeakMap();
  const server = createServer(tls, (request, answer) => handle(answer, numbers.get(request.socket)));
  const node = { server, connections: 0, port: 0 };
  server.on("secureConnection", (socket) => numbers.set(socket, ++node.connections));

  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  node.port = server.address().port;
  return node;
}

function refuse(answer, problem) {
  answer.writeHead(503).end(JSON.stringify({ type: `urn:strongroom:problem:${problem}`, effect: "none" }));
}

function verifyAt(...nodes) {
  const client = connect({ nodes, credentials, timeout: 60_000 });
  return () => client.POST("/v1/accounts/{account}/verifications", { params: { path: { account: "alice" } }, body: {} });
}

// mockClock returns a function that advances the monotonic clock by some milliseconds.
function mockClock(t) {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  return (time) => (now += time);
}

test("the rule reconnects after two seconds, and then every five", () => {
  const rule = new ReconnectRule();
  const times = Array.from({ length: 130 }, (_, i) => 100 * i);

  assert.deepEqual(times.filter((now) => rule.recordUnavailable(now)), [2000, 7000, 12_000]);
});

test("only a change or /readyz ends a streak", () => {
  for (const [method, pathname, reconnects] of [
    ["GET", "/v1/cluster", true], ["GET", "/readyz", false], ["POST", "/v1/accounts/alice/sign-ins", false],
  ]) {
    const rule = new ReconnectRule();
    rule.recordUnavailable(0);
    rule.recordSuccess(String(method), String(pathname));
    assert.equal(rule.recordUnavailable(2000), reconnects, `${method} ${pathname}`);
  }
});

test("a call leaves an unavailable node behind a balancer, and keeps other connections", async (t) => {
  const advance = mockClock(t);
  let refusals = 0;
  const overloaded = await serve(t, (answer) => refuse(answer, "overloaded"));
  const balancer = await serve(t, (answer, connection) => {
    if (connection > 1) return answer.end("{}");
    refusals++;
    advance(1000);
    refuse(answer, "unavailable");
  });

  await verifyAt(`127.0.0.1:${overloaded.port}`, `127.0.0.1:${balancer.port}`)();
  assert.deepEqual([refusals, balancer.connections, overloaded.connections], [3, 2, 1]);
});

test("a failed lookup falls back to the last address, whose certificate is still checked", async (t) => {
  const node = await serve(t, (answer) => answer.setHeader("Connection", "close").end("{}"));
  let failure = null;
  t.mock.method(dns, "lookup", (_name, _options, done) => done(failure, [{ address: "127.0.0.1", family: 4 }]));
  const verify = verifyAt(`node.test:${node.port}`);
  await verify();

  failure = new Error("no name server answers");
  await verify();
  assert.equal(node.connections, 2);

  node.server.setSecureContext(otherTLS);
  const impatient = connect({ nodes: [`node.test:${node.port}`], credentials, timeout: 2000 });
  await assert.rejects(impatient.GET("/readyz"), /altnames/);
});

function resolve(resolver) {
  return new Promise((done, fail) => {
    resolver.lookup("node.test", {}, (error, address) => (error ? fail(error) : done(address)));
  });
}

// settle lets all resolved promises run their callbacks.
const settle = () => new Promise((done) => setImmediate(done));

test("a failed lookup without a fallback fails", async (t) => {
  t.mock.method(dns, "lookup", (_name, _options, done) => done(new Error("no such name")));

  await assert.rejects(resolve(new Resolver()), /no such name/);
});

test("a slow lookup falls back after 700 ms, and its late answer is the next fallback", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const waiting = [];
  t.mock.method(dns, "lookup", (_name, _options, done) => waiting.push(done));
  const resolver = new Resolver();
  resolver.recordWorking("192.0.2.1");
  const found = [];
  const ask = () => resolve(resolver).then((address) => found.push(address));
  const pass = (time) => (t.mock.timers.tick(time), settle());

  ask();
  ask();
  await pass(699);
  assert.deepEqual(found, []);
  await pass(1);
  assert.deepEqual([found, waiting.length], [["192.0.2.1", "192.0.2.1"], 1]);

  waiting[0](null, [{ address: "192.0.2.2", family: 4 }]);
  await settle();
  ask();
  await pass(700);
  assert.equal(found[2], "192.0.2.2");
});
