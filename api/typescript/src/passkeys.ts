// Sign-ins that a passkey can finish, by the rules of Passkeys in the Go client.
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import type { Schemas, Strongroom } from "./types.js";
import { Nodes, type Options } from "./nodes.js";
import { sha256, verifyReceipt } from "./receipt.js";
import { bareSignInID } from "./signin.js";

export interface PasskeyOptions extends Options {
  /** Your tenant, which must have a relying party in its policy. A passkey counts only with a receipt. With a tenant, so do codes. */
  tenant?: string;
  /** The path of a file from `strongroom audit policy`, read at each check. Default: the keys that more than half of `nodes` report. */
  logPolicy?: string;
}

/** A sign-in that waits for its proof. Keep it where the person can't change it, for one browser, and use it once. */
export interface Attempt {
  account: string;
  signIn: string;
  challenge?: string;
  /** TENANT/ACCOUNT in the challenge, if only one node has named them. A passkey counts only if a majority confirms them. */
  unconfirmed?: string;
}

/** A node has lied, or its answer can't be proven now. Don't let the person in, and don't tell them that they were wrong: begin again. */
export class UnprovenError extends Error {
  override name = "UnprovenError";
}

/** Computes the challenge of a sign-in, in base64url, from the request that began it, and the id and the serial in the answer. */
export function passkeyChallenge(of: { tenant: string; account: string; signIn: string; request: Schemas["NewSignIn"]; serial: string }): string {
  const { change, origin, random = "" } = of.request.passkey ?? {};
  if (change?.credentials?.some((id) => id.includes(" "))) throw new TypeError("a credential's id has a space, so it could be read as two ids");
  const subject = change?.action === "add_passkey"
    ? sha256(Buffer.from(JSON.parse(change.response ?? "").response.attestationObject, "base64url")).toString("hex")
    : [...(change?.credentials ?? [])].sort().join(" ");
  const purpose = of.request.purpose ?? (of.request.mark === undefined ? "device" : "browser");
  const texts = ["strongroom/passkey-challenge/v1", of.tenant, of.account, bareSignInID(of.signIn), purpose, change?.action ?? "", subject];
  const parts = [...texts.map((text) => Buffer.from(text)), Buffer.from(random, "base64"), Buffer.from(of.serial)];
  if (origin) parts.push(Buffer.from(origin));
  return sha256(...parts.flatMap((part) => [Buffer.from(part.length.toString(16).padStart(8, "0"), "hex"), part])).toString("base64url");
}

/** Begins and finishes sign-ins with passkeys. Keep one for the life of your program. Its methods return what the client's do. */
export class Passkeys {
  readonly #each: Nodes[];
  #keys = { text: "", asked: -Infinity };

  constructor(private readonly client: Strongroom, private readonly options: PasskeyOptions) {
    this.#each = options.nodes.map((node) => new Nodes({ ...options, nodes: [node], timeout: 3000 }));
  }

  /** Begins a sign-in, and refuses any challenge but its own. `data.passkey` has the options for the browser, unless `data.permit` lets the user in. */
  async begin(account: string, begin: Schemas["NewSignIn"] = {}): Promise<{ data?: Schemas["SignIn"]; error?: Schemas["Problem"]; attempt?: Attempt }> {
    const { tenant } = this.options, request = { ...begin, passkey: { ...begin.passkey, random: randomBytes(32).toString("base64") } };
    if (tenant) request.signed = request.browser = request.browser_token = undefined; // no receipt could confirm them
    const { data, error } = await this.client.POST("/v1/accounts/{account}/sign-ins", { params: { path: { account } }, body: request });
    if (error) return { error };
    const signIn = data.id ?? "", offer = data.passkey;
    if (!offer && !tenant) return { data, attempt: { account, signIn } };
    if ("permit" in data || data.state === "trusted" || data.state === "password_only") {
      if (tenant) await this.#checkImmediateSignIn(account, request);
      return { data: { ...data, id: undefined, passkey: undefined }, attempt: { account, signIn: "" } };
    }

    if (!offer) throw new UnprovenError("the sign-in has no options for a passkey; set passkey_rp_id in the tenant's policy");
    const stored = !tenant || offer.account === account
      ? offer.account // otherwise the tenant folds names, or the node offers an account of its own
      : await this.#agreed(account, `/sign-ins/${encodeURIComponent(bareSignInID(signIn))}`, (text) => JSON.parse(text).passkey.account);
    const challenge = passkeyChallenge({ tenant: tenant || offer.tenant, account: stored, signIn, request, serial: offer.serial });
    if (offer.get.challenge !== challenge || (offer.create ?? offer.get).challenge !== challenge) {
      throw new UnprovenError(`the node's passkey challenge doesn't belong to this sign-in in the tenant ${tenant || offer.tenant}`);
    }
    const unconfirmed = tenant ? {} : { unconfirmed: `${offer.tenant}/${offer.account}` };
    return { data, attempt: { account, signIn, challenge, ...unconfirmed } };
  }

  /** Sends a proof. Send codes through it too. With a tenant or a passkey, a permit and the outcomes accepted and done have a checked receipt. */
  async verify({ account, signIn, challenge = "", unconfirmed }: Attempt, proof: Schemas["Verification"]): Promise<{ data?: Schemas["Answer"]; error?: Schemas["Problem"] }> {
    if (proof.passkey && unconfirmed) await this.#confirmNames(account, signIn, unconfirmed);

    const { tenant } = this.options, needsReceipt = !!tenant || !!proof.passkey;
    const body = { ...proof, sign_in: signIn, receipt: proof.receipt || needsReceipt };
    const { data, error } = await this.client.POST("/v1/accounts/{account}/verifications", { params: { path: { account } }, body });
    if (error || !needsReceipt) return { data, error };
    const claimsSuccess = data.outcome === "accepted" || data.outcome === "done" || "permit" in data;
    if (!claimsSuccess) return { data };

    const open = async (maxAge: number) => verifyReceipt(await this.#policy(account, maxAge), data.receipt ?? "");
    const entry = await open(60_000).catch(async () => { // the checkpoint was late, or a node was replaced
      const path = { account, entry: `${data.entry}` };
      data.receipt = (await this.client.GET("/v1/accounts/{account}/receipts/{entry}", { params: { path }, parseAs: "text" })).data;
      return open(0);
    }).catch((cause) => Promise.reject(new UnprovenError(cause.message, { cause })));
    const said = Object.fromEntries(`${entry.detail}`.split(", ").map((part) => part.split(" ")));
    if (entry.outcome !== "accepted" || (tenant && entry.tenant !== tenant) || entry.subject !== bareSignInID(signIn) || (said.method === "passkey") !== !!proof.passkey ||
      said.challenge !== sha256(Buffer.from(challenge, "base64url")).toString("hex")) {
      throw new UnprovenError(`entry ${entry.index} of the log doesn't say that this proof finished this sign-in`);
    }
    return { data: { ...data, method: said.method, assurance: said.assurance ?? "password", credential: proof.passkey ? `${entry.key}` : data.credential } };
  }

  // confirmNames checks that a majority of the nodes has these names in the sign-in's challenge. Otherwise, a node could
  // choose whose passkey signs.
  async #confirmNames(account: string, signIn: string, names: string): Promise<void> {
    const pick = (text: string) => {
      const { passkey } = JSON.parse(text);
      return `${passkey.tenant}/${passkey.account}`;
    };
    if ((await this.#agreed(account, `/sign-ins/${encodeURIComponent(bareSignInID(signIn))}`, pick)) !== names) {
      throw new UnprovenError("the node's passkey challenge is that of another account or tenant");
    }
  }

  // checkImmediateSignIn checks a node's claim that the password or a remembered browser is enough. No receipt confirms
  // that. One node can sign in to an account that isn't keys-only anyway, so only those that are need protection.
  async #checkImmediateSignIn(account: string, request: Schemas["NewSignIn"]): Promise<void> {
    if (request.mark === undefined && !request.remembered) {
      throw new UnprovenError("the node lets the user in, although the request asks for a second factor");
    }

    const pick = (text: string) => (JSON.parse(text).protection.keys_only ? "keys only" : "other");
    if ((await this.#agreed(account, "", pick, "other")) !== "other") {
      throw new UnprovenError("the node lets the user in at once, although the account takes only passkeys");
    }
  }

  // policy has keys that are no older than maxAge. If the nodes don't agree on newer ones, the old ones stay.
  async #policy(account: string, maxAge: number): Promise<string> {
    if (this.options.logPolicy) return readFileSync(this.options.logPolicy, "utf8");
    if (performance.now() - this.#keys.asked >= maxAge) {
      const text = await this.#agreed(account, "/receipts/policy", (text) => text).catch((error) => this.#keys.text || Promise.reject(error));
      this.#keys = { text, asked: performance.now() };
    }
    return this.#keys.text;
  }

  // agreed reads from all nodes at once, and returns the text that more than half of them have in their answers. The
  // status 404 counts as ifMissing.
  async #agreed(account: string, path: string, pick: (answer: string) => string, ifMissing = ""): Promise<string> {
    const url = `https://strongroom.invalid/v1/accounts/${encodeURIComponent(account)}${path}`, votes: string[] = [];
    return Promise.any(this.#each.map(async (node) => {
      const answer = await node.fetch(new Request(url));
      let text = answer.status === 404 ? ifMissing : "";
      if (answer.ok) text = pick(await answer.text());
      votes.push(text);
      if (text && votes.filter((vote) => vote === text).length > this.#each.length / 2) return text;
      throw new Error(`a node answered with status ${answer.status}, but no majority agrees yet`);
    })).catch((cause) => Promise.reject(
      new UnprovenError(`no majority of the ${this.#each.length} listed nodes agrees; list only the current nodes`, { cause })));
  }
}
