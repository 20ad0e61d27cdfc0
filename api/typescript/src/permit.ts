import type { Strongroom } from "./types.js";

/**
 * Says whether a user's session may go on. Call it for each request, with the newest permit of that session. After
 * false, sign the user out. It throws if the cluster hasn't decided: then refuse the request, and keep the session.
 */
export async function checkPermit(strongroom: Strongroom, account: string, permit: string | undefined): Promise<boolean> {
  if (!permit) return false;

  const request = { params: { path: { account } }, body: { permit } };
  const { error, response } = await strongroom.POST("/v1/accounts/{account}/permit-checks", request);
  if (response.status === 204) return true;
  if (error?.type === "urn:strongroom:problem:permit-ended") return false;
  throw new Error(`checking the permit: ${error?.title ?? `status ${response.status}`}`, { cause: error });
}
