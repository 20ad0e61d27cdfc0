// The pages for tenants, proposals and clients.
import { ask } from "./api.js";
import { code, distance, h, moment, number, outcome, quiet, section, table, tag, withoutDomain } from "./view.js";

function delivery(hook) {
  if (!hook) return quiet("No webhook");
  const state = hook.waiting ? tag(hook.failure ? "bad" : "warn", `${number(hook.waiting)} waiting`) : tag("good", "all delivered");
  return [
    state, quiet(hook.url.match(/^\w+:\/\/(?:[^/]*@)?([^/?#]*)/)?.[1]), // the rest of a URL can have a secret
    hook.waiting > 0 && quiet(`The oldest was written ${distance(hook.oldest_at)}. `, hook.failure),
  ];
}

const settings = (policy) => Object.entries(policy).map(([name, value]) => (value === true ? name : `${name}=${JSON.stringify(value, null, 1)}`));

function accounts(counts) {
  if (!counts) return quiet("Not counted yet");
  const kinds = { no_factor: "without a factor", never_used: "never used", locked: "locked", suspended: "suspended" };
  const some = Object.entries(kinds).filter(([kind]) => counts[kind] > 0).map(([kind, words]) => `${number(counts[kind])} ${words}`);
  return [number(counts.total), quiet(some.join(", "))];
}

export const tenants = () => ({
  title: "Tenants",
  load: async () => section("Deliveries and policies", table("Tenants", await ask("tenants"), {
    Tenant: (t) => [h("a", { href: `#log?${new URLSearchParams({ tenant: t.name })}` }, t.name), " ", t.suspended && tag("bad", "suspended")],
    Accounts: (t) => accounts(t.accounts),
    "Notices to the front-end": (t) => delivery(t.frontend),
    "Codes to phones": (t) => delivery(t.gateway),
    Dropped: (t) => (t.lost ? tag("bad", number(t.lost)) : 0),
    Policy: (t) => quiet(settings(t.policy).sort().join(", ") || "All defaults"),
  })),
});

const act = (p) => p.text.match(/\nact: (.*)/)?.[1] ?? "unknown";

function open(p, operators) {
  const { approved_by: approved = [], rejected_by: rejected = [] } = p;
  const missing = p.needed - approved.length;
  const others = operators.map((o) => o.name).filter((name) => !approved.includes(name) && !rejected.includes(name));
  return section(`${act(p)}, proposed by ${p.proposed_by}`,
    h("p", { class: "note warn" }, `It needs ${missing} more ${missing === 1 ? "approval" : "approvals"}. These operators have not voted: `,
      `${others.join(", ")}. It expires ${distance(p.expires_at)}.`),
    h("pre", {}, p.text),
    quiet(`Approved by: ${approved.join(", ") || "nobody"}. Rejected by: ${rejected.join(", ") || "nobody"}.`),
    /^\w+$/.test(p.id) && h("p", {}, "To sign it, run ", code(`strongroom proposal approve ${p.id}`))); // people paste this into a shell
}

export const proposals = () => ({
  title: "Proposals",
  async load() {
    const [{ proposals }, { operators = [] }] = await Promise.all([ask("proposals"), ask("cluster")]);
    proposals.sort((a, b) => new Date(b.opened_at) - new Date(a.opened_at));
    const waiting = proposals.filter((p) => p.state === "open");
    return [
      waiting.length ? waiting.map((p) => open(p, operators)) : h("p", { class: "note good" }, "No proposal waits for a signature."),
      section("Ended in the last 30 days", table("Proposals that have ended", proposals.filter((p) => p.state !== "open"), {
        "Opened (UTC)": (p) => moment(p.opened_at),
        Act: act,
        About: (p) => p.text.match(/^client: .*/gm)?.join(", ") ?? p.text.match(/\nact: .*\n(.*)/)?.[1],
        State: (p) => outcome(p.state),
        "Approved by": (p) => p.approved_by?.join(", "),
      })),
    ];
  },
});

const clientStates = {
  working: "admitted", renewal_overdue: "renewal overdue", expired_renewable: "expired, can renew", admission_ended: "admission ended",
};

// state takes its colour from the list of troubles. A client that is refused and isn't in it has none.
function state(client, troubles) {
  const trouble = troubles.find((t) => t.subject === client.identity);
  const words = clientStates[client.state] ?? client.state ?? "unknown";
  if (!trouble) return tag(client.state === "working" ? "good" : "", words);
  return tag(trouble.severity === "critical" ? "bad" : "warn", client.state === "working" ? trouble.cause.replace(/^client-/, "").replaceAll("-", " ") : words);
}

export const clients = () => ({
  title: "Clients",
  async load() {
    const [{ clients }, { troubles = [] }] = await Promise.all([ask("clients"), ask("cluster")]);
    const all = clients.filter((c) => !c.replaced).sort((a, b) => new Date(a.ends_at) - new Date(b.ends_at));
    return section("Keys, by expiry", table("Clients", all, {
      Client: (c) => h("a", { href: `#log?${new URLSearchParams({ actor: c.identity })}` }, withoutDomain(c.identity)),
      State: (c) => state(c, troubles),
      "Key expires (UTC)": (c) => [distance(c.ends_at), quiet(moment(c.ends_at))],
      "Admission ends (UTC)": (c) =>
        c.until_suspended ? "no end date" : [distance(c.renew_until), quiet(moment(c.renew_until))],
      "SHA-256 of the key": (c) => code(`${c.key.slice(0, 16)}…`),
    }));
  },
});
