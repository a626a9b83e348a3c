// Ranks the holders' answers about what they have in custody (see custody.ts) by how far each is trusted. Pure.
// A folder is replicated in groups. A *manifest* lists a group's blocks, and its *subject* is a state of the folder.

import type { CID } from 'multiformats/cid'
import { parseCid } from '../../../core/cid.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Role } from '../../../core/rights.ts'
import type { Answer } from '../messages.ts'
import type { Snapshot, Source } from '../retention.ts'

export interface Snapshots {
  bySource: Record<Source, Snapshot[]>
  /** Manifests in custody that may list the blocks of these states. */
  manifests: CID[]
}

const rolesByTrust: readonly Role[] = ['admin', 'storage', 'member']

export interface Answered<K extends Answer['kind']> {
  peer: PeerId
  role: Role
  answer: Answer & { kind: K }
}

export function mostTrustedFirst<T extends { role: Role }>(answers: T[]): T[] {
  return answers.sort((a, b) => rolesByTrust.indexOf(a.role) - rolesByTrust.indexOf(b.role))
}

/**
 * Sorts the reported snapshots by the role of their reporter. The exception is the source `members` (plural), which has
 * the reports of ordinary members that a second machine confirms.
 */
export function snapshotsIn(answers: readonly Answered<'snapshots'>[]): Snapshots {
  const manifests = new Set(answers.flatMap(({ answer }) => answer.manifests))

  // Each machine counts once for a subject, however many groups name it.
  const reported = answers.flatMap(({ answer }) => [...new Set(answer.snapshots.map(({ subject }) => subject))])
  const reportsBySubject = Map.groupBy(reported, (subject) => subject)

  const bySource: Snapshots['bySource'] = { admin: [], storage: [], members: [], member: [] }
  for (const { role, answer } of answers) {
    for (const snapshot of answer.snapshots) {
      const isConfirmed = role === 'member' && reportsBySubject.get(snapshot.subject)!.length > 1
      const source = isConfirmed ? 'members' : role
      bySource[source].push(snapshot)
    }
  }

  return {
    bySource,
    manifests: [...manifests].flatMap((text) => parseCid(text) ?? []),
  }
}
