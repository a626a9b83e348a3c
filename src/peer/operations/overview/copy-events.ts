// Turns the log of added and released copies into sentences for the activity list. The log has only IDs; the names come
// from the folders and pins that this machine can currently read.
import type { Happening } from '../../../api/overview.ts'
import type { AdditionReason, CopyKind, CopyLogEntry, ReleaseReason, RemovalReason } from '../../../core/copy-log.ts'
import type { PeerId } from '../../../core/peer.ts'
import { operationTimes } from '../../ground/limits.ts'

export type Subject = Pick<Happening, 'about' | 'folder' | 'cid'> & { title: string }

interface Names {
  self: PeerId | undefined
  nameOf: (peer: PeerId) => string
  subjectOf: (id: string) => Subject
}

const copyKindTexts: Record<CopyKind, string> = {
  copy: 'its copy of',
  state: 'its last state of',
  custody: 'the retained content of',
  lock: 'locked content of',
  written: 'its temporary copy of new content in',
}

const releaseReasonTexts: Record<ReleaseReason, string> = {
  proven: 'other machines store it',
  excluded: 'it is lean, partial or offloaded here',
  grouped: 'the machines chosen for its copies store it from now on',
  ended: 'it was removed or replaced',
  expired: 'the period for keeping it has ended',
  released: 'an admin released it',
  withdrawn: 'it was withdrawn on this machine',
  unfinished: 'it could not be completed here',
  damaged: 'it could not be read',
  leftover: 'it was left over from an earlier cluster or a crash',
}

const holderChangeTexts: Record<AdditionReason | RemovalReason, string> = {
  new: 'the content needed its first copies',
  open: 'it has the folder open',
  server: 'it is always on, and passes changes between the others',
  needed: 'a copy is missing or is being moved',
  left: 'it is no longer a member',
  gone: 'it has been offline for too long',
  full: 'it has no room',
  excluded: 'it has the folder in lean mode or only in part, or has offloaded the content',
  unfit: 'it could not fetch or verify its copy',
  displaced: 'enough other machines are preferred for these copies',
  ended: 'the content was removed or replaced',
  grouped: 'the content is now replicated in groups of blocks',
}

/**
 * `entries` are newest first. A folder has many groups, so equal entries that follow each other closely become one
 * event.
 */
export function copyHappenings(entries: readonly CopyLogEntry[], names: Names): Happening[] {
  const runs: CopyLogEntry[][] = []
  const latestRunByKey = new Map<string, CopyLogEntry[]>()

  for (const entry of entries) {
    // Hide the release of a temporary copy if this machine is one of the holders, since it still has the content.
    if (entry.event === 'written' && entry.provers.includes(names.self!)) continue

    const key = [entry.event, entry.subject, entry.holder, entry.reason, entry.provers.toSorted()].join()
    const run = latestRunByKey.get(key)

    if (run && run.at(-1)!.atMs - entry.atMs <= operationTimes.activityPauseMs) {
      run.push(entry)
    } else {
      const newRun = [entry]
      runs.push(newRun)
      latestRunByKey.set(key, newRun)
    }
  }

  return runs.map((run) => happeningOf(run[0]!, run.length, names))
}

function happeningOf(entry: CopyLogEntry, count: number, { self, nameOf, subjectOf }: Names): Happening {
  const { atMs, reason, provers, holder: peerId = self } = entry
  const { title, ...subject } = subjectOf(entry.subject)

  const whole = reason === 'new' ? `new content in ${title}` : title
  const what = count > 1 ? `${whole} (${count} parts)` : whole
  const proof = provers.length > 0 ? `; copies were proven on ${provers.map(nameOf).join(', ')}` : ''
  const change = entry.holder === undefined ? 'released' : entry.event

  return {
    at: new Date(atMs).toISOString(),
    ...subject,
    text: `${sentenceFor(entry, what, nameOf)}${proof}`,
    ...(peerId && { peerId, machine: nameOf(peerId) }),
    copy: { change, reason, provers: [...provers] },
  }
}

function sentenceFor(entry: CopyLogEntry, what: string, nameOf: Names['nameOf']): string {
  // An entry without a holder is about a release on this machine. One with a holder is about a change of holders.
  if (entry.holder === undefined)
    return `this machine released ${copyKindTexts[entry.event]} ${what}: ${releaseReasonTexts[entry.reason]}`

  const verb = entry.event === 'added' ? 'became' : 'is no longer'
  return `${nameOf(entry.holder)} ${verb} a holder of ${what}: ${holderChangeTexts[entry.reason]}`
}
