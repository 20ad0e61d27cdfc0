// The map of a request. It is drawn from map.svg, so no map service learns where people sign in.

import { createSVG } from "./icons.js";

/** @import { Place } from "./inbox.js" */

/** The width and the height of map.svg, in Mercator's projection. */
const worldSize = 8192;
const equatorKM = 40_075;
/** About 28 degrees: enough of the coasts and borders to know the region. */
const leastViewWidth = 640;
const viewShape = 2;

/** @type {Promise<Document> | undefined} */
let world;

async function fetchWorld() {
  const response = await fetch("/key/map.svg");
  return new DOMParser().parseFromString(await response.text(), "image/svg+xml");
}

/** Returns at once. The land appears when it is loaded. @param {Place} place @param {string} description For screen readers. */
export function createMap(place, description) {
  const latitude = (Math.max(-80, Math.min(80, place.latitude)) * Math.PI) / 180;
  const x = (place.longitude / 360 + 0.5) * worldSize;
  const y = (0.5 - Math.asinh(Math.tan(latitude)) / (2 * Math.PI)) * worldSize;
  const radius = (place.accuracy_km / (equatorKM * Math.cos(latitude))) * worldSize;
  const width = Math.max(leastViewWidth, 3 * radius * viewShape);
  const height = width / viewShape;
  const map = createSVG(
    "svg",
    { class: "map", viewBox: [x - width / 2, y - height / 2, width, height].join(" "), role: "img", "aria-label": description },
    createSVG("circle", { class: "area", cx: x, cy: y, r: Math.max(radius, width / 18) }),
    createSVG("circle", { class: "spot", cx: x, cy: y, r: width / 55 }),
  );
  world ??= fetchWorld();
  world.then(
    (outlines) => map.prepend(...drawWorld(outlines, x < worldSize / 2 ? -worldSize : worldSize)),
    () => (world = undefined), // the place's name is shown in any case
  );
  return map;
}

/** @param {Document} outlines @param {number} shift Of a second copy, for the land beyond the nearer edge. */
function drawWorld(outlines, shift) {
  return [...outlines.querySelectorAll("path")].flatMap((path) =>
    [0, shift].map((offset) => createSVG("path", { class: path.id, d: path.getAttribute("d") ?? "", transform: `translate(${offset})` })),
  );
}
