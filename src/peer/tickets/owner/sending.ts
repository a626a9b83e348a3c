// The offer of a running `send`. Its files are hashed into a store of their own in memory, which only points to their
// bytes. Nothing is copied, and neither the peer's store nor its cluster learns of them.

import { join } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { SendOptions, Sent } from '../../../api/tickets.ts'
import { type Abortable, linkedController } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import { addPath } from '../../../content/files/add/add.ts'
import { describe } from '../../../content/files/system/disk.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { openMemoryStore } from '../../../content/store/memory.ts'
import { MemoryDisk } from '../../../content/store/memory-disk.ts'
import type { Store } from '../../../content/store/open.ts'
import type { ServedStore } from '../../../network/exchange/loans.ts'
import { NodeError } from '../../home/errors.ts'
import { hashed, newSecret, requireTerms } from '../../links/link-table.ts'
import { guestTimes } from '../limits.ts'
import type { Outgoing } from '../outgoing.ts'
import type { Issued, TicketTerms } from './issue.ts'
import type { AttributesAt, Offer } from './offer.ts'

export interface SendingOffer extends Offer {
  revoke(): void
}

interface SendingDeps {
  /** The offers that guests can reach, by secret. */
  offers: Map<string, SendingOffer>
  issue: (terms: TicketTerms, options: Abortable) => Promise<Issued>
  clock: Clock
  random: Random
}

/** Yields the ticket, and then serves it until it expires, is revoked, or a guest asks for a file that has changed. */
export async function* sendOffer(deps: SendingDeps, outgoing: Outgoing, options: SendOptions): AsyncGenerator<Sent> {
  const { offers, clock, random } = deps
  const { password, expiresMs, signal } = options
  requireTerms(options, clock.nowMs())

  await using store = await openMemoryStore({ disk: new MemoryDisk(), linksOf, clock })
  const { root, attributesAt, counts } = await hashFiles(store, outgoing, options)

  const secret = newSecret(random)
  const { controller: ending, detach } = linkedController(signal)
  const revoke = (): void => {
    offers.delete(secret)
    ending.abort(new NodeError('LINK_ENDED', 'this ticket has ended'))
  }

  let changeError: NodeError | undefined
  const watchedStore = watchingFiles(store, (path) => {
    changeError ??= new NodeError('LINK_ENDED', `${path ?? 'a file'} has changed, so the ticket has ended; send again`)
    revoke()
  })

  offers.set(secret, {
    secret,
    password: password === undefined ? undefined : await hashed(password, random),
    name: outgoing.name,
    isFolder: outgoing.isFolder,
    hasAttributes: true,
    whileOpen: (visit, work) => work(AbortSignal.any([ending.signal, visit.signal ?? ending.signal])),
    root: async () => root,
    withBlocks: (_root, _options, work) => work(store, watchedStore),
    withAttributes: (_options, work) => work(attributesAt),
    revoke,
  })
  // The ticket must end even if the caller never asks for a second result.
  const ended = untilExpiry(clock, expiresMs, ending.signal).then(revoke, revoke)

  try {
    const issued = await deps.issue({ secret, root, expiresMs }, { signal })
    yield { ...issued, cid: root.toString(), ...counts }

    await ended
    signal?.throwIfAborted()
    if (changeError) throw changeError
  } finally {
    revoke()
    detach()
  }
}

/** Reports a file that no longer has the bytes that were hashed. */
function watchingFiles(store: Store, onChanged: (path: string | undefined) => void): ServedStore {
  const report = (cid: CID, error: unknown): never => {
    if (codeOf(error) === 'REFERENCE_CHANGED') onChanged(store.references.pathsOf(cid)[0])
    throw error
  }

  return {
    has: (cid) => store.has(cid),
    sizeOf: (cid) => store.sizeOf(cid),
    get: (cid, options) => store.get(cid, options),
    lendUnverified: async (cid) => await store.readable.lendUnverified?.(cid),
    unverified: (cid) => store.unverified(cid).catch((error: unknown) => report(cid, error)),
  }
}

/** Reads the wall clock again and again, because a timer does not run while the machine sleeps. */
async function untilExpiry(clock: Clock, expiresMs: number | undefined, signal: AbortSignal): Promise<void> {
  const endMs = expiresMs ?? Number.POSITIVE_INFINITY
  while (clock.nowMs() < endMs) await sleep(clock, Math.min(endMs - clock.nowMs(), guestTimes.poll.firstMs), signal)
}

async function hashFiles(
  store: Store,
  { path, isLeftOut, ignored }: Outgoing,
  { signal, onProgress }: SendOptions,
): Promise<{ root: CID; attributesAt: AttributesAt; counts: Pick<Sent, 'size' | 'files' | 'ignored' | 'skipped'> }> {
  const includedPaths = new Set([''])
  const isIgnored = (relative: string, isFolder: boolean): boolean => {
    if (isLeftOut(join(path, relative), isFolder)) return true

    includedPaths.add(relative)
    return false
  }

  using lease = store.lease('send')
  await using writer = store.writer(lease)
  const added = await addPath({ writer }, path, {
    profile: defaultProfile,
    reference: true,
    hidden: true,
    isIgnored,
    signal,
    onProgress,
  })
  await writer.flush({ signal })

  const attributesAt: AttributesAt = async (names) => {
    const stats = includedPaths.has(names.join('/')) ? await describe(join(path, ...names)) : undefined
    return stats ? { mode: stats.mode & 0o777, mtimeMs: stats.mtimeMs } : {}
  }

  const counts = {
    size: added.sizeBytes,
    files: added.files,
    ignored: ignored.size,
    skipped: added.skipped + added.misnamed,
  }
  return { root: added.cid, attributesAt, counts }
}
