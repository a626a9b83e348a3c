// Decides whether strangers get a block. Every way out, and the announcer, ends here. Pure.
import type { CID } from 'multiformats/cid'

/**
 * What a way out offers. `roots`: only what is below a public root, as at a public gateway. `store`: also whatever else
 * an open peer has, such as cached downloads, unpinned writes and replaced versions.
 */
export type Reach = 'roots' | 'store'

/**
 * Why a block is withheld unless a public root has it. `link`: a link or ticket has had it. `ended`: its pin has ended.
 * `unchecked`: it has come for a pin that has not been checked against the rules.
 */
export type Mark = 'link' | 'ended' | 'unchecked'

/** `unlisted`: no public root has the block. */
export type Refusal = Mark | 'denied' | 'unlisted'

/** They are asked only as far as the verdict needs, because most cost a lookup. */
export interface BlockFacts {
  isDenied(cid: CID): boolean
  markOf(cid: CID): Mark | undefined
  isBelowPublicRoot(cid: CID): boolean
  /** It is a directory above a pinned path. */
  leadsToPin(cid: CID): boolean
  isUnpinnedWrite(cid: CID): boolean
}

/** Undefined if strangers get the block. */
export function refusalOf(facts: BlockFacts, cid: CID, reach: Reach): Refusal | undefined {
  return facts.isDenied(cid) ? 'denied' : refusalWithoutRules(facts, cid, reach)
}

/** The verdict as it would be without takedowns. */
export function refusalWithoutRules(facts: BlockFacts, cid: CID, reach: Reach): Refusal | undefined {
  const mark = facts.markOf(cid)
  if (!mark && reach === 'store') return undefined
  if (facts.isBelowPublicRoot(cid)) return undefined
  if (mark === 'link') return mark
  if (facts.leadsToPin(cid)) return undefined
  if (reach === 'roots') return mark ?? 'unlisted'

  return facts.isUnpinnedWrite(cid) ? undefined : mark
}
