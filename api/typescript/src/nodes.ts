// Sends a request to one node after the other, by the rules in "When something goes wrong" of the API's README.
import { createPrivateKey, type KeyObject, randomUUID, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request as https } from "node:https";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { createSecureContext } from "node:tls";
import { selfSigned } from "./certificate.js";
import { Handshakes } from "./handshakes.js";
import { ReconnectRule, retireConnections } from "./reconnects.js";
import { resolverFor } from "./resolver.js";
import { formatRootsHeader } from "./roots.js";

export interface Options {
  /** The API addresses of the nodes, as host:port, best first. */
  nodes: string[];
  /** The folder with key.pem, cert.pem and authority.pem. A renewed key is used without a restart. */
  credentials: string;
  /** Milliseconds for a call, with its repetitions on other nodes. Default: 10,000. A node that hangs takes 4,000 of them. The time in `wait` is added. */
  timeout?: number;
  /** Renew the key every day, and at once when a node refuses it. Set it in one process for each folder. Failures are process warnings. */
  renew?: boolean;
}

/** No node could do it in time. Nothing was done. */
export class UnavailableError extends Error {
  override name = "UnavailableError";
  /** The nodes' TPMs are overloaded. Tell the user that the service is busy, and don't repeat a sign-in by yourself. */
  overloaded = false;
}

/** It may have been done. Repeat it with the same Idempotency-Key. Never tell the person that the code was wrong. */
export class UnknownOutcomeError extends Error {
  override name = "UnknownOutcomeError";
  constructor(readonly idempotencyKey: string | undefined, cause: unknown) {
    super(`the outcome is unknown: ${cause}`, { cause });
  }
}

// A node gets this long, so that one that hangs leaves time for another. It can hold an answer for 2 s, and a receipt for 3 s.
const attemptTime = 4000;

// A request that makes a seed gets this much longer. A slow TPM needs 3 s for one, and others may be ahead.
const enrolmentTime = 6000;
const enrolmentFields = ['"public_key"', '"authenticator"'];

// Anybody can cause these requests, and the user can try again. So they ask each node only once if the TPMs are busy.
function isSignInOrLink(pathname: string, body: Buffer): boolean {
  return pathname.endsWith("/verifications") || pathname.endsWith("/sign-ins") || body.includes('"link_token"');
}

// A node ends a handshake with the alert user_canceled if its TPM has no time for it.
function isBusyHandshake(error: unknown): boolean {
  return /alert user cancel/i.test(`${error}`);
}

/** Reads a whole answer, or passes a stream of events on. */
export async function toResponse(answer: IncomingMessage, request: Request): Promise<Response> {
  const init = { status: answer.statusCode, headers: answer.headers as Record<string, string> };
  if (answer.headers["content-type"]?.startsWith("text/event-stream")) {
    answer.setTimeout(45_000, () => answer.destroy(new Error("the node's stream was silent for 45 s"))); // a node sends something every 15 s
    answer.once("close", () => request); // keeps the request: if it is garbage-collected, its signal never fires
    return new Response(Readable.toWeb(answer) as ReadableStream, init);
  }

  const content = await buffer(answer);
  return new Response(content.length > 0 ? new Uint8Array(content) : null, init);
}

export class Nodes {
  #current = 0; // is asked as long as it answers
  #roots = ""; // the header Trusted-Roots, for the connections of the agent
  #handshakes = new Handshakes();
  #reconnects: ReconnectRule[]; // for each of nodes
  #loaded?: { agent: Agent; files: string; at: number };

  // With own, that key is shown in the place of the folder's.
  constructor(private readonly options: Options, private readonly own?: KeyObject) {
    if (options.nodes.length === 0 || !options.nodes.every((node) => /^[^/]+:\d+$/.test(node))) {
      throw new TypeError("nodes must be a list of host:port");
    }
    if (options.timeout !== undefined && !(typeof options.timeout === "number" && options.timeout > 0)) {
      throw new TypeError("timeout must be a positive number of milliseconds");
    }
    this.#reconnects = options.nodes.map(() => new ReconnectRule());
    this.#agent();
  }

  async fetch(request: Request): Promise<Response> {
    const { nodes, timeout = 10_000 } = this.options;
    const url = new URL(request.url), { pathname, searchParams } = url;
    const changes = request.method !== "GET";
    const key = changes && pathname.startsWith("/v1/accounts/") ? (request.headers.get("Idempotency-Key") ?? randomUUID()) : undefined;
    if (key !== undefined) request.headers.set("Idempotency-Key", key);
    const body = Buffer.from(await request.arrayBuffer());
    if (body.length > 0) request.headers.set("Content-Length", `${body.length}`); // Node.js sets none for DELETE
    const wait = 1000 * Math.max(0, Number(searchParams.get("wait")) || 0);
    const makesSeed = key !== undefined && enrolmentFields.some((field) => body.includes(field));
    const extra = makesSeed ? enrolmentTime : 0;
    const begun = Date.now(), end = begun + timeout + wait + extra;
    let unknown: unknown; // the first failure after which it may have been done
    let overloaded = false;
    const endsIfBusy = key !== undefined && isSignInOrLink(pathname, body);
    for (let first = this.#current, tries = 0; ; ) {
      const at = (first + tries++) % nodes.length;
      let reached = false, failure: unknown;
      try {
        const left = Math.max(0, begun + wait - Date.now()); // the next node doesn't wait from the start
        if (wait > 0 && tries > 1) searchParams.set("wait", `${Math.floor(left / 1000)}`);
        const time = Math.min(attemptTime + extra + left, end - Date.now());
        const answer = await this.#ask(`https://${nodes[at]}${pathname}${url.search}`, request, body, time, () => (reached = true));
        if (answer.ok) this.#reconnects[at].recordSuccess(request.method, pathname);
        if (answer.status < 500) {
          this.#current = at;
          return answer;
        }
        const problem = (await answer.json()) as { type?: string; title?: string; effect?: string };
        overloaded ||= answer.headers.has("Module-Wait") && `${problem.type}`.endsWith(":overloaded");
        if (`${problem.type}`.endsWith(":unavailable")) this.#reconnectIfDue(at);
        reached = problem.effect !== "none";
        failure = new Error(`${nodes[at]}: ${problem.title}`, { cause: problem });
      } catch (error) {
        request.signal.throwIfAborted();
        overloaded ||= isBusyHandshake(error);
        failure = error;
      }
      if (this.#current === at) this.#current = (at + 1) % nodes.length;
      if (reached && changes) unknown ??= failure;
      const endsRound = tries % nodes.length === 0;
      const longestRest = overloaded ? 1000 : Math.min(1000, 50 * tries);
      const rest = endsRound ? longestRest * (0.5 + Math.random() / 2) : 0;
      const isRefused = endsRound && overloaded && endsIfBusy && !unknown;
      if (isRefused || Date.now() + rest + 100 >= end || (unknown && key === undefined)) {
        if (unknown) throw new UnknownOutcomeError(key, unknown);
        throw Object.assign(new UnavailableError(`no node is available: ${failure}`, { cause: failure }), { overloaded });
      }
      await pause(rest);
    }
  }

  // reconnectIfDue records that a node has answered `unavailable`, and drops its connections if that has lasted.
  #reconnectIfDue(at: number): void {
    if (this.#reconnects[at].recordUnavailable(performance.now())) {
      retireConnections(this.#agent(), new URL(`https://${this.options.nodes[at]}`));
    }
  }

  // ask sends a request to one node. It calls reached as soon as the node may have read it.
  async #ask(url: string, request: Request, body: Buffer, time: number, reached: () => void): Promise<Response> {
    const { method, headers, signal } = request;
    const agent = this.#agent();
    const node = new URL(url), late = new AbortController();
    const resolver = resolverFor(node.host);
    const timer = setTimeout(() => late.abort(new Error(`${node.host} did not answer in time`)), time);
    try {
      const answer = await new Promise<IncomingMessage>((resolve, reject) => {
        const begin = () => {
          const allHeaders = { ...Object.fromEntries(headers), "trusted-roots": this.#roots };
          const sent = https(url, { method, headers: allHeaders, agent, signal, lookup: resolver.lookup });
          late.signal.addEventListener("abort", () => sent.destroy(late.signal.reason));
          sent.on("socket", (socket) => {
            if (!socket.connecting) return reached();
            socket.once("secureConnect", reached).once("secureConnect", () => resolver.recordWorking(socket.remoteAddress));
          });
          return sent.on("response", resolve).on("error", reject).end(body);
        };
        this.#handshakes.send(node, agent, late.signal, begin).catch(reject);
      });
      return await toResponse(answer, request);
    } finally {
      clearTimeout(timer);
    }
  }

  /** Makes the next request read the key again. */
  reload(): void {
    if (this.#loaded) this.#loaded.at = -Infinity;
  }

  // agent has the connections. It looks for a renewed key once a second at most.
  #agent(): Agent {
    const loaded = this.#loaded, at = performance.now();
    if (loaded && at - loaded.at < 1000) return loaded.agent;
    try {
      const read = (name: string) => readFileSync(join(this.options.credentials, `${name}.pem`), "utf8");
      const key = this.own ?? createPrivateKey(read("key")), cert = read("cert"), ca = read("authority");
      const fits = new X509Certificate(cert).checkPrivateKey(key); // not while a renewal is under way, or if it was interrupted
      const files = `${cert}${ca}${fits}`;
      const agent = loaded?.files === files ? loaded.agent : new Agent({
        keepAlive: !this.own,
        secureContext: createSecureContext({ key: key.export({ type: "pkcs8", format: "pem" }), cert: fits ? cert : selfSigned(key), ca }),
      });
      if (agent !== loaded?.agent) this.#roots = formatRootsHeader(ca);
      this.#loaded = { agent, files, at };
      return agent;
    } catch (error) {
      if (!loaded) throw error;
      return loaded.agent; // somebody is writing the files
    }
  }
}
