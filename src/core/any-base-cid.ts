// Parses CIDs in the rare bases that Kubo takes too. It is a file of its own, because most commands need not load those.
import { bases } from 'multiformats/basics'
import { CID } from 'multiformats/cid'

/** Undefined if the text is not a CID. */
export function parseCidInAnyBase(text: string): CID | undefined {
  const base = Object.values(bases).find(({ prefix }) => text.startsWith(prefix))
  try {
    return CID.parse(text, base?.decoder)
  } catch {
    return undefined
  }
}
