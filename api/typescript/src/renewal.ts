// Renews the key in a folder, with the same files as `strongroom client renew`.
import { createHash, createPrivateKey, generateKeyPairSync, type KeyObject, randomUUID } from "node:crypto";
import { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { publicHalf, selfSigned, signed } from "./certificate.js";
import { Nodes, type Options } from "./nodes.js";
import { applySignedRoots, parseRoots } from "./roots.js";
import type { components } from "./schema.js";

type Schemas = components["schemas"];
const day = 86_400_000, maxEarlier = 40;

/**
 * Puts a new key in the place of the old one, which works for ten more minutes. If it is interrupted, call it again. It also works for 30
 * days after the key has expired, and if the cluster was restored from a backup with one of the last 40 keys.
 */
export async function renewKey(options: Options): Promise<Schemas["Client"]> {
  const file = (name: string) => join(options.credentials, name), keyIn = (name: string) => createPrivateKey(readFileSync(file(name)));
  const old = keyIn("key.pem"), interrupted = existsSync(file("key.next.pem"));
  if (!interrupted) {
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    write(file("key.next.pem"), privateKey.export({ type: "pkcs8", format: "pem" }), 0o600);
  }
  const next = keyIn("key.next.pem"), digest = (key: KeyObject) => createHash("sha256").update(publicHalf(key)).digest("hex");
  const text = Buffer.from(`strongroom renewal v1\nold: SHA-256 ${digest(old)}\nnew: SHA-256 ${digest(next)}\n`);
  const signatures = { signature: signed(old, text).toString("base64"), proof: signed(next, text).toString("base64") };
  const earlier = keep(file("renewals.json"), { old_key: publicHalf(old).toString("base64"), ...signatures });
  const ask = (key: KeyObject, more?: object) => new Nodes(options, key).fetch(new Request("https://strongroom.invalid/v1/clients/renewals", {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ public_key: publicHalf(next).toString("base64"), ...signatures, ...more }),
  }));
  let answer = await ask(old);
  if (earlier.length > 0 && (await refused(answer))) answer = await ask(old, { earlier });
  const taken = interrupted && (await refused(answer)) && (await ask(next)).ok;
  if (!answer.ok && !taken) {
    const problem = (await answer.json()) as Schemas["Problem"];
    throw new Error(`renewing the key: ${problem.title}`, { cause: problem });
  }
  move(file("key.next.pem"), file("key.pem"));
  write(file("cert.pem"), selfSigned(next), 0o644);
  if (taken) return renewKey(options); // it may have expired since
  const { authority, roots = [], ...renewed } = (await answer.json()) as Schemas["Client"];
  keepAuthority(file("authority.pem"), authority ?? "", roots);
  if (roots.length > 0) await ask(next).catch(() => undefined); // names the new roots; if it fails, the next request does
  return renewed;
}

/** Sends requests as nodes.fetch does. It renews the key every day, and when a node refuses it. */
export function renewing(options: Options, nodes: Nodes): (request: Request) => Promise<Response> {
  let running: Promise<boolean> | undefined, ended = -Infinity, worked = false;
  const renew = () => (running ??= renewKey(options)
    .then(() => true, (error) => (process.emitWarning(error), false))
    .then((ok) => {
      [running, ended, worked] = [undefined, performance.now(), ok];
      nodes.reload();
      return ok;
    }));
  const renewIfDue = () => {
    const made = statSync(join(options.credentials, "key.pem"), { throwIfNoEntry: false })?.mtimeMs;
    if (made !== undefined && Math.abs(Date.now() - made) >= day) void renew();
  };
  renewIfDue();
  setInterval(renewIfDue, 600_000).unref();
  return async (request) => {
    const again = request.clone(), sent = performance.now();
    const answer = await nodes.fetch(request);
    if (!(await refused(answer))) return answer;
    const known = ended > sent || (!worked && performance.now() - ended < 2000); // otherwise each call of a suspended client would try
    if (!(known && !running ? worked : await renew())) return answer;
    const key = request.headers.get("Idempotency-Key"); // an earlier attempt may have had an effect
    if (key !== null) again.headers.set("Idempotency-Key", key);
    return nodes.fetch(again);
  };
}

async function refused(answer: Response): Promise<boolean> {
  if (answer.status !== 403) return false;
  const problem = (await answer.clone().json().catch(() => undefined)) as Schemas["Problem"] | undefined;
  return problem?.type === "urn:strongroom:problem:unknown-client";
}

// keep stores a renewal before it is sent, and returns those before it.
function keep(path: string, renewal: Schemas["EarlierRenewal"]): Schemas["EarlierRenewal"][] {
  let earlier: Schemas["EarlierRenewal"][];
  try {
    earlier = (JSON.parse(readFileSync(path, "utf8")) as typeof earlier).filter((e) => e.old_key !== renewal.old_key).slice(-maxEarlier);
  } catch {
    earlier = []; // the file is missing or damaged, and only a restore needs it
  }
  write(path, JSON.stringify([...earlier, renewal]), 0o644);
  return earlier;
}

// keepAuthority takes the authority's renewed certificates if they have a key that is trusted already, and what the safe has signed.
function keepAuthority(path: string, offered: string, signedRoots: Schemas["SignedRoot"][]): void {
  const known = parseRoots(readFileSync(path, "utf8"));
  const renewed = parseRoots(offered).filter((c) => known.some((k) => c.verify(k.publicKey) && c.publicKey.equals(k.publicKey)));
  // A thief of an old key could give it the name of a later root, which would outlast the end of the old ones.
  const isSameRoot = (c: (typeof known)[number]) => known.some((k) =>
    k.publicKey.equals(c.publicKey) && k.subject === c.subject && k.subjectAltName === c.subjectAltName);
  const added = renewed.filter((c) => isSameRoot(c) && !known.some((k) => k.raw.equals(c.raw)));
  const next = applySignedRoots([...added, ...known], signedRoots).join("");
  if (next !== known.join("")) write(path, next, 0o644);
}

// write replaces a file so that it survives a power cut.
function write(path: string, content: string | Buffer, mode: number): void {
  const temporary = join(dirname(path), `.${randomUUID()}`);
  writeFileSync(temporary, content, { mode, flag: "wx" });
  sync(temporary, "r+");
  move(temporary, path);
}

function move(from: string, to: string): void {
  renameSync(from, to);
  if (process.platform !== "win32") sync(dirname(to), "r"); // Windows can't sync a folder
}

function sync(path: string, flags: string): void {
  const file = openSync(path, flags);
  try {
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}
