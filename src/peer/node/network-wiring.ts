// The part of assemble.ts that wires the block exchange and routing. Fetching finds and transfers content, and
// publishing announces this peer's content and its IPNS name.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Worker } from '../../base/worker.ts'
import { entriesBelow } from '../../content/files/read/entries.ts'
import type { Pins } from '../../content/pins/pins.ts'
import type { PinsDeps, Roots } from '../../content/pins/ports.ts'
import { membersOnly } from '../../core/members-only.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BlockStore, Dht, FindProviders, HttpsGet, LinksOf, Membership, Table } from '../../core/ports.ts'
import { type Exchange, type ExchangeOptions, openExchange } from '../../network/exchange/exchange.ts'
import { type Announcer, openAnnouncer } from '../../network/routing/announcer.ts'
import type { ProvideScope } from '../../network/routing/announcer-deps.ts'
import { providerSearch } from '../../network/routing/find.ts'
import type { HubIndex } from '../../network/routing/hub-index.ts'
import { Ipns } from '../../network/routing/ipns.ts'
import type { ClusterComponents, ClusterPorts } from './cluster.ts'
import type { Takedowns } from './deny/takedowns.ts'
import { type PinsWithPaths, withPaths } from './path-announcing.ts'
import { announcingServed } from './served/announcing.ts'
import type { ServedContent } from './served/served-content.ts'

/** The part of `Ports` (assemble.ts) that is used here. */
interface NetworkPorts extends Pick<ClusterPorts, 'network' | 'admission' | 'signer' | 'clock' | 'random' | 'log'> {
  dht: Dht
  store: PinsDeps['store']
  roots: Pick<Roots, 'has'>
  localPins?: PinsWithPaths
  tables: { announcements: Table; ipns: Table }
  linksOf: LinksOf
  hubs?: HubIndex
  https?: HttpsGet
  servedContent: ServedContent
  takedowns: Takedowns
}

type NetworkSettings = ExchangeOptions & { private: boolean; provide?: ProvideScope }

interface FetchingDeps extends Pick<ClusterComponents, 'members' | 'ledger'>, Pick<Pins, 'holders'> {
  blocksToServe: BlockStore
}

async function* noHolders() {}

// The dependencies are circular, hence the callbacks: the exchange searches for providers, and the search asks the
// exchange's connected peers and the pins, which fetch through the exchange.
export async function openFetching(
  ports: NetworkPorts,
  settings: NetworkSettings,
  { members, ledger, blocksToServe, holders }: FetchingDeps,
): Promise<{ exchange: Exchange; findHere: FindProviders; findProviders: FindProviders }> {
  const { network, admission, dht, store, linksOf, clock, log } = ports
  const exchangeNetwork = settings.private ? membersOnly(network, { membership: members, admission, clock }) : network
  const mayServe = settings.private ? undefined : ports.servedContent.mayGive

  const askConnected = (cid: CID, options?: Abortable) => exchange.askConnected(cid, options)
  const search = { self: network.self, network, store, dht, holders, askConnected, clock, log }

  // `findHere` answers the queries of other peers, so it must not reveal content that this peer does not serve.
  const served = { has: (cid: CID) => store.has(cid) && mayServe?.(cid) !== false }
  const searchForOthers = mayServe ? { ...search, store: served, holders: noHolders } : search
  const findHere = providerSearch(searchForOthers)
  const findProviders = providerSearch({ ...search, hubs: ports.hubs })

  // Members answer only other members, so a hub that asked them would only time out.
  const mayAsk = () => !settings.private || members.standing === 'member'
  const membersToAsk = () => {
    if (!mayAsk()) return []
    return members.members().filter(({ state, liveness }) => state !== 'left' && liveness !== 'dead')
  }

  // Check the role for each request, because a stream stays open when its peer loses its role.
  const getsOnlyEncrypted = (peer: PeerId): boolean => {
    if (!ledger.hasRoles) return false

    const role = ledger.roleOf(peer)
    return role === undefined || role === 'storage'
  }

  const openNetworkPorts = settings.private ? {} : { https: ports.https, findAddresses: dht.findAddresses?.bind(dht) }
  const exchange: Exchange = await openExchange(
    {
      network: exchangeNetwork,
      store: blocksToServe,
      linksOf,
      isBlind: getsOnlyEncrypted,
      mayServe,
      findProviders,
      members: membersToAsk,
      asksConnected: mayAsk,
      ...openNetworkPorts,
      clock,
      log,
    },
    settings,
  )

  return { exchange, findHere, findProviders }
}

export async function openPublishing(
  ports: NetworkPorts,
  settings: NetworkSettings,
  membership: Membership,
): Promise<{ announcer: Announcer; ipns: Ipns; workers: Worker[] }> {
  const { dht, network, store, roots, localPins, tables, signer, clock, random, log } = ports
  const { takedowns, servedContent } = ports
  const common = { dht, signer, self: signer.self, clock, random, log }
  const isPinned = settings.private ? undefined : (root: CID) => roots.has(root)
  const hasClusterContent = !settings.private && servedContent.kind === 'new pins'
  const mayRenew = hasClusterContent ? (path: string) => namesOnlyPublic(servedContent, path) : undefined
  const ipns = new Ipns({ ...common, table: tables.ipns, mayRenew, isPinned })

  // In the open network, content and the IPNS name are announced again when the DHT's servers change. In a cluster,
  // announcements depend on the members instead.
  const watchServers = settings.private ? undefined : dht.watch
  const followName = (signal: AbortSignal) => ipns.follow(signal)
  const following = watchServers && { servers: watchServers, followName }
  const cluster = settings.private ? { membership, network } : undefined
  const childrenOf = (cid: CID, signal: AbortSignal) => entriesBelow(store, cid, signal)
  const inner = settings.private ? undefined : { childrenOf, scope: settings.provide ?? 'files' }
  const announcerDeps = { ...common, table: tables.announcements, following, cluster }
  const guarded = settings.private
    ? await openAnnouncer(announcerDeps)
    : announcingServed(
        await openAnnouncer({ ...announcerDeps, dht: takedowns.announcingIn(dht) }, { inner }),
        servedContent,
      )
  const announcer = localPins && !settings.private ? withPaths(guarded, localPins) : guarded

  const workers = [...announcer.workers, ipns.announcer]
  if (inner) workers.push(withdrawReleased(announcer, (root) => roots.has(root)))
  return { announcer, ipns, workers }
}

/** Whether the value of an IPNS record names only public content. */
function namesOnlyPublic(served: ServedContent, path: string): boolean {
  const [, namespace, root = ''] = path.split('/')

  return namespace !== 'ipfs' || served.isPublicPin(CID.parse(root))
}

/** Withdraws the roots that were unpinned while no peer was running. It checks them once. */
function withdrawReleased(announcer: Announcer, isKept: (root: CID) => boolean): Worker {
  return {
    name: 'looking for what is no longer kept',
    status: () => 'withdraws the announcements of content that has been deleted',
    async step(signal) {
      await announcer.retain(isKept, signal)
      return { next: 'never' }
    },
  }
}
