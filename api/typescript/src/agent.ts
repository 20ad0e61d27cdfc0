// Sends a request to the agent. That has the key, chooses a node and repeats requests, so each one is sent once.
import { randomUUID } from "node:crypto";
import { type IncomingMessage, request as http } from "node:http";
import { BlockList, isIP } from "node:net";
import { buffer } from "node:stream/consumers";
import { toResponse, UnavailableError, UnknownOutcomeError } from "./nodes.js";

export interface AgentOptions {
  /** Where the agent answers: the path of its Unix socket, or IP:PORT on loopback with the line in its token_file. */
  agent: { socket: string } | { address: string; token: string };
  /** Milliseconds for a call. Default: 30,000, which outlasts the agent's own limit. The time in `wait` is added. */
  timeout?: number;
}

/** Returns the function that sends requests to the agent. */
export function fetchFromAgent({ agent, timeout = 30_000 }: AgentOptions): (request: Request) => Promise<Response> {
  if (!(typeof timeout === "number" && timeout > 0)) throw new TypeError("timeout must be a positive number of milliseconds");
  const target = findTarget(agent);

  return async (request) => {
    const { pathname, search, searchParams } = new URL(request.url);
    const { method, headers, signal } = request;
    const changes = method !== "GET";
    const key = changes ? (headers.get("Idempotency-Key") ?? randomUUID()) : undefined;
    const body = Buffer.from(await request.arrayBuffer());
    if (key !== undefined) headers.set("Idempotency-Key", key);
    if (body.length > 0) headers.set("Content-Length", `${body.length}`); // Node.js sets none for DELETE
    if ("token" in agent) headers.set("Authorization", `Bearer ${agent.token}`);

    // Each request has its own connection. Otherwise, a restart of the agent would leave outcomes unknown.
    const sent = http({ ...target, path: pathname + search, method, headers: Object.fromEntries(headers), signal, agent: false });
    const wait = 1000 * Math.max(0, Number(searchParams.get("wait")) || 0);
    const timer = setTimeout(() => sent.destroy(new Error("the agent did not answer in time")), timeout + wait);
    let mayBeDone = false, failure: unknown;
    sent.on("socket", (socket) => socket.once("connect", () => (mayBeDone = changes)));

    try {
      const answer = await new Promise<IncomingMessage>((resolve, reject) => sent.on("response", resolve).on("error", reject).end(body));
      if ((answer.statusCode ?? 500) < 500) return await toResponse(answer, request);

      const problem = JSON.parse(`${await buffer(answer)}`) as { title?: string; detail?: string; effect?: string };
      mayBeDone &&= problem.effect !== "none";
      failure = new Error(`${problem.title}: ${problem.detail ?? "no details"}`, { cause: problem });
    } catch (error) {
      signal.throwIfAborted();
      failure = error;
    } finally {
      clearTimeout(timer);
    }

    if (mayBeDone) throw new UnknownOutcomeError(key, failure);
    throw new UnavailableError(`asking the agent: ${failure}`, { cause: failure });
  };
}

// findTarget checks the settings, and returns where to connect.
function findTarget(agent: AgentOptions["agent"]): { socketPath: string } | { host: string; port: number } {
  if ("socket" in agent) {
    if (!agent.socket) throw new TypeError("agent.socket must be the path of the agent's socket");
    return { socketPath: agent.socket };
  }

  const [, host = "", port] = /^\[?(.+?)\]?:(\d+)$/.exec(agent.address) ?? [];
  const loopback = new BlockList();
  loopback.addSubnet("127.0.0.0", 8);
  loopback.addAddress("::1", "ipv6");
  if (!loopback.check(host, isIP(host) === 6 ? "ipv6" : "ipv4")) {
    throw new TypeError("agent.address must be IP:PORT on loopback, because nothing is encrypted");
  }
  if (!agent.token) throw new TypeError("agent.address needs agent.token");
  return { host, port: Number(port) };
}
