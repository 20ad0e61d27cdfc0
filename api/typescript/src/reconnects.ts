// An address may be a load balancer. If its node can't work, only a new connection lets the balancer choose another.
import type { Agent } from "node:https";
import type { Socket } from "node:net";

// An address must have been unavailable for this many milliseconds. An election is usually over by then.
const unavailableTime = 2000;

// A node's module signs each handshake, so the client reconnects to an address at most this often.
const reconnectPause = 5000;

/** Decides when to connect to one address again. Times are milliseconds on a monotonic clock. */
export class ReconnectRule {
  #unavailableSince?: number;
  #reconnectedAt = -Infinity;

  /** Records the problem `unavailable`, and returns whether to reconnect now. */
  recordUnavailable(now: number): boolean {
    this.#unavailableSince ??= now;
    const isLasting = now - this.#unavailableSince >= unavailableTime;
    if (!isLasting || now - this.#reconnectedAt < reconnectPause) return false;

    this.#reconnectedAt = now;
    return true;
  }

  /** Records a success. Only a change or /readyz counts, because a node that is cut off still answers some GETs. */
  recordSuccess(method: string, pathname: string): void {
    if (method !== "GET" || pathname === "/readyz") this.#unavailableSince = undefined;
  }
}

/** Closes an agent's connections to one node: the free ones now, and the others when their requests are over. */
export function retireConnections(agent: Agent, node: URL): void {
  for (const socket of listConnections(agent.freeSockets, node)) socket.destroy();
  for (const socket of listConnections(agent.sockets, node)) socket.once("free", () => socket.destroy());
}

/** Lists the open connections to one node in an agent's `sockets` or `freeSockets`. */
export function listConnections(pool: Agent["sockets"], node: URL): Socket[] {
  const prefix = `${node.hostname.replace(/^\[|\]$/g, "")}:${node.port || 443}:`;
  return Object.entries(pool)
    .flatMap(([name, sockets]) => (name.startsWith(prefix) ? (sockets ?? []) : []))
    .filter((socket) => !socket.destroyed);
}
