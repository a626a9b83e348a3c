// Where the blocks of a view come from. No source keeps them: this peer's network fills only the cache, the open
// network outside a cluster fills a store that is deleted, and a ticket's blocks are not stored at all.
import type { ContentView } from '../../../api/browse.ts'
import type { Found } from '../../../api/content.ts'
import { normalizeRef } from '../../../core/input/pasted-ref.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { formatRef, lastName, type Ref } from '../../../core/ref.ts'
import { eachPeerOnce } from '../../../network/routing/each-peer-once.ts'
import type { Resolved } from '../../ground/reading/reading.ts'
import { isHeldByCluster, type PublicReadingDeps, resolveOutside } from '../../public/outside/public-reading.ts'
import type { Delivery } from '../../sharing/tickets/guest/stream.ts'
import type { Tickets } from '../../sharing/tickets/tickets.ts'
import { Lingering } from './lingering.ts'

export interface SourceDeps extends PublicReadingDeps {
  tickets: Pick<Tickets, 'read'>
  find: (ref: string, options: { signal: AbortSignal }) => AsyncIterable<Found>
}

export interface Reader {
  blocks: BlockReader
  ref: Ref
  signal: AbortSignal
  /** Called once all content of the view has been read. */
  onDelivered?: (delivery: Delivery) => Promise<unknown>
}

export interface Source {
  about: Omit<ContentView, 'view'>
  read<T>(work: (reader: Reader) => AsyncIterable<T>, signal: AbortSignal): AsyncIterable<T>
  providers?: (signal: AbortSignal) => AsyncIterable<Found>
}

/** Joining the open network takes seconds, so the next click should find it open. */
const outsideLingerMs = 60_000

export async function networkSource(deps: SourceDeps, ref: string, signal: AbortSignal): Promise<Source> {
  return resolvedSource(deps, ref, await deps.reading.resolve(ref, { signal }))
}

function resolvedSource(deps: SourceDeps, ref: string, resolved: Resolved): Source {
  const { reading } = deps

  // A private folder is looked up for each read, because this machine may lose its access.
  const isPrivate = resolved.space !== undefined
  const fixed = isPrivate ? {} : { resolved }

  return {
    about: { source: isPrivate ? 'private' : 'network', ...namesOf(ref, resolved) },
    read: (work, signal) =>
      reading.stream(ref, 'cat', { ...fixed, signal }, (blocks, ref, signal) => work({ blocks, ref, signal })),
    ...(!isPrivate && { providers: (signal) => providersOf(deps, resolved, signal) }),
  }
}

/** Looking has put the root into this machine's cache, which does not make it a provider. */
async function* providersOf({ ports, find }: SourceDeps, ref: Ref, signal: AbortSignal): AsyncGenerator<Found> {
  for await (const found of find(formatRef(ref), { signal })) {
    if (found.via !== 'own' || ports.store.pins.get(ref.root)) yield found
  }
}

export async function outsideSource(deps: SourceDeps, ref: string, signal: AbortSignal): Promise<Source> {
  const { ports, state, operations } = deps
  state.needOnline()

  const open = async () => {
    const { openPublicNetwork } = await import('../../public/outside/outside.ts')
    return await openPublicNetwork({ ...ports, settings: state.config(), purpose: undefined })
  }
  const network = new Lingering({ open, lingerMs: outsideLingerMs, operations, clock: ports.clock })

  const resolved = await resolveOutside(deps, ref, {
    signal,
    async resolve(name, options) {
      using used = await network.use()
      return await used.resource.ipns.resolve(name, options)
    },
  })
  if (await isHeldByCluster(deps, resolved.root, signal)) return resolvedSource(deps, ref, resolved)

  return {
    about: { source: 'outside', ...namesOf(ref, resolved) },
    async *read(work, signal) {
      using used = await network.use()
      await using blocks = await used.resource.contentOf(resolved.root, { signal })
      yield* work({ blocks, ref: resolved, signal })
    },
    async *providers(signal) {
      using used = await network.use()
      const found = eachPeerOnce(used.resource.findProviders(resolved.root, { signal }))
      for await (const { peer, addresses, via } of found) yield { peerId: peer, addresses, via }
    },
  }
}

/** Each read is a visit of its own, so it shows the present content of a link that follows a folder. */
export async function ticketSource(
  { tickets }: SourceDeps,
  ticket: string,
  { password, signal }: { password: string | undefined; signal: AbortSignal },
): Promise<Source> {
  const names = tickets.read(ticket, { password, signal }, async function* ({ name }) {
    yield name
  })
  const [name] = await Array.fromAsync(names)

  return {
    about: { source: 'ticket', name: name! },
    read: (work, signal) =>
      tickets.read(ticket, { password, signal }, ({ blocks, root, signal, finish }) =>
        work({ blocks, ref: { root, path: [] }, signal, onDelivered: finish }),
      ),
  }
}

function namesOf(ref: string, resolved: Resolved): Omit<ContentView, 'view' | 'source'> {
  return {
    name: lastName(ref),
    ...(!resolved.space && { fixedRef: formatRef(resolved) }),
    ...(resolved.ipnsNames && { ipnsPath: normalizeRef(ref).replace(/^ipns:\/\//, '/ipns/') }),
  }
}
