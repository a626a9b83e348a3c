// Lets only one process at a time open a home directory. The lock is a file that names the process; it is taken by
// hard-linking a finished file into place, which is atomic, so two processes that start at once cannot both succeed. A
// lock whose process or thread is gone (crash, power loss) is stale and is replaced.

import fs, { readFile, rm, writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import * as commands from '../../advice/commands.ts'
import { type Abortable, abortable } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { isWorkerThread } from '../../base/platform.ts'
import type { Random } from '../../base/random.ts'
import { sharingRetry } from '../../base/sharing-retry.ts'
import { NodeError } from './errors.ts'
import type { Home } from './home.ts'
import { type Holder, isAlive, siteOf, thisProcess } from './lock-holder.ts'
import { startPulse } from './pulse.ts'

const retryMs = 100
const recoveryMs = 10
/**
 * How long to wait for an incomplete lock file before treating it as damaged. On a disk without hard links, a new lock
 * file is empty for a moment.
 */
const incompleteMs = 2_000

const retry = sharingRetry()
const remove = (path: string): Promise<void> => retry(() => rm(path, { force: true }))

export interface LockOptions extends Abortable {
  doing: string
  /** How long to wait for a command that holds the lock briefly; a running peer is not waited for. */
  waitMs: number
}

/** Takes the lock of a home directory; the returned function releases it. Throws ALREADY_RUNNING or HOME_BUSY. */
export async function lockHome(
  deps: { home: Home; clock: Clock; random: Random },
  options: LockOptions,
): Promise<() => Promise<void>> {
  const { home, random } = deps
  // The draft is the finished lock file under a name of its own. The pulse is a socket that shows that we are alive.
  const draft = `lock.${process.pid}.${Buffer.from(random.bytes(6)).toString('hex')}`
  const pulse = `${draft}.pulse`
  const stopPulse = await startPulse(home.at(pulse))

  try {
    const ownText = JSON.stringify(await ownHolder(home, { doing: options.doing, pulse: stopPulse && pulse }))
    await writeFile(home.at(draft), ownText, { mode: 0o600 })
    await take(deps, home.at(draft), options)

    return async () => {
      // Remove only our own lock. If the directory was replaced or the lock deleted, another process may hold it now.
      const text = await readFile(home.at('lock'), 'utf8').catch(() => '')
      if (text === ownText) await remove(home.at('lock'))
      await stopPulse?.()
    }
  } catch (error) {
    await stopPulse?.()
    if (error instanceof NodeError || options.signal?.aborted) throw error
    throw unwritable(home, error)
  } finally {
    await remove(home.at(draft))
  }
}

/** The content of this process's lock file. */
async function ownHolder(home: Home, { doing, pulse }: { doing: string; pulse: string | undefined }): Promise<Holder> {
  return {
    ...(await thisProcess()),
    site: await siteOf(home),
    ...(pulse && { pulse }),
    ...(isWorkerThread() && { isThread: true }),
    doing,
  }
}

function unwritable(home: Home, cause: unknown): NodeError {
  const isFull = ['ENOSPC', 'EDQUOT'].includes(codeOf(cause) ?? '')
  const why = isFull ? 'the disk is full; free some space and try again' : sentenceOf(cause)

  return new NodeError('HOME_INVALID', `${home.at('lock')} cannot be written: ${why}`, { cause })
}

/** True while a peer holds the lock, even if it is starting or stopping and does not answer requests. */
export async function isTaken(home: Home): Promise<boolean> {
  return (await runningPeerProcess(home)) !== undefined
}

/** The process of the peer that holds the lock. `pid` is valid for the caller only if `isLocal`. */
export async function runningPeerProcess(home: Home): Promise<{ pid: number; isLocal: boolean } | undefined> {
  const holder = parseHolder(await readFile(home.at('lock'), 'utf8').catch(() => ''))
  if (holder?.doing !== 'start' || !(await isAlive(home, holder))) return undefined

  const own = await thisProcess()
  const isSameNamespace = holder.namespace === undefined || holder.namespace === own.namespace
  return { pid: holder.pid, isLocal: holder.host === own.host && isSameNamespace }
}

async function take(
  { home, clock }: { home: Home; clock: Clock },
  draft: string,
  { waitMs, signal }: LockOptions,
): Promise<void> {
  const path = home.at('lock')
  const untilMs = clock.monotonicMs() + waitMs

  for (;;) {
    if (await tryLink(draft, path)) return

    const text = await readComplete(path, clock)
    const holder = parseHolder(text)
    if (!holder || !(await isAlive(home, holder))) {
      const mayRetryNow = await removeStale({ home, clock }, text, draft)
      if (!mayRetryNow) await sleep(clock, recoveryMs, signal)
      continue
    }

    if (holder.doing === 'start') {
      const why = `a peer is already running in ${home.path} (${describeHolder(holder, path)})`
      throw new NodeError('ALREADY_RUNNING', why)
    }
    if (clock.monotonicMs() >= untilMs) {
      const why = `'${commands.program()} ${holder.doing}' (${describeHolder(holder, path)}) is using ${home.path}; try again when it is done`
      throw new NodeError('HOME_BUSY', why, { retryable: true })
    }

    await abortable(sleep(clock, retryMs, signal), signal)
  }
}

async function tryLink(draft: string, path: string): Promise<boolean> {
  try {
    await fs.link(draft, path)
    return true
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return false

    return await tryCreate(path, await readFile(draft, 'utf8'))
  }
}

/** Creates the file exclusively, on disks without hard links such as exFAT. False if another process owns it. */
async function tryCreate(path: string, text: string): Promise<boolean> {
  try {
    await retry(() => writeFile(path, text, { flag: 'wx', mode: 0o600 }))
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return false
    throw error
  }
  // If this process stalled between creating and writing the file, another may have replaced it as stale.
  return (await readIfPresent(path)) === text
}

async function readIfPresent(path: string): Promise<string | undefined> {
  try {
    return await retry(() => readFile(path, 'utf8'))
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error

    // A dangling symbolic link also blocks the name. Treat it as an empty file, so that it is removed as stale.
    const stats = await fs.lstat(path).catch(() => undefined)
    return stats?.isSymbolicLink() ? '' : undefined
  }
}

/** Reads a lock file, and waits up to `incompleteMs` for its content to be complete. Undefined if there is no file. */
async function readComplete(path: string, clock: Clock): Promise<string | undefined> {
  const untilMs = clock.monotonicMs() + incompleteMs
  for (;;) {
    const text = await readIfPresent(path)
    if (text === undefined || parseHolder(text) || clock.monotonicMs() >= untilMs) return text
    await sleep(clock, recoveryMs)
  }
}

// Two processes may find the same stale lock, and the slower one must not remove the faster one's new lock. So this
// takes a guard file and rereads the lock while holding it. Returns false if the caller should wait before retrying.
async function removeStale(
  { home, clock }: { home: Home; clock: Clock },
  staleText: string | undefined,
  draft: string,
): Promise<boolean> {
  if (staleText === undefined) return false

  const path = home.at('lock')
  const guard = `${path}.recovery`

  if (!(await tryLink(draft, guard))) {
    // The guard can itself be stale, if a process was killed during its recovery.
    const text = await readComplete(guard, clock)
    const holder = parseHolder(text)
    const isHeld = holder && (await isAlive(home, holder))
    if (text !== undefined && !isHeld) await remove(guard)
    return false
  }

  try {
    if ((await readComplete(path, clock)) !== staleText) return true

    const { pulse } = parseHolder(staleText) ?? {}
    if (pulse !== undefined) await remove(home.at(pulse))
    await remove(path)
    return true
  } finally {
    await remove(guard)
  }
}

function parseHolder(text = ''): Holder | undefined {
  try {
    const holder = JSON.parse(text) as Holder
    if (!Number.isInteger(holder.pid)) return undefined

    // The socket's name is later used to delete a file, so ignore any name that `lockHome` would not have made.
    if (holder.pulse === undefined || /^lock\.\d+\.[0-9a-f]+\.pulse$/.test(holder.pulse)) return holder

    const { pulse: _unknown, ...rest } = holder
    return rest
  } catch {
    return undefined
  }
}

// We cannot check whether a process on another host has ended, so the message leaves that to the user.
function describeHolder({ pid, host }: Holder, path: string): string {
  return host === hostname()
    ? `process ${pid}`
    : `process ${pid} of the machine ${host}; if that process is no longer running, remove ${path}`
}
