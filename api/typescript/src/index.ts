// The client of Strongroom's API. `npm run build` generates schema.ts from openapi.json: all paths, fields and their documentation.
import createClient from "openapi-fetch";
import { type AgentOptions, fetchFromAgent } from "./agent.js";
import { Nodes, type Options } from "./nodes.js";
import { renewing } from "./renewal.js";
import type { Paths, Strongroom } from "./types.js";

export type { AgentOptions } from "./agent.js";
export { type Options, UnavailableError, UnknownOutcomeError } from "./nodes.js";
export { type Attempt, passkeyChallenge, type PasskeyOptions, Passkeys, UnprovenError } from "./passkeys.js";
export { checkPermit } from "./permit.js";
export { verifyReceipt } from "./receipt.js";
export { renewKey } from "./renewal.js";
export { bareSignInID, isSignedIn } from "./signin.js";
export type { Schemas, Strongroom } from "./types.js";
export { readVerdict, type Verdict } from "./verdict.js";

/** Makes a client of an agent, or of the nodes. It connects with the first call. Keep one for the life of your program. */
export function connect(options: Options | AgentOptions): Strongroom {
  if ("agent" in options && "nodes" in options) throw new TypeError("agent can't be combined with nodes");

  const fetch = "agent" in options ? fetchFromAgent(options) : fetchFromNodes(options);
  return createClient<Paths>({ baseUrl: "https://strongroom.invalid", fetch, pathSerializer: fill, bodySerializer: encode });
}

function fetchFromNodes(options: Options): (request: Request) => Promise<Response> {
  const nodes = new Nodes(options);
  return options.renew ? renewing(options, nodes) : (request) => nodes.fetch(request);
}

// encode refuses a lost sign_in. JSON would leave it out, and then Don't Allow wouldn't count.
function encode(body: unknown): string {
  return JSON.stringify(body, (name, value) => {
    if (name === "sign_in" && value === undefined) throw new TypeError("sign_in is undefined: begin a new sign-in");
    return value;
  });
}

// fill refuses names that would turn a URL into that of another operation.
function fill(path: string, values: Record<string, unknown>): string {
  return path.replace(/\{(\w+)\}/g, (_, name: string) => {
    if (!["string", "number", "bigint"].includes(typeof values[name])) throw new TypeError(`${name} must be a string or a number`);
    const value = String(values[name]);
    if (["", ".", ".."].includes(value)) throw new TypeError(`${name} is empty, or is only dots`);
    return encodeURIComponent(value);
  });
}
