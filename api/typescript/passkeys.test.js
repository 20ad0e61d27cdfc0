// `make interop` also signs in with a passkey at real nodes, and compares verifyReceipt with the verifier in Go.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { passkeyChallenge } from "./dist/index.js";

test("challenges are those of the golden file", () => {
  const examples = JSON.parse(readFileSync("../wire/testdata/passkey-challenge.json", "utf8"));
  assert.ok(examples.length > 2);
  for (const example of examples) assert.equal(passkeyChallenge({ ...example, signIn: example.sign_in }), example.challenge, example.about);
});

test("a sign-in with a mark has the bare id and the purpose browser", () => {
  const of = (signIn, request) => passkeyChallenge({ tenant: "acme", account: "alice", signIn, request, serial: "0" });
  assert.equal(of("id.secret", { mark: "", passkey: {} }), of("id", { purpose: "browser", passkey: {} }));
});

test("one id can't stand for two", () => {
  const request = { purpose: "change", passkey: { change: { action: "keys_only_on", credentials: ["a", "b c"] } } };
  assert.throws(() => passkeyChallenge({ tenant: "acme", account: "alice", signIn: "id", request, serial: "0" }), /has a space/);
});
