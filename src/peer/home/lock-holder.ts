// Identifies the process that holds a home directory's lock file (here called the holder), and checks whether it is
// alive. Process IDs are reused, so the start time is compared if the system reports it. Otherwise the holder's
// liveness socket (pulse.ts) decides. A holder that cannot be checked counts as alive.
import fs from 'node:fs/promises'
import { hostname } from 'node:os'
import { codeOf } from '../../base/errors.ts'
import { platform } from '../../base/platform.ts'
import { fileSystemAt } from '../../content/files/system/mounts.ts'
import { programOutput } from '../../content/store/program-output.ts'
import type { Home } from './home.ts'
import { bootId, startOf } from './process-start.ts'
import { hasPulse } from './pulse.ts'

const unknownStart = ''

export interface ProcessIdentity {
  pid: number
  host: string
  /** The start time in the system's own format, or `unknownStart`. */
  started: string
  /** The boot ID of the kernel and the PID namespace, on Linux. */
  boot?: string
  namespace?: string
}

export interface Holder extends ProcessIdentity {
  /** Identifies the holder's machine even if its host name changes; see `siteOf`. */
  site?: string | undefined
  /** The file name of its liveness socket, if it could create one. */
  pulse?: string
  /** A worker thread holds the lock. It can end before its process, and its liveness socket ends with it. */
  isThread?: boolean
  /** The command that the process runs: `start` for a peer, or another one that opens the store briefly. */
  doing: string
}

export async function thisProcess(): Promise<ProcessIdentity> {
  const [started = unknownStart, boot, namespace] = await Promise.all([
    startOf(process.pid),
    bootId(),
    // Only Linux has this link.
    fs.readlink('/proc/self/ns/pid').catch(() => undefined),
  ])
  return { pid: process.pid, host: hostname(), started, ...(boot && namespace && { boot, namespace }) }
}

/**
 * Identifies the machine without its host name, which changes with the network on macOS and with each new container.
 * On macOS the result is the hardware UUID. Elsewhere it only says that the home directory is on a local disk, which
 * suffices: a disk is local to one machine at a time. Undefined if neither can be established.
 */
export async function siteOf(home: Home): Promise<string | undefined> {
  if (platform.name === 'darwin') {
    const hardware = await programOutput('/usr/sbin/ioreg', ['-rd1', '-c', 'IOPlatformExpertDevice'])
    return hardware?.match(/"IOPlatformUUID" = "([\w-]+)"/)?.[1]
  }

  if (platform.name === 'win32') {
    // A real path with a drive letter is local, because a mapped network drive resolves to a UNC path.
    const realPath = await fs.realpath(home.path).catch(() => '')
    return /^[a-z]:/i.test(realPath) ? 'local drive' : undefined
  }

  const { type, remote } = await fileSystemAt(home.path)
  return type === 'unknown' || remote ? undefined : 'local disk'
}

/** Uses the process ID and start time where they identify the holder, and its liveness socket where they do not. */
export async function isAlive(home: Home, holder: Holder): Promise<boolean> {
  const own = await thisProcess()

  const location = locationOf(holder, own)
  const hasStartTimes = holder.started !== unknownStart && own.started !== unknownStart
  const hasSocket = holder.pulse !== undefined

  // Containers on one machine have separate process IDs, but can connect to each other's liveness socket.
  if (location === 'other container') return await answersOnSocket(home, holder)

  if (location === 'other host name') {
    // The processes of another machine cannot be checked.
    const isSameMachine = holder.site !== undefined && holder.site === (await siteOf(home))
    if (!isSameMachine) return true

    // Some containers have their own boot ID, so the holder may be running here with a PID that we cannot see.
    if (hasSocket) return await answersOnSocket(home, holder)

    // A process ID alone is too little evidence here, so the holder counts as alive unless start times can be compared.
    if (!hasStartTimes) return true
  }

  // The holder ran on this machine, so its process ID can be checked.
  if (hasStartTimes) return await isSameProcess(home, holder)

  // Without start times, a reused process ID cannot be told from the holder's, so the socket is better evidence.
  return hasSocket ? await answersOnSocket(home, holder) : exists(holder.pid)
}

/** Where the holder ran. `other host name` may be another machine, or this one under a former name. */
function locationOf(holder: Holder, own: ProcessIdentity): 'here' | 'other container' | 'other host name' {
  const isSameBoot = own.boot !== undefined && holder.boot === own.boot
  if (isSameBoot) return holder.namespace === own.namespace ? 'here' : 'other container'

  return holder.host === own.host ? 'here' : 'other host name'
}

/** Whether the process with the holder's ID exists, and started when the holder did. */
async function isSameProcess(home: Home, holder: Holder): Promise<boolean> {
  if (!exists(holder.pid)) return false

  const started = await startOf(holder.pid)
  if (started === undefined) return await answersOnSocket(home, holder)
  if (started !== holder.started) return false

  return holder.isThread ? await answersOnSocket(home, holder) : true
}

/** A holder that has no liveness socket counts as answering. */
async function answersOnSocket(home: Home, { pulse }: Holder): Promise<boolean> {
  return pulse === undefined || (await hasPulse(home.at(pulse)))
}

function exists(pid: number): boolean {
  try {
    // Signal 0 only tests whether the process exists. EPERM means that it does, but belongs to another user.
    return process.kill(pid, 0)
  } catch (error) {
    return codeOf(error) === 'EPERM'
  }
}
