// Chooses other ports when the default ones are in use, for example by another peer on this machine. They are saved in
// the settings, because members, recovery kits and links refer to them.
import { createServer } from 'node:net'
import { codeOf } from '../../base/errors.ts'
import { type Config, configKeys, readSettings, writeSettings } from './config.ts'
import { type Home, homePath } from './home.ts'

const keys = ['listen', 'api', 'gateway'] as const
export type Ports = Partial<Pick<Config, (typeof keys)[number]>>

/** The distance between candidate ports. The ports right after the defaults have other uses. */
const step = 10
/** Matches the port at the end of a multiaddr or of `HOST:PORT`, unless it is 0. */
const portPattern = /(?<=\/tcp\/|:)[1-9]\d*$/

const portsIn = (value: string | readonly string[]): number[] =>
  [value].flat().map((address) => Number(portPattern.exec(address)?.[0] ?? 0))

/**
 * Chooses free ports, and returns the settings that it saved. The peer must not be running. Ports that the user has set
 * are kept. `otherConfigs` has the settings of other home directories, whose ports are avoided even if their peers are
 * not running. The hosts to listen on are copied from its first entry.
 */
export async function chooseFreePorts(home: Home, otherConfigs: readonly Config[] = []): Promise<Ports> {
  // An existing peer in the default home directory keeps its ports, because others already know them.
  if (home.path === homePath(undefined, {}) && (await home.readFile('identity.key'))) return {}

  const settings = await readSettings(home)
  const taken = new Set(otherConfigs.flatMap((config) => keys.flatMap((key) => portsIn(config[key]))))
  const chosen: Record<string, string | string[]> = {}

  for (const key of keys) {
    if (settings[key] !== undefined) continue

    const [defaultPort = 0] = portsIn(configKeys[key].fallback)
    let port = defaultPort
    while (taken.has(port) || (await isInUse(port))) port += step
    if (port === defaultPort && otherConfigs.length === 0) continue

    const template = otherConfigs[0]?.[key] ?? configKeys[key].fallback
    const withChosenPort = (address: string): string => address.replace(portPattern, String(port))
    chosen[key] = typeof template === 'string' ? withChosenPort(template) : template.map(withChosenPort)
  }

  if (Object.keys(chosen).length > 0) await writeSettings(home, { ...settings, ...chosen })
  return chosen
}

/** Tries loopback and the wildcard address, because only on Linux does binding one conflict with the other. */
async function isInUse(port: number): Promise<boolean> {
  const isTakenAt = (host: string): Promise<boolean> =>
    new Promise((resolve) => {
      const server = createServer((socket) => socket.destroy())
      server.on('error', (error) => resolve(codeOf(error) === 'EADDRINUSE'))
      server.listen(port, host, () => server.close(() => resolve(false)))
    })

  return (await isTakenAt('127.0.0.1')) || (await isTakenAt('0.0.0.0'))
}
