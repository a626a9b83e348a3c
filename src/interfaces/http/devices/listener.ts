// The HTTPS listener for paired devices: its port, its certificate, and the addresses at which it answers.

import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { isIPv6, type Server } from 'node:net'
import Fastify, { type FastifyInstance, type FastifyRequest } from 'fastify'
import * as commands from '../../../advice/commands.ts'
import { systemClock } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { systemRandom } from '../../../base/random.ts'
import { advise } from '../../../base/suggestions.ts'
import { hostsFor, isLoopback, opensFor } from '../../../peer/devices/addresses.ts'
import type { DeviceListener, ListenerRequest, Reach } from '../../../peer/devices/devices.ts'
import type { Config } from '../../../peer/home/config.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import type { LocalPeer } from '../../../peer/operations/local-peer.ts'
import type { Drain } from '../drain.ts'
import { limitServer } from '../exposed.ts'
import { httpLimits } from '../limits.ts'
import { noSchemas } from '../listen.ts'
import { certificateFor, type DeviceCertificate, isCertified, namesIn } from './certificate.ts'
import { routeDevices } from './routes.ts'

/** The ports to choose from. They are below the ephemeral range, so no outgoing connection takes one between runs. */
const freePorts = { first: 20_000, count: 12_000, tries: 20 }

/** Throws API_FAILED, CONFIG_INVALID and HOME_INVALID. */
export async function openDeviceListener(
  peer: LocalPeer,
  request: ListenerRequest,
  drain?: Drain,
): Promise<DeviceListener> {
  const { home, log } = request
  // Split at the colon before the port, since an IPv6 host has colons too.
  const [configuredHost = '', configuredPort] = peer.settings.devices.split(/:(?=\d+$)/)
  const boundHost = unbracketed(configuredHost)

  const load = (mayReplace: boolean): Promise<DeviceCertificate> => {
    const { settings } = peer
    const hosts = [...publicHost(settings), ...hostsFor(boundHost)]
    return certificateFor({ home, settings, clock: systemClock, random: systemRandom }, { hosts, mayReplace })
  }
  let certificate = await load(false)

  const secure = Fastify({
    https: certificate.pem,
    bodyLimit: httpLimits.apiBodyBytesMax,
    routerOptions: { maxParamLength: 1_000 },
    schemaController: noSchemas,
  })
  const app = secure as unknown as FastifyInstance
  limitServer(secure.server)

  routeDevices(app, {
    peer,
    log,
    isOwnHost: (name, request) => isOwnHost(name, request, { boundHost, certificate, settings: peer.settings }),
  })

  drain?.watch(secure.server)

  const close = closerOf(secure.server)
  const port = await listenOnOne(app, boundHost, portsToTry(Number(configuredPort), request))

  return {
    port,
    refresh: async ({ mayReplace }) => {
      const next = await load(mayReplace)
      if (next.x509.fingerprint256 !== certificate.x509.fingerprint256) secure.server.setSecureContext(next.pem)
      certificate = next
      return reachOf(certificate, { bound: boundHost, port, settings: peer.settings })
    },
    [Symbol.asyncDispose]: close,
  }
}

/** Whether the host name in a request is a name or address of this listener. */
function isOwnHost(
  name: string,
  { socket }: FastifyRequest,
  { boundHost, certificate, settings }: { boundHost: string; certificate: DeviceCertificate; settings: Config },
): boolean {
  if (isLoopback(name)) return true

  const localAddress = socket.localAddress?.replace(/^::ffff:/, '')
  const ownNames = [boundHost.toLowerCase(), localAddress, ...publicHost(settings)]
  return ownNames.includes(name) || isCertified(certificate.x509, name)
}

/**
 * Returns a function that closes the server and all its connections. It tracks raw sockets, so that it also ends
 * connections that have not finished the TLS handshake.
 */
function closerOf(server: Server): () => Promise<void> {
  const sockets = new Set<{ destroy(): void }>()
  server.on('connection', (socket) => {
    sockets.add(socket)
    socket.once('close', () => sockets.delete(socket))
  })

  return async () => {
    const closed = once(server.close(), 'close')
    for (const socket of sockets) socket.destroy()
    await closed
  }
}

/** `port` is the one that was used before. Other ports are tried only if the listener may move, or has none yet. */
function portsToTry(configured: number, { port, mayMove }: ListenerRequest): number[] {
  if (configured !== 0) return [configured]
  if (port !== undefined && !mayMove) return [port]

  const randomPorts = Array.from({ length: freePorts.tries }, () => freePorts.first + randomInt(freePorts.count))
  return port === undefined ? randomPorts : [port, ...randomPorts]
}

async function listenOnOne(app: FastifyInstance, host: string, ports: readonly number[]): Promise<number> {
  await app.ready()

  for (const [index, port] of ports.entries()) {
    try {
      await once(app.server.listen({ host, port }), 'listening')
      return port
    } catch (error) {
      const isTaken = codeOf(error) === 'EADDRINUSE'
      if (isTaken && index < ports.length - 1) continue

      const why = isTaken ? 'the port is in use' : sentenceOf(error)
      throw new NodeError(
        'API_FAILED',
        advise`cannot listen for devices on ${host}:${port}: ${why}; '${commands.configDevices('HOST:PORT')}' sets another address`,
      )
    }
  }
  throw new Error('no port was given')
}

/**
 * The origins at which devices can reach the listener, best first: `devices.url`, then the hosts that a configured
 * certificate covers (browsers show no warning for these), then this machine's other addresses.
 */
function reachOf(
  { x509, isSelfSigned }: DeviceCertificate,
  { bound, port, settings }: { bound: string; port: number; settings: Config },
): Reach {
  const ownHosts = hostsFor(bound)
  const opens = opensFor([...ownHosts, ...publicHost(settings)])

  const isForMachine = opens === 'machine'
  const certifiedHosts = isSelfSigned ? [] : ownHosts.filter((host) => isCertified(x509, host))
  const names = isSelfSigned ? [] : namesIn(x509).filter((name) => isLoopback(name) === isForMachine)
  const candidateOrigins = [...certifiedHosts, ...names, ...ownHosts].map(
    (host) => `https://${bracketedIfIpv6(host)}:${port}`,
  )

  const origins = [...new Set([settings['devices.url'], ...candidateOrigins].filter(Boolean))]
  return { origins, opens, fingerprint: x509.fingerprint256, selfSigned: isSelfSigned }
}

function publicHost({ 'devices.url': url }: Config): string[] {
  return url ? [unbracketed(new URL(url).hostname)] : []
}

const bracketedIfIpv6 = (host: string): string => (isIPv6(host) ? `[${host}]` : host)
const unbracketed = (host: string): string => host.replace(/^\[|\]$/g, '')
