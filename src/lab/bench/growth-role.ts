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

const defaultFolderName = 'growth'
const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
const sockets = new Set<Socket>()
let collectionCount = 0
let peer: LocalPeer
let skipToBatch: () => Promise<void>

countBuffersAsHeap()
// Collect every socket of this process, for `counters`.
for (const channel of ['net.client.socket', 'net.server.socket'])
  subscribe(channel, (message) => sockets.add((message as { socket: Socket }).socket))

// Count garbage collections by wrapping `gc`, because the peer reports automatic ones only in its log.
const { gc } = Store.prototype
Store.prototype.gc = function (this: Store, options) {
  collectionCount++
  return gc.call(this, options)
}

answerParent<GrowthCommand, GrowthAnswer>(async (command) => (await perform(command)) ?? {})

async function perform(command: GrowthCommand): Promise<GrowthAnswer | undefined> {
  switch (command.do) {
    case 'start':
      await start(command)
      break
    case 'useSkippingClock':
      skipToBatch = (await import('./skipping-clock.ts')).useSkippingClock(command.zeroMs)
      break
    case 'skipToBatch':
      await skipToBatch()
      break
    case 'stop':
      await peer[Symbol.asyncDispose]()
      break
    case 'share':
      await share(command)
      break
    case 'open':
      await peer.folders.open(command.name ?? defaultFolderName, command.path)
      break
    case 'wait':
      await peer.wait()
      break
    case 'pause':
    case 'resume':
      await peer.folders[command.do](defaultFolderName)
      break
    case 'addUnpinned':
      await peer.add(command.path, { pin: false })
      break
    case 'put':
      await peer.folders.put(defaultFolderName, command.file, new Blob(['x']).stream())
      break
    case 'fillLocked':
      await fillLocked(peer, command.count)
      break
    case 'putLocked':
      await putLocked(peer)
      break

    case 'invite':
      return { line: (await peer.invite()).line }
    case 'read': {
      const content = await buffer(peer.cat(`${defaultFolderName}/${command.file}`))
      return { digest: Buffer.from(sha256(content)).toString('hex') }
    }
    case 'status':
      return await status()
    case 'storedBytes':
      return { bytes: ((await peer.status()) as Status).store.bytes }
    case 'gc':
      return { bytes: (await peer.gc()).bytes }
    case 'counters':
      return counters()
    default:
      command satisfies never
  }
  return undefined
}

async function start({ home, copies, line }: GrowthCommand & { do: 'start' }): Promise<void> {
  peer = await openPeer({ home: new Home(home), online: true, doing: 'start', flags })
  if (copies) await peer.config('copies', `${copies}`)
  if (line) await peer.join(line)
}

async function share(command: GrowthCommand & { do: 'share' }): Promise<void> {
  const folder = command.name ?? defaultFolderName
  await peer.folders.share(command.path, { name: folder, private: command.isPrivate, lean: command.lean })
  if (!command.isPrivate) return

  for await (const { peerId, self } of peer.members()) {
    if (!self) await peer.folders.grant(folder, peerId)
  }
}

async function status(): Promise<GrowthAnswer> {
  for await (const info of peer.folders.status(defaultFolderName)) {
    const { cid, state, why, files, conflicts, replication, lastScan = null } = info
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
  const sum = (key: 'bytesWritten' | 'bytesRead') =>
    sockets.values().reduce((total, socket) => total + (socket[key] ?? 0), 0)
  const { user, system } = process.cpuUsage()
  const cpuMs = (user + system) / 1_000

  return {
    counters: {
      sentBytes: sum('bytesWritten'),
      receivedBytes: sum('bytesRead'),
      cpuMs,
      collections: collectionCount,
      commits: CommitQueue.commits,
    },
  }
}
