import type { Schemas } from "./types.js";

/** Returns a sign-in's id as challenges, receipts, notices and lists have it. Yours can go on after a dot. */
export function bareSignInID(id: string): string {
  return id.split(".")[0];
}

/**
 * Says whether a second factor has signed the person in. A front-end that uses permits doesn't need it, and looks for
 * `permit`. Give it the data of a verification with sign_in, or that of the beginning of a sign-in, which can be enough
 * for a trusted browser or device. It is false without data, for an account that is marked as renamed, and for a sign-in
 * whose purpose is a change or a password reset.
 */
export function isSignedIn(data: Schemas["Answer"] | Schemas["SignIn"] | undefined): boolean {
  if (!data?.proof || data.renamed) return false;

  const isProved = "outcome" in data ? data.outcome === "accepted" : data.state === "trusted";
  return isProved && ["device", "browser", "legacy"].includes(data.proof.purpose);
}
