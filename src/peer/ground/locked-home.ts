// Locks a home directory, and opens its store and settings. This is the first step of opening a peer, and all that
// `send` needs without one.

import { existsSync } from 'node:fs'
import type { Abortable } from '../../base/abort.ts'
import { systemClock } from '../../base/clock.ts'
import { countingLog, logged } from '../../base/failures.ts'
import { type AdjustableLog, type Log, silentLog } from '../../base/log.ts'
import { systemRandom } from '../../base/random.ts'
import type { Scope } from '../../base/scope.ts'
import { trySyncWithOneFlush } from '../../content/files/system/many-files.ts'
import { isChunkOf } from '../../content/files/unixfs/chunk-links.ts'
import { linksOf } from '../../content/files/unixfs/links.ts'
import { blockSpace } from '../../content/store/disk-space.ts'
import { openStore } from '../../content/store/open.ts'
import { shrinkCatalog } from '../../content/store/shrink-catalog.ts'
import { finishChange } from '../home/change.ts'
import { type Config, mergeConfig, readSettings } from '../home/config.ts'
import { withDiskDefaults } from '../home/config-disks.ts'
import { convertConfigToUtf8 } from '../home/config-migration.ts'
import { settingWarning } from '../home/config-warnings.ts'
import { noteNewCatalog } from '../home/copied.ts'
import { type Home, outsideStores } from '../home/home.ts'
import { lockHome } from '../home/lock.ts'
import { OutsideStores } from '../home/outside-stores.ts'
import { makeReserve, withReserve } from '../home/reserve.ts'
import type { OnlineDeps } from '../node/online.ts'
import { followNetwork, requireMayBeOpen } from '../node/open-network.ts'
import { adoptSecret, readSecretFile } from './secret-file.ts'

export interface LockedHomeOptions extends Abortable {
  home: Home
  /** The command that locks the home directory. It is shown to other processes that want the lock. */
  doing: string
  /** Settings that override config.json. */
  flags?: Partial<Config>
  /** A file with the secret for a home directory that has no cluster yet. */
  secretFile?: string | undefined
  /** Confirms that the open network makes the content public that was stored in private. */
  yes?: boolean
  /** An adjustable log follows `log.level`, and keeps its own level while that is not set. */
  log?: Log & Partial<AdjustableLog>
}

/** How long to wait for the home directory's lock: enough for a short command to finish, without seeming to hang. */
const lockWaitMs = 10_000

/** `scope` closes the store and releases the lock. Throws ALREADY_RUNNING, HOME_BUSY, HOME_INVALID and CONFIG_INVALID. */
export async function openLockedHome(
  scope: Scope,
  options: LockedHomeOptions,
): Promise<Pick<OnlineDeps, 'store' | 'outside' | 'log'> & { config: Config }> {
  const { home, doing, flags = {}, secretFile, signal } = options
  const output: Log & Partial<AdjustableLog> = options.log ?? silentLog
  const clock = systemClock
  const random = systemRandom
  const secrets = secretFile === undefined ? undefined : await readSecretFile(home, secretFile, flags)

  // Lock the home directory.
  const log = countingLog(output, clock)
  const deps = { home, clock, random, log, linksOf }
  await home.make()
  scope.defer(await withReserve(home, () => lockHome(deps, { doing, waitMs: lockWaitMs, signal })))

  // Open the store, and finish what an earlier run left undone.
  const wasUsed = showsEarlierUse(home)
  await makeReserve({ home, random })
  const oldCatalog = await shrinkCatalog({ log, space: () => home.space() }, home.path)
  const storeDeps = { ...deps, isChunkOf, trySyncWithOneFlush }
  const store = scope.use(await withReserve(home, () => openStore(storeDeps, { directory: home.path, wasUsed })))

  store.room.space = () => blockSpace({ home, store })
  scope.defer(home.guard(() => store.requireHome()))
  if (oldCatalog) await noteNewCatalog({ home, store }, oldCatalog).catch(logged(log, 'note the new catalog'))
  await convertConfigToUtf8({ home, store, log })
  await finishChange({ home, store })
  const outside = new OutsideStores({ directory: home.at(outsideStores), clock, random })
  await outside.load().catch(logged(log, 'find unfinished fetches'))
  store.grace.beside = outside

  const config = await readConfig({ home, store, log, output }, flags)
  if (secrets) await adoptSecret({ home, store }, secrets, config)

  if (options.yes && config.network === 'open') await requireMayBeOpen({ home, store, log }, { yes: true })
  await followNetwork({ home, store, log }, config.network)

  return { store, outside, log, config }
}

/** Merges config.json with the flags, and applies the log level. */
async function readConfig(
  { home, store, log, output }: Pick<OnlineDeps, 'home' | 'store' | 'log'> & { output: Partial<AdjustableLog> },
  flags: Partial<Config>,
): Promise<Config> {
  const settings = await readSettings(home)
  const logLevel = flags['log.level'] ?? settings['log.level']
  if (logLevel) output.setLevel?.(logLevel)

  warnOfSettings(log, settings, flags)
  // The merged settings cannot tell a capacity that the user has set from the default.
  store.quota.capacity = flags.capacity ?? settings.capacity
  return mergeConfig(flags, withDiskDefaults(settings, store.disks))
}

/** An identity key alone does not prove earlier use: the user may have copied it into a new home directory. */
function showsEarlierUse(home: Home): boolean {
  const has = (name: string): boolean => existsSync(home.at(name))
  return has('identity.key') && (has('blocks') || has('reserve'))
}

/** Warns of doubtful values in config.json, unless a flag overrides them. */
function warnOfSettings(log: Log, settings: Partial<Config>, flags: Partial<Config>): void {
  for (const [key, value] of Object.entries(settings)) {
    const warning = !Object.hasOwn(flags, key) && settingWarning(key, value)
    if (warning) log.warn(`config.json: ${warning}`)
  }
}
