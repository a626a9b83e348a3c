// Reads the options with which an application opens a peer: its home directory, its settings and its logger. They may
// come from plain JavaScript, so their types are checked.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { sentenceOf } from '../../base/errors.ts'
import { type AdjustableLog, adjustableLog, type Log, type LogLevel } from '../../base/log.ts'
import type { Scope } from '../../base/scope.ts'
import { type Config, configKeys, parseSetting } from '../../peer/home/config.ts'
import { settingWarning } from '../../peer/home/config-warnings.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { Home, homePath } from '../../peer/home/home.ts'
import { wrongArgument } from './errors.ts'
import type { Options } from './options.ts'

/** The options that are not settings. */
const ownOptions = new Set(['home', 'temporary', 'log', 'signal', 'yes'])

const isGiven = (option: unknown): boolean => option !== undefined && option !== null

export async function homeFrom({ home, temporary }: Options, scope: Scope): Promise<Home> {
  if (isGiven(temporary) && typeof temporary !== 'boolean') throw wrongArgument('temporary', 'a boolean', temporary)
  if (isGiven(home) && typeof home !== 'string') throw wrongArgument('home', 'a path', home)

  if (!temporary) return new Home(homePath(home as string | undefined, process.env))
  if (typeof home === 'string')
    throw new NodeError(
      'CONFIG_INVALID',
      "a temporary peer deletes its home directory, so the option 'home' is not allowed",
    )

  const path = await mkdtemp(join(tmpdir(), 'potluck-')).catch((cause: unknown) => {
    throw new NodeError('HOME_INVALID', `cannot create a temporary home directory: ${sentenceOf(cause)}`, { cause })
  })
  scope.defer(() => rm(path, { recursive: true, force: true, maxRetries: 5 }))

  return new Home(path)
}

/** Throws REQUEST_INVALID, so that a text such as 'false' confirms nothing. */
export function yesFrom({ yes }: Options): boolean {
  if (isGiven(yes) && typeof yes !== 'boolean') throw wrongArgument('yes', 'a boolean', yes)
  return yes === true
}

/** Extracts and validates the settings in `options`, including inherited ones and getters. Throws CONFIG_INVALID. */
export function settingsFrom(options: Options, log: Log): Partial<Config> {
  const settings: Options = {}
  const keys = new Set([...Object.keys(options), ...Object.keys(configKeys)]).difference(ownOptions)

  for (const key of keys) {
    const value = options[key]
    if (value === undefined) continue

    settings[key] = parseSetting(key, value, 'createPeer')
    const warning = settingWarning(key, value)
    if (warning) log.warn(warning)
  }

  return settings
}

/**
 * Wraps the application's logger, which may lack levels, need its `this`, or throw. None of that may break the peer's
 * background work. It gets every level unless `log.level` is set, since most loggers have a filter of their own.
 */
export function logFrom(log: unknown): AdjustableLog {
  const isObject = typeof log === 'object' || typeof log === 'function'
  if (log && !isObject) throw wrongArgument('log', 'an object such as console', log)

  const logAt = (level: LogLevel) => (sentence: string) => {
    // There is nowhere left to report a failure of the log.
    if (log) Promise.try(() => (log as Partial<Log>)[level]?.(sentence)).catch(() => {})
  }

  return adjustableLog(
    { debug: logAt('debug'), info: logAt('info'), warn: logAt('warn'), error: logAt('error') },
    'debug',
  )
}
