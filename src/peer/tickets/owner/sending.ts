// The offer of a running `send`. Its files are hashed into a store of their own in memory, which only points to their
// bytes. Nothing is copied, and neither the peer's store nor its cluster learns of them.

import { join } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { LinkInfo } from '../../../api/links.ts'
import type { SendOptions, Sent } from '../../../api/tickets.ts'
import { type Abortable, linkedController } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import { describe } from '../../../content/files/system/disk.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { openMemoryStore } from '../../../content/store/memory.ts'
import { MemoryDisk } from '../../../content/store/memory-disk.ts'
import type { Store } from '../../../content/store/open.ts'
import type { ServedStore } from '../../../network/exchange/loans.ts'
import { contentsOf } from '../../gate/contents.ts'
import { addOutgoing, type Outgoing } from '../../gate/outgoing.ts'
import { NodeError } from '../../home/errors.ts'
import { hashed, newSecret, requireTerms } from '../../links/link-table.ts'
import { guestTimes } from '../limits.ts'
import type { Issued, TicketTerms } from './issue.ts'
import type { AttributesAt, Offer } from './offer.ts'

export interface SendingOffer extends Offer {
  /** How `link ls` shows it. Undefined until it has its ticket. */
  info?: LinkInfo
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

  const offer: SendingOffer = {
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
  }
  offers.set(secret, offer)
  // The ticket must end even if the caller never asks for a second result.
  const ended = untilExpiry(clock, expiresMs, ending.signal).then(revoke, revoke)

  try {
    const issued = await deps.issue({ secret, root, expiresMs }, { signal })
    offer.info = infoOf(outgoing, issued, { ...options, madeMs: clock.nowMs() })
    yield { ...issued, cid: root.toString(), ...counts }

    await ended
    signal?.throwIfAborted()
    if (changeError) throw changeError
  } finally {
    revoke()
    detach()
  }
}

function infoOf(
  { path, name, isFolder }: Outgoing,
  { ticket, opens, note }: Issued,
  { expiresMs, password, madeMs }: SendOptions & { madeMs: number },
): LinkInfo {
  return {
    url: ticket,
    opens,
    expires: expiresMs === undefined ? null : new Date(expiresMs).toISOString(),
    ref: path,
    name,
    type: isFolder ? 'directory' : 'file',
    follows: false,
    sending: true,
    ticket,
    ticketNote: note,
    password: password !== undefined,
    made: new Date(madeMs).toISOString(),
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

type Counts = Pick<Sent, 'size' | 'files' | 'ignored' | 'skipped' | 'contents'>

async function hashFiles(
  store: Store,
  outgoing: Outgoing,
  { signal, onProgress }: SendOptions,
): Promise<{ root: CID; attributesAt: AttributesAt; counts: Counts }> {
  using lease = store.lease('send')
  await using writer = store.writer(lease)
  const how = { profile: defaultProfile, reference: true, hidden: true, signal, onProgress }
  const added = await addOutgoing(writer, outgoing, how)

  const attributesAt: AttributesAt = async (names) => {
    const stats = added.isIncluded(names.join('/')) ? await describe(join(outgoing.path, ...names)) : undefined
    return stats ? { mode: stats.mode & 0o777, mtimeMs: stats.mtimeMs } : {}
  }

  const contents = await contentsOf(store, added.cid, added.omissions, { signal })
  const counts = {
    size: added.sizeBytes,
    files: added.files,
    ignored: added.omissions.ignored.length,
    skipped: added.skipped + added.misnamed,
    ...(contents && { contents }),
  }
  return { root: added.cid, attributesAt, counts }
}
