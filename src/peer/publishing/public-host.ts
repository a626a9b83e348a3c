// A member's second libp2p host, which is in the open network. It has its own identity and datastore, speaks none of
// the cluster's protocols, and sees only the blocks that were passed to `show`.

import type { CID } from 'multiformats/cid'
import { Scope } from '../../base/scope.ts'
import { runWorkers } from '../../base/worker.ts'
import { StoreError } from '../../content/store/errors.ts'
import { keyOfBlock } from '../../core/block.ts'
import type { BlockStore } from '../../core/ports.ts'
import { openExchange } from '../../network/exchange/exchange.ts'
import { ThrottleShare } from '../../network/exchange/throttle.ts'
import { type Throttles, throttledNetwork } from '../../network/exchange/throttled-network.ts'
import type { Host, HostOptions } from '../../network/p2p/host.ts'
import { newIdentity } from '../../network/p2p/identity.ts'
import { openHost } from '../../network/p2p/open-host.ts'
import { type Announcer, openAnnouncer } from '../../network/routing/announcer.ts'
import { bootstrapAddresses } from '../home/bootstrap.ts'
import { clearTable } from '../home/change.ts'
import type { Config } from '../home/config.ts'
import { hostOptions, readOrMake } from '../node/environment.ts'
import type { OnlineDeps } from '../node/online.ts'

export interface PublicHost extends AsyncDisposable, Pick<Host, 'network' | 'dht' | 'reach'> {
  readonly announcer: Announcer
  /** Serves these blocks, given by `keyOfBlock`, until the returned function is called. */
  show(keys: readonly string[]): () => void
}

type PublicHostDeps = Pick<OnlineDeps, 'home' | 'store' | 'linksOf' | 'clock' | 'random' | 'log'>

/** Throws as `openHost` does. */
export async function openPublicHost(deps: PublicHostDeps, config: Config, throttles: Throttles): Promise<PublicHost> {
  const { home, store, linksOf, clock, random, log } = deps
  await using scope = new Scope()

  const identity = await readOrMake(home, 'public-identity.key', newIdentity)
  const datastore = store.table('public-libp2p')
  const host = scope.use(await openHost({ clock, random, log, datastore }, publicOptions(config, identity)))
  const { network, dht, reach } = host

  // Publications may share blocks, so each block has a reference count.
  const counts = new Map<string, number>()
  const shown = viewOf(store, (cid) => counts.has(keyOfBlock(cid)))
  const serving = { store: shown, linksOf, findProviders: async function* () {}, clock, log }
  const upload = new ThrottleShare(deps, throttles.upload)
  scope.use(await openExchange({ ...serving, network: throttledNetwork(network, { ...throttles, upload }) }))

  // Roots may have been unpublished while this host was closed, and its addresses may have changed.
  const table = store.table('public-announcements')
  await clearTable(table)

  const following = { servers: dht.watch, followName: async () => [] }
  const announcer = await openAnnouncer({ dht, self: network.self, table, following, clock, random, log })
  runWorkers(scope, { clock, log }, [announcer.worker, announcer.newRoots, announcer.follower ?? []].flat())

  const show = (keys: readonly string[]): (() => void) => {
    addCounts(counts, keys, 1)
    return () => addCounts(counts, keys, -1)
  }
  const closing = scope.move()
  return { network, dht, reach, announcer, show, [Symbol.asyncDispose]: () => closing.close() }
}

function publicOptions(config: Config, identity: Uint8Array): HostOptions {
  const { certificate, proxies, version } = hostOptions(config, identity, undefined)

  return {
    identity,
    network: { kind: 'open' },
    listen: [...config['public.listen']],
    announce: config['public.announce'],
    bootstrap: bootstrapAddresses({ network: 'open', bootstrap: config['public.bootstrap'] }),
    mdns: false,
    upnp: false,
    relay: { alwaysRelay: false, relayRate: config['relay.rate'] },
    ...(certificate && { certificate }),
    ...(proxies && { proxies }),
    ...(version && { version }),
  }
}

function addCounts(counts: Map<string, number>, keys: readonly string[], change: number): void {
  for (const key of keys) {
    const count = (counts.get(key) ?? 0) + change
    if (count > 0) counts.set(key, count)
    else counts.delete(key)
  }
}

/** A read-only view. It checks reads too, because a request may have been queued before its block was unpublished. */
function viewOf(store: BlockStore, isShown: (cid: CID) => boolean): BlockStore {
  const shown = (cid: CID): CID => {
    if (!isShown(cid)) throw new StoreError('NOT_FOUND', `${cid} is not published`)
    return cid
  }
  const refuse = (): never => {
    throw new StoreError('STORE_FAILED', 'the public host stores no blocks')
  }

  return {
    has: (cid) => isShown(cid) && store.has(cid),
    sizeOf: (cid) => (isShown(cid) ? store.sizeOf(cid) : undefined),
    get: async (cid, options) => await store.get(shown(cid), options),
    unverified: async (cid, options) => await store.unverified(shown(cid), options),
    lendUnverified: async (cid) => await store.lendUnverified?.(shown(cid)),
    lease: refuse,
    writer: refuse,
  }
}
