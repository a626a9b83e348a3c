// A cluster of an earlier release, whose machines are upgraded.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { remotePeer } from '../../src/peer/http-client/remote-peer.ts'
import type { Program, RunningPeer } from '../twins/program.ts'
import { until } from '../twins/until.ts'
import { ok, readTree, untilSynced, writeTree } from './peers.ts'

export const MiB = 1024 * 1024
export const randomText = (bytes: number) => randomBytes(bytes / 2).toString('hex')

/** Waits until `check` returns without throwing, and reports its last error otherwise. */
export async function eventually<T>(what: string, check: () => Promise<T>): Promise<T> {
  let last: { value?: T; error?: unknown } = {}
  const holds = async () => {
    last = await check().then(
      (value) => ({ value }),
      (error: unknown) => ({ error }),
    )
    return !last.error
  }
  await until(what, holds, { everyMs: 250 }).catch((error: Error) => {
    throw new Error(error.message, { cause: last.error })
  })
  return last.value as T
}

/** One home, run by either release. */
export class Machine {
  readonly name: string
  readonly home: string
  /** Its directory of the folder `docs`. */
  readonly docs: string
  program: Program
  peer!: RunningPeer
  /** What commands showed before the upgrade. */
  shown: Record<string, unknown[]> = {}

  constructor(name: string, program: Program) {
    this.name = name
    this.program = program
    this.home = program.path(name)
    this.docs = `${this.home}-docs`
  }

  async join(inviter: Machine | undefined, capacity: number, ...inviteFlags: string[]): Promise<void> {
    if (inviter) await ok(this, 'join', String((await ok(inviter, 'invite', ...inviteFlags)).line))
    await ok(this, 'config', 'name', this.name)
    this.peer = await this.program.start(this.home, '--capacity', `${capacity}`)
  }

  async start(program = this.program): Promise<void> {
    this.program = program
    this.peer = await program.again(this.home, this.peer)
  }

  async restart(signal: 'SIGTERM' | 'SIGKILL', program = this.program): Promise<void> {
    await this.peer.end(signal)
    await this.start(program)
  }

  run(...args: string[]) {
    return this.program.run(this.home, args)
  }

  /** For polling, where a process per request would be too slow. */
  get api() {
    return remotePeer(JSON.parse(readFileSync(join(this.home, 'api.json'), 'utf8')))
  }

  async folder(name = 'docs') {
    return (await Array.fromAsync(this.api.folders.status(name)))[0]!
  }

  pins() {
    return Array.fromAsync(this.api.pinList())
  }

  /** The size of the files in its home, or in a directory of it. */
  bytes(directory = ''): number {
    return readdirSync(join(this.home, directory), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .reduce(
        (sum, { parentPath, name }) => sum + (statSync(join(parentPath, name), { throwIfNoEntry: false })?.size ?? 0),
        0,
      )
  }
}

/** Anna and Ben have the folder open. Returns its files before an edit and a deletion, and a time at which it had them. */
export async function shareFolder(anna: Machine, ben: Machine, videoBytes: number) {
  const photos = Array.from({ length: 520 }, (_, at) => [`photos/${at}.jpg`, randomText(8192)])
  await writeTree(anna.docs, { ...Object.fromEntries(photos), video: randomText(videoBytes), note: 'draft' })
  const files = await readTree(anna.docs)
  await ok(anna, 'folder', 'share', anna.docs, '--name', 'docs')
  await eventually('the folder can be opened', () => ben.api.folders.open('docs', ben.docs))
  await eventually('the folder has arrived', async () => assert.equal((await ben.folder()).files, 522))
  await untilSynced([anna.docs, ben.docs], ({ note }) => note === 'draft')
  const atMs = Date.now()
  await writeTree(anna.docs, { note: 'final', video: randomText(videoBytes) })
  await rm(join(anna.docs, 'photos/7.jpg'))
  await untilSynced(
    [anna.docs, ben.docs],
    (now) => now.note === 'final' && now.video !== files.video && !now['photos/7.jpg'],
  )
  return { files, atMs }
}

/** Each machine writes a file into its directory, and all receive it. */
export async function exchangeEdits(machines: Machine[], suffix = 'docs'): Promise<void> {
  const text = randomText(16)
  const rootOf = ({ home }: Machine) => `${home}-${suffix}`
  for (const machine of machines) await writeTree(rootOf(machine), { [`by ${machine.name}`]: text })
  await untilSynced(machines.map(rootOf), (files) => machines.every(({ name }) => files[`by ${name}`] === text))
}

/** Fields that depend on who is online or on the time, not on what is stored. */
const transient =
  /^(held|holders|places|state|why|cause|note|bytes\w+|liveness|lastSeen|since|until|tolerates|latencyMs|addresses|used|free)$/

async function outputsOf(machine: Machine, commands: string[]) {
  const shown: Record<string, unknown[]> = {}
  for (const command of commands) {
    const { code, stderr, lines } = await machine.run(...command.split(' '))
    assert.equal(code, 0, `${command}: ${stderr}`)
    assert.ok(lines[0], `${command} shows nothing`)
    shown[command] = JSON.parse(JSON.stringify(lines, (key, value) => (transient.test(key) ? undefined : value)))
  }
  return shown
}

/** Notes what each machine's commands show, and then stops all machines. */
export async function stopForUpgrade(
  plans: { machine: Machine; signal: 'SIGTERM' | 'SIGKILL'; commands: string[] }[],
): Promise<void> {
  for (const { machine, commands } of plans) machine.shown = await outputsOf(machine, commands)
  await Promise.all(plans.map(({ machine, signal }) => machine.peer.end(signal)))
}

/** Starts a machine with the present program, in which its commands must show what they showed before. */
export async function startUpgraded(machine: Machine, present: Program): Promise<void> {
  const { shown } = machine
  const commands = Object.keys(shown)
  const { peerId } = machine.peer

  await machine.start(present)
  assert.equal(machine.peer.peerId, peerId)
  // Whatever the new release does not recognize as wanted is gone after this.
  await ok(machine, 'gc')
  assert.deepEqual((await ok(machine, 'verify')).problems, [])
  for (const [command, lines] of Object.entries(await outputsOf(machine, commands))) {
    assert.partialDeepStrictEqual({ [command]: lines }, { [command]: shown[command] })
    assert.equal(lines.length, shown[command]!.length, command)
  }
}
