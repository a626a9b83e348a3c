// Lists keys by prefix. Every reachable member that offers space returns a page of its own keys. The merged page ends
// at the lowest key at which any member's page was cut off, so that no key is skipped. The page is
// inconclusive if the members that did not answer may have further keys.

import type { Abortable } from '../../base/abort.ts'
import { compareByCodePoint } from '../../base/code-points.ts'
import { sentenceOf } from '../../base/errors.ts'
import { type Concluded, Inconclusive } from '../../core/inconclusive.ts'
import { partitionOf } from '../../core/keyspace.ts'
import type { PeerId } from '../../core/peer.ts'
import { decodeSet, decodeWrite } from './encoding.ts'
import { invalid, RecordsError } from './errors.ts'
import { shownPast } from './history.ts'
import { recordLimits, recordTimes } from './limits.ts'
import type { Carried, Request } from './messages.ts'
import type { Replica } from './replica.ts'
import { foundOf } from './results.ts'
import type { Rules } from './rules.ts'
import type { Attendance, SilenceJudge } from './silence.ts'
import { type SurveyAnswer, type SurveyDeps, surveyHolders } from './survey.ts'
import { expect } from './sync.ts'
import type { Found, Listed, ListOptions, PastWrite, RecordCopy } from './types.ts'
import type { Verifier } from './verifier.ts'
import type { SiblingSet, Write } from './version.ts'

export interface ListingDeps extends SurveyDeps {
  replica: Replica
  verifier: Verifier
  rules: Rules
  silence: SilenceJudge
}

interface Page extends SurveyAnswer {
  records: readonly (readonly [key: string, set: SiblingSet])[]
  more: boolean
  isNew: boolean
}

/** What messages call the records with each first segment. */
const subjects = new Map([
  ['name', 'names'],
  ['pin', 'pins'],
  ['key', 'access keys'],
  ['folder', 'folders'],
  ['folder-head', "the folder's changes"],
  ['group', 'copies'],
])

/** Lists one page. Removed keys are included, without a winner. Keys for which `isHidden` is true are marked stale. */
export async function listRecords(
  deps: ListingDeps,
  prefix: string,
  options: ListOptions,
  isHidden?: (key: string, set: SiblingSet) => boolean,
): Promise<Concluded<Listed>> {
  const { after = '', limit = recordLimits.listed, target, label, signal } = options
  const most = Math.min(Math.max(1, limit), recordLimits.listed)
  const request: Request = { type: 'list', prefix, after, limit: most, target, label }
  const callOptions = options.isUrgent ? { signal, isUrgent: true, timeoutMs: recordTimes.settleMs } : { signal }

  const askForPage = async (peer: PeerId): Promise<Page> => {
    const page = expect(await deps.peers.ask(peer, request, callOptions), 'records')
    const { epoch, isNew = false, isReceiving = false } = page
    return {
      ...checkedPage(deps, page, { prefix, after, isOwn: peer === deps.membership.self }),
      peer,
      epoch,
      isNew,
      isReceiving,
    }
  }
  const { answers: pages, unreached, isSteady } = await surveyHolders(deps, askForPage)
  signal?.throwIfAborted()

  const end = lowestCutOff(pages, after)
  const sets = mergeUpTo(deps.rules, pages, end)
  const keys = [...sets.keys()].sort(compareByCodePoint)
  const pageKeys = keys.slice(0, most)
  const next = pageKeys.length < keys.length ? pageKeys.at(-1) : end
  const entries = pageKeys.map((key): Found => {
    const set = sets.get(key)!
    const found = foundOf(key, set)
    return isHidden?.(key, set) ? { ...found, stale: true } : found
  })

  // A member may have answered more than once.
  const latest = [...new Map(pages.map((page) => [page.peer, page])).values()]
  const isUnwitnessed = unreached.length > 0 && latest.every(({ peer }) => peer === deps.membership.self)
  const listed: Listed = { entries, next, unreached, isUnwitnessed }
  if (options.withCopies) listed.copies = copiesIn(latest, sets)

  const doubt = doubtOfListing(deps, prefix, { pages: latest, unreached, isSteady })
  return doubt ? new Inconclusive(listed, doubt) : listed
}

/** An error that says why keys may be missing from the list; undefined if the list is complete. */
function doubtOfListing(
  deps: ListingDeps,
  prefix: string,
  { pages, unreached, isSteady }: { pages: readonly Page[]; unreached: readonly PeerId[]; isSteady: boolean },
): ReturnType<SilenceJudge['doubt']> {
  const subject = subjects.get(prefix.split('/')[0]!) ?? 'records'
  const unknown = `the list of ${subject} may be incomplete`
  if (!isSteady) {
    const sentence = `${unknown}: members are joining or leaving the cluster; try again`
    return new RecordsError('QUORUM_UNAVAILABLE', sentence, { retryable: true })
  }

  // The members that did not answer could have keys that all the others lack.
  return deps.silence.doubt(attendanceIn(deps, pages, unreached), { unknown, prefix })
}

/** The lowest key at which a member's page was cut off; undefined if none was. */
function lowestCutOff(pages: readonly Page[], after: string): string | undefined {
  const cutOff = pages.filter(({ more }) => more)
  const lastKeys = cutOff.map(({ records }) => records.at(-1)?.[0] ?? after)
  return lastKeys.sort(compareByCodePoint)[0]
}

function mergeUpTo(rules: Rules, pages: readonly Page[], end: string | undefined): Map<string, SiblingSet> {
  const sets = new Map<string, SiblingSet>()
  for (const [key, set] of pages.flatMap((page) => page.records)) {
    if (end !== undefined && compareByCodePoint(key, end) > 0) continue

    const other = sets.get(key)
    sets.set(key, other ? rules.merge(other, set) : set)
  }
  return sets
}

function attendanceIn({ membership }: ListingDeps, pages: readonly Page[], silent: readonly PeerId[]): Attendance {
  const storing = pages.filter(({ peer }) => membership.member(peer)?.capacity !== 0)
  const established = storing.filter(({ isNew }) => !isNew).map(({ peer }) => peer)
  const empty = storing.filter(({ isNew }) => isNew).map(({ peer }) => peer)
  return { silent, established, empty }
}

function copiesIn(pages: readonly Page[], merged: ReadonlyMap<string, SiblingSet>): Map<string, RecordCopy[]> {
  const copies = new Map(Array.from(merged.keys(), (key): [string, RecordCopy[]] => [key, []]))
  for (const { peer, records } of pages) {
    for (const [key, { siblings }] of records) {
      const writes = new Set(siblings.map(({ write }) => write.id))
      const isCurrent = merged.get(key)?.siblings.every(({ write }) => writes.has(write.id)) === true
      copies.get(key)?.push({ peer, isCurrent })
    }
  }
  return copies
}

/** The replaced writes of a key, newest first, collected from this replica and from the key's owners. */
export async function historyOf(
  deps: ListingDeps,
  key: string,
  owners: readonly PeerId[],
  { signal }: Abortable,
): Promise<Concluded<PastWrite[]>> {
  const silent: PeerId[] = []
  const writes = new Map<string, Write>()
  const note = (write: Write) => {
    if (write.key === key) writes.set(write.id, write)
  }
  for (const write of deps.replica.past(key)) note(write)

  const ask = async (peer: PeerId): Promise<void> => {
    try {
      if (deps.membership.member(peer)?.liveness === 'dead') throw new Error('the peer is offline')
      const answer = expect(await deps.peers.ask(peer, { type: 'past', key }, { signal }), 'past')
      for (const bytes of answer.writes) {
        const write = decodeWrite(bytes)
        deps.verifier.check(write)
        note(write)
      }
    } catch (error) {
      signal?.throwIfAborted()
      silent.push(peer)
      deps.log.debug(`${peer} did not send the history of '${key}': ${sentenceOf(error)}`)
    }
  }
  const others = owners.filter((peer) => peer !== deps.membership.self)
  await Promise.all(others.map(ask))
  const shown = [...writes.values()].sort(newestFirst).map(shownPast)

  const established = owners.filter((peer) => !silent.includes(peer))
  const about = { unknown: 'the history may be incomplete', partition: partitionOf(key) }
  const doubt = deps.silence.doubt({ silent, established, empty: [] }, about)
  return doubt ? new Inconclusive(shown, doubt) : shown
}

function newestFirst(a: Write, b: Write): number {
  if (a.atMs !== b.atMs) return b.atMs - a.atMs
  return a.id < b.id ? 1 : -1
}

/** Throws RECORD_INVALID for invalid records or keys outside the request, so that the member counts as unreached. */
function checkedPage(
  deps: ListingDeps,
  { records, more }: { records: readonly Carried[]; more: boolean },
  { prefix, after, isOwn }: { prefix: string; after: string; isOwn: boolean },
): Pick<Page, 'records' | 'more'> {
  const isAsked = ([key]: Carried) => key.startsWith(prefix) && compareByCodePoint(key, after) > 0
  // Also reject an empty page that announces more, or the same page would be requested forever.
  const isStuck = more && records.length === 0
  if (isStuck || !records.every(isAsked)) throw invalid('a page of records that does not match the request')

  // This peer's own records were verified when they were stored.
  const setOf = isOwn ? decodeSet : (key: string, bytes: Uint8Array) => checkedSet(deps, key, bytes)
  return { records: records.map(([key, bytes]) => [key, setOf(key, bytes)]), more }
}

function checkedSet({ verifier, replica }: ListingDeps, key: string, bytes: Uint8Array): SiblingSet {
  const set = decodeSet(key, bytes)
  const local = replica.bytesOf(key)
  if (local && Buffer.from(local).equals(bytes)) return set

  for (const { write } of set.siblings) verifier.check(write)
  return set
}
