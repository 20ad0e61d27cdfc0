// Follows a rotation of the cluster's authority, by the same rules as the Go client.
import { createHash, createPublicKey, verify, X509Certificate } from "node:crypto";
import type { components } from "./schema.js";

type SignedRoot = components["schemas"]["SignedRoot"];

/** Reads the certificates in an authority.pem. */
export function parseRoots(pem: string): X509Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return blocks.map((block) => new X509Certificate(block));
}

/** Returns the header Trusted-Roots for an authority.pem. */
export function formatRootsHeader(pem: string): string {
  const keys = parseRoots(pem).map((root) => root.publicKey.export({ type: "spki", format: "der" }));
  return keys.slice(-16).map((key) => sha256(key).toString("hex", 0, 8)).join(" ");
}

/** Adds the roots that the safe has signed, and removes those that it has ended. Whoever answers may have a stolen key of the authority. */
export function applySignedRoots(roots: X509Certificate[], offered: SignedRoot[]): X509Certificate[] {
  for (const signed of offered) {
    const next = new X509Certificate(Buffer.from(signed.certificate, "base64"));
    const isOfCluster = (root: X509Certificate) => readName(root, "CN") === readName(next, "CN");
    const isNext = (root: X509Certificate) => root.raw.equals(next.raw);
    const newest = roots.filter(isOfCluster).sort((a, b) => readVersion(b) - readVersion(a))[0];
    if (newest === undefined || !namesSafe(newest, signed)) continue;
    if (!roots.some(isNext)) {
      if (readVersion(next) < readVersion(newest) || !isSignedBySafe(signed, "new root", signed.signature)) continue;
      roots = [...roots, next];
    }
    if (isSignedBySafe(signed, "end of earlier roots", signed.end_signature)) {
      roots = roots.filter((root) => isNext(root) || !isOfCluster(root) || readVersion(root) > readVersion(next));
    }
  }
  return roots;
}

function sha256(data: Buffer): Buffer {
  return createHash("sha256").update(data).digest();
}

function readName(root: X509Certificate, attribute: string): string | undefined {
  return root.subject.split("\n").find((line) => line.startsWith(`${attribute}=`))?.slice(attribute.length + 1);
}

function readVersion(root: X509Certificate): number {
  return Number(readName(root, "serialNumber")) || 1;
}

function namesSafe(root: X509Certificate, signed: SignedRoot): boolean {
  return root.subjectAltName === `URI:ni:///sha-256;${sha256(Buffer.from(signed.safe_key, "base64")).toString("base64url")}`;
}

function isSignedBySafe(signed: SignedRoot, statement: string, signature: string | undefined): boolean {
  const key = createPublicKey({ key: Buffer.from(signed.safe_key, "base64"), format: "der", type: "spki" });
  const text = `strongroom ${statement} v1\nroot: SHA-256 ${sha256(Buffer.from(signed.certificate, "base64")).toString("hex")}\n`;
  return signature !== undefined && verify("sha256", Buffer.from(text), key, Buffer.from(signature, "base64"));
}
