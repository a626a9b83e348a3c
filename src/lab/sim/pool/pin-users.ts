// The users of the pool workload's pins. They pin, offload, read, unpin and restore DAGs, and note each call for the
// checks in ending.ts. A run with `shape.pins` tests only pins, and has no large ones.

import { pinKey } from '../../../content/pins/pin.ts'
import { codecs, keyOfBlock } from '../../../core/block.ts'
import type { Dags } from '../peer/dags.ts'
import type { FolderMachines } from '../peer/machines.ts'
import type { Peer, PeerProgram } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import type { Dag } from '../pins/content.ts'
import { ContentMaker, leafMostBytes } from '../pins/content.ts'
import { fork, pick } from '../random.ts'
import type { Claims } from './claims.ts'

/** A user's call. If it failed, `endMs` stays infinite, since it may still take effect. */
interface Call {
  peer: Peer
  startMs: number
  endMs: number
  isDone: boolean
}

export interface PinnedDag extends Dag {
  /** Calls that pinned or restored the DAG. A restore has `copies: 0`. */
  requests: (Call & { copies: number; expires: boolean })[]
  /** `isInformed`: at the time of the removal, all members were running and agreed on the pin's record. */
  removals: (Call & { isInformed: boolean })[]
  /** Names of the machines that pinned it with `offload`. */
  offloaders: Set<string>
}

/** How a user pins a DAG. With `offload`, the user's machine keeps no copy. */
interface PinPlan {
  copies: number
  offload: boolean
  expiresMs: number | undefined
  isStreamed: boolean
}

interface PinUsersDeps {
  stage: Stage
  machines: FolderMachines
  dags: Dags
  claims: Claims
  /** Collects all DAGs that a user has tried to pin. */
  pinned: PinnedDag[]
  checkStatusSoon: (peer: Peer, dag: Dag | undefined) => void
}

const largeLeavesMost = 36
const burstPins = 12

export class PinUsers {
  readonly #deps: PinUsersDeps
  readonly #pinned: PinnedDag[]
  readonly #content: ContentMaker

  constructor(deps: PinUsersDeps) {
    this.#deps = deps
    this.#pinned = deps.pinned
    this.#content = new ContentMaker(fork(deps.stage.random))
  }

  /** Pins a new DAG (50 %) or an earlier one (10 %), unpins one (20 %), or restores one. */
  act(peer: Peer): void {
    const { random } = this.#deps.stage
    const roll = random.unit()
    if (this.#pinned.length === 0 || roll < 0.5) void this.#pin(peer, this.#newDag())
    else if (roll < 0.6) void this.#pin(peer, pick(random, this.#pinned))
    else if (roll < 0.8) this.#unpin(peer, pick(random, this.#pinned))
    else this.#restore(peer, this.#pickRemovedDag())
  }

  /** Adds many small pins at once, so that they are stored and replicated in batches. */
  burst(peer: Peer): void {
    const { random, users } = this.#deps.stage
    const copies = pick(random, [2, 3])

    for (let count = 0; count < burstPins; count++) {
      const dag = this.#register(this.#content.small())
      this.#deps.machines.get(peer.name).added.add(keyOfBlock(dag.root))
      void this.#track(dag.requests, { peer, copies, expires: false }, () =>
        users.run(peer, `adds ${dag.name} with ${copies} copies`, (program) => program.add(dag, copies)),
      )
    }

    this.#deps.checkStatusSoon(peer, this.#pinned.at(-1))
  }

  read(peer: Peer): void {
    const { random, users } = this.#deps.stage
    if (this.#pinned.length === 0) return

    const { name, root } = pick(random, this.#pinned)
    void users.call(peer, `reads ${name}`, (local, options) => Array.fromAsync(local.exportCar(`${root}`, options)))
  }

  async #pin(peer: Peer, dag: PinnedDag): Promise<void> {
    const { users } = this.#deps.stage
    const plan = this.#planPin(peer, dag)
    const { copies, offload, expiresMs, isStreamed } = plan
    const expires = expiresMs !== undefined
    const expiry = expires && { expiresMs }

    for (const { cid } of dag.blocks) this.#deps.machines.get(peer.name).added.add(keyOfBlock(cid))
    if (offload) dag.offloaders.add(peer.name)

    const what = describePin(dag, plan)
    const add = (program: PeerProgram): Promise<void> =>
      isStreamed ? program.stream(dag, copies) : program.pin(dag, { copies, offload, ...expiry })
    const isDone = await this.#track(dag.requests, { peer, copies, expires }, () => users.run(peer, what, add))
    if (!isDone) return

    this.#deps.checkStatusSoon(peer, dag)
    if (offload) await users.run(peer, `offloads ${dag.name}`, (program) => program.offload(dag.root, copies))
  }

  #planPin(peer: Peer, dag: PinnedDag): PinPlan {
    const { random, shape } = this.#deps.stage
    const copies = pick(random, shape.pins ? [1, 2, 3, 4] : [1, 2, 2, 3])
    const offload = random.unit() < 0.4

    const expires = shape.pins !== undefined && random.unit() < 0.15
    const expiresMs = expires ? Math.round(peer.run!.clock.nowMs() + 1_000 + 60_000 * random.unit()) : undefined

    const canStream = offload && !shape.pins && dag.sizeBytes > leafMostBytes
    const isStreamed = canStream && random.unit() < 0.5
    return { copies, offload, expiresMs, isStreamed }
  }

  /** Picks a DAG that has been unpinned, or any DAG if none has. */
  #pickRemovedDag(): PinnedDag {
    const removed = this.#pinned.filter(({ removals }) => removals.length > 0)
    return pick(this.#deps.stage.random, removed.length > 0 ? removed : this.#pinned)
  }

  #restore(peer: Peer, dag: PinnedDag): void {
    const { users } = this.#deps.stage
    void this.#track(dag.requests, { peer, copies: 0, expires: false }, () =>
      users.call(peer, `restores ${dag.name}`, (local, options) => local.pinRestore(`${dag.root}`, options)),
    )
  }

  #unpin(peer: Peer, dag: PinnedDag): void {
    const { users } = this.#deps.stage
    const isInformed = this.#doAllAgreeOn(dag)

    // A removed pin need not keep its copies. Drop that guarantee again afterwards, since a status that is checked
    // during the call may renew it.
    this.#deps.claims.withdraw(dag)
    void this.#track(dag.removals, { peer, isInformed }, () =>
      users.call(peer, `unpins ${dag.name}`, (local, options) =>
        local.pinRemove(`${dag.root}`, options).finally(() => this.#deps.claims.withdraw(dag)),
      ),
    )
  }

  /** True if all members are running, and those that have the pin's record have the same version of it. */
  #doAllAgreeOn(dag: PinnedDag): boolean {
    const prefix = `${pinKey(dag.root)} at `
    const versionsByMember = this.#deps.stage.ledger.members().map(({ run }) => run?.program?.recordVersions)

    const versions = new Set<string>()
    for (const memberVersions of versionsByMember) {
      if (!memberVersions) return false
      for (const version of memberVersions) {
        if (version.startsWith(prefix)) versions.add(version)
      }
    }
    return versions.size === 1
  }

  /** Runs `work`, and appends a `Call` to `calls`. `details` has the peer and the extra fields of that list's calls. */
  async #track<Details extends Pick<Call, 'peer'>>(
    calls: NoInfer<Details & Call>[],
    details: Details,
    work: () => Promise<boolean>,
  ): Promise<boolean> {
    const { time } = this.#deps.stage.cluster
    const call = { ...details, startMs: time.nowMs, endMs: Number.POSITIVE_INFINITY, isDone: false }
    calls.push(call)

    call.isDone = await work()
    if (call.isDone) call.endMs = time.nowMs
    return call.isDone
  }

  #newDag(): PinnedDag {
    const { random, shape } = this.#deps.stage
    // In a run with `feeds`, most new DAGs extend one of the last two.
    const extendsEarlier = shape.feeds && this.#pinned.length > 0 && random.unit() < 0.6
    if (extendsEarlier) {
      const earlier = pick(random, this.#pinned.slice(-2))
      return this.#register(this.#content.extend(earlier))
    }

    const isLarge = random.unit() < 0.6 && !shape.pins
    return this.#register(this.#content.make({ isFile: true, ...(isLarge && { leavesMost: largeLeavesMost }) }))
  }

  #register(dag: Dag): PinnedDag {
    const { dags } = this.#deps
    for (const [at, { cid }] of dag.blocks.entries()) {
      const key = keyOfBlock(cid)
      if (!dags.names.has(key)) dags.names.set(key, `block ${at} of ${dag.name}`)
      if (cid.code !== codecs.raw) dags.linking.add(key)
    }

    const pinned: PinnedDag = { ...dag, requests: [], removals: [], offloaders: new Set() }
    this.#pinned.push(pinned)
    return pinned
  }
}

function describePin(dag: PinnedDag, { copies, offload, expiresMs, isStreamed }: PinPlan): string {
  const verb = isStreamed ? 'streams' : 'pins'
  let sentence = `${verb} ${dag.name} (${dag.sizeBytes} bytes) with ${copies} copies`
  if (expiresMs !== undefined) sentence += ' for a minute'
  if (offload) sentence += ', keeping no local copy'
  return sentence
}
