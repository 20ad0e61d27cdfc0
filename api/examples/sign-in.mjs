// Signs in a user whose password is right: node sign-in.mjs SOCKET USER-ID
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { createInterface } from "node:readline/promises";
import { text } from "node:stream/consumers";

const socketPath = process.argv[2];
const account = encodeURIComponent(process.argv[3]);
const markFile = `mark-${account}`; // stands for a column of your users' table

async function ask(/** @type {string} */ operation, /** @type {object} */ body) {
  const path = `/v1/accounts/${account}${operation}`;
  const headers = { "Content-Type": "application/json" };
  const call = request({ socketPath, method: "POST", path, headers, signal: AbortSignal.timeout(20_000) });
  const [response] = await once(call.end(JSON.stringify(body)), "response");

  const answer = JSON.parse(await text(response));
  if (answer.mark) writeFileSync(markFile, answer.mark);
  return answer;
}

let answer = await ask("/sign-ins", { mark: existsSync(markFile) ? readFileSync(markFile, "utf8") : "" });
if (answer.id) {
  const code = await createInterface(process.stdin, process.stdout).question("Code: ");
  answer = await ask("/verifications", { sign_in: answer.id, code });
}

console.log(answer.permit ? "Welcome." : `Refused: ${answer.outcome ?? answer.title}`);
process.exit(answer.permit ? 0 : 1);
