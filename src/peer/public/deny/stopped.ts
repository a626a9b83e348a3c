// Finds what new entries stop, for the report of `deny add`. It surveys only blocks that are stored here.

import type { CID } from 'multiformats/cid'
import type { Stopped } from '../../../api/deny.ts'
import type { FollowInfo } from '../../../api/tickets.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { useFallback } from '../../../base/failures.ts'
import { resolvePath } from '../../../content/files/read/resolve.ts'
import { parseCid } from '../../../core/cid.ts'
import { parseIpnsName } from '../../../core/ipns-name.ts'
import type { BlockStore } from '../../../core/ports.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import { denyLimits } from '../../node/deny/limits.ts'
import { type GivenRef, pathsOfRef } from '../../node/deny/places.ts'
import type { Entry } from '../../node/deny/record.ts'
import { RuleGroup, singleRulesIn } from '../../node/deny/rule-group.ts'
import { Survey } from '../../node/deny/survey.ts'
import type { Online } from '../../node/online.ts'
import type { GivenOut } from './given-out.ts'

export interface StoppedDeps {
  readable: BlockStore
  reading: Pick<Reading, 'dnslinks' | 'run'>
  follows: () => FollowInfo[]
  needOnline: () => Online
  clock: Clock
}

interface ServedRoot extends GivenRef {
  kind: Stopped['kind']
  root: CID
}

export async function whatIsStopped(
  deps: StoppedDeps,
  entries: readonly Entry[],
  givenOut: readonly GivenOut[],
  options: Abortable,
): Promise<Stopped[]> {
  const rules = new RuleGroup(entries)
  const stopped = await ownNamesIn(deps, entries, options)

  for (const served of servedRoots(deps, givenOut)) {
    if (stopped.length >= denyLimits.stoppedMax) break

    const { kind, ref, root } = served
    const cid = (await isAffected(deps, rules, served, options))
      ? root
      : await affectedNow(deps, rules, served, options)
    if (cid) stopped.push({ kind, ref, cid: cid.toString() })
  }
  const { isAlone, servedContent } = deps.needOnline().components
  if (stopped.length > 0 || !isAlone) return stopped

  // An open peer also serves blocks that nothing pins.
  const named = singleRulesIn(entries).flatMap((rule) => (rule.kind === 'path' && !rule.isException && rule.cid) || [])
  return named
    .filter((cid) => deps.readable.has(cid) && servedContent.isOffered(cid))
    .map((cid) => ({ kind: 'unpinned', ref: `${cid}`, cid: `${cid}` }))
}

function* servedRoots({ follows, needOnline }: StoppedDeps, givenOut: readonly GivenOut[]): Generator<ServedRoot> {
  yield* givenOut

  for (const { name, cid } of follows()) if (name && cid) yield { kind: 'follow', ref: name, root: parseCid(cid)! }

  const { servedContent } = needOnline().components
  if (servedContent.isOpen) for (const root of servedContent.publicRoots()) yield { kind: 'pin', ref: `${root}`, root }
}

/** A link to a folder or a name shows what that is now, which may be newer than the root in its row. */
async function affectedNow(
  deps: StoppedDeps,
  rules: RuleGroup,
  served: ServedRoot,
  { signal }: Abortable,
): Promise<CID | undefined> {
  if (served.kind !== 'link' || parseCid(served.ref)) return undefined

  const root = await deps.reading
    .run(served.ref, 'ls', { signal }, async (content, resolved) =>
      resolved.space ? undefined : (await resolvePath(content, resolved, { signal })).cid,
    )
    .catch(useFallback)
  signal?.throwIfAborted()

  const isNewer = root !== undefined && !root.equals(served.root)
  return isNewer && (await isAffected(deps, rules, { ...served, root }, { signal })) ? root : undefined
}

async function isAffected(
  { readable, clock }: StoppedDeps,
  rules: RuleGroup,
  served: ServedRoot,
  { signal }: Abortable,
): Promise<boolean> {
  const paths = pathsOfRef(served)
  let isFound = paths.some((path) => rules.deniesPath(path) || rules.deniesPath({ ...path, path: '' }))

  const onDenied = (): void => {
    isFound = true
  }
  if (!isFound) await new Survey({ reader: readable, rules, clock }, { onDenied, signal }).visit(served.root, paths)
  return isFound
}

/** The denied names that this peer publishes, keeps alive, or has in `dnslinks`. */
async function ownNamesIn(deps: StoppedDeps, entries: readonly Entry[], options: Abortable): Promise<Stopped[]> {
  const { ipns } = deps.needOnline().components
  const hasRecord = async (text: string): Promise<boolean> => {
    const name = parseIpnsName(text)
    return (await ipns.storedRecordsOf(name)).length > 0 || (await ipns.ownRecordOf(name, options)) !== undefined
  }

  const stopped: Stopped[] = []
  for (const entry of entries) {
    const name = entry.kind === 'rule' ? /^\/ipns\/([^/*]+)/.exec(entry.rule)?.[1] : undefined
    if (name === undefined) continue

    const isServed = deps.reading.dnslinks.has(name.toLowerCase()) || (await hasRecord(name).catch(useFallback))
    if (isServed) stopped.push({ kind: 'name', ref: `/ipns/${name}` })
  }
  return stopped
}
