// Users race to set a few names that keep their content. Most values recur, so that a rollback often meets the release
// of the same content. The last of the first members only stores, so a test can run an older release on it.

import type { CID } from 'multiformats/cid'
import { sleep } from '../../../base/clock.ts'
import { blockOfValue } from '../../../content/files/unixfs/values.ts'
import { isWanted, mergePins, pinKey, pinOf } from '../../../content/pins/pin.ts'
import { targetsOf } from '../../../content/records/name-targets.ts'
import type { BlockDisk } from '../block-disk.ts'
import type { Judged } from '../judged.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import type { Workload } from '../peer/users.ts'
import { pick } from '../random.ts'

const names = ['a', 'a', 'a', 'b']
const recurringCount = 3
/** Time for the members to elect their voters. */
const settleMs = 6_000
/** Content with two copies survives the one loss that a run may have. */
const wait = 2

const checkers = {
  kept: 'named content is never lost',
  pinned: 'named content is always pinned',
  exact: 'only named content stays pinned',
}

export class NamesWorkload implements Workload {
  readonly #stage: Stage
  #storing: Peer | undefined
  #freshCount = 0
  /** By disk, the most writes that its machine may have left unfinished. */
  readonly #unfinished = new Map<BlockDisk, number>()

  constructor(stage: Stage) {
    this.#stage = stage
  }

  async prepare(first: Peer): Promise<void> {
    this.#storing = this.#stage.cluster.peers.at(-1)
    await sleep(first.run!.clock, settleMs)
  }

  step(awake: readonly Peer[]): void {
    const { random, users } = this.#stage
    const writers = awake.filter((peer) => peer !== this.#storing)
    if (writers.length === 0) return

    const name = pick(random, names)
    for (let count = pick(random, [1, 2, 3]); count > 0; count--) this.#write(pick(random, writers), name)

    void this.#read(pick(random, writers), pick(random, names), this.#stage.judged)
    if (random.unit() < 0.3)
      void users.call(pick(random, awake), 'collects garbage', (peer, options) => peer.gc(options))
  }

  observe(members: readonly Peer[]): void {
    // A call may not have stored its write yet.
    if (!this.#stage.users.isIdle) return

    for (const peer of members) {
      const stored = [...programOf(peer).store.table('name-writes').range({})]
      this.#unfinished.set(peer.disk.blocks, stored.length)
    }
  }

  /** At rest, exactly the named content is pinned, apart from one labeled pin for each write of a lost machine. */
  async checkPins(judged: Judged): Promise<void> {
    const members = this.#stage.ledger.members()
    const reader = members.find((peer) => peer !== this.#storing)!
    const { peer } = programOf(reader)

    const named = new Set<string>()
    for (const name of new Set(names)) {
      await this.#read(reader, name, judged)
      for (const target of targetsOf(await peer.names.get(name, { strict: true }))) named.add(`${target}`)
    }

    const pins = await Array.fromAsync(peer.pinList())
    for (const cid of named) {
      const isPinned = pins.some((pin) => pin.cid === cid)
      judged.check(checkers.pinned, isPinned, `${cid} is named, and not pinned`)
    }

    const lostDisks = [...this.#unfinished].filter(([disk]) => !members.some((member) => member.disk.blocks === disk))
    const allowedCount = lostDisks.reduce((sum, [, count]) => sum + count, 0)
    const strays = pins.filter(({ cid }) => !named.has(cid))
    const isExact = strays.length <= allowedCount && strays.every(({ label }) => label?.startsWith('name '))
    judged.check(checkers.exact, isExact, `${strays.map(({ cid }) => cid)} stay pinned; ${allowedCount} may`)
    if (!isExact || strays.length === 0) return

    // Such a pin may have had its only copy on the lost machine, which `status` reports until a user removes it.
    for (const { cid } of strays) await peer.pinRemove(cid, { now: true })
    for (const [disk] of lostDisks) this.#unfinished.delete(disk)
  }

  #write(writer: Peer, name: string): void {
    const { random, users } = this.#stage
    const disk = writer.disk.blocks
    this.#unfinished.set(disk, (this.#unfinished.get(disk) ?? 0) + 1)

    const kind = pick(random, ['put', 'put', 'put', 'append', 'append', 'set', 'set', 'remove', 'text'] as const)
    const isConditional = random.unit() < 0.6
    const value = { post: Math.floor(random.unit() * recurringCount) }
    const { cid } = blockOfValue(value)
    const number = this.#freshCount++

    void users.call(writer, `writes ${name}: ${kind}, ${cid}`, async (peer, options) => {
      if (kind === 'text') return await peer.names.set(name, 'closed', options)
      if (kind === 'remove') return await peer.names.remove(name, { ...options, strict: isConditional })

      const current = await peer.names.get(name, { ...options, strict: true })
      const keeping = { ...options, wait, ifVersion: isConditional ? current.version : undefined }
      if (kind === 'set') return await peer.names.set(name, `${cid}`, { ...keeping, pin: true })

      const post = kind === 'put' ? value : { number, previous: targetsOf(current) }
      return await peer.dag.putValue(post, { ...keeping, name })
    })
  }

  /** Looks at every disk and replica between two strict reads that find the same version. */
  #read(reader: Peer, name: string, judged: Judged): Promise<boolean> {
    return this.#stage.users.call(reader, `reads ${name}`, async (peer, options) => {
      const first = await peer.names.get(name, { ...options, strict: true })
      const facts = targetsOf(first).map((cid) => ({ cid, ...this.#factsOf(cid) }))

      const second = await peer.names.get(name, { ...options, strict: true })
      if (first.stale || second.stale || first.version !== second.version) return

      for (const { cid, isStored, isPinned } of facts) {
        judged.check(checkers.kept, isStored, `${name} points to ${cid}, which no member has`)
        if (isPinned !== undefined)
          judged.check(checkers.pinned, isPinned, `${name} points to ${cid}, which is unpinned`)
      }
    })
  }

  /** `isPinned` is undefined while a member is down, whose replica may be the only one with a request. */
  #factsOf(cid: CID): { isStored: boolean; isPinned: boolean | undefined } {
    const { ledger } = this.#stage
    const isStored = ledger.holdersOf(cid).length > 0

    const programs = ledger.members().map(({ run }) => run?.program)
    if (programs.includes(undefined)) return { isStored, isPinned: undefined }

    const replicas = programs.flatMap((program) => pinOf(program!.components.records.peek(pinKey(cid))) ?? [])
    return { isStored, isPinned: replicas.length > 0 && isWanted(replicas.reduce(mergePins)) }
  }
}
