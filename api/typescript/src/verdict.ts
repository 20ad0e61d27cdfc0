import type { Strongroom } from "./types.js";

/** What to do with a user whose password is right. */
export type Verdict = "password_is_enough" | "second_factor_needed" | "refuse";

// The problems with which the cluster refuses a name that has no account.
const refusals = ["urn:strongroom:problem:enrolment-needed", "urn:strongroom:problem:name-differs-by-case"];

/**
 * Says what to do with a user whose password is right, or throws if the account can't be read. A sign-in with a mark
 * decides this itself, and needs no such call. A verdict says nothing about a session: checkPermit does.
 *
 * isEnrolled is your own record that the user has set up a second factor. The password is never enough for such a user,
 * even if a restore has lost their account. If this client doesn't know a node's verdict, a second factor is needed.
 */
export async function readVerdict(strongroom: Strongroom, account: string, isEnrolled: boolean): Promise<Verdict> {
  if (typeof isEnrolled !== "boolean") throw new TypeError("isEnrolled must be true or false");

  const { data, error } = await strongroom.GET("/v1/accounts/{account}", { params: { path: { account } } });
  if (refusals.includes(`${error?.type}`)) return "refuse";

  const isMissing = error?.type === "urn:strongroom:problem:not-found";
  if (!data && !isMissing) throw new Error(`reading the account: ${error?.title}`, { cause: error });

  if (isMissing || data?.verdict === "password_is_enough") return isEnrolled ? "refuse" : "password_is_enough";
  return data?.verdict === "refuse" ? "refuse" : "second_factor_needed";
}
