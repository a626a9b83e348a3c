// A member's second libp2p host, which is in the open network. It has its own identity and datastore, speaks none of
// the cluster's protocols, and sees only the blocks for which `isShown` is true.

import type { CID } from 'multiformats/cid'
import { Scope } from '../../../base/scope.ts'
import { runWorkers } from '../../../base/worker.ts'
import { entriesBelow } from '../../../content/files/read/entries.ts'
import { StoreError } from '../../../content/store/errors.ts'
import type { BlockStore, Table } from '../../../core/ports.ts'
import { openExchange } from '../../../network/exchange/exchange.ts'
import { ThrottleShare } from '../../../network/exchange/throttle.ts'
import { type Throttles, throttledNetwork } from '../../../network/exchange/throttled-network.ts'
import type { Host, HostOptions } from '../../../network/p2p/host.ts'
import { newIdentity } from '../../../network/p2p/identity.ts'
import { openHost } from '../../../network/p2p/open-host.ts'
import { type Announcer, openAnnouncer } from '../../../network/routing/announcer.ts'
import { bootstrapAddresses } from '../../home/bootstrap.ts'
import { clearTable } from '../../home/change.ts'
import type { Config } from '../../home/config.ts'
import type { Takedowns } from '../../node/deny/takedowns.ts'
import { hostOptions, readOrMake } from '../../node/environment.ts'
import type { OnlineDeps } from '../../node/online.ts'
import type { PublicNames } from '../ipns/public-names.ts'

export interface PublicHost extends AsyncDisposable, Pick<Host, 'network' | 'dht' | 'reach'> {
  readonly announcer: Announcer
  /**
   * Withdraws the roots that were unpublished while this host was closed, and then starts the announcer. After a
   * success, further calls do nothing.
   */
  startAnnouncing(isServed: (root: CID) => boolean, signal: AbortSignal): Promise<void>
}

interface PublicHostDeps extends Pick<OnlineDeps, 'home' | 'store' | 'linksOf' | 'clock' | 'random' | 'log'> {
  isShown(cid: CID): boolean
  takedowns: Pick<Takedowns, 'announcingIn'>
  publicNames: Pick<PublicNames, 'announceIn'>
}

/** Throws as `openHost` does. */
export async function openPublicHost(deps: PublicHostDeps, config: Config, throttles: Throttles): Promise<PublicHost> {
  const { home, store, linksOf, clock, random, log } = deps
  await using scope = new Scope()

  const identity = await readOrMake(home, 'public-identity.key', newIdentity)
  const datastore = store.table('public-libp2p')
  const host = scope.use(await openHost({ clock, random, log, datastore }, publicOptions(config, identity)))
  const { network, dht, reach } = host

  const shown = viewOf(store, deps.isShown)
  const serving = { store: shown, linksOf, findProviders: async function* () {}, clock, log }
  const upload = new ThrottleShare(deps, throttles.upload)
  scope.use(await openExchange({ ...serving, network: throttledNetwork(network, { ...throttles, upload }) }))

  const table = store.table('public-announcements')
  await clearIfMoved(table, [
    network.self,
    config['public.listen'],
    config['public.announce'],
    config['public.bootstrap'],
  ])

  const following = { servers: dht.watch, followName: async () => [] }
  const childrenOf = (cid: CID, signal: AbortSignal) => entriesBelow(store, cid, signal)
  const announcer = await openAnnouncer(
    { dht: deps.takedowns.announcingIn(dht), self: network.self, table, following, clock, random, log },
    { inner: { childrenOf, scope: config.provide }, listsRawRoots: true },
  )

  const announcing = scope.use(new Scope())
  let isAnnouncing = false
  const startAnnouncing: PublicHost['startAnnouncing'] = async (isServed, signal) => {
    if (isAnnouncing) return
    await announcer.retain(isServed, signal)
    runWorkers(announcing, { clock, log }, announcer.workers)
    isAnnouncing = true
  }

  scope.defer(deps.publicNames.announceIn(dht))

  const closing = scope.move()
  return {
    network,
    dht,
    reach,
    announcer,
    startAnnouncing,
    [Symbol.asyncDispose]: () => closing.close(),
  }
}

/** Starts the announcements over if the earlier records name another identity or address, or are in another DHT. */
async function clearIfMoved(table: Table, place: unknown): Promise<void> {
  const row = 'place'
  const value = Buffer.from(JSON.stringify(place))
  const stored = table.get(row)
  if (stored && value.equals(stored)) return

  // Delete the row first, so that an interrupted clearing is repeated even if the settings are changed back.
  await table.write([{ delete: row }])
  await clearTable(table)
  await table.write([{ put: row, value }])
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
