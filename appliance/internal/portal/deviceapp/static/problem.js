/** A failure that the person is told about, with the text "problem.NAME" of texts.json. */
export class Problem extends Error {
  /** @param {string} kind The NAME. @param {Record<string, string>} [values] For the text's placeholders. */
  constructor(kind, values = {}) {
    super(kind);
    this.kind = kind;
    this.values = values;
  }
}

/** @param {unknown} error @param {...string} kinds */
export function isProblem(error, ...kinds) {
  return error instanceof Problem && kinds.includes(error.kind);
}
