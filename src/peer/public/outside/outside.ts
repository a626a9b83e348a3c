// Fetches from the open network for a member of a private cluster. It uses a host with a new identity, and a store
// of its own (home/outside-stores.ts). With the member's store, a stranger's DAG could link to a block of the
// cluster: the missing request would show that the cluster has it, and the DAG could then be pinned and published.
import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { Abortable } from '../../../base/abort.ts'
import { Scope } from '../../../base/scope.ts'
import { advise } from '../../../base/suggestions.ts'
import { walkDag } from '../../../content/files/read/dag.ts'
import { openStore, type Store } from '../../../content/store/open.ts'
import { inlineBytes } from '../../../core/block.ts'
import type { PeerInfo } from '../../../core/peer.ts'
import type { BlockStore, Lease, LeaseOptions, UnfinishedFetch } from '../../../core/ports.ts'
import type { Progress, Reporting } from '../../../core/progress.ts'
import { spareOf } from '../../../core/reserves.ts'
import { type Exchange, openExchange } from '../../../network/exchange/exchange.ts'
import { newIdentity } from '../../../network/p2p/identity.ts'
import { openHost } from '../../../network/p2p/open-host.ts'
import { openOutboundHost } from '../../../network/p2p/outbound.ts'
import { publicHttps } from '../../../network/p2p/public-https.ts'
import { providerSearch } from '../../../network/routing/find.ts'
import { Ipns } from '../../../network/routing/ipns.ts'
import { type Content, OnlineContent } from '../../ground/reading/content.ts'
import { ResumableFetch } from '../../ground/reading/resumable-fetch.ts'
import { bootstrapAddresses } from '../../home/bootstrap.ts'
import type { Config } from '../../home/config.ts'
import { NodeError } from '../../home/errors.ts'
import type { OnlineDeps } from '../../node/online.ts'
import { watchRoom } from './room.ts'

export interface OutsideDeps extends Pick<OnlineDeps, 'home' | 'outside' | 'linksOf' | 'clock' | 'random' | 'log'> {
  /** Of the member's store, the fetch may only free space. */
  store: Pick<Store, 'room'>
  settings: Pick<Config, 'public.bootstrap' | 'limit.download'>
  /** A fetch with the same purpose as an unfinished one resumes it. Without a purpose, nothing is kept for that. */
  purpose: string | undefined
}

interface OwnStore {
  store: Store
  /** Undefined if nothing is kept for another attempt. */
  unfinished: UnfinishedFetch | undefined
}

export interface Outside extends AsyncDisposable {
  /** Reads a DAG. Its reads throw NO_ROOM before the disk of the home directory is full, or as `beforeWrite` decides. */
  contentOf(root: CID, options: Abortable & Reporting & Pick<LeaseOptions, 'beforeWrite'>): Promise<Content>
}

export interface PublicNetwork extends Outside {
  ipns: Pick<Ipns, 'resolve'>
  findProviders: ReturnType<typeof providerSearch>
}

/** Finds providers and IPNS names in the DHT of `public.bootstrap`. Throws CONFIG_INVALID. */
export async function openPublicNetwork(deps: OutsideDeps): Promise<PublicNetwork> {
  const { settings, clock, random, log } = deps
  if (settings['public.bootstrap'].length === 0)
    throw new NodeError(
      'CONFIG_INVALID',
      advise`name a peer of the open network first: '${commands.config('public.bootstrap', 'public')}' uses the public ones`,
    )

  await using scope = new Scope()
  const { store, unfinished } = await openOwnStore(deps, scope)

  const bootstrap = bootstrapAddresses({ network: 'open', bootstrap: settings['public.bootstrap'] })
  const options = { identity: newIdentity(), network: { kind: 'open' }, bootstrap, mdns: false } as const
  const hostDeps = { datastore: store.table('libp2p'), clock, random, log }
  const { network, dht, signer } = scope.use(await openHost(hostDeps, { ...options, listen: [] }))

  const askConnected = (cid: CID, options?: Abortable) => exchange.askConnected(cid, options)
  const holders = async function* () {}
  const findProviders = providerSearch({ self: network.self, network, store, dht, holders, askConnected, clock, log })
  const sources = { network, findProviders, findAddresses: dht.findAddresses?.bind(dht), https: publicHttps() }
  const exchange: Exchange = scope.use(await openFetcher(deps, store, sources))

  const ipns = new Ipns({ dht, table: store.table('ipns'), signer, clock, log })
  return { ...outsideOver(deps, { store, unfinished, exchange, hints: [] }, scope.move()), ipns, findProviders }
}

/** Asks only these peers, and dials no other. */
export async function openOrigins(deps: OutsideDeps, origins: PeerInfo[]): Promise<Outside> {
  await using scope = new Scope()
  const { store, unfinished } = await openOwnStore(deps, scope)
  const { network } = scope.use(await openOutboundHost(deps))

  const findProviders = async function* () {
    for (const origin of origins) yield { ...origin, via: 'peers' as const }
  }
  const exchange = scope.use(await openFetcher(deps, store, { network, findProviders }))

  return outsideOver(deps, { store, unfinished, exchange, hints: origins }, scope.move())
}

interface CopyOptions extends Abortable {
  store: Pick<BlockStore, 'writer' | 'isReference'>
  lease: Lease
  /** A block that is stored as a reference to a user's file stays one. */
  keepsReferences?: boolean | undefined
}

/** Fetches a whole DAG, and only then copies it into the member's store, where `lease` protects it. */
export async function fetchAndCopyIn(
  outside: Content,
  root: CID,
  { store, lease, keepsReferences, signal }: CopyOptions,
): Promise<void> {
  await outside.fetchDag(root, { signal })

  await using writer = store.writer(lease)
  for await (const block of walkDag(outside, [root], { signal })) {
    const isReferenced = keepsReferences && store.isReference?.(block.cid) && writer.touch(block.cid)
    if (!isReferenced && !inlineBytes(block.cid)) await writer.put(block, { signal })
  }
  await writer.flush({ signal })
}

async function openOwnStore(deps: OutsideDeps, scope: Scope): Promise<OwnStore> {
  const { outside, purpose, linksOf, clock, random, log } = deps
  if (!outside) throw new Error('this peer has no directory for fetches from outside')

  const { directory, release } = outside.claim(purpose ?? 'looking')
  let keeps = false
  scope.defer(() => release({ keeps }))

  const store = scope.use(await openStore({ linksOf, clock, random, log }, { directory }))
  if (purpose === undefined) return { store, unfinished: undefined }

  // What an earlier fetch has left stays if this one fails before it begins.
  keeps = !store.isEmpty
  const end: UnfinishedFetch['end'] = async (outcome) => {
    keeps = outcome === 'interrupted' && !store.isEmpty
  }
  return { store, unfinished: { end } }
}

type Sources = Pick<Parameters<typeof openExchange>[0], 'network' | 'findProviders' | 'findAddresses' | 'https'>

/** An exchange that serves nothing. */
function openFetcher(
  { settings, linksOf, clock, log }: OutsideDeps,
  store: Store,
  sources: Sources,
): Promise<Exchange> {
  const exchangeDeps = { ...sources, store, linksOf, mayServe: () => false, clock, log }
  return openExchange(exchangeDeps, { downloadRate: settings['limit.download'] })
}

function outsideOver(
  { home, store: memberStore }: OutsideDeps,
  { store, unfinished, exchange, hints }: OwnStore & { exchange: Exchange; hints: PeerInfo[] },
  opened: Scope,
): Outside {
  const contentOf: Outside['contentOf'] = async (root, { beforeWrite, ...options }) => {
    // No collection runs in this store, so the lease need not end.
    const lease = store.lease('fetching from outside', { beforeWrite })

    const full = watchRoom(memberStore.room, spareOf(await home.space()))
    const onProgress = (progress: Progress): void => {
      if (!beforeWrite) full.onProgress(progress)
      options.onProgress?.(progress)
    }

    const signal = AbortSignal.any([full.signal, ...(options.signal ? [options.signal] : [])])
    const resumable = unfinished && new ResumableFetch({ beginFetch: () => unfinished }, { root, lease, signal })
    resumable?.begin()
    return new OnlineContent(store, () => exchange.session(root, lease, { hints, signal, onProgress }), { resumable })
  }

  return { contentOf, [Symbol.asyncDispose]: () => opened.close() }
}
