// Two machines that run many scenarios at once, each in a folder of its own. B keeps its folders on the disk under test.
import { test } from 'node:test'
import { Disk, type Kind } from './disks.ts'
import { Side, synced } from './folder.ts'
import { install, Machine } from './machine.ts'
import { enterSandbox, lacks, userShell } from './sandbox.ts'

export const everyDisk: Kind[] = ['ext4', 'btrfs', 'exFAT', 'bindfs']
export const posixDisks: Kind[] = ['ext4', 'XFS', 'bindfs']

export interface Stage {
  a: Side
  b: Side
  disk: Disk
  /** Runs a script on A, shares the result and opens it on B. */
  open(script: string, mode?: 'send' | 'receive'): Promise<void>
  /** The same, and waits until B has it. */
  share(script: string, mode?: 'receive'): Promise<Record<string, string>>
  synced(expected?: Record<string, string>): Promise<Record<string, string>>
  /** Does something while B is down. One outage serves all running scenarios, so it begins when all wait for it. */
  outage(work: () => Promise<unknown>): Promise<void>
}

interface Needs {
  on?: Kind[]
  /** The size of a disk that the scenario has to itself. */
  ownDisk?: string
  programs?: string[]
}

interface Options {
  /** What B runs under. */
  wrapper?: string[]
  stopWith?: 'SIGTERM' | 'SIGKILL'
  concurrency?: number
  /** Puts both homes and A's folders on ext4. By default they are on tmpfs, where their many syncs cost nothing. */
  homesOnDisk?: boolean
}

type Scenario = (title: string, needs: Needs, body: (stage: Stage) => Promise<void>) => void

const unavailable = await enterSandbox()
if (!unavailable) await install()

export function lab(title: string, options: Options, define: (scenario: Scenario) => void): void {
  const scenarios = []
  define((title, needs, body) => {
    for (const kind of needs.on ?? ['ext4']) scenarios.push({ name: `${kind}: ${title}`, kind, needs, body })
  })
  const selected = scenarios.filter(({ name }) => name.match(process.env.POTLUCK_TEST_SCENARIO ?? ''))
  if (selected.length === 0) return
  test(title, { skip: unavailable, concurrency: options.concurrency ?? 12 }, async (t) => {
    const disks = await Promise.all([Disk.create('ext4', '2G'), Disk.create('ext4', '2G')])
    const skip = disks[0].skip ?? disks[1].skip ?? (await refusalOf(options.wrapper))
    if (skip) return t.skip(skip)
    await using pair = new Pair(disks, options)
    await pair.start()
    const tests = selected.map(({ name, kind, needs, body }) =>
      t.test(name, { skip: lacks(...(needs.programs ?? [])) }, (t) => pair.run(t, kind, needs, body)),
    )
    await Promise.all(tests)
  })
}

function refusalOf(wrapper: string[] = []): Promise<string | undefined> {
  return userShell(`${wrapper.map((word) => `'${word}'`).join(' ')} true`).then(
    () => undefined,
    (error) => `cannot restrict the peer: ${error.stderr.trim()}`,
  )
}

class Pair {
  readonly #a: Machine
  readonly #b: Machine
  readonly #placeOfA: string
  readonly #disks = new Map<Kind, Disk | Promise<Disk>>()
  readonly #stopWith: 'SIGTERM' | 'SIGKILL'
  readonly #waiting: (() => Promise<unknown>)[] = []
  #outage = Promise.withResolvers<PromiseSettledResult<unknown>[]>()
  #isUp: Promise<unknown> = Promise.resolve()
  #running = 0
  #folders = 0

  constructor([first, second]: Disk[], { wrapper, stopWith = 'SIGTERM', homesOnDisk }: Options) {
    const placeOn = (disk: Disk) => (homesOnDisk ? disk.path : `${disk.path}-tmpfs`)
    this.#a = new Machine(`${placeOn(first)}/home`)
    this.#b = new Machine(`${placeOn(second)}/home`, wrapper)
    this.#placeOfA = placeOn(first)
    this.#disks.set('ext4', second)
    this.#stopWith = stopWith
  }

  async start(): Promise<void> {
    await this.#a.start()
    await this.#b.cli('join', JSON.parse(await this.#a.cli('--json', 'invite')).line)
    await this.#b.start()
  }

  async run(t, kind: Kind, { ownDisk }: Needs, body: (stage: Stage) => Promise<void>): Promise<void> {
    await this.#isUp
    this.#running++
    const name = `folder-${this.#folders++}`
    const sides: Side[] = []
    try {
      if (!ownDisk && !this.#disks.has(kind)) this.#disks.set(kind, Disk.create(kind))
      const disk = await (ownDisk ? Disk.create(kind, ownDisk) : this.#disks.get(kind))
      if (disk.skip) return t.skip(disk.skip)
      sides.push(new Side(this.#a, name, `${this.#placeOfA}/${name}`), new Side(this.#b, name, `${disk.path}/${name}`))
      await userShell(`mkdir ${sides[0].path} ${sides[1].path}`)
      await body(this.#stage(sides, disk))
    } catch (error) {
      t.diagnostic(error.message)
      for (const side of sides) {
        const { state, why, behind, problems } = await side.status().catch(() => ({}))
        const log = side.machine.log.split('\n').filter((line) => new RegExp(`${name}\\b`).test(line))
        t.diagnostic(JSON.stringify({ path: side.path, state, why, behind, problems, log: log.slice(-3) }))
      }
      throw error
    } finally {
      await Promise.all(sides.map((side) => side.close()))
      this.#running--
      this.#beginOutage()
    }
  }

  #stage([a, b]: Side[], disk: Disk): Stage {
    const open: Stage['open'] = async (script, mode) => {
      await a.sh(script)
      await a.folders.share(a.path)
      await b.folders.open(b.name, b.path, { mode })
    }
    return {
      a,
      b,
      disk,
      open,
      share: (script, mode) => open(script, mode).then(() => synced(a, b)),
      synced: (expected) => synced(a, b, expected),
      outage: async (work) => {
        const [index, { promise }] = [this.#waiting.push(work) - 1, this.#outage]
        this.#beginOutage()
        const result = (await promise)[index]
        if (result.status === 'rejected') throw result.reason
      },
    }
  }

  #beginOutage(): void {
    if (this.#running === 0 || this.#waiting.length < this.#running) return
    const works = this.#waiting.splice(0)
    this.#isUp = this.#b
      .stop(this.#stopWith)
      .then(() => Promise.allSettled(works.map((work) => work())))
      .finally(() => this.#b.start())
      .then(this.#outage.resolve, this.#outage.reject)
    this.#outage = Promise.withResolvers()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#a.stop('SIGKILL'), this.#b.stop('SIGKILL')])
  }
}
