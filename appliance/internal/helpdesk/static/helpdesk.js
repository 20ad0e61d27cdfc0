// Comforts only: each page works without this script.
(() => {
  /** The offsets of the server's time zone, in minutes, by its abbreviations. @type {Record<string, number>} */
  const offsets = JSON.parse(document.body.dataset.zones ?? "{}");
  const months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");
  const timePattern = /\b(\d\d?) ([A-Z][a-z]{2}) (\d{4}), (\d\d):(\d\d) ([A-Z]+|[+-]\d+)/g; // see formatTime

  /** Returns a time of the server in the reader's zone. @param {string} written @param {...string} parts */
  const convertTime = (written, ...parts) => {
    const [day, month, year, hour, minute, zone] = parts;
    if (!(zone in offsets) || !months.includes(month)) return written;

    const at = new Date(Date.UTC(+year, months.indexOf(month), +day, +hour, +minute - offsets[zone]));
    const clock = at.toLocaleTimeString("en-GB", { hour: "2-digit", minute: "2-digit", timeZoneName: "short" });
    return `${at.getDate()} ${months[at.getMonth()]} ${at.getFullYear()}, ${clock}`;
  };

  // Signed texts, secrets and users' own names stay as they are.
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  for (let node = walker.nextNode(); node; node = walker.nextNode()) {
    if (!node.parentElement?.closest("pre, code, bdi, script")) {
      node.nodeValue = node.nodeValue?.replace(timePattern, convertTime) ?? "";
    }
  }

  // The error must be in view together with the focus, even at a high zoom.
  const error = document.querySelector("#problem");
  if (error instanceof HTMLElement) {
    const field = document.querySelector("[aria-describedby=problem]");
    error.tabIndex = -1;
    (field instanceof HTMLElement ? field : error).focus();
    error.scrollIntoView({ block: "nearest" });
  }

  // A double click sends a form once.
  let sentAt = 0;
  addEventListener("submit", (event) => {
    if (event.defaultPrevented) return; // it waits for a passkey
    if (Date.now() - sentAt < 5000) event.preventDefault();
    else sentAt = Date.now();
  });
  addEventListener("pageshow", () => (sentAt = 0));
})();
