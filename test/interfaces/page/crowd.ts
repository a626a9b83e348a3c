// Fakes a large cluster with large folders on top of a small real peer. The page still gets all its data through the
// real API.
import type { MemberInfo } from '../../../src/api/cluster.ts'
import type { PeerEvent } from '../../../src/api/events.ts'
import type { FolderEntry } from '../../../src/api/folder-files.ts'
import type { FolderChange, FolderInfo } from '../../../src/api/folders.ts'
import type { Peer } from '../../../src/api/operations.ts'
import type { Happening, Match } from '../../../src/api/overview.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import type { LocalPeer } from '../../../src/peer/operations/local-peer.ts'

export const sizes = { machines: 200, folders: 40, entries: 100_000, pins: 10_000 }

const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy'
const at = (index: number) => new Date(1_700_000_000_000 + index * 60_000).toISOString()
const numbers = (count: number) => Array.from({ length: count }, (_, index) => index)
const idOf = (index: number) => `12D3KooW${String(index).padStart(44, 'x')}` as PeerId

const member = (index: number, now: number): MemberInfo => ({
  peerId: idOf(index),
  name: `machine ${index}`,
  self: index === 0,
  state: 'joined',
  liveness: index % 20 === 7 ? 'dead' : 'alive',
  zone: `zone ${index % 8}`,
  capacity: 1e12 * (1 + (index % 3)),
  used: 4e11 + index * 1e9,
  share: 1 / sizes.machines,
  latencyMs: 10 + ((index + now) % 7),
  addresses: [
    `/ip4/10.0.0.${index}/tcp/4101/p2p/${idOf(index)}`,
    `/ip4/192.168.0.${index}/tcp/4101/p2p/${idOf(index)}`,
  ],
})

const changed = (index: number): FolderChange => ({
  path: `many/picture ${index}.jpg`,
  change: 'added',
  at: at(index),
  machine: 'machine 3',
  size: 3_000_000,
  cid,
})

const folder = (index: number, now: number): FolderInfo => ({
  name: `folder ${index}`,
  path: `/home/anna/folder ${index}`,
  cid,
  state: index % 10 === 3 ? 'syncing' : 'in step',
  files: sizes.entries,
  size: 3e11,
  keepMs: 2_592_000_000,
  keep: '30 days',
  extra: 0,
  machines: sizes.machines,
  holders: numbers(sizes.machines - 1).map(idOf),
  behind: [{ machine: 'machine 7', peerId: idOf(7), files: 100 + now, bytes: 3e8, why: 'it is away' }],
  problems: [],
  conflicts: [],
  // One of them changes all the time.
  changes: numbers(10).map((one) => changed(index === 0 ? one + now : one)),
})

// As the map of a folder has them: by the bytes of their names.
const names = numbers(sizes.entries)
  .map((index) => `letter ${index}.txt`)
  .sort()

const entry = (name: string): FolderEntry => ({
  name,
  type: 'file',
  cid,
  size: 3_000_000,
  files: 1,
  changedMs: 1_700_000_000_000,
  conflict: false,
})

async function* each<T>(values: Iterable<T>): AsyncGenerator<T> {
  yield* values
}

/** `change` makes news of all topics; the name of this machine says how often that was done. */
export function crowded(peer: LocalPeer): { peer: Peer; change: () => void } {
  let now = 0
  let news = Promise.withResolvers<void>()
  const change = () => {
    now++
    news.resolve()
    news = Promise.withResolvers()
  }
  async function* events(): AsyncGenerator<PeerEvent> {
    for (;;) {
      const told = now
      const id = `run.${told}`
      const { store, ...rest } = await peer.status()
      const status = { ...rest, name: `laptop ${told}`, store: { ...store, pins: sizes.pins } }
      yield { id, topic: 'members', value: numbers(sizes.machines).map((index) => member(index, told)) }
      yield { id, topic: 'folders', value: numbers(sizes.folders).map((index) => folder(index, told)) }
      yield { id, topic: 'traffic', value: { sentPerSecond: 1e7 + told, receivedPerSecond: 1e6 } }
      yield { id, topic: 'status', value: status }
      if (told === now) await news.promise
    }
  }
  const happening = (index: number): Happening => ({
    at: at(index),
    about: 'folder',
    text: `machine 3 added picture ${index}.jpg to folder 1`,
    folder: 'folder 1',
  })
  const match = (index: number): Match => ({
    kind: 'file',
    name: `picture ${index}.jpg`,
    ref: `folder 1/picture ${index}.jpg`,
    folder: 'folder 1',
    path: `picture ${index}.jpg`,
    size: 3_000_000,
  })
  const parts: Partial<Peer> = {
    events,
    folders: over(peer.folders, {
      status: () => each([folder(1, now)]),
      // Those below have a few files.
      browse: async (_name, below, { offset = 0, limit = 500 } = {}) => {
        const all = names.slice(0, below ? 10 : undefined)
        const entries = all.slice(offset, offset + limit).map(entry)
        return { version: '1', offset, total: all.length, files: all.length, size: 3e11, keepMs: 1, entries }
      },
      versions: (_name, _file, { most = 1000 } = {}) =>
        each(numbers(most).map((index) => ({ ...changed(index), change: 'deleted', cid: null }))),
    }),
    overview: over(peer.overview, {
      activity: ({ most = 100 } = {}) => each(numbers(most).map(happening)),
      search: (_words, { most = 200 } = {}) => each(numbers(most).map(match)),
    }),
  }
  return { peer: over<Peer>(peer, parts), change }
}

/** The same with some methods replaced. */
function over<T extends object>(whole: T, parts: Partial<T>): T {
  return new Proxy(whole, {
    get(target, key) {
      const value = Reflect.get(Object.hasOwn(parts, key) ? parts : target, key) as unknown
      return typeof value === 'function' ? value.bind(Object.hasOwn(parts, key) ? parts : target) : value
    },
  })
}
