// Finds the recipients that may know a folder key although the ledger does not say so yet. A key is safe for new writes
// only while all of these still have access (keys.ts).
import type { PeerId } from '../../core/peer.ts'
import { kitsAdmitted } from './kits.ts'
import { folderIdOf, type Statement } from './statement.ts'

/**
 * The machines and kits that may have a key although no statement here says so: those that became readers without the
 * key's creator knowing. For example, A creates a key while B grants C access, and B then sends C that key. If C is
 * revoked before B's statement about the key arrives here, the key must still count as known to C.
 */
export function admittedSince(statements: readonly Statement[], folder: string, keyId: string): Set<PeerId> {
  const creation = statements.find(
    ({ content }) => content.kind === 'keys' && content.folder === folder && content.ids.includes(keyId),
  )
  const knownToCreator = ancestorsOf(creation, statements)
  const readers = readersOverTime(statements, folder, knownToCreator)
  const kits = kitsAdmitted(statements, knownToCreator, readers)

  return readers.since.union(kits)
}

interface ReadersOverTime {
  /** The folder's creator, and every machine that was ever granted access to it. */
  ever: Set<PeerId>
  /**
   * The machines that may have become readers without the key's creator knowing. Either their grant is new to it, or
   * they have a grant and their promotion to member or admin is new to it.
   */
  since: Set<PeerId>
}

function readersOverTime(
  statements: readonly Statement[],
  folder: string,
  knownToCreator: ReadonlySet<string>,
): ReadersOverTime {
  const everGranted = new Set<PeerId>()
  const newlyGrantedOrPromoted = new Set<PeerId>()
  for (const { id, content } of statements) {
    const isGrant = content.kind === 'access' && content.folder === folder && ['write', 'read'].includes(content.level)
    const isPromotion = content.kind === 'role' && ['admin', 'member'].includes(content.standing)

    if (isGrant) everGranted.add(content.peer)
    if ((isGrant || isPromotion) && !knownToCreator.has(id)) newlyGrantedOrPromoted.add(content.peer)
  }

  // A folder's ID is derived from the statement that created it.
  const creations = statements.filter((statement) => folderIdOf(statement) === folder)
  const creators = new Set(creations.map(({ author }) => author))
  return { ever: everGranted.union(creators), since: newlyGrantedOrPromoted.intersection(everGranted) }
}

/** The IDs of the statements that `statement` builds on. In `statements`, parents come first. */
function ancestorsOf(statement: Statement | undefined, statements: readonly Statement[]): Set<string> {
  const ancestors = new Set(statement?.parents)
  for (const { id, parents } of statements.toReversed()) {
    if (!ancestors.has(id)) continue
    for (const parent of parents) ancestors.add(parent)
  }
  return ancestors
}
