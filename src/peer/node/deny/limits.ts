// The limits on denylists and on the searches that apply them, and how long a takedown waits for other members.
const MiB = 2 ** 20

export const denyLimits = {
  /** These two are the format's own. */
  headerCharactersMax: MiB,
  lineCharactersMax: 2 * MiB,
  /** Decoding a CID in base 58 takes quadratic time. */
  rootCharactersMax: 512,
  /** Every serving member keeps up to 64 bytes for each rule in memory. */
  listRulesMax: 4_000_000,
  listBytesMax: 512 * MiB,
  /** The REFs of one call. Each is a record that every member must confirm. */
  refsMax: 500,
  /** What the report of `deny add` names. Finding each takes a walk. */
  stoppedMax: 100,
  /** A small DAG can have any number of paths. Beyond this many below one root, a survey checks only its blocks. */
  pathsMax: 4_000_000,
  /** The latest paths of a moved directory that stay denied, since a link may still show an earlier version. */
  movesMax: 32,
  /** Cached verdicts on blocks. */
  verdictsMax: 8_192,
  /** Cached encodings of directories' CIDs. */
  rootsMax: 512,
}

export const denyTimes = {
  /** After a start, how long a request waits for the rules that this member may have missed. */
  catchUpMs: 10_000,
  /** How long a change waits for members that answer, but are still fetching a list or searching their content. */
  applyingMs: 120_000,
  /** How long such a member keeps a question open. It is below `confirmationMs`. */
  answerMs: 1_500,
  /** How often denied directories are looked for unasked, so that a rename is seen before its history expires. */
  followMovesMs: 600_000,
  /** Stored IPNS records are refused at once, but deleted only this often, since all of them must be checked. */
  dropNamesMs: 1_000,
}
