// Measures how fast a peer's gateway serves files over HTTP, compared with nginx on the same files. For a file on
// another machine, it also compares the time to first byte through the gateway and through the API's `cat`.
import { randomFillSync } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { Agent, type IncomingMessage, request } from 'node:http'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { systemClock } from '../../base/clock.ts'
import { Scope } from '../../base/scope.ts'
import { launch, potluck, quiet } from './launcher.ts'
import { closedLoop } from './load.ts'
import { findNginx, startNginx } from './others/nginx.ts'
import { secondsOf } from './others/program.ts'
import type { BenchOptions, BenchResult, Figure } from './report.ts'
import { largeFile } from './workload.ts'

const connections = 32
const smallBytes = 4_096
/** About as many files as a website has, and few enough that the directory lookup does not affect the result. */
const smallFileCount = 500
const remoteBytes = 4 << 20
const durationMs = 4_000

/** An HTTP server under test, and its rates: one value for each run. */
interface MeasuredServer {
  address: string
  megabytesPerSecond: number[]
  filesPerSecond: number[]
}

/** The times to the first byte of a file on another machine: one value for each run. */
interface FirstByteTimes {
  gatewayMs: number[]
  catMs: number[]
}

export async function benchHttp({ directory, runs, sizeBytes, signal, say }: BenchOptions): Promise<BenchResult> {
  await using scope = new Scope()
  const servedDirectory = join(directory, 'served')
  await writeServedFiles(servedDirectory, sizeBytes)

  const serverHome = join(directory, 'server')
  const { gateway } = scope.use(await startPeer(serverHome, signal))
  const cid = await add(serverHome, servedDirectory)
  const ours = measuredServer(`${gateway}/ipfs/${cid}`)
  const nginx = await startNginxIfInstalled(directory, servedDirectory, scope)
  const servers = nginx ? [ours, nginx] : [ours]

  const readerHome = join(directory, 'reader')
  await joinCluster(serverHome, readerHome)
  const reader = scope.use(await startPeer(readerHome, signal))

  const firstByteTimes: FirstByteTimes = { gatewayMs: [], catMs: [] }
  for (let at = 0; at < runs; at++) {
    say(`run ${at + 1} of ${runs}`)
    for (const server of servers) {
      signal.throwIfAborted()
      const seconds = await secondsOf(() => read(`${server.address}/large`))
      server.megabytesPerSecond.push(sizeBytes / 1e6 / seconds)
      server.filesPerSecond.push(await filesPerSecond(server.address))
    }

    const { gatewayMs, catMs } = await timeFirstBytes(reader, serverHome, directory)
    firstByteTimes.catMs.push(catMs)
    firstByteTimes.gatewayMs.push(gatewayMs)
  }

  return { bench: 'http', figures: figuresOf(ours, nginx, firstByteTimes) }
}

async function writeServedFiles(directory: string, largeBytes: number): Promise<void> {
  await mkdir(directory)
  await largeFile(directory, largeBytes)
  for (let at = 0; at < smallFileCount; at++) {
    await writeFile(join(directory, `${at}`), randomFillSync(new Uint8Array(smallBytes)))
  }
}

function measuredServer(address: string): MeasuredServer {
  return { address, megabytesPerSecond: [], filesPerSecond: [] }
}

async function startNginxIfInstalled(
  directory: string,
  servedDirectory: string,
  scope: Scope,
): Promise<MeasuredServer | undefined> {
  const command = await findNginx()
  if (command === undefined) return undefined

  const { address } = scope.use(await startNginx(command, directory, servedDirectory))
  return measuredServer(address)
}

/** Each way of reading gets a new file, so that the reader has to fetch it from the server. */
async function timeFirstBytes(
  reader: RunningPeer,
  serverHome: string,
  directory: string,
): Promise<{ gatewayMs: number; catMs: number }> {
  const viaCat = await addRandomFile(serverHome, directory)
  const viaGateway = await addRandomFile(serverHome, directory)

  const catSeconds = await secondsOf(() => firstByte(`${reader.api}/api/v1/cat`, { ref: viaCat }, reader.token))
  const gatewaySeconds = await secondsOf(() => firstByte(`${reader.gateway}/ipfs/${viaGateway}`))
  return { gatewayMs: gatewaySeconds * 1_000, catMs: catSeconds * 1_000 }
}

function figuresOf(ours: MeasuredServer, nginx: MeasuredServer | undefined, times: FirstByteTimes): Figure[] {
  const large: Figure = {
    what: 'one large file',
    unit: 'MB/s',
    values: ours.megabytesPerSecond,
    ...(nginx && { others: [{ what: 'nginx', values: nginx.megabytesPerSecond }] }),
  }
  const small: Figure = {
    what: `4 KiB files, ${connections} connections`,
    unit: 'files/s',
    values: ours.filesPerSecond,
    ...(nginx && { others: [{ what: 'nginx', values: nginx.filesPerSecond }] }),
  }
  const firstByteTime: Figure = {
    what: 'first byte of a file that another machine has',
    unit: 'ms',
    values: times.gatewayMs,
    others: [{ what: 'cat', values: times.catMs }],
  }
  return [large, small, firstByteTime]
}

interface RunningPeer extends AsyncDisposable {
  api: string
  gateway: string
  token: string
}

async function startPeer(home: string, signal: AbortSignal): Promise<RunningPeer> {
  const child = launch('--home', home, '--json', 'start', ...quiet, '--gateway', '127.0.0.1:0')
  const [line] = await once(createInterface(child.stdout), 'line', { signal })
  const { api, gateway } = JSON.parse(String(line)) as { api: string; gateway: string }
  const { token } = JSON.parse(await readFile(join(home, 'api.json'), 'utf8')) as { token: string }
  return { ...child, api, gateway, token }
}

async function add(home: string, path: string): Promise<string> {
  return (JSON.parse(await potluck(home, 'add', '--no-pin', path)) as { cid: string }).cid
}

async function joinCluster(server: string, reader: string): Promise<void> {
  const { line } = JSON.parse(await potluck(server, 'invite')) as { line: string }
  await potluck(reader, 'join', line)
}

async function addRandomFile(home: string, directory: string): Promise<string> {
  const path = join(directory, 'remote')
  await writeFile(path, randomFillSync(new Uint8Array(remoteBytes)))
  return await add(home, path)
}

const agent = new Agent({ keepAlive: true, maxSockets: connections })

function ask(url: string, body?: object, token = ''): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const headers = body && { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
    const asking = request(url, { agent, method: body ? 'POST' : 'GET', headers }, (answer) => {
      if (answer.statusCode === 200) resolve(answer)
      else reject(new Error(`${url} answered ${answer.statusCode}`))
    })
    asking.on('error', reject).end(body && JSON.stringify(body))
  })
}

async function read(url: string): Promise<void> {
  await once((await ask(url)).resume(), 'end')
}

async function firstByte(url: string, body?: object, token?: string): Promise<void> {
  const answer = await ask(url, body, token)
  await once(answer, 'readable')
  answer.destroy()
}

function filesPerSecond(address: string): Promise<number> {
  let next = 0
  return closedLoop(systemClock, { inFlight: connections, durationMs }, () =>
    read(`${address}/${next++ % smallFileCount}`),
  )
}
