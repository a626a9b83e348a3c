// Compares the CLI's `potluck add` of many separate files with adding as many files in one directory. Each separate
// path becomes a pin, so this is measured both on one peer and on a cluster that replicates every pin.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { Scope } from '../../../base/scope.ts'
import { heapFlags } from '../../../peer/node/heap.ts'
import { cpuMsOf, launcher, quiet } from '../launcher.ts'
import { run, secondsOf } from '../others/program.ts'
import { type Measurement, pathOf, type RowOptions, writeTree } from './rows.ts'

/** This scenario divides the `files` option by this number, which gives 10,000 paths at the default size. */
const filesPerPath = 10

export async function measureAdd(options: RowOptions): Promise<Measurement[]> {
  return [...(await measureOn(1, options)), ...(await measureOn(3, options))]
}

async function measureOn(peerCount: number, options: RowOptions): Promise<Measurement[]> {
  const { signal, say } = options
  const fileCount = Math.max(2, Math.round(options.files / filesPerPath))
  const directory = join(options.directory, `${peerCount}`)
  const name = peerCount === 1 ? 'add on one peer' : `add on ${peerCount} peers`

  say(`${name}: ${fileCount} files`)
  for (const tree of ['warm-up', 'folder', 'paths']) {
    const count = tree === 'warm-up' ? 10 : fileCount
    await writeTree(join(directory, tree), { files: count, fileBytes: 4_096, signal })
  }

  await using stack = new Scope()
  const pids = await startCluster(directory, peerCount, stack, signal)
  const potluck = (args: string[]) => runCommand({ directory, peer: 0 }, args, signal)

  await potluck(['add', 'warm-up'])
  const rateOf = async (paths: string[]) => fileCount / (await secondsOf(() => potluck(['add', ...paths])))
  const folderRate = await rateOf(['folder'])
  await potluck(['wait'])

  const beforeMs = await totalCpuMs(pids)
  const separateRate = await rateOf(Array.from({ length: fileCount }, (_, index) => `paths/${pathOf(index)}`))
  await potluck(['wait'])
  const cpuMs = ((await totalCpuMs(pids)) - beforeMs) / peerCount / fileCount

  return [
    { what: `${name}: files`, unit: '', value: fileCount },
    { what: `${name}: as one folder`, unit: 'files/s', value: folderRate },
    { what: `${name}: as separate paths`, unit: 'files/s', value: separateRate },
    { what: `${name}: separate paths / one folder`, unit: '', value: separateRate / folderRate },
    { what: `${name}: CPU time per path and peer`, unit: 'ms', value: cpuMs },
  ]
}

/** Peer number `peer` of the cluster whose homes are in `directory`. */
interface ClusterPeer {
  directory: string
  peer: number
}

/** Starts the peers, of which the first invites the others. Returns their process IDs. */
async function startCluster(
  directory: string,
  peerCount: number,
  stack: Scope,
  signal: AbortSignal,
): Promise<number[]> {
  const pids: number[] = []
  for (let peer = 0; peer < peerCount; peer++) {
    if (peer > 0) {
      const invite = await runCommand({ directory, peer: 0 }, ['invite'], signal)
      await runCommand({ directory, peer }, ['join', JSON.parse(invite.stdout).line], signal)
    }
    pids.push(await startPeer(nodeArgsOf({ directory, peer }, ['start', ...quiet]), stack, signal))
  }
  return pids
}

function runCommand(at: ClusterPeer, args: string[], signal: AbortSignal) {
  return run(process.execPath, nodeArgsOf(at, args), { cwd: at.directory, signal, maxBuffer: Number.POSITIVE_INFINITY })
}

function nodeArgsOf({ directory, peer }: ClusterPeer, args: string[]): string[] {
  return [...heapFlags, launcher, '--home', join(directory, `home-${peer}`), '--json', ...args]
}

async function totalCpuMs(pids: number[]): Promise<number> {
  let cpuMs = 0
  for (const pid of pids) cpuMs += await cpuMsOf(pid)
  return cpuMs
}

/** Starts a peer, waits until it is ready, and returns its process ID. */
async function startPeer(args: string[], stack: Scope, signal: AbortSignal): Promise<number> {
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'ignore'] })
  const ended = once(child, 'exit')
  stack.defer(async () => {
    child.kill('SIGKILL')
    await ended
  })

  // The peer is ready once it prints its first output.
  const isReady = await Promise.race([once(child.stdout, 'data', { signal }).then(() => true), ended.then(() => false)])
  if (!isReady) throw new Error('a peer of the benchmark did not start')
  return child.pid!
}
