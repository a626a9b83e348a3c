// The offer of a running `send`. Its files are hashed into a store of their own in memory (sent-files.ts), so neither
// the peer's store nor its cluster learns of them.

import type { CID } from 'multiformats/cid'
import type { LinkInfo } from '../../../../api/links.ts'
import type { SendOptions, Sent } from '../../../../api/tickets.ts'
import { type Abortable, linkedController } from '../../../../base/abort.ts'
import { type Clock, sleep } from '../../../../base/clock.ts'
import { codeOf } from '../../../../base/errors.ts'
import { Scope } from '../../../../base/scope.ts'
import { linksOf } from '../../../../content/files/unixfs/links.ts'
import { openMemoryStore } from '../../../../content/store/memory.ts'
import { MemoryDisk } from '../../../../content/store/memory-disk.ts'
import type { Store } from '../../../../content/store/open.ts'
import type { ServedStore } from '../../../../network/exchange/loans.ts'
import { NodeError } from '../../../home/errors.ts'
import { hashed, newSecret, requireTerms } from '../../links/link-table.ts'
import { guestTimes } from '../limits.ts'
import { Deliveries } from './deliveries.ts'
import type { Issued, TicketTerms } from './issue.ts'
import type { Offer } from './offer.ts'
import { type GatherDeps, gatherFiles, hashFiles, type SendSource, type SentFiles } from './sent-files.ts'

export interface SendingOffer extends Offer {
  /** How `link ls` shows it. Undefined until it has its ticket. */
  info?: LinkInfo
  revoke(): void
}

interface SendingDeps extends Omit<GatherDeps, 'scope'> {
  /** The offers that guests can reach, by secret. */
  offers: Map<string, SendingOffer>
  /** `scope` lasts as long as the ticket. */
  issue: (terms: TicketTerms, options: Abortable & { scope: Scope }) => Promise<Issued>
  clock: Clock
}

/**
 * Yields the ticket, and then serves it until it expires, is revoked, or its only file has changed. With `once`, it also
 * ends when a guest has all that can still be given. Throws SEND_INCOMPLETE at the end if that is not everything.
 */
export async function* sendOffer(deps: SendingDeps, source: SendSource, options: SendOptions): AsyncGenerator<Sent> {
  const { offers, clock, random } = deps
  const { password, expiresMs, once, reports, signal } = options
  requireTerms(options, clock.nowMs())

  await using scope = new Scope()
  const files = await gatherFiles({ ...deps, scope }, source, options)
  await using store = await openMemoryStore({ disk: new MemoryDisk(), linksOf, clock })
  const { root, attributesAt, shownPathOf, counts } = await hashFiles(store, files, options)

  const secret = newSecret(random)
  const { controller: ending, detach } = linkedController(signal)
  const revoke = (): void => {
    offers.delete(secret)
    ending.abort(new NodeError('LINK_ENDED', 'this ticket has ended'))
  }

  let isDelivered = false
  const deliveries = new Deliveries((guest) => {
    isDelivered ||= guest.state === 'delivered'
    if (once) revoke()
  })
  const watchedStore = watchingFiles(store, (path) => {
    deliveries.noteChanged(path === undefined ? 'a file' : shownPathOf(path))
    // The guest must first hear that the file is withheld. It then leaves, which ends the ticket sooner.
    if (!files.isFolder) void sleep(clock, guestTimes.probeMs, ending.signal).then(revoke, revoke)
  })

  const offer: SendingOffer = {
    secret,
    password: password === undefined ? undefined : await hashed(password, random),
    name: files.name,
    isFolder: files.isFolder,
    hasAttributes: !files.isStream,
    deliveries,
    unreadable: counts.unreadable,
    whileOpen: (visit, work) => work(AbortSignal.any([ending.signal, visit.signal ?? ending.signal])),
    async root(visit) {
      for (const part of files.parts) await part.requireStillAllowed?.(visit)
      return root
    },
    withBlocks: (_root, _options, work) => work(store, watchedStore),
    withAttributes: (_options, work) => work(attributesAt),
    revoke,
  }
  offers.set(secret, offer)
  // The ticket must end even if the caller never asks for a second result.
  void untilExpiry(clock, expiresMs, ending.signal).then(revoke, revoke)

  try {
    const issued = await deps.issue({ secret, root, expiresMs }, { signal, scope })
    offer.info = infoOf(files, issued, { ...options, madeMs: clock.nowMs() })
    const sent = { ...issued, cid: root.toString(), ...counts }
    yield sent

    for await (const event of deliveries.events(ending.signal)) {
      const isOnlyFileChanged = !files.isFolder && deliveries.changedPaths.length > 0
      if (isOnlyFileChanged && event.guest?.state === 'left') revoke()
      if (reports) yield { ...sent, ...event }
    }

    signal?.throwIfAborted()
    if (!(once && isDelivered)) requireNothingMissing(files, deliveries.changedPaths, sent)
  } finally {
    revoke()
    detach()
  }
}

function requireNothingMissing({ parts, isFolder }: SentFiles, changedPaths: string[], { unreadable }: Sent): void {
  if (!isFolder && changedPaths.length > 0)
    throw new NodeError('LINK_ENDED', `${parts[0]!.path} has changed, so the ticket has ended; send again`)

  const missingCount = changedPaths.length + (unreadable?.count ?? 0)
  if (missingCount === 0) return

  const [first] = [...changedPaths, ...(unreadable?.paths ?? [])]
  const others = missingCount > 1 ? ` and ${missingCount - 1} more` : ''
  throw new NodeError('SEND_INCOMPLETE', `'${first}'${others} changed or could not be read, and could not be sent`)
}

function infoOf(
  { parts, name, isFolder, isStream }: SentFiles,
  { ticket, opens, note }: Issued,
  { expiresMs, password, madeMs }: SendOptions & { madeMs: number },
): LinkInfo {
  return {
    url: ticket,
    opens,
    expires: expiresMs === undefined ? null : new Date(expiresMs).toISOString(),
    ref: isStream ? '-' : parts[0]!.path,
    name,
    type: isFolder ? 'directory' : 'file',
    follows: false,
    snapshot: true,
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
