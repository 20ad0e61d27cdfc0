// The link with which a device is set up: an invitation, or a pass from "My account". enrol.go makes it.

/** @typedef {{account: string, login: string, token?: string, pass?: string}} SetupLink */

/** Takes a link that was broken into lines, or copied with the end of its sentence. @param {string} link @returns {SetupLink | undefined} */
export function parseSetupLink(link) {
  const fragment = link.replace(/\s/g, "").replace(/[>)\]"'.,;]+$/, "").split("#")[1];
  const { account, login, token, pass } = Object.fromEntries(new URLSearchParams(fragment));
  if (!account || !(token || pass) || !/^account=/.test(fragment)) return undefined;
  return { account, login: login ?? account, token, pass };
}
