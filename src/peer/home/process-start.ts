// Asks the operating system when a process started. Process IDs are reused, so only the ID and the start time together
// identify a process.
import fs from 'node:fs/promises'
import { platform } from '../../base/platform.ts'
import { programOutput } from '../../content/store/program-output.ts'

export async function bootId(): Promise<string | undefined> {
  return (await readProc('sys/kernel/random/boot_id'))?.trim()
}

async function readProc(path: string): Promise<string | undefined> {
  if (!platform.hasLinuxCalls) return undefined

  // The process has ended, or is hidden from this user.
  return await fs.readFile(`/proc/${path}`, 'utf8').catch(() => undefined)
}

/** The start time of a zombie, a process that has ended. It differs from that of every running process. */
const zombieStart = ''

/** A process's start time. Undefined if the system does not report it; `zombieStart` for a zombie. */
export async function startOf(pid: number): Promise<string | undefined> {
  if (platform.name === 'darwin') {
    const line = await programOutput('/bin/ps', ['-o', 'state=', '-o', 'lstart=', '-p', String(pid)])
    const [state, ...time] = line?.trim().split(/\s+/) ?? []
    if (!state) return undefined
    return state.startsWith('Z') ? zombieStart : time.join(' ')
  }

  const [stat, boot] = await Promise.all([readProc(`${pid}/stat`), bootId()])
  if (stat === undefined || boot === undefined) return undefined

  // Split only after the command name, which may contain spaces and parentheses. The start time is in ticks since boot,
  // so the boot ID is appended to it.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const state = fields[0]
  const threads = Number(fields[17])
  const started = fields[19]

  // A zombie counts as ended only once its other threads are gone, since they may still be writing.
  return state === 'Z' && threads <= 1 ? zombieStart : `${started}@${boot}`
}
