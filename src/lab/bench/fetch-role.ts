// A child process of the benchmarks that time a fetch. On its parent's command it serves files, or fetches them into a
// new store.
import { sleep, systemClock } from '../../base/clock.ts'
import { silentLog } from '../../base/log.ts'
import { systemRandom } from '../../base/random.ts'
import { linksOf } from '../../content/files/unixfs/links.ts'
import { openStore } from '../../content/store/open.ts'
import type { Host } from '../../network/p2p/host.ts'
import { newIdentity } from '../../network/p2p/identity.ts'
import { openHost } from '../../network/p2p/open-host.ts'
import type { Config } from '../../peer/home/config.ts'
import { Home } from '../../peer/home/home.ts'
import { countBuffersAsHeap } from '../../peer/node/heap.ts'
import { openPeer } from '../../peer/operations/open.ts'
import { cpuSecondsOf, secondsOf } from './others/program.ts'
import { rawProtocol, receiveRaw, sendRaw } from './raw-stream.ts'
import { answerParent } from './role.ts'

/** The addresses that the peer listens on and announces. Default: a free loopback port. */
interface Place {
  listen?: string
  announce?: string
}

export type FetchCommand =
  | ({ role: 'serve'; home: string; paths: string[] } & Place)
  /** Joins the cluster with the invite `line`, then pins and serves `cids`. */
  | ({ role: 'hold'; home: string; line: string; cids: string[] } & Place)
  /** Times a bare stream of `rawBytes`, or else a fetch of `cid`. With neither, it only reports the peak memory. */
  | {
      role: 'fetch'
      home: string
      line: string
      rawAddress: string
      cid?: string
      rawBytes?: number
      output?: string
      /** The pause between joining and fetching, in which both peers finish the work that a join causes. */
      settleMs?: number
      serverPid?: number | undefined
    }

export interface RoleAnswer {
  seconds: number
  peakRssBytes: number
  /** The CPU time of this process and the server together. */
  cpuSeconds?: number
  line?: string
  rawAddress?: string
  cids?: string[]
}

const loopbackFlags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
/** The fetcher offers no space. Otherwise it would be sent a replica of the content before the timed fetch. */
const givesNothing = { capacity: 0 }
let rawHost: Host | undefined

countBuffersAsHeap()

answerParent<FetchCommand, RoleAnswer>(async (command) => {
  const handlers = { serve, hold, fetch }
  const answer = await handlers[command.role](command as never)
  return { seconds: 0, peakRssBytes: process.resourceUsage().maxRSS * 1024, ...answer }
})

async function serve(command: FetchCommand & { role: 'serve' }): Promise<Partial<RoleAnswer>> {
  const { home, paths } = command
  const peer = await openOnlinePeer(home, addressFlagsOf(command))
  const cids: string[] = []
  for (const path of paths) cids.push((await peer.add(path)).cid)
  const { line } = await peer.invite()

  rawHost = await bareHost(home)
  await rawHost.network.handle(rawProtocol, { streamsMax: 4 }, (channel) =>
    sendRaw(channel, (length) => new Uint8Array(length)),
  )

  return { line, rawAddress: rawHost.network.addresses()[0] ?? '', cids }
}

async function hold(command: FetchCommand & { role: 'hold' }): Promise<Partial<RoleAnswer>> {
  const peer = await openOnlinePeer(command.home, { ...givesNothing, ...addressFlagsOf(command) })
  await peer.join(command.line)
  for (const cid of command.cids) await peer.pinAdd(cid)
  return {}
}

function addressFlagsOf({ listen, announce }: Place): Partial<Config> {
  return { ...(listen !== undefined && { listen: [listen] }), ...(announce !== undefined && { announce: [announce] }) }
}

async function fetch(command: FetchCommand & { role: 'fetch' }): Promise<Partial<RoleAnswer>> {
  const { cid, output, rawBytes } = command
  if (rawBytes !== undefined)
    return { seconds: await secondsOf(() => readRaw(command.home, command.rawAddress, rawBytes)) }
  if (cid === undefined) return {}

  await using peer = await openOnlinePeer(command.home, givesNothing)
  await peer.join(command.line)
  await sleep(systemClock, command.settleMs ?? 0)

  const pids = [process.pid, command.serverPid]
  const cpuBefore = await cpuSecondsOf(pids)
  const seconds = await secondsOf(() => (output === undefined ? peer.pinAdd(cid) : peer.get(cid, { output })))
  return { seconds, cpuSeconds: (await cpuSecondsOf(pids)) - cpuBefore }
}

async function readRaw(home: string, address: string, sizeBytes: number): Promise<void> {
  rawHost ??= await bareHost(home)
  const server = await rawHost.network.connect(address)
  await receiveRaw(await rawHost.network.open(server, [rawProtocol]), sizeBytes, 'the bare stream')
}

const openOnlinePeer = (home: string, flags: Partial<Config> = {}) =>
  openPeer({ home: new Home(home), online: true, doing: 'start', flags: { ...loopbackFlags, ...flags } })

async function bareHost(home: string): Promise<Host> {
  const common = { clock: systemClock, random: systemRandom, log: silentLog }
  const store = await openStore({ ...common, linksOf }, { directory: `${home}-raw` })
  const deps = { ...common, datastore: store.table('libp2p') }
  const identity = await newIdentity()
  return await openHost(deps, { identity, ...loopbackFlags, bootstrap: [], network: { kind: 'open' } })
}
