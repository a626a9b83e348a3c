// The devices that are paired with this machine. Each is an access key of the cluster, plus a secret in this machine's
// catalog from which its browser's credentials are derived. The listener for devices is open while there is a device or
// a pairing code, and briefly afterwards.
import * as commands from '../../advice/commands.ts'
import type { Pairing, UiOptions } from '../../api/devices.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { handledElsewhere, logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { advise } from '../../base/suggestions.ts'
import { Turns } from '../../base/turns.ts'
import { type StepResult, type Worker, WorkerLoop } from '../../base/worker.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import type { Table } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { formatTime } from '../../core/units.ts'
import type { AccessKeys } from '../access-keys/access-keys.ts'
import type { Grant } from '../access-keys/record.ts'
import type { Config } from '../home/config.ts'
import { NodeError } from '../home/errors.ts'
import type { Home } from '../home/home.ts'
import { PairingCodes } from './codes.ts'
import { deviceLimits } from './limits.ts'

/** Where devices find the listener, and by which certificate they recognize it. */
export interface Reach extends Pick<Pairing, 'opens' | 'fingerprint' | 'selfSigned'> {
  /** `https://192.168.1.7:24817`, the most promising first. */
  origins: string[]
}

export interface DeviceListener extends AsyncDisposable {
  readonly port: number
  /**
   * Returns the current addresses, and loads a renewed certificate. `mayReplace`: no device knows the current
   * certificate, so it may be regenerated for a new address.
   */
  refresh(options: { mayReplace: boolean }): Promise<Reach>
}

export interface ListenerRequest {
  home: Home
  log: Log
  /** The previously used port, which is reused if the setting specifies port 0. */
  port: number | undefined
  /** Whether another port may be taken if `port` is in use. */
  mayMove: boolean
}

export interface DevicesDeps extends Pick<ActivityDeps, 'activity'> {
  keys: Pick<AccessKeys, 'termsForDevice' | 'createForDevice' | 'stateOfDevice' | 'remove' | 'onChange'>
  store: { table(name: string): Table }
  config: () => Pick<Config, 'devices'>
  home: Home
  clock: Clock
  random: Random
  log: Log
}

const devicePrefix = 'device/'
const portRow = 'port'

export class Devices implements Worker, AsyncDisposable {
  readonly name = 'devices'
  readonly #deps: DevicesDeps
  readonly #table: Table
  readonly #codes: PairingCodes
  readonly #turns = new Turns()
  /** By key ID, the requests under way. */
  readonly #requests = new Map<string, Set<AbortController>>()
  /** Devices whose access keys were not found. Their secrets stay stored, since the records may only be unreachable. */
  readonly #idsWithoutKey = new Set<string>()
  #loop: WorkerLoop | undefined
  /** Undefined before `serveWith` and after disposal. */
  #openListener: ((request: ListenerRequest) => Promise<DeviceListener>) | undefined
  #listening: { listener: DeviceListener; address: string } | undefined
  /** Until then the listener stays open without a device, so that a revoked one gets an explanation. */
  #lingersUntilMs = Number.NEGATIVE_INFINITY
  /** When the keys of all devices are next checked. Until then only those with a request under way are. */
  #checkAllAtMs = Number.NEGATIVE_INFINITY
  /** Keeps the same warning from being logged at every step. */
  #lastWarning = ''

  constructor(deps: DevicesDeps) {
    this.#deps = deps
    this.#table = deps.store.table('devices')
    this.#codes = new PairingCodes(deps)
  }

  /**
   * Starts serving devices, with `open` as the function that opens the listener. If devices are already paired, the
   * listener is opened now; a failure is logged and retried.
   */
  async serveWith(open: (request: ListenerRequest) => Promise<DeviceListener>): Promise<void> {
    const { keys } = this.#deps
    this.#openListener = open
    keys.onChange = (id) => {
      // The check throws for a revoked device, after it has aborted its requests.
      if (this.secretOf(id)) this.#check(id).catch(handledElsewhere)
    }

    await this.step()
    this.#loop = new WorkerLoop({ ...this.#deps, worker: this })
    this.#loop.start()
  }

  /** Opens the listener and creates a code. Throws API_FAILED, CONFIG_INVALID, and what creating a key throws. */
  pair({ name, folders, readOnly, validMs = deviceLimits.codeMs, signal }: UiOptions): Promise<Pairing> {
    return this.#turns.run(async () => {
      const { keys, clock } = this.#deps
      this.#requireMayPair(validMs)

      const pendingNames = this.#codes.pendingNames
      const { terms, folderNames } = await keys.termsForDevice({ name, taken: pendingNames, folders, readOnly, signal })

      const listener = await this.#listen()
      const isCertificateUnused = !this.#hasDevices() && pendingNames.length === 0
      const { origins, ...reach } = await listener.refresh({ mayReplace: isCertificateUnused })

      const expiresMs = clock.nowMs() + validMs
      const code = this.#codes.create(terms, expiresMs)

      const [url = '', ...otherUrls] = origins.map((origin) => `${origin}/#pair=${code}`)
      const scope = { name: terms.name, folders: folderNames, readOnly: terms.isReadOnly }
      return { url, otherUrls, ...scope, expires: new Date(expiresMs).toISOString(), ...reach }
    })
  }

  #requireMayPair(validMs: number): void {
    if (!this.#openListener)
      throw new NodeError(
        'API_FAILED',
        advise`pairing a device needs a peer that was started with '${commands.start()}'`,
      )
    if (!this.#deps.config().devices)
      throw new NodeError(
        'CONFIG_INVALID',
        advise`pairing is turned off; '${commands.configDevices('0.0.0.0:0')}' turns it on`,
      )

    const isInRange = Number.isFinite(validMs) && validMs > 0 && validMs <= deviceLimits.codeMaxMs
    if (!isInRange)
      throw new NodeError(
        'REQUEST_INVALID',
        `a pairing code can be valid for up to ${formatTime(deviceLimits.codeMaxMs)}`,
      )
  }

  /** Ends a link that `pair` has returned. It does nothing if the link is used or unknown. */
  cancelPairing(url: string): Promise<void> {
    const code = url.split('#pair=').at(-1)!
    return this.#turns.run(async () => this.#codes.cancel(code))
  }

  cancelAllPairings(): Promise<void> {
    return this.#turns.run(async () => this.#codes.cancelAll())
  }

  /** Trades a code for a new device. Throws PAIRING_REFUSED. */
  redeem(code: string): Promise<{ id: string; secret: Uint8Array }> {
    const { keys, random, log } = this.#deps
    return this.#turns.run(() =>
      this.#codes.use(code, async (terms) => {
        const { id, name } = await keys.createForDevice(terms)
        const secret = random.bytes(32)

        try {
          await this.#table.write([{ put: devicePrefix + id, value: secret }])
        } catch (error) {
          await keys.remove(id).catch(logged(log, 'remove the key of an unpaired device'))
          throw error
        }

        log.info(`the device '${name}' is paired`)
        return { id, secret }
      }),
    )
  }

  secretOf(id: string): Uint8Array | undefined {
    return this.#table.get(devicePrefix + id)
  }

  /**
   * Returns a device's grant for one request. Aborts `request` if the device is revoked before `release` is called.
   * Throws TOKEN_INVALID.
   */
  async admit(id: string, request: AbortController): Promise<{ grant: Grant; release: () => void }> {
    const requests = this.#requests.get(id) ?? new Set()
    requests.add(request)
    this.#requests.set(id, requests)
    const release = (): void => {
      const wasPending = requests.delete(request)
      if (wasPending && requests.size === 0) this.#requests.delete(id)
    }

    try {
      const grant = await this.#check(id)
      request.signal.throwIfAborted()
      return { grant, release }
    } catch (error) {
      release()
      throw error
    }
  }

  status(): string {
    return this.#listening ? `listens for paired devices on port ${this.#listening.listener.port}` : 'does not listen'
  }

  /** Checks whether devices have been revoked, and then opens or closes the listener as needed. */
  async step(): Promise<StepResult> {
    const { clock } = this.#deps
    const isFullCheckDue = clock.monotonicMs() >= this.#checkAllAtMs
    if (isFullCheckDue) this.#checkAllAtMs = clock.monotonicMs() + deviceLimits.idleCheckMs

    const ids = isFullCheckDue ? this.#ids() : [...this.#requests.keys()]
    await Promise.allSettled(ids.map((id) => this.#check(id)))

    await this.#reconcileOrWarn(isFullCheckDue)

    return {
      next: 'later',
      delayMs: deviceLimits.activeCheckMs,
      idleMs: this.#listening ? undefined : times.idlePollMs,
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#openListener = undefined
    // Not awaited: a step may be waiting for records, which close after this.
    void this.#loop?.stop()
    await this.#close()
  }

  /** Logs a failure, unless it is the same as the last one. */
  async #reconcileOrWarn(isFullCheck: boolean): Promise<void> {
    try {
      await this.#turns.run(() => this.#reconcile(isFullCheck))
      if (isFullCheck) this.#lastWarning = ''
    } catch (error) {
      const warning = `paired devices cannot connect: ${sentenceOf(error)}`
      if (this.#openListener && warning !== this.#lastWarning) this.#deps.log.warn(warning)
      this.#lastWarning = warning
    }
  }

  /** Opens the listener if it is needed, and closes it otherwise. */
  async #reconcile(shouldRefresh: boolean): Promise<void> {
    const { clock, config } = this.#deps
    if (!this.#openListener) return

    const isLingering = this.#listening && clock.monotonicMs() < this.#lingersUntilMs
    const isNeeded = config().devices && (this.#hasDevices() || this.#codes.needListener || isLingering)
    if (!isNeeded) return await this.#close()

    const listener = await this.#listen()
    if (shouldRefresh) await listener.refresh({ mayReplace: false })
  }

  async #listen(): Promise<DeviceListener> {
    const { config, home, log } = this.#deps
    const address = config().devices
    if (this.#listening?.address === address) return this.#listening.listener

    await this.#close()
    const port = this.#storedPort()
    const listener = await this.#openListener?.({ home, log, port, mayMove: !this.#hasDevices() })
    // Disposal may have happened while the listener was opening.
    if (!listener || !this.#openListener) {
      await listener?.[Symbol.asyncDispose]()
      throw new NodeError('STOPPING', 'the peer is stopping')
    }

    this.#listening = { listener, address }
    if (listener.port !== port) await this.#table.write([{ put: portRow, value: Buffer.from(String(listener.port)) }])
    log.info(`listening for paired devices on port ${listener.port}`)
    return listener
  }

  #storedPort(): number | undefined {
    const text = Buffer.from(this.#table.get(portRow) ?? []).toString()
    return Number(text) || undefined
  }

  async #close(): Promise<void> {
    const listener = this.#listening?.listener
    this.#listening = undefined
    await listener?.[Symbol.asyncDispose]()
  }

  /**
   * Returns a device's grant. If its key no longer works, aborts its requests and throws TOKEN_INVALID. Also throws if
   * the key cannot be read.
   */
  async #check(id: string): Promise<Grant> {
    const { keys, clock } = this.#deps
    const state = await keys.stateOfDevice(id).catch((error: unknown) => {
      if (codeOf(error) !== 'NO_MEMBER') throw error
      return 'unknown' as const
    })

    if (state === 'unknown') this.#idsWithoutKey.add(id)
    else this.#idsWithoutKey.delete(id)
    const isGrant = typeof state === 'object'
    if (isGrant) return state

    const refusal = notPaired()
    for (const request of this.#requests.get(id) ?? []) request.abort(refusal)

    if (state === 'removed' && this.secretOf(id)) {
      this.#lingersUntilMs = clock.monotonicMs() + deviceLimits.afterRevocationMs
      // If the disk is full, the row stays. The device is still refused, because its key has been removed.
      await this.#table.write([{ delete: devicePrefix + id }]).catch(() => this.#idsWithoutKey.add(id))
    }

    throw refusal
  }

  #ids(): string[] {
    const rows = this.#table.range({ from: devicePrefix, to: `${devicePrefix}~` })
    return Array.from(rows, ([key]) => key.slice(devicePrefix.length))
  }

  #hasDevices(): boolean {
    return this.#ids().some((id) => !this.#idsWithoutKey.has(id))
  }
}

export function notPaired(): NodeError {
  return new NodeError('TOKEN_INVALID', 'this device is no longer paired: its access was revoked')
}

/**
 * Throws REQUEST_INVALID for pairing options without `pair`: a caller that asks for restricted access must not get the
 * sign-in URL with full access.
 */
export function wantsPairing({ pair, name, folders, readOnly, validMs }: UiOptions): boolean {
  const hasPairingOptions = [name, folders, readOnly, validMs].some((value) => value !== undefined)
  if (!pair && hasPairingOptions)
    throw new NodeError('REQUEST_INVALID', 'name, folders, readOnly and validMs can only be used with pair')

  return Boolean(pair)
}
