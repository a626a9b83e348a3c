// `sim busy`: one user saves, renames and deletes files, and a second machine only receives. One of the two is starved
// of time, and its program is killed now and then. So edits fall between the steps of a scan, and kills between a
// change and its commit. With one writer, no conflict and no hold can be right.

import { sleep } from '../../../base/clock.ts'
import type { Random } from '../../../base/random.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import { Judged } from '../judged.ts'
import { PeerHistory } from '../peer/users.ts'
import { fork, pick } from '../random.ts'
import type { RunOptions, RunResult } from '../run.ts'
import { type BusyBug, bugs } from './busy-bugs.ts'
import { type EngineMachine, Engines } from './engines.ts'
import type { UserDisk } from './user-disk.ts'

const directories = ['d0', 'd1']
const paths = [
  'f0',
  'f1',
  ...directories.flatMap((directory) => ['f0', 'f1', 'f2'].map((name) => `${directory}/${name}`)),
]
const pausesMs = [20, 100, 300, 700, 1_500, 4_000]
/** How long a call to the user's disk takes, on its way there and again on its way back. */
const lagsMs = [0, 0, 0, 0, 0, 0, 0, 0, 5, 30, 400]
/** How long an edit or a kill waits for the step of the program that it is meant to interrupt. */
const ambushMs = 3_000
const killChance = 0.2
/** Exceeds the pause between two scans. */
const roundMs = 60_000
const roundsMax = 10

export async function runBusy({
  seed,
  steps,
  bug,
  isVerbose,
}: RunOptions & { bug?: BusyBug | undefined }): Promise<RunResult<PeerHistory>> {
  using _ = bug && bugs[bug]()
  const engines = new Engines({ seed, personalities: ['ext4', 'ext4'], isVerbose })
  const { time, cluster, log } = engines
  const [writer, reader] = engines.machines as [EngineMachine, EngineMachine]
  const random = fork(cluster.random)
  const history = new PeerHistory(() => time.nowMs)
  const judged = new Judged()

  for (const path of paths) writer.disk.write(path, `first ${path}`, { isPrivate: false })
  await engines.start(writer)
  await time.run(5_000)
  await engines.start(reader, { joins: writer })

  const victim = pick(random, [writer, reader])
  const disturb = victim === writer ? disturbWriter : disturbReader
  const starved = new Starved(engines, victim, fork(random))
  let written = writer.disk.tree
  for (let step = 0; step < steps && judged.findings.length === 0; step++) {
    const examined = random.unit() < 0.5 ? await starved.untilExamining() : undefined
    const description = edit(writer.disk, random, examined ?? pick(random, paths), `text ${step}`)
    if (description) history.end(history.begin(writer.peer.name, description))
    written = writer.disk.tree

    await time.run(pick(random, pausesMs) * random.unit())
    await disturb(engines, starved, random, history)
    judge(writer, written, judged)
  }

  starved.end()
  if (!victim.folder) await engines.start(victim)
  await settle(engines)
  for (const machine of engines.machines) judge(machine, written, judged)

  const { findings, counts } = judged
  return {
    seed,
    findings,
    judged: counts,
    history,
    log,
    digest: time.digest,
    events: time.fired,
    simulatedMs: time.nowMs,
  }
}

/** Slows a machine's commits and its calls to the user's disk, and finds the moments between its program's steps. */
class Starved {
  readonly #engines: Engines
  readonly #machine: EngineMachine
  readonly #random: Random
  /** Gets each of `paths` that a call is about to examine, or has just examined. True makes the call stall. */
  #onPath: ((path: string) => boolean) | undefined

  constructor(engines: Engines, machine: EngineMachine, random: Random) {
    this.#engines = engines
    this.#machine = machine
    this.#random = random

    machine.peer.disk.faults.slowness = pick(random, [10, 100, 300])
    machine.disk.lag = async (given) => {
      const { run } = machine.peer
      const path = pick(
        random,
        given.filter((each) => paths.includes(each)),
      )
      const isStalled = path !== undefined && this.#onPath?.(path)
      const lagMs = isStalled ? 1 : pick(random, lagsMs)
      if (run && lagMs > 0) await sleep(run.clock, lagMs)
    }
  }

  /** Lets time pass until the program is at one of its next few steps with a file, and returns that file's path. */
  async untilExamining(): Promise<string | undefined> {
    let skipped = Math.floor(this.#random.unit() * 8)
    const path = await this.#until<string>((resolve) => {
      this.#onPath = (path) => {
        const isReached = skipped-- === 0
        if (isReached) resolve(path)
        return isReached
      }
    })
    this.#onPath = undefined
    return path
  }

  /** Lets time pass until the folder has a new state. */
  async untilShared(): Promise<void> {
    await this.#until<void>((resolve) => this.#machine.folder?.state.onChange(resolve))
  }

  /** Lets time pass until the program has made one of its next few changes to the user's files. */
  async untilWritten(): Promise<void> {
    const { watchers } = this.#machine.disk.files
    let skipped = Math.floor(this.#random.unit() * 4)
    await this.#until<void>((resolve) => {
      watchers.add((path) => {
        if (!isTemporary(path) && skipped-- === 0) resolve()
      })
    })
  }

  end(): void {
    this.#machine.disk.lag = undefined
    this.#machine.peer.disk.faults.slowness = 1
  }

  #until<T>(listen: (resolve: (value: T) => void) => void): Promise<T | undefined> {
    const { promise, resolve } = Promise.withResolvers<T | undefined>()
    listen(resolve)
    this.#engines.time.schedule(ambushMs, () => resolve(undefined))
    return this.#engines.call(promise)
  }
}

/** Makes one change. Returns its description, or false if it was not possible. */
function edit(disk: UserDisk, random: Random, path: string, text: string): string | false {
  const roll = random.unit()
  const to = pick(random, paths)
  const options = { isPrivate: false }

  if (roll < 0.1) {
    const bytes = disk.bytesAt(`${disk.root}/${path}`)
    return bytes !== undefined && disk.write(path, Buffer.from(bytes).toString(), options) && `saves ${path} unchanged`
  }
  if (roll < 0.5) return disk.write(path, text, options) && `writes '${text}' to ${path}`
  if (roll < 0.8) return disk.rename(path, to) && `renames ${path} to ${to}`
  if (roll < 0.88) return disk.remove(path) && `deletes ${path}`

  if (roll < 0.97) {
    const temporary = `${path}.new`
    return disk.write(temporary, text, options) && disk.rename(temporary, path) && `replaces ${path} with '${text}'`
  }

  const [first, second] = directories as [string, string]
  const isSwapped = disk.rename(first, 'swapping') && disk.rename(second, first) && disk.rename('swapping', second)
  return isSwapped && `swaps ${first} and ${second}`
}

/** Starts the writer's program if it is stopped. Otherwise kills it, or has the other machine merge its state. */
async function disturbWriter(engines: Engines, starved: Starved, random: Random, history: PeerHistory): Promise<void> {
  const [writer, reader] = engines.machines as [EngineMachine, EngineMachine]
  const { name } = writer.peer

  if (!writer.folder) {
    history.event(`${name} starts`)
    await engines.start(writer)
  } else if (random.unit() < killChance) {
    if (random.unit() < 0.5) await starved.untilShared()
    history.event(`${name} is killed`)
    engines.cluster.crash(writer.peer, { power: false })
  } else {
    await engines.merge(reader, writer)
  }
}

/** Gives the reader the writer's state, at its start if it is stopped. Otherwise it may be killed while it applies it. */
async function disturbReader(engines: Engines, starved: Starved, random: Random, history: PeerHistory): Promise<void> {
  const [writer, reader] = engines.machines as [EngineMachine, EngineMachine]
  const { name } = reader.peer

  if (!reader.folder) {
    history.event(`${name} starts`)
    return await engines.start(reader, { joins: writer })
  }

  await engines.merge(reader, writer)
  if (random.unit() >= 2 * killChance) return

  await starved.untilWritten()
  history.event(`${name} is killed`)
  engines.cluster.crash(reader.peer, { power: false })
}

/** Lets time pass until the machines have had the same state for a round. */
async function settle(engines: Engines): Promise<void> {
  const roots = (): string[] => engines.machines.map(({ folder }) => folder!.state.root)
  for (let round = 0; round < roundsMax; round++) {
    await engines.exchange()
    const before = roots()
    await engines.time.run(roundMs)
    if (new Set([...before, ...roots()]).size === 1) return
  }
}

/** Checks that a machine holds no file, and has exactly what the user has `written`. */
function judge({ peer, disk, folder }: EngineMachine, written: UserDisk['tree'], judged: Judged): void {
  const holds = (folder?.disk.status().held?.paths ?? []).map(({ path, reason }) => `${path} as ${reason}`)
  judged.check('nothing is held', holds.length === 0, `${peer.name} holds ${holds.join(', ')}`)

  const { tree } = disk
  const differing = [...new Set([...tree.keys(), ...written.keys()])].filter(
    (path) => tree.get(path) !== written.get(path),
  )
  const sentence = `${peer.name} differs from what the user wrote at ${differing.join(', ')}`
  judged.check('the disks have what the user wrote', differing.length === 0, sentence)

  judged.check(
    'only changes of users are reported',
    disk.inventions.length === 0,
    `${peer.name} reported ${disk.inventions}`,
  )
}
