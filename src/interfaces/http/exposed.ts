// A listener that other machines may reach with an access key. It uses TLS if a certificate is configured. Plain HTTP
// is allowed only on loopback, or if the user has set `insecure`.

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { Server as SecureServer } from 'node:https'
import * as commands from '../../advice/commands.ts'
import { option } from '../../advice/option.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { type Worker, WorkerLoop } from '../../base/worker.ts'
import { type Certificate, readCertificate } from '../../peer/home/certificate.ts'
import type { Config } from '../../peer/home/config.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { Admission } from './admission.ts'
import type { Drain } from './drain.ts'
import { listen } from './listen.ts'

const exposedLimits = {
  connectionsMax: 1_024,
  headersMs: 30_000,
  /**
   * A connection without traffic for this long is closed. The time is generous because the response to a large upload
   * may come long after its last byte.
   */
  idleMs: 600_000,
  /** Longer than the 60 s after which most clients and proxies close an idle connection themselves. */
  keepAliveMs: 75_000,
  /** How often the certificate's files are read again. */
  renewalMs: 60_000,
} as const

export interface Exposed extends AsyncDisposable {
  /** `https://0.0.0.0:9000` */
  readonly address: string
}

export interface ExposedOptions {
  /** HOST:PORT */
  address: string
  /** The protocol's name and the flag that sets its address, for messages: for example `S3` and `--s3`. */
  what: string
  flag: Sentence
  settings: Pick<Config, 'tls.cert' | 'tls.key' | 'insecure'>
  /** The limit for a request's URL and headers, if Node.js's own is too low. */
  headerBytesMax?: number
  drain?: Drain | undefined
  clock: Clock
  log: Log
}

/**
 * A request handler must never throw or reject. With `Expect: 100-continue` it has to call `writeContinue` before it
 * reads the body.
 */
export type Handler = (request: IncomingMessage, response: ServerResponse) => void

/** Throws CONFIG_INVALID and API_FAILED. */
export async function openExposed(handler: Handler, options: ExposedOptions): Promise<Exposed> {
  const { address, what, flag, settings, clock, log } = options
  // Split at the colon before the port, since an IPv6 host has colons too.
  const [host = '', port = ''] = address.split(/:(?=\d+$)/)
  const tls = await readCertificate(settings)
  const isLoopback = /^(127(\.\d{1,3}){3}|localhost|\[::1\])$/.test(host)
  if (!tls && !settings.insecure && !isLoopback)
    throw new NodeError(
      'CONFIG_INVALID',
      advise`${what} on ${address} would be unencrypted; set tls.cert and tls.key with '${commands.config()}', or start with ${option('insecure')}`,
    )

  const serverOptions = options.headerBytesMax ? { maxHeaderSize: options.headerBytesMax } : {}
  const secureServer = tls && (await import('node:https')).createServer({ ...tls.pem, ...serverOptions })
  const server = secureServer ?? createServer(serverOptions)
  limitServer(server)

  const admission = new Admission(server, clock)
  const admit: Handler = (request, response) => admission.admit(request, response, () => handler(request, response))
  server.on('request', admit).on('checkContinue', admit)
  options.drain?.watch(server)

  const listening = (where: { host: string; port: number }): Promise<void> =>
    new Promise((resolve, reject) => server.once('error', reject).listen(where, resolve))
  const boundPort = await listen({ server, listen: listening }, { host, port: Number(port), what, flag })

  const renewing = secureServer && new WorkerLoop({ worker: renewal(secureServer, tls, options), clock, log })
  renewing?.start()

  const close = async (): Promise<void> => {
    await renewing?.stop()
    await new Promise((resolve) => server.close(resolve).closeAllConnections())
  }
  const scheme = tls ? 'https' : 'http'
  return { address: `${scheme}://${host}:${boundPort}`, [Symbol.asyncDispose]: close }
}

/** Bounds the number of connections, and how long each may stall. */
export function limitServer(server: Server): void {
  server.maxConnections = exposedLimits.connectionsMax
  server.headersTimeout = exposedLimits.headersMs
  server.keepAliveTimeout = exposedLimits.keepAliveMs
  server.requestTimeout = 0
  server.timeout = exposedLimits.idleMs
}

/** Reloads the certificate periodically. While its files are unusable, as during a renewal, the old one stays. */
function renewal(server: SecureServer, first: Certificate, { what, settings }: ExposedOptions): Worker {
  let current = first
  return {
    name: `renewing the certificate of ${what}`,
    status: () => `serves a certificate that is valid until ${current.x509.validTo}`,
    async step() {
      const next = (await readCertificate(settings)) ?? current
      if (String(next.pem.cert) !== String(current.pem.cert)) server.setSecureContext(next.pem)
      current = next
      return { next: 'later', delayMs: exposedLimits.renewalMs }
    },
  }
}
