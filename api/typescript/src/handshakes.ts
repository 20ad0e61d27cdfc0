// A node's module signs each TLS handshake, so the client makes one at a time with each node.
import type { ClientRequest } from "node:http";
import type { Agent } from "node:https";
import { listConnections } from "./reconnects.js";

export class Handshakes {
  #underWay = new Map<string, Promise<void>>(); // by host:port; each resolves when its handshake is over

  // send calls begin once the agent has a free connection to the node, or may open one. It throws when the signal fires.
  async send(node: URL, agent: Agent, signal: AbortSignal, begin: () => ClientRequest): Promise<void> {
    while (this.#underWay.has(node.host) && !hasFreeConnection(agent, node)) {
      await resolveUnlessAborted(this.#underWay.get(node.host)!, signal);
    }

    const sent = begin();
    if (sent.reusedSocket) return;
    const handshake = new Promise<void>((resolve) => {
      sent.once("socket", (socket) => socket.once("secureConnect", resolve)).once("close", resolve);
    }).then(() => {
      if (this.#underWay.get(node.host) === handshake) this.#underWay.delete(node.host);
    });
    this.#underWay.set(node.host, handshake);
  }
}

function hasFreeConnection(agent: Agent, node: URL): boolean {
  return listConnections(agent.freeSockets, node).length > 0;
}

function resolveUnlessAborted(promise: Promise<void>, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    signal.addEventListener("abort", abort, { once: true });
    void promise.then(resolve).finally(() => signal.removeEventListener("abort", abort));
  });
}
