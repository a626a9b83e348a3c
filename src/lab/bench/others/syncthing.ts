// Runs two Syncthing nodes that connect only to each other. A fetch is timed from when the receiver begins to pull
// until it has every file, which excludes negotiating the new folder.
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { systemClock } from '../../../base/clock.ts'
import { Scope } from '../../../base/scope.ts'
import { cpuSecondsOf, freePort, type OtherFetcher, Program, run, until } from './program.ts'

const apiKey = 'bench'
const settings = {
  globalAnnounceEnabled: false,
  localAnnounceEnabled: false,
  relaysEnabled: false,
  natEnabled: false,
  stunKeepaliveStartS: 0,
  crashReportingEnabled: false,
  urAccepted: -1,
  autoUpgradeIntervalH: 0,
  reconnectionIntervalS: 1,
  // By default Syncthing lowers its CPU priority, which would favor potluck on a busy machine.
  setLowPriority: false,
}
const fetchMs = 120_000

export interface Node {
  id: string
  pid: number | undefined
  address: string
  ask(method: string, path: string, body?: object): Promise<Record<string, unknown>>
}

/** Starts two nodes and gives each the other's address. They are killed when `scope` is disposed of. */
export async function startPair(
  command: string,
  directory: string,
  scope: Scope,
): Promise<readonly [server: Node, fetcher: Node]> {
  const server = await startNode(command, join(directory, 'server'), scope)
  const fetcher = await startNode(command, join(directory, 'fetcher'), scope)

  const introduce = (node: Node, other: Node) =>
    node.ask('PUT', `config/devices/${other.id}`, { deviceID: other.id, addresses: [other.address] })
  await introduce(server, fetcher)
  await introduce(fetcher, server)

  return [server, fetcher]
}

export async function startSyncthing(command: string, directory: string, source: string): Promise<OtherFetcher> {
  const scope = new Scope()
  const [server, fetcher] = await startPair(command, directory, scope)

  const share = (node: Node, id: string, path: string, type: string) => {
    const devices = [server, fetcher].map((each) => ({ deviceID: each.id }))
    return node.ask('PUT', `config/folders/${id}`, { id, path, type, devices, fsWatcherEnabled: false })
  }
  const status = (node: Node, id: string) => node.ask('GET', `db/status?folder=${id}`)

  let runs = 0
  const cpuSeconds: number[] = []
  const cpu = (): Promise<number> => cpuSecondsOf([server.pid, fetcher.pid])

  return {
    cpuSeconds,
    async fetch(to) {
      const id = `run-${runs++}`
      await mkdir(join(dirname(source), '.stfolder'), { recursive: true })
      await share(server, id, source, 'sendonly')
      const isScanned = async () => {
        const { state, globalBytes } = await status(server, id)
        return state === 'idle' && Number(globalBytes) > 0
      }
      await until('Syncthing has scanned the folder', isScanned, fetchMs)

      await share(fetcher, id, to, 'receiveonly')
      await until('Syncthing starts downloading', async () => (await status(fetcher, id)).state === 'syncing', fetchMs)

      const startedMs = systemClock.monotonicMs()
      const cpuBefore = await cpu()
      const isHere = async () => {
        const { needBytes, state } = await status(fetcher, id)
        return needBytes === 0 && state === 'idle'
      }
      await until('Syncthing has finished downloading', isHere, fetchMs)
      const seconds = (systemClock.monotonicMs() - startedMs) / 1_000
      cpuSeconds.push((await cpu()) - cpuBefore)

      // Remove the folder, or the next run would copy its blocks locally instead of fetching them.
      for (const node of [fetcher, server]) await node.ask('DELETE', `config/folders/${id}`)
      return seconds
    },
    [Symbol.asyncDispose]: () => scope.close(),
  }
}

/** The program's name with its version, such as `Syncthing 2.0.15`. */
export async function syncthingName(command: string): Promise<string> {
  const { stdout } = await run(command, ['--version'])
  return `Syncthing ${/\d+(\.\d+)+/.exec(stdout)?.[0] ?? 'of an unknown version'}`
}

/**
 * Edits a generated configuration to listen only at `address` and contact no servers. Throws if a setting is absent.
 */
export function isolatedConfig(generated: string, address: string): string {
  // Reduce the listen addresses to one. If its default port is taken, Syncthing generates several, including one for
  // relays.
  let config = generated.replace(/(<listenAddress>[^<]*<\/listenAddress>\s*)+/, '<listenAddress></listenAddress>')
  for (const [name, value] of Object.entries({ ...settings, listenAddress: address })) {
    if (!config.includes(`<${name}>`)) throw new Error(`this version of Syncthing has no setting ${name}`)
    config = config.replace(new RegExp(`<${name}>[^<]*`, 'g'), `<${name}>${value}`)
  }
  return config
}

async function startNode(command: string, home: string, scope: Scope): Promise<Node> {
  // Version 2 makes no default folder, and refuses the flag.
  const flags = (await syncthingName(command)).startsWith('Syncthing 1.') ? ['--no-default-folder'] : []
  await run(command, ['generate', `--home=${home}`, ...flags])

  const port = await freePort()
  const apiPort = await freePort()
  const address = `tcp://127.0.0.1:${port}`
  const path = join(home, 'config.xml')
  // Configure Syncthing before the first start, because by default it contacts discovery servers on the internet at
  // once.
  await writeFile(path, isolatedConfig(await readFile(path, 'utf8'), address))

  const api = `--gui-address=127.0.0.1:${apiPort}`
  const args = ['serve', `--home=${home}`, '--no-browser', api, `--gui-apikey=${apiKey}`]
  // Without STMONITORED, Syncthing runs as the child of a monitor process and would survive the kill.
  const { pid } = scope.use(new Program(command, args, { STMONITORED: 'yes', STNOUPGRADE: '1' }))

  const ask: Node['ask'] = async (method, what, body) => {
    const answer = await fetch(`http://127.0.0.1:${apiPort}/rest/${what}`, {
      method,
      headers: { 'X-API-Key': apiKey },
      ...(body && { body: JSON.stringify(body) }),
    })
    const text = await answer.text()
    if (!answer.ok) throw new Error(`Syncthing returned HTTP ${answer.status}: ${text}`)
    return text ? JSON.parse(text) : {}
  }

  await until('Syncthing is running', async () => Boolean((await ask('GET', 'system/status')).myID))
  return { id: String((await ask('GET', 'system/status')).myID), pid, address, ask }
}
