// Serves *guests*, who present a ticket at the *door* (the listener for peers outside the cluster). It checks the
// ticket's secret and password, and then gives only what its *offer* shows: a link, or a running `send`.

import type { CID } from 'multiformats/cid'
import type { Clock } from '../../../../base/clock.ts'
import { codeOf } from '../../../../base/errors.ts'
import { missingBlock } from '../../../../base/failures.ts'
import type { PeerId, PeerInfo } from '../../../../core/peer.ts'
import { PeerBudget } from '../../../../core/peer-budget.ts'
import type { BlockReader, Channel } from '../../../../core/ports.ts'
import { serveBlocks } from '../../../../network/exchange/blocks-server.ts'
import type { ServedStore } from '../../../../network/exchange/loans.ts'
import type { MemoryBudgets } from '../../../../network/exchange/memory-budgets.ts'
import { ThrottledChannel, type Throttles } from '../../../../network/exchange/throttled-network.ts'
import type { DoorHandler } from '../../../../network/p2p/door/door.ts'
import { receiveGuests } from '../../../../network/p2p/door/forward.ts'
import { doorLimits } from '../../../../network/p2p/door/limits.ts'
import type { Host } from '../../../../network/p2p/host.ts'
import { NodeError } from '../../../home/errors.ts'
import type { Takedowns } from '../../../node/deny/takedowns.ts'
import type { HolderBlocks } from '../../../node/served/holder-blocks.ts'
import type { PasswordGate } from '../../links/password-gate.ts'
import { guestLimits, guestTimes } from '../limits.ts'
import {
  attributeLists,
  Dialog,
  type GuestRefusal,
  type GuestRequest,
  guestAnswers,
  guestReports,
  guestRequests,
  linkService,
  pathLists,
  receipts,
  type Shown,
} from '../messages.ts'
import { receiveFiles } from './inbox.ts'
import type { AttributesAt, Offer } from './offer.ts'
import { ShownVersions } from './shown-versions.ts'

interface ReceptionDeps {
  find: (secret: string) => Offer | undefined
  passwords: Pick<PasswordGate, 'enter'>
  /** Where the guests of lasting links can reach this peer now. */
  addresses?: () => string[]
  /** Undefined for a `send` without a running peer. */
  takedowns?: Pick<Takedowns, 'ready' | 'guard'> | undefined
  throttles: Throttles
  clock: Clock
}

interface Admitted {
  dialog: Dialog
  offer: Offer
  request: GuestRequest
  signal: AbortSignal
}

const refusalsByCode: Record<string, GuestRefusal> = {
  LINK_ENDED: 'unknown',
  CONTENT_DENIED: 'gone',
  REF_NOT_FOUND: 'gone',
  PATH_NOT_FOUND: 'gone',
}

export class Reception {
  readonly #deps: ReceptionDeps
  readonly #versions: ShownVersions
  readonly #memoryBudgets: MemoryBudgets = { inbound: guestBudget(), outbound: guestBudget() }

  constructor(deps: ReceptionDeps) {
    this.#deps = deps
    this.#versions = new ShownVersions(deps.clock)
  }

  /**
   * Serves the guests of a host, direct and forwarded, until that host closes. The returned function drops them
   * earlier.
   */
  async open(host: Pick<Host, 'door' | 'network' | 'secrets'>, hubs: () => readonly PeerInfo[]): Promise<() => void> {
    // In a private network, every connected peer has a key.
    const trusts = (peer: PeerId): boolean => host.secrets() !== undefined || hubs().some((hub) => hub.peer === peer)
    await receiveGuests(host, { clock: this.#deps.clock, trusts })
    return host.door.handle(linkService, this.#serve, { isForGuests: true })
  }

  readonly #serve: DoorHandler = async (rawChannel, accept, site) => {
    const { clock, throttles, find } = this.#deps
    using channel = withIdleLimit(rawChannel, clock)
    const dialog = new Dialog(new ThrottledChannel(channel, throttles))
    const request = await dialog.hear(guestRequests)

    const refusal = await this.#refusalOf(request, site)
    if (refusal) return await refuse(dialog, refusal)

    // The link may have ended while its password was checked.
    const offer = find(request.secret)
    if (!offer) return await refuse(dialog, 'unknown')

    // `accept` throws if the door has too many guests.
    try {
      accept()
    } catch {
      return await refuse(dialog, 'busy')
    }

    await offer.whileOpen({ signal: channel.gone }, async (signal) => {
      signal.addEventListener('abort', () => channel.abort(signal.reason))

      if (offer.receive) await receiveFiles(dialog, offer.receive, signal)
      else await this.#serveDownload({ dialog, offer, request, signal })
    })
  }

  async #refusalOf({ secret, password, wants }: GuestRequest, site: string): Promise<GuestRefusal | undefined> {
    const offer = this.#deps.find(secret)
    if (!offer) return 'unknown'
    if (offer.password && password === undefined) return 'needs password'

    const passwordResult = await this.#deps.passwords.enter(offer, password ?? '', site)
    if (passwordResult !== 'open') return passwordResult === 'busy' ? 'guesses' : 'wrong password'

    if (offer.receive && wants !== 'upload') return 'only uploads'
    if (!offer.receive && wants === 'upload') return 'no uploads'
    return undefined
  }

  /**
   * Tells the guest which root it gets, and then serves the blocks or file attributes below it. The guest expects one
   * answer, 'shown' or 'refused'. An error before that answer becomes a refusal, and a later one is thrown.
   */
  async #serveDownload(visit: Admitted): Promise<void> {
    const { dialog, offer, request, signal } = visit
    const { secret } = offer
    let hasAcceptedRequest = false

    try {
      // A guest that continues an earlier visit names its version, which may no longer be the current one.
      const current = await offer.root({ signal })
      const root = request.root ?? current
      if (!root.equals(current) && !this.#versions.mayContinue(secret, root)) return await refuse(dialog, 'changed')

      const { takedowns } = this.#deps
      await takedowns?.ready({ signal })

      using version = this.#versions.visit(secret, root, { isCurrent: root.equals(current) })
      await offer.withBlocks(root, { signal }, async (reader, store) => {
        const paths = offer.given && takedowns?.guard.requireGiven(offer.given())
        await takedowns?.guard.requireTree(root, paths ?? [], { reader, signal })
        const stamp = request.root ? undefined : await stampOf(offer, signal)
        hasAcceptedRequest = true
        const isLasting = offer.deliveries === undefined
        const addresses = isLasting ? this.#deps.addresses?.() : undefined
        await dialog.say(guestAnswers, { ...shownOf(offer, root), stamp, addresses })

        if (request.wants === 'blocks') await this.#serveBlocks(visit, version.blocks, { reader, store })
        else await offer.withAttributes({ signal }, (attributesAt) => serveAttributes(visit, attributesAt))
      })
    } catch (error) {
      if (hasAcceptedRequest) throw error
      await refuse(dialog, refusalsByCode[codeOf(error) ?? ''] ?? 'unavailable')
    }
  }

  async #serveBlocks(
    { dialog, offer, request, signal }: Admitted,
    sharedBlocks: HolderBlocks,
    { reader, store }: { reader: BlockReader; store: ServedStore },
  ): Promise<void> {
    const { clock, throttles, takedowns } = this.#deps

    const prepare = async (cids: readonly CID[]): Promise<void> => {
      // A guest may get only blocks below the shared root. `decide` walks the DAG to find out which of `cids` are, and
      // `has` gives the result afterwards.
      await sharedBlocks.decide(reader, cids, { signal })

      // A machine with part of a folder gets the rest from its members.
      const missingCids = cids.filter((cid) => sharedBlocks.has(cid) && !store.has(cid))
      if (missingCids.length > 0)
        await reader.fetchAll?.(missingCids, { linksOf: () => [], signal }).catch(missingBlock)
    }

    if (request.guest === undefined) offer.deliveries?.noteSilentGuest()
    await serveBlocks(dialog.channel, {
      store,
      prepare,
      mayGet: (cid) => sharedBlocks.has(cid) && !takedowns?.guard.refuses(cid),
      clock,
      held: this.#memoryBudgets,
      upload: throttles.upload,
      onSent: () => {},
    })
  }
}

function guestBudget(): PeerBudget {
  return new PeerBudget({ each: guestLimits.heldBytesEach, most: doorLimits.guestsMax * guestLimits.heldBytesEach })
}

function refuse(dialog: Dialog, refusal: GuestRefusal): Promise<void> {
  return dialog.say(guestAnswers, { kind: 'refused', refusal })
}

function shownOf(
  { name, isFolder, hasAttributes, deliveries, unreadable }: Offer,
  root: CID,
): Omit<Shown, 'stamp' | 'addresses'> {
  const named = unreadable && { ...unreadable, paths: unreadable.paths.slice(0, guestLimits.unreadableNamedMax) }
  return {
    kind: 'shown',
    root,
    name,
    isFolder,
    hasAttributes,
    takesReports: deliveries !== undefined,
    unreadable: named,
  }
}

/** It tells a follower whether any mode or time has changed. */
async function stampOf(offer: Offer, signal: AbortSignal): Promise<string | undefined> {
  let stamp: string | undefined
  if (offer.hasAttributes)
    await offer.withAttributes({ signal }, async (attributesAt) => {
      stamp = (await attributesAt([])).stamp
    })

  return stamp
}

async function serveAttributes({ dialog, offer, request }: Admitted, attributesAt: AttributesAt): Promise<void> {
  using guest = request.guest === undefined ? undefined : offer.deliveries?.reportingGuest(request.guest)

  while (!(await dialog.reader.atEnd())) {
    const paths = await dialog.hear(pathLists, { bytesMax: guestLimits.pathsBytesMax })
    if (guest && paths.length === 0) {
      const report = await dialog.hear(guestReports)
      guest.note(report)
      if (report.isLast) await dialog.say(receipts, 'ok')
      continue
    }

    const answers = []
    for (const path of paths) {
      const names = path === '' ? [] : path.split('/')
      const { mode, mtimeMs, stamp } = await attributesAt(names)
      answers.push({ mode, mtimeMs: mtimeMs === undefined ? undefined : Math.floor(mtimeMs), stamp })
    }

    await dialog.say(attributeLists, answers)
  }
}

/** Replaces a channel's deadline for slow readers by a much longer one, which also covers a silent guest. */
function withIdleLimit(channel: Channel, clock: Clock): Channel & Disposable {
  let activeMs = clock.monotonicMs()
  const noteActive = (): void => {
    activeMs = clock.monotonicMs()
  }

  const check = (): void => {
    const leftMs = activeMs + guestTimes.idleMs - clock.monotonicMs()
    if (leftMs > 0) cancel = clock.timer(leftMs, check)
    else channel.abort(new NodeError('LINK_UNAVAILABLE', 'the guest has been idle for too long'))
  }
  let cancel = clock.timer(guestTimes.idleMs, check)

  // Turn off the channel's own deadline: from now on, a write waits for as long as the guest takes to read it.
  channel.followReader?.()

  return {
    peer: channel.peer,
    protocol: channel.protocol,
    copies: channel.copies ?? false,
    gone: channel.gone,
    read: (options) => channel.read(options).finally(noteActive),
    write: (pieces, options) => channel.write(pieces, options).finally(noteActive),
    close: (options) => channel.close(options),
    abort: (reason) => channel.abort(reason),
    [Symbol.dispose]: () => cancel(),
  }
}
