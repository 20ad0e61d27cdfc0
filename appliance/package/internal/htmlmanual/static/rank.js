// Ranks the entries of the index for a query. It is no module, because browsers load none from file://.
"use strict";

/**
 * @typedef {object} Entry A section of a page, or a setting of the reference.
 * @property {string} url relative to the front page
 * @property {string} page the page's title
 * @property {string} heading
 * @property {string} text
 * @property {boolean} isGuide false for the reference and the front page
 *
 * @typedef {{entry: Entry, heading: Set<string>, page: Set<string>, counts: Map<string, number>, length: number}} Analysed
 * @typedef {{entries: Entry[], isMatch: (word: string) => boolean}} Found
 * @typedef {typeof createSearch} CreateSearch
 */

const weights = { heading: 2, wholeHeading: 1, page: 0.7, text: 1.5, outsideGuides: 0.6, exactName: 3 };
const typicalLength = 100; // of a section, in terms
const maxPerOtherPage = 3; // results from a page that is no guide

const stopWords = new Set(
  ("a an and are as at be by can could did do does for from has have how i if in is it its me my of on or our s should t that the " +
    "their there this to was we what when where which who why will with would you your").split(" "),
);

const irregularVerbs = new Map(
  Object.entries({
    lost: "lose", stolen: "steal", stole: "steal", forgot: "forget", forgotten: "forget", broken: "break", broke: "break",
    left: "leave", sent: "send", found: "find", made: "make", kept: "keep", built: "build",
  }),
);

/**
 * Gives the forms of a word one stem: rotate, rotates, rotating and rotation all become "rotat".
 * @param {string} word
 */
function stem(word) {
  return (irregularVerbs.get(word) ?? word)
    .replace(/(?<=..[^su])s$/, "")
    .replace(/(?<=...)(ing|ed|ment|(?<=at)ion)$/, "")
    .replace(/(?<=...)[eiy]+$/, "")
    .replace(/(?<=..)(\p{L})\1$/u, "$1");
}

// The words of each row count as the same word, in pages and in queries.
const synonyms = [
  ["user", "person", "people", "employee"],
  ["factor", "mfa", "2fa"],
  ["directory", "ldap", "ad"],
  ["synchronise", "synchronisation", "synchronize", "synchronization", "sync"],
  ["onboarding", "newcomer", "joiner"],
  ["offboarding", "leaver", "deprovision"],
  ["email", "mail"],
  ["reject", "refuse"],
  ["lock", "lockout"],
  ["certificate", "cert"],
  ["passkey", "webauthn", "fido2"],
  ["kubernetes", "k8s"],
];
const sharedStems = new Map(synonyms.flatMap((row) => row.map((word) => [stem(word), stem(row[0] ?? word)])));

/**
 * Returns the stem that a word shares with its synonyms.
 * @param {string} word
 */
function toTerm(word) {
  const own = stem(word);
  return sharedStems.get(own) ?? own;
}

/**
 * Returns the stems of a text. A name such as allow_import or --client-config also gives each pair of its parts, which is much rarer.
 * @param {string} text
 */
function extractTerms(text) {
  const terms = [];
  for (const name of text.toLowerCase().match(/[\p{L}\p{N}]+([_.-][\p{L}\p{N}]+)*/gu) ?? []) {
    const parts = name.split(/[_.-]/);
    terms.push(...parts.filter((part) => !stopWords.has(part)).map(toTerm));
    terms.push(...parts.slice(1).map((part, i) => `${parts[i]}_${stem(part)}`));
  }
  return terms;
}

/**
 * @param {Entry} entry
 * @returns {Analysed}
 */
function analyseEntry(entry) {
  const terms = extractTerms(entry.text);
  const heading = new Set(extractTerms(entry.heading));
  const counts = new Map([...heading].map((term) => [term, 0]));
  for (const term of terms) counts.set(term, (counts.get(term) ?? 0) + 1);
  return { entry, heading, page: new Set(extractTerms(entry.page)), counts, length: terms.length };
}

/**
 * Scores as BM25 does: repetitions count less and less, and less in a long text. An entry that lacks part of the query loses much.
 * @param {Analysed} section
 * @param {Map<string, number>} rarities of the query's terms
 */
function scoreEntry({ entry, heading, page, counts, length }, rarities) {
  if (![...rarities.keys()].some((term) => counts.has(term))) return 0;
  let score = 0, matched = 0, total = 0;
  const shareOfHeading = [...heading].filter((term) => rarities.has(term)).length / heading.size;
  for (const [term, rarity] of rarities) {
    const count = counts.get(term) ?? 0;
    let weight = (weights.text * count) / (count + 0.6 + (0.6 * length) / typicalLength);
    if (heading.has(term)) weight += weights.heading + weights.wholeHeading * shareOfHeading;
    if (page.has(term)) weight += weights.page;
    score += rarity * weight;
    matched += weight > 0 ? rarity : 0;
    total += rarity;
  }
  return score * (matched / total) ** 2 * (entry.isGuide ? 1 : weights.outsideGuides);
}

/**
 * @param {Entry[]} entries
 * @returns {(query: string) => Found} a search that returns the best entry first
 */
function createSearch(entries) {
  const sections = entries.map(analyseEntry);
  /** @type {Map<string, number>} how many entries have each term */
  const frequencies = new Map();
  for (const { counts } of sections) {
    for (const term of counts.keys()) frequencies.set(term, (frequencies.get(term) ?? 0) + 1);
  }
  const commonestFirst = [...frequencies].sort((a, b) => b[1] - a[1]).map(([term]) => term);

  return (query) => {
    /** @type {Map<string, number>} */
    const rarities = new Map();
    for (const typed of extractTerms(query)) {
      const term = frequencies.has(typed) ? typed : commonestFirst.find((known) => known.startsWith(typed)); // it may be half typed
      if (term) rarities.set(term, Math.log(1 + sections.length / (frequencies.get(term) ?? 1)));
    }
    const name = query.trim().toLowerCase();
    /** @param {Entry} entry */
    const isNamed = (entry) => /[_.]/.test(name) && entry.heading.endsWith(name); // as a setting is by its whole name
    /** @type {Map<string, number>} */
    const perPage = new Map();
    const ranked = sections
      .map((section) => ({ entry: section.entry, score: scoreEntry(section, rarities) * (isNamed(section.entry) ? weights.exactName : 1) }))
      .filter(({ score }) => score > 0)
      .sort((a, b) => b.score - a.score)
      .map(({ entry }) => entry)
      .filter((entry) => {
        const count = (perPage.get(entry.page) ?? 0) + 1;
        perPage.set(entry.page, count);
        return entry.isGuide || count <= maxPerOtherPage;
      });
    return {
      entries: ranked,
      isMatch: (word) => extractTerms(word).some((term) => rarities.has(term)),
    };
  };
}

Object.assign(window, { createSearch });
