import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { request } from "node:http";
import { createInterface } from "node:readline/promises";
import { text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";

const [socketPath, account] = process.argv.slice(2);

async function post(/** @type {string} */ operation, /** @type {object} */ body) {
  const path = `/v1/accounts/${encodeURIComponent(account)}/${operation}`;
  const headers = { "Content-Type": "application/json", "Idempotency-Key": randomUUID() }; // the same for each try
  for (const pause of [0, 1000, 2000, 3000]) {
    await setTimeout(pause);
    const call = request({ socketPath, method: "POST", path, headers, signal: AbortSignal.timeout(20_000) }).end(JSON.stringify(body));
    const reply = await once(call, "response").then(async ([r]) => ({ status: r.statusCode, body: await text(r) })).catch(console.error);
    if (reply && (reply.status < 300 || (reply.status === 422 && "code" in body))) return JSON.parse(reply.body); // 422: a typo
    if (reply && reply.status < 500) throw new Error(reply.body);
  }
  throw new Error("No answer. Try again later."); // never say that the code was wrong
}

const signIn = await post("sign-ins", {});
const terminal = createInterface(process.stdin, process.stdout);
const answer = await post("verifications", { sign_in: signIn.id, code: await terminal.question("Code: ") });
const isOwner = answer.outcome === "accepted" && answer.proof && !answer.renamed;
console.log(isOwner ? "Welcome." : "Refused.");
process.exit(isOwner ? 0 : 1);
