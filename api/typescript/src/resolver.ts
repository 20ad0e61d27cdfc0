// Looks up the names of nodes, and falls back to the last address that worked. Otherwise, DNS would be a single point
// of failure. Only the IP address is replaced, so certificates are still checked against the name.
import dns, { type LookupAddress, type LookupOptions } from "node:dns";
import { isIP, type LookupFunction } from "node:net";

// A lookup gets this many milliseconds if there is a fallback. The system waits 5 s for a silent name server.
const lookupTime = 700;

/** Resolves the name of one node. */
export class Resolver {
  #fallback?: LookupAddress[];
  #pending?: Promise<LookupAddress[]>; // shared, because each lookup that hangs holds one of Node.js's few threads

  /** Records the address of a connection whose certificate was accepted. */
  recordWorking(address: string | undefined): void {
    if (address) this.#fallback = [{ address, family: isIP(address) }];
  }

  /** The option `lookup` of a connection. */
  readonly lookup: LookupFunction = (hostname, options, callback) => {
    this.#resolve(hostname, options).then(
      (found) => (options.all ? callback(null, found) : callback(null, found[0].address, found[0].family)),
      (error) => callback(error, ""),
    );
  };

  #resolve(hostname: string, options: LookupOptions): Promise<LookupAddress[]> {
    this.#pending ??= lookUpAll(hostname, options).finally(() => (this.#pending = undefined));
    const pending = this.#pending;
    const fallback = this.#fallback;
    if (!fallback) return pending;

    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        resolve(fallback);
        pending.then((found) => this.#takeLateAnswer(found), () => {});
      }, lookupTime);
      pending.then(resolve, () => resolve(fallback)).finally(() => clearTimeout(timer));
    });
  }

  // takeLateAnswer replaces a fallback that DNS no longer lists. Otherwise, the client would never follow a node that
  // moves while DNS is slow.
  #takeLateAnswer(found: LookupAddress[]): void {
    const isListed = found.some(({ address }) => address === this.#fallback?.[0].address);
    if (!isListed) this.#fallback = found;
  }
}

function lookUpAll(hostname: string, options: LookupOptions): Promise<LookupAddress[]> {
  return new Promise((resolve, reject) => {
    dns.lookup(hostname, { ...options, all: true }, (error, found) => (error ? reject(error) : resolve(found)));
  });
}

// All clients of a process share the resolvers, because each key renewal makes a client of its own.
const resolvers = new Map<string, Resolver>();

/** Returns the resolver of a node's host:port. */
export function resolverFor(node: string): Resolver {
  const resolver = resolvers.get(node) ?? new Resolver();
  resolvers.set(node, resolver);
  return resolver;
}
