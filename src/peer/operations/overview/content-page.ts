// One page of the pins, newest first, for the web page. Only the pins on the page are asked for their copies.
import { CID } from 'multiformats/cid'
import type { ContentPage, ContentRow } from '../../../api/overview.ts'
import type { PinInfo } from '../../../api/pins.ts'
import { useFallback } from '../../../base/failures.ts'
import { resolvePath } from '../../../content/files/read/resolve.ts'
import { codecs } from '../../../core/block.ts'
import { parseCid } from '../../../core/cid.ts'
import { isUnanswered } from '../../../core/inconclusive.ts'
import { normalizeRef } from '../../../core/input/pasted-ref.ts'
import { parseRef } from '../../../core/ref.ts'
import { timeOf } from '../../../core/units.ts'
import { declaredSize } from '../../ground/pins/declared-size.ts'
import { clusterPins } from '../../ground/pins/pinning-deps.ts'
import { pinsetOf } from '../../ground/pins/pinset.ts'
import { NodeError } from '../../home/errors.ts'
import type { OverviewDeps } from './overview-deps.ts'
import type { PinIndexKeeper } from './pin-feeds.ts'
import { byAge, type IndexedPin } from './pin-index.ts'

interface ContentQuery {
  words: string
  /** The `next` of the previous page. */
  after: string | undefined
  most: number
  removed: boolean
  signal: AbortSignal
}

export async function contentPage(deps: OverviewDeps, pins: PinIndexKeeper, query: ContentQuery): Promise<ContentPage> {
  const { after, most, removed, signal } = query
  const last = after === undefined ? undefined : positionOf(after)

  // These come first, so that a pin that finishes meanwhile is not missed.
  const unfinished = removed ? [] : await deps.backgroundPins()
  const { found, isPartial } = await pins.get().search({ ...soughtIn(query.words), removed }, signal)

  const start = last ? found.findLastIndex((pin) => byAge(pin, last) <= 0) + 1 : 0
  const shown = found.slice(start, start + most)
  const rows = removed ? shown.map(removedRow) : await rowsOf(deps, shown, signal)

  const page: ContentPage = { pins: rows, total: found.length }
  if (start + most < found.length) page.next = `${shown.at(-1)!.atMs} ${shown.at(-1)!.cid}`
  if (isPartial) page.partial = true
  if (unfinished.length > 0) page.unfinished = unfinished
  return page
}

/** Needs no index. Throws REF_INVALID and PINS_UNREACHED. */
export async function pageOfCid(deps: OverviewDeps, cid: string, signal: AbortSignal): Promise<ContentPage> {
  const unfinished = await deps.backgroundPins()
  const statuses = await pinsetOf(deps.pinning()).statuses([parseRef(cid).root], { signal })
  const pins = await Promise.all(statuses.map((info) => rowOf(deps, info, signal)))

  return { pins, total: pins.length, ...(unfinished.length > 0 && { unfinished }) }
}

function positionOf(after: string): Pick<IndexedPin, 'atMs' | 'cid'> {
  const [, atMs, cid] = /^(\d+) (\w+)$/.exec(after) ?? []
  if (!cid) throw new NodeError('REQUEST_INVALID', '`after` must be the `next` of a page')

  return { atMs: Number(atMs), cid }
}

/** A pasted CID, path or URL finds the pin of its CID. */
function soughtIn(text: string): { words: string; root: CID | undefined } {
  const words = text.trim()
  const [, prefix, first = ''] = /^(\/ipfs\/|ipfs:\/\/)?(\w+)/.exec(normalizeRef(words)) ?? []

  return { words: prefix ? first : words, root: parseCid(first) }
}

async function rowsOf(deps: OverviewDeps, pins: readonly IndexedPin[], signal: AbortSignal): Promise<ContentRow[]> {
  const cids = pins.map(({ cid }) => CID.parse(cid))
  const sinceOf = new Map(pins.map((pin) => [pin.cid, knownFields(pin).since]))

  try {
    const statuses = await pinsetOf(deps.pinning()).statuses(cids, { signal })
    return await Promise.all(statuses.map((info) => rowOf(deps, { since: sinceOf.get(info.cid), ...info }, signal)))
  } catch (error) {
    if (!isUnanswered(error)) throw error

    const { copies } = deps.config()
    const unknown = { size: null, copies, held: 0, uncounted: true, state: 'waiting', public: false } as const
    return pins.map((pin) => ({ ...knownFields(pin), ...unknown, why: 'too few machines answer' }))
  }
}

async function rowOf(deps: OverviewDeps, info: PinInfo, signal: AbortSignal): Promise<ContentRow> {
  const { label, copies, held, state, why, cause, uncounted, places, since, expires } = info
  const cid = CID.parse(info.cid)
  const isMember = clusterPins(deps.pinning()) !== undefined

  return {
    cid: info.cid,
    ...(label !== undefined && { label }),
    size: info.size ?? (await declaredSize(deps.store, cid, { signal })),
    ...((await isDirectory(deps, cid, signal)) && { isDirectory: true }),
    copies,
    held,
    state,
    ...(why !== undefined && { why }),
    ...(cause && { cause }),
    ...(isMember && isOnlyHere(deps, info) && { onlyHere: true }),
    ...(uncounted && { uncounted }),
    ...(isMember && { places }),
    ...(since && { since }),
    ...(expires && { expires }),
    public: isMember ? await deps.isPublished(cid, signal) : deps.config().network === 'open',
  }
}

/** The cluster counts the copy of the machine that pinned only once a coordinator has made that machine a holder. */
function isOnlyHere({ store }: OverviewDeps, { cid, held, places }: PinInfo): boolean {
  const isInDoubt = places.some(({ state }) => state === 'failing' || state === 'fetching')
  return held === 0 && !isInDoubt && store.pins.get(CID.parse(cid)) !== undefined
}

async function isDirectory({ store }: OverviewDeps, root: CID, signal: AbortSignal): Promise<boolean> {
  if (root.code !== codecs.dagPb) return false

  // A root that is absent or damaged must not hide the other pins.
  const resolved = await resolvePath(store, { root, path: [] }, { signal }).catch(useFallback)
  return resolved?.type === 'directory'
}

/** Nobody is asked to keep a removed pin, so it has no copies to count. */
function removedRow(pin: IndexedPin): ContentRow {
  const { sizeBytes, endMs } = pin.trash!
  const expires = endMs !== undefined && { expires: timeOf(endMs) }
  return { ...knownFields(pin), ...expires, size: sizeBytes, copies: 0, held: 0, state: 'held', public: false }
}

function knownFields({ cid, label, atMs }: IndexedPin): Pick<ContentRow, 'cid' | 'label' | 'since'> {
  return { cid, ...(label !== undefined && { label }), ...(atMs > 1 && { since: timeOf(atMs) }) }
}
