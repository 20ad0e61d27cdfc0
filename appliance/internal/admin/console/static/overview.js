// The first page: can people sign in, how many do, and how fast.
import { ask } from "./api.js";
import { code, distance, h, moment, number, outcome, quiet, section, table, tag } from "./view.js";

const span = 120; // seconds that the charts show

// samples have the verifications between two looks at the nodes. Nodes only count, so the charts begin empty.
let samples = [];
let before = { at: 0, counts: new Map() };

function total(list) {
  const sums = new Map();
  for (const [name, n] of list.flatMap((counts) => Object.entries(counts ?? {}))) sums.set(name, (sums.get(name) ?? 0) + n);
  return Object.fromEntries(sums);
}

// since subtracts earlier counts. A node that was restarted counts from 0 again.
const since = (now, then) => Object.fromEntries(Object.entries(now).map(([name, n]) => [name, Math.max(0, n - (then[name] ?? 0))]));

function sample(counts) {
  const at = Date.now() / 1000, seconds = at - before.at;
  const both = [...counts].filter(([id, now]) => now && before.counts.get(id));
  const grown = (kind) => total(both.map(([id, now]) => since(now[kind], before.counts.get(id)[kind])));
  samples = samples.filter((s) => s.at > at - span);
  if (seconds < span && both.length > 0) samples.push({ at, seconds, outcomes: grown("outcomes"), buckets: grown("buckets") });
  else samples = []; // they must cover one unbroken period
  before = { at, counts };
}

// period is the time that the samples cover. It begins when the page opens, and grows to about two minutes.
function period() {
  const seconds = Math.round(samples.reduce((sum, s) => sum + s.seconds, 0));
  return Math.abs(seconds - span) <= 5 ? "2 min" : `${seconds} s`;
}

// bound is a time in which this share of the verifications was answered, in milliseconds. 0: there were none.
function bound(buckets, share) {
  const all = buckets["+Inf"];
  return all ? Math.min(...Object.entries(buckets).filter(([, n]) => n >= share * all).map(([le]) => 1000 * le || Infinity)) : 0;
}

const duration = (ms) => (ms === 0 ? "none yet" : ms === Infinity ? "over 10 s" : `≤ ${number(ms, 1)} ms`);
const rate = (s) => (s.buckets["+Inf"] ?? 0) / s.seconds;

function chart(name, value) {
  const highest = Math.max(0, ...samples.map(value));
  const point = (at, s) => `${at - before.at + span},${98 - (96 * value(s)) / (highest || 1)}`;
  const points = samples.flatMap((s) => [point(s.at - s.seconds, s), point(s.at, s)]).join(" ");
  const label = `${name} in the last ${period()}. Highest: ${number(highest, 1)}`;
  const frame = { viewBox: `0 0 ${span} 100`, preserveAspectRatio: "none", "aria-hidden": true };
  return [h("svg", frame, h("polyline", { points })), quiet(label)];
}

const colour = (trouble) => (trouble.severity === "critical" ? "bad" : "warn");

// verdict is green only if there is no trouble at all.
function verdict(status, troubles) {
  const ready = status.nodes.filter((n) => n.ready).length;
  const nodes = `${ready} of ${status.nodes.length} nodes are ready.`;
  const critical = troubles.filter((t) => t.severity === "critical");
  if (!status.quorum || ready === 0) return ["bad", `Nobody can sign in. ${nodes}`];
  if (critical.some((t) => t.stops_sign_ins)) return ["bad", `Some users can't sign in. ${nodes}`];
  const works = `Users can sign in. ${nodes} The leader is ${status.leader ?? "being elected"}.`;
  if (critical.length > 0) return ["bad", `Act now. ${works}`];
  return troubles.length > 0 ? ["warn", `There are warnings. ${works}`] : ["good", works];
}

// prose shows what is in backticks as code.
const prose = (text = "") => text.split("`").map((part, i) => (i % 2 ? code(part) : part));

function troubleItem(t) {
  const coming = t.stops_sign_ins && t.severity !== "critical" && new Date(t.due) > Date.now();
  return h("li", { class: `note ${colour(t)}` },
    h("strong", {}, t.severity === "critical" ? "Critical: " : "Warning: "), prose(t.text.replace(/\.?$/, ". ")),
    coming && `Sign-ins can stop ${distance(t.due)}. `, prose(t.fix));
}

/**
 * recoverySection says whether the cluster could be restored if all nodes were lost. Its fixes and risks are
 * among the problems at the top.
 * @param {any} r the field recovery of the status
 */
function recoverySection(r) {
  const kind = { proved: "good", no: "bad" }[r.verdict] ?? "warn";
  const why = r.verdict === "proved" ? [" on ", moment(r.proved_at)] : [", because ", prose(`${r.reason}.`)];
  const backup = r.backup ? [moment(r.backup.made_at), r.backup.off_nodes ? ", off the nodes" : ", on a node"] : "none";
  const drill = r.last_drill ? [moment(r.last_drill.at), r.last_drill.problem ? ", failed" : ", passed"] : "none";

  return section("Recovery",
    h("p", { id: "recovery", class: `note ${kind}` }, h("strong", {}, r.verdict), why),
    quiet("Newest backup: ", backup, ". Last drill: ", drill, "."),
    r.at_risk && quiet(r.at_risk.text.replace(/^i/, "I"), "."),
    r.safes && table("Safes", r.safes, {
      Safe: (s) => [h("strong", {}, s.name), quiet(s.key)],
      Role: (s) => (s.approved ? "approved" : "second"),
      State: (s) => (s.current ? tag("good", "current") : tag("warn", "outdated")),
      "Key versions": (s) => s.versions.join(", "),
    }));
}

const connectorColours = { ready: "good", "not ready": "bad", silent: "bad", "not checked": "warn" };

/**
 * connectorSection shows what each connector has last reported. A connector's own words are only ever text.
 * @param {any[]} connectors the field connectors of the status
 */
function connectorSection(connectors) {
  return section("Connectors", table("Connectors", connectors, {
    Client: (c) => [h("strong", {}, c.client.split("/").at(-1)), quiet(c.client)],
    Kind: (c) => c.kind ?? "–",
    State: (c) => [tag(connectorColours[c.state], c.state), c.problem && quiet(c.problem)],
    "Last report": (c) => (c.heard_at ? moment(c.heard_at) : "never"),
  }));
}

async function load() {
  const { status, troubles = [], counts } = await ask("overview"); // first, because its error says what to do
  const cluster = await ask("cluster");
  sample(new Map(status.nodes.map((n, i) => [n.id, counts[i]])));
  const [kind, text] = verdict(status, troubles);
  const buckets = total(samples.map((s) => s.buckets)), lately = total(samples.map((s) => s.outcomes));
  const outcomes = Object.entries(total(counts.map((c) => c?.outcomes))).filter(([, n]) => n > 0).sort((a, b) => b[1] - a[1]);
  const own = (cell) => (n) => (n.version ? cell(n) : "–");
  return h("div", { class: kind === "good" ? "" : "troubled" },
    h("p", { id: "verdict", class: `note ${kind}`, role: "status" }, text),
    h("ul", { id: "troubles", "aria-label": "Problems" }, troubles.map(troubleItem)),
    h("div", { class: "row" },
      section("Verifications per second", h("p", { id: "rate", class: "figure" }, samples.length ? number(rate(samples.at(-1)), 1) : "…"),
        quiet("All nodes together"), chart("Requests per second", rate)),
      section("Latency, p99", h("p", { id: "latency", class: "figure" }, duration(bound(buckets, 0.99))),
        quiet(`Median (p50): ${duration(bound(buckets, 0.5))}`), chart("p99 in ms", (s) => Math.min(10_000, bound(s.buckets, 0.99)))),
      section("Verifications by outcome", table("Outcomes", outcomes, {
        Outcome: ([name]) => outcome(name),
        [`Last ${period()}`]: ([name]) => (samples.length ? number(lately[name]) : "…"),
        "Since node start": ([, n]) => number(n),
      }))),
    section("Nodes", table("Nodes", status.nodes, {
      Node: (n) => [h("strong", {}, n.id), quiet(n.api_address)],
      Role: (n) => n.role,
      State: (n) => (n.ready ? tag("good", "ready") : tag("bad", n.version ? "not ready" : "no answer")),
      Module: (n) => [
        n.module_status && tag(n.module_status === "ready" ? "good" : "bad", n.module_status),
        quiet(cluster.nodes.find(({ id }) => id === n.id)?.module, ", ", n.module_serial, ", ", n.module_kind),
      ],
      "Signed entries": own((n) => `${number(n.log_signed)} of ${number(n.log_size)}`),
      "Clock offset": own((n) => `${number(Math.round(n.clock_offset_ms) || 0)} ms`),
      "Backup age": own((n) => n.backup_age ?? "no schedule"),
      Release: own((n) => n.version),
    }), quiet(`Wrapping key: version ${status.wrapping_key.active}. Feature level: ${status.feature_level}.`)),
    status.connectors && connectorSection(status.connectors),
    status.recovery && recoverySection(status.recovery),
  );
}

export const overview = () => ({ title: "Overview", load });
