// One peer of `bench growth` and similar benchmarks, in a process of its own. It performs the operations that its
// parent asks for and reports its counters. Replies are small whatever the size of the folder, so that they add nothing
// to the measured bytes.
import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import type { Status } from '../../api/peer.ts'
import { CommitQueue } from '../../content/store/commit-queue.ts'
import { Store } from '../../content/store/open.ts'
import { sha256 } from '../../core/block.ts'
import { Home } from '../../peer/home/home.ts'
import { countBuffersAsHeap } from '../../peer/node/heap.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import { openPeer } from '../../peer/operations/open.ts'
import { fillLocked, putLocked } from './growth/locked-bucket.ts'
import { answerParent } from './role.ts'

export type GrowthCommand =
  | { do: 'start'; home: string; line?: string | undefined; copies?: number }
  | { do: 'open' | 'addUnpinned'; path: string; name?: string }
  /** With `isPrivate`, all other members are granted access to the folder. */
  | { do: 'share'; path: string; name?: string; isPrivate?: boolean | undefined; lean?: boolean }
  | { do: 'useSkippingClock'; zeroMs: number }
  | { do: 'fillLocked'; count: number }
  | { do: 'putLocked' }
  | { do: 'read' | 'put'; file: string }
  | {
      do: 'invite' | 'stop' | 'pause' | 'resume' | 'status' | 'storedBytes' | 'gc' | 'counters' | 'wait' | 'skipToBatch'
    }

export interface FolderSummary {
  cid: string | null
  isSyncing: boolean
  isCopying: boolean
  files: number
  conflicts: number
  /** The number of proven copies if the folder is safe, otherwise 0. */
  safeCopies: number
  lastScan: string | null
  why: string
}

export interface GrowthAnswer {
  line?: string
  /** SHA-256 of a file, in hexadecimal. */
  digest?: string
  folder?: FolderSummary
  bytes?: number
  counters?: { sentBytes: number; receivedBytes: number; cpuMs: number; collections: number; commits: number }
}

const name = 'growth'
const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
const sockets = new Set<Socket>()
let collections = 0
let peer: LocalPeer
let skipToBatch: () => Promise<void>

countBuffersAsHeap()
for (const channel of ['net.client.socket', 'net.server.socket'])
  subscribe(channel, (message) => sockets.add((message as { socket: Socket }).socket))

// Count garbage collections by wrapping `gc`, because the peer reports automatic ones only in its log.
const { gc } = Store.prototype
Store.prototype.gc = function (this: Store, options) {
  collections++
  return gc.call(this, options)
}

answerParent<GrowthCommand, GrowthAnswer>(async (command) => (await perform(command)) ?? {})

async function perform(command: GrowthCommand): Promise<GrowthAnswer | undefined> {
  switch (command.do) {
    case 'start':
      peer = await openPeer({ home: new Home(command.home), online: true, doing: 'start', flags })
      if (command.copies) await peer.config('copies', `${command.copies}`)
      return void (command.line && (await peer.join(command.line)))
    case 'useSkippingClock':
      skipToBatch = (await import('./skipping-clock.ts')).useSkippingClock(command.zeroMs)
      return undefined
    case 'skipToBatch':
      return void (await skipToBatch())
    case 'invite':
      return { line: (await peer.invite()).line }
    case 'stop':
      return void (await peer[Symbol.asyncDispose]())
    case 'share':
      await peer.folders.share(command.path, {
        name: command.name ?? name,
        private: command.isPrivate,
        lean: command.lean,
      })
      for await (const { peerId, self } of command.isPrivate ? peer.members() : [])
        if (!self) await peer.folders.grant(command.name ?? name, peerId)
      return undefined
    case 'open':
      return void (await peer.folders.open(command.name ?? name, command.path))
    case 'wait':
      return void (await peer.wait())
    case 'pause':
    case 'resume':
      return void (await peer.folders[command.do](name))
    case 'addUnpinned':
      return void (await peer.add(command.path, { pin: false }))
    case 'put':
      return void (await peer.folders.put(name, command.file, new Blob(['x']).stream()))
    case 'fillLocked':
      return void (await fillLocked(peer, command.count))
    case 'putLocked':
      return void (await putLocked(peer))
    case 'read':
      return { digest: Buffer.from(sha256(await buffer(peer.cat(`${name}/${command.file}`)))).toString('hex') }
    case 'status':
      return await status()
    case 'storedBytes':
      return { bytes: ((await peer.status()) as Status).store.bytes }
    case 'gc':
      return { bytes: (await peer.gc()).bytes }
    case 'counters':
      return counters()
  }
}

async function status(): Promise<GrowthAnswer> {
  for await (const { cid, state, why, files, conflicts, replication, lastScan = null } of peer.folders.status(name)) {
    const safeCopies = replication?.state === 'safe' ? replication.copies : 0
    const reasons = [state, why, replication?.state, replication?.why].filter(Boolean).join(', ')
    const isSyncing = state === 'syncing'
    const isCopying = replication?.state === 'copying'
    return {
      folder: { cid, isSyncing, isCopying, files, conflicts: conflicts.length, safeCopies, lastScan, why: reasons },
    }
  }
  return {}
}

function counters(): GrowthAnswer {
  const sum = (key: 'bytesWritten' | 'bytesRead') => sockets.values().reduce((all, one) => all + (one[key] ?? 0), 0)
  const { user, system } = process.cpuUsage()
  const cpuMs = (user + system) / 1_000
  return {
    counters: {
      sentBytes: sum('bytesWritten'),
      receivedBytes: sum('bytesRead'),
      cpuMs,
      collections,
      commits: CommitQueue.commits,
    },
  }
}
