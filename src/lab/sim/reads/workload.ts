// Reads in a cluster of more members than copies. Users read names, pins and folders that certainly exist, while
// members are away. Each answer must have them, or be an error that does not claim their absence.

import { sleep } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import type { PeerId } from '../../../core/peer.ts'
import { describeError } from '../../../peer/home/errors.ts'
import type { Components } from '../../../peer/node/assemble.ts'
import type { LocalPeer } from '../../../peer/operations/local-peer.ts'
import type { Judged } from '../judged.ts'
import { type Peer, programOf, streamOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import type { Workload } from '../peer/users.ts'
import { pick } from '../random.ts'

type Options = { signal: AbortSignal }

interface Question {
  what: string
  /** What the answer must include. */
  expected: readonly string[]
  ask(peer: LocalPeer, options: Options): Promise<(string | null)[]>
}

const preparedCounts = { names: 12, pins: 3, folders: 1 }
/** Time for the prepared records to reach all their owners. */
const settleMs = 6_000
const writeShare = 0.2

export class ReadsWorkload implements Workload {
  readonly #stage: Stage
  readonly #names: string[] = []
  /** For each name that was written during the faults, the members that acknowledged it. */
  readonly #recentHolders = new Map<string, readonly PeerId[]>()
  readonly #pins: string[] = []
  readonly #folders: string[] = []
  #writeCount = 0

  constructor(stage: Stage) {
    this.#stage = stage
  }

  async prepare(first: Peer): Promise<void> {
    const program = programOf(first)
    await sleep(first.run!.clock, settleMs)

    for (let at = 0; at < preparedCounts.names; at++) await this.#write(first)
    for (let at = 0; at < preparedCounts.pins; at++) {
      const { cid } = await program.peer.add(streamOf(Buffer.from(`pin ${at}`)))
      this.#pins.push(cid)
    }
    for (let at = 0; at < preparedCounts.folders; at++) {
      const folder = await program.peer.folders.create(`folder${at}`)
      await program.put(folder, 'file', Buffer.from(folder.name))
      this.#folders.push(folder.name)
    }

    await sleep(first.run!.clock, settleMs)
  }

  step(awake: readonly Peer[]): void {
    const { random, judged } = this.#stage
    if (awake.length === 0) return

    const peer = pick(random, awake)
    if (random.unit() < writeShare) {
      void this.#write(peer)
      return
    }

    for (const question of this.#questions()) void this.#read(peer, question, judged)
  }

  /** Once all members are back, any of them must answer every question. */
  async checkAnswers(judged: Judged): Promise<void> {
    const peer = pick(this.#stage.random, this.#stage.ledger.members())
    for (const question of this.#questions()) {
      const isAnswered = await this.#read(peer, question, judged)
      judged.check('a whole cluster answers', isAnswered, `${peer.name} fails when it ${question.what}`)
    }
  }

  /** The simulated users work from the first step until the faults end. */
  get #areFaultsActive(): boolean {
    return this.#stage.users.isWorking
  }

  /** Sets a new name. Reads must find it once `copies` members have it, most of them its owners. */
  async #write(peer: Peer): Promise<void> {
    const name = `n${++this.#writeCount}`
    await this.#stage.users.run(peer, `sets the name ${name}`, async ({ components, peer: { settings } }) => {
      const { acks, from } = await components.records.put(`name/${name}`, Buffer.from(name), { w: 'all' })
      if (acks < settings.copies) return

      const isMostlyOnOwners = from.owners.length > acks / 2
      if (!isMostlyOnOwners) return

      this.#names.push(name)
      if (this.#areFaultsActive) this.#recentHolders.set(name, [...from.owners, ...from.standIns])
    })
  }

  #read(peer: Peer, { what, expected, ask }: Question, judged: Judged): Promise<boolean> {
    return this.#stage.users.call(peer, what, async (local, options) => {
      const { components } = programOf(peer)

      // `#mayMiss` can change during the read, so an item is required only if it is so both before and after.
      const requiredItems = expected.filter((item) => !this.#mayMiss(components, item))
      const answer = await ask(local, options).catch((error: unknown) => {
        const claimsAbsence = describeError(error).http === 404
        judged.check('unknown is never absent', !claimsAbsence, `${peer.name} ${what}, and gets ${codeOf(error)}`)
        throw error
      })

      const missing = requiredItems.filter((item) => !answer.includes(item) && !this.#mayMiss(components, item))
      judged.check('a part is never the whole', missing.length === 0, `${peer.name} ${what}, and misses ${missing}`)
    })
  }

  /**
   * True if an answer may lack a name that was written during the faults. The guarantee has two limits. A member that
   * owns every record answers from its own replica, without asking others. And a member cannot notice that a holder is
   * silent if it has not heard of that holder's join.
   */
  #mayMiss({ records, members }: Components, name: string): boolean {
    const holders = this.#recentHolders.get(name)
    if (!holders || !this.#areFaultsActive) return false

    const isUnknownOrLeft = (peer: PeerId): boolean => {
      const member = members.member(peer)
      return !member || member.state === 'left'
    }
    return records.ownsAll() || holders.some(isUnknownOrLeft)
  }

  #questions(): Question[] {
    const { random } = this.#stage
    const name = pick(random, this.#names)
    const pin = pick(random, this.#pins)
    const folder = pick(random, this.#folders)

    return [
      {
        what: `gets the name ${name}`,
        expected: [name],
        ask: async (peer, options) => [(await peer.names.get(name, options)).value],
      },
      {
        what: 'lists the names',
        expected: [...this.#names],
        ask: (peer, options) => Array.fromAsync(peer.names.list('', options), ({ name }) => name),
      },
      {
        what: `asks for the status of ${pin}`,
        expected: [pin],
        ask: async (peer, options) => [(await peer.status(pin, options)).cid],
      },
      {
        what: 'lists the pins',
        expected: this.#pins,
        ask: (peer, options) => Array.fromAsync(peer.pinList(options), ({ cid }) => cid),
      },
      {
        what: 'lists the folders',
        expected: this.#folders,
        ask: (peer, options) => Array.fromAsync(peer.folders.list(options), ({ name }) => name),
      },
      {
        what: `lists the files of ${folder}`,
        expected: ['file'],
        ask: (peer, options) => Array.fromAsync(peer.folders.files(folder, '', options), ({ name }) => name),
      },
    ]
  }
}
