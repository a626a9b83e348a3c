// One page of the pins, for the web page. Without search words, its cost does not depend on the number of pins.
import { CID } from 'multiformats/cid'
import type { ContentPage, ContentRow } from '../../../api/overview.ts'
import type { PinInfo } from '../../../api/pins.ts'
import { declaredSize } from '../../ground/pins/declared-size.ts'
import { clusterPins } from '../../ground/pins/pinning-deps.ts'
import { pinsetOf } from '../../ground/pins/pinset.ts'
import { takeFirst } from './gathering.ts'
import type { OverviewDeps } from './overview-deps.ts'
import { wordMatcher } from './search.ts'

interface ContentQuery {
  words: string
  /** The last CID of the previous page. */
  after: CID | undefined
  most: number
  signal: AbortSignal
}

export async function contentPage(deps: OverviewDeps, query: ContentQuery): Promise<ContentPage> {
  const { words, after, most, signal } = query
  const hasWords = wordMatcher(words)
  const isMatch = (cid: string, label = ''): boolean => words.trim() === '' || hasWords(`${label} ${cid}`)

  let isPartial = false
  const onIncomplete = (): void => {
    isPartial = true
  }

  // One more pin than the page holds shows whether another page follows.
  const matching = pinsetOf(deps.pinning()).search({ after, isMatch, onIncomplete, signal })
  const found = await Array.fromAsync(takeFirst(most + 1, matching))
  const pins = await Promise.all(found.slice(0, most).map((info) => rowOf(deps, info, signal)))

  const page: ContentPage = { pins }
  if (found.length > most) page.next = pins.at(-1)!.cid
  if (isPartial) page.partial = true
  return page
}

async function rowOf(deps: OverviewDeps, info: PinInfo, signal: AbortSignal): Promise<ContentRow> {
  const { label, copies, held, state, why } = info
  const cid = CID.parse(info.cid)
  const isMember = clusterPins(deps.pinning()) !== undefined

  return {
    cid: info.cid,
    ...(label !== undefined && { label }),
    size: info.size ?? (await declaredSize(deps.store, cid, { signal })),
    copies,
    held,
    state,
    ...(why !== undefined && { why }),
    public: isMember ? await deps.isPublished(cid, signal) : deps.config().network === 'open',
  }
}
