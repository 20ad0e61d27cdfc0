// Mail filters replace a link with one of their own, which has the original in it. letters/link_rewritten.go describes the forms.

const maxRewrites = 4;
const runLengths = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/** Undoes what mail filters have done to a link. Any other text stays as it is. @param {string} pasted */
export function restoreLink(pasted) {
  let link = pasted.replace(/\s/g, "");
  for (let round = 0; round < maxRewrites; round++) {
    const original = readOriginalLink(link);
    if (!original) break;
    const outerFragment = /#.*/.exec(link)?.[0] ?? "";
    link = original.includes("#") ? original : original + outerFragment;
  }
  return link;
}

/** @param {string} link @returns {string} Empty for a link that has no other in it. */
function readOriginalLink(link) {
  const parameter = /^[^#]*?[?&;](?:url|u)=(https?(?:%3[Aa]|:)[^&#]*)/.exec(link);
  const proofpointV2 = /^[^#]*?\/v2\/url\?u=([^&#]*)/.exec(link);
  const proofpointV3 = /^[^#]*?\/v3\/__(.+)__;([\w-]*)!/.exec(link);
  try {
    if (parameter) return decodeURIComponent(parameter[1]);
    if (proofpointV2) return decodeURIComponent(proofpointV2[1].replaceAll("-", "%").replaceAll("_", "/"));
    return proofpointV3 ? replaceStars(proofpointV3[1], proofpointV3[2]) : "";
  } catch {
    return ""; // it is cut off
  }
}

/** @param {string} text @param {string} replaced In base64url. Our links have only ASCII. */
function replaceStars(text, replaced) {
  const characters = [...atob(replaced.replaceAll("-", "+").replaceAll("_", "/"))];
  return text.replace(/\*\*[\w-]|\*/g, (stars) => characters.splice(0, stars === "*" ? 1 : runLengths.indexOf(stars[2]) + 2).join(""));
}
