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

export async function benchHttp({ directory, runs, sizeBytes, signal, say }: BenchOptions): Promise<BenchResult> {
  await using scope = new Scope()
  const servedDirectory = join(directory, 'served')
  await mkdir(servedDirectory)
  await largeFile(servedDirectory, sizeBytes)
  for (let at = 0; at < smallFileCount; at++)
    await writeFile(join(servedDirectory, `${at}`), randomFillSync(new Uint8Array(smallBytes)))

  const server = join(directory, 'server')
  const reader = join(directory, 'reader')
  const { gateway } = scope.use(await startPeer(server, signal))
  const cid = await add(server, servedDirectory)
  const nginx = await findNginx()
  const nginxServer = nginx === undefined ? undefined : scope.use(await startNginx(nginx, directory, servedDirectory))

  const figure = (what: string, unit: Figure['unit'], other: string) => {
    const others = [{ what: other, values: [] as number[] }]
    return { what, unit, values: [] as number[], others }
  }
  const large = figure('one large file', 'MB/s', 'nginx')
  const small = figure(`4 KiB files, ${connections} connections`, 'files/s', 'nginx')
  const firstByteTime = figure('first byte of a file that another machine has', 'ms', 'cat')

  const servers = [{ address: `${gateway}/ipfs/${cid}`, largeRates: large.values, smallRates: small.values }]
  if (nginxServer)
    servers.push({
      address: nginxServer.address,
      largeRates: large.others[0]!.values,
      smallRates: small.others[0]!.values,
    })

  await joinCluster(server, reader)
  const readerPeer = scope.use(await startPeer(reader, signal))

  for (let at = 0; at < runs; at++) {
    say(`run ${at + 1} of ${runs}`)
    for (const { address, largeRates, smallRates } of servers) {
      signal.throwIfAborted()
      const seconds = await secondsOf(() => read(`${address}/large`))
      largeRates.push(sizeBytes / 1e6 / seconds)
      smallRates.push(await filesPerSecond(address))
    }

    const viaCat = await addRandomFile(server, directory)
    const viaGateway = await addRandomFile(server, directory)
    const catSeconds = await secondsOf(() =>
      firstByte(`${readerPeer.api}/api/v1/cat`, { ref: viaCat }, readerPeer.token),
    )
    const gatewaySeconds = await secondsOf(() => firstByte(`${readerPeer.gateway}/ipfs/${viaGateway}`))
    firstByteTime.others[0]!.values.push(catSeconds * 1_000)
    firstByteTime.values.push(gatewaySeconds * 1_000)
  }

  const withNginxIfRun = ({ others, ...rest }: ReturnType<typeof figure>): Figure =>
    nginxServer ? { ...rest, others } : rest
  return { bench: 'http', figures: [withNginxIfRun(large), withNginxIfRun(small), firstByteTime] }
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
