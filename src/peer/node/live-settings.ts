// The settings of an open peer: shows them, saves changes, and applies those that take effect at once. The caller must
// run `set`, `forgetHub` and `followDisks` one at a time, and never during a join.

import { Listeners } from '../../base/listeners.ts'
import type { PeerId } from '../../core/peer.ts'
import { storedClaims } from '../../network/members/member-list.ts'
import { parseAddress } from '../../network/p2p/addresses.ts'
import { peerIdOf } from '../../network/p2p/identity.ts'
import { publicBootstrap } from '../home/bootstrap.ts'
import {
  type Config,
  type ConfigKey,
  configKeys,
  configure,
  mergeConfig,
  parseSetting,
  readSettings,
} from '../home/config.ts'
import { withDiskDefaults } from '../home/config-disks.ts'
import { clusterTables } from '../home/tables.ts'
import { zoneWarning } from '../home/zone-warnings.ts'
import { HubList, isAddressOf } from './hub-list.ts'
import { idSuffixMin } from './membership.ts'
import type { Online, OnlineDeps } from './online.ts'
import { requireMayBeOpen, withdrawConsent } from './open-network.ts'

/** The settings whose values are network addresses. */
const addressSettings = /^(public\.)?(listen|announce|bootstrap)$/

type Hub = ReturnType<Online['knownHubs']['wanted']>[number]

export class LiveSettings {
  /** The settings in force. */
  config: Config
  /** Reports the settings in force after the user has changed one. */
  readonly changes: Listeners<Config>
  readonly #deps: OnlineDeps
  readonly #online: () => Online | undefined
  readonly #appliers = new Map<ConfigKey, (config: Config) => unknown>()
  /** The value of `capacity` if the user has not set it. */
  #defaultCapacity: number

  constructor(deps: OnlineDeps, config: Config, online: () => Online | undefined) {
    this.changes = new Listeners(deps.log, 'settings')
    this.#deps = deps
    this.config = config
    this.#online = online
    this.#defaultCapacity = this.#capacityOfDisks()
    deps.store.quota.isInForce = () => this.config.network === 'open'
  }

  /** Calls `apply` when this setting is changed. If it throws, the setting keeps its value. */
  onSetting(key: ConfigKey, apply: (config: Config) => unknown): void {
    this.#appliers.set(key, apply)
  }

  async show(key: string | undefined): Promise<Partial<Config>> {
    const { home, store } = this.#deps
    const stored = await configure(home, key)
    const shown = { ...stored, ...(stored.bootstrap && { bootstrap: this.#hubs.shownWith(stored.bootstrap) }) }
    if (shown.capacity === undefined || !store.disks.areUsed) return shown

    const settings = await readSettings(home)
    return { ...shown, capacity: settings.capacity ?? this.#capacityOfDisks() }
  }

  /** `yes` confirms that the open network makes private content public. */
  async set(key: ConfigKey, value: string, { yes = false } = {}): Promise<Partial<Config>> {
    const parsed = parseSetting(key, value)

    // Validate addresses now: an invalid one would make the next start fail.
    if (addressSettings.test(key)) requireAddresses(key, parsed as string[])
    if (key === 'zone' && !this.#online()) await this.#warnOfStoredZones(parsed as string)
    if (key === 'network' && parsed === 'open') {
      await this.#online()?.components.members.saved()
      await requireMayBeOpen(this.#deps, { yes })
    }
    if (key === 'network' && parsed === 'private') await withdrawConsent(this.#deps)

    if (key === 'bootstrap') return await this.#setBootstrap(parsed as string[], this.#deps.fromEnvironment?.bootstrap)

    // Apply the value before saving it, so that a rejected value is not saved.
    if (configKeys[key].atOnce && !this.isFromEnvironment(key)) {
      const config = mergeConfig({ [key]: parsed }, this.config)
      await this.#appliers.get(key)?.(config)
      await this.#online()?.change(config)

      this.config = config
      if (key === 'capacity') this.#deps.store.quota.capacity = config.capacity
      this.changes.emit(config)
      this.#deps.observer?.wake()
    }

    return await configure(this.#deps.home, key, value)
  }

  isFromEnvironment(key: ConfigKey): boolean {
    return this.#deps.fromEnvironment?.[key] !== undefined
  }

  async #warnOfStoredZones(zone: string): Promise<void> {
    const { home, store, log } = this.#deps
    const claims = storedClaims(store.table(clusterTables.members))
    if (claims.length < 2) return

    const identity = await home.readSecret('identity.key')
    const self = identity && peerIdOf(identity)
    const others = claims.filter(({ peer }) => peer !== self)
    const warning = zoneWarning(zone, others)
    if (warning) log.warn(warning)
  }

  /** Removes the hub's own addresses from `bootstrap`, and those that are relayed through it. */
  async forgetHub(hub: Hub): Promise<{ peerId: PeerId; hub: true }> {
    const isOther = (address: string): boolean =>
      !isAddressOf(address, hub) && !address.includes(`/${hub.peer}/p2p-circuit`)

    const { bootstrap = [] } = await this.show('bootstrap')
    const dialed = this.config.bootstrap.filter(isOther)
    await this.#setBootstrap(bootstrap.filter(isOther), dialed)
    return { peerId: hub.peer, hub: true }
  }

  get #hubs(): HubList {
    return new HubList(this.#deps.store.table(clusterTables.members), this.config.network)
  }

  /**
   * Changes the addresses that `config bootstrap` shows. These are the saved setting, followed by the hubs that this
   * peer has remembered by itself. A remembered hub stays remembered if `bootstrap` lists it, and is removed otherwise.
   * It is never copied into the setting.
   *
   * `dialed` lists the addresses that the running peer keeps dialing, which can differ if a flag has set them.
   */
  async #setBootstrap(bootstrap: readonly string[], dialed = bootstrap): Promise<Partial<Config>> {
    const { home } = this.#deps
    const { bootstrap: savedBefore = [] } = await readSettings(home)
    const shownBefore = this.#hubs.shownWith(savedBefore)
    const rememberedHubs = shownBefore.slice(savedBefore.length)
    const saved = bootstrap.filter((address) => !rememberedHubs.includes(address))

    await configure(home, 'bootstrap', saved.join(' '))
    await this.#hubs.retain(bootstrap)
    this.#online()?.knownHubs.retain(dialed)

    return { bootstrap }
  }

  /** Recomputes `capacity` from the store's disks, unless the user has set it. */
  async followDisks(): Promise<void> {
    const previousDefault = this.#defaultCapacity
    const capacity = this.#capacityOfDisks()

    const hasOutdatedDefault =
      capacity !== previousDefault && this.config.capacity === previousDefault && !this.isFromEnvironment('capacity')
    if (hasOutdatedDefault && (await readSettings(this.#deps.home)).capacity === undefined) {
      const config = mergeConfig({ capacity }, this.config)
      await this.#online()?.change(config)
      this.config = config
    }

    this.#defaultCapacity = capacity
  }

  #capacityOfDisks(): number {
    return withDefaults(withDiskDefaults({}, this.#deps.store.disks)).capacity
  }
}

/** The hub that the user has named by its address, peer ID or ID suffix. Undefined if that hub is a member. */
export function findHub({ knownHubs, components }: Online, given: string): Hub | undefined {
  const isNamed = ({ peer }: Hub): boolean => peer.endsWith(given) || given.endsWith(`/p2p/${peer}`)
  const hub = knownHubs.wanted().find((hub) => given.length >= idSuffixMin && isNamed(hub))
  if (!hub || components.members.member(hub.peer)) return undefined
  return hub
}

/** Completes the settings with the default of each one that is missing. */
export function withDefaults(settings: Partial<Config>): Config {
  return mergeConfig(settings, {})
}

function requireAddresses(key: ConfigKey, addresses: readonly string[]): void {
  for (const address of addresses) {
    const isKeyword = key.endsWith('bootstrap') && address === publicBootstrap
    if (!isKeyword) parseAddress(address)
  }
}
