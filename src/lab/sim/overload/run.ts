// Many machines join through one member at once, on slow processors, while users read and write. The cluster must
// settle although the processors stay slow, and must not take running members for dead.
import type { PeerId } from '../../../core/peer.ts'
import type { Components } from '../../../peer/node/assemble.ts'
import { seconds } from '../history.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { Shape } from '../peer/stage.ts'
import type { World } from '../peer/world.ts'

const joinWithinMs = 5_000
const settleLimitMs = 600_000
const pollMs = 1_000

type Overload = NonNullable<Shape['overload']>

export class OverloadRun {
  readonly #world: World
  readonly #overload: Overload
  /** How often a member has declared another one dead. */
  #deathCount = 0

  constructor(world: World, overload: Overload) {
    this.#world = world
    this.#overload = overload
  }

  /** Call this at each start of a machine. */
  watch({ members }: Components): void {
    let deadBefore = new Set<PeerId>()
    members.onChange(() => {
      const deadMembers = members.members().filter(({ liveness }) => liveness === 'dead')
      const dead = new Set(deadMembers.map(({ peer }) => peer))
      this.#deathCount += dead.difference(deadBefore).size
      deadBefore = dead
    })
  }

  /** `work` runs the users' steps and the other faults. */
  async live(work: () => Promise<void>): Promise<void> {
    const { cluster, judged, users, reads, shape } = this.#world
    this.#joinMany()
    this.#slowDown()
    await work()

    const obstacle = await this.#settle()
    judged.check('overload passes', obstacle === undefined, `after ${seconds(settleLimitMs)} s, ${obstacle}`)
    if (obstacle !== undefined) return

    const hadOtherFaults = Number.isFinite(shape.faultEverySteps)
    const areFew = this.#deathCount <= cluster.peers.length
    if (!hadOtherFaults)
      judged.check('slow is not dead', areFew, `running members were declared dead ${this.#deathCount} times`)

    cluster.healAll()
    users.isWorking = false
    await cluster.time.until(reads!.checkAnswers(judged), settleLimitMs)
  }

  #joinMany(): void {
    const { cluster, faults, random } = this.#world
    const count = Math.ceil(cluster.peers.length * this.#overload.joinsPerMember)

    for (let added = 0; added < count; added++) {
      const peer = cluster.add()
      peer.invitedBy = peer.invitedBy.slice(0, 1)
      cluster.time.schedule(joinWithinMs * random.unit(), () => faults.start(peer))
    }
  }

  #slowDown(): void {
    const { cluster, history, random } = this.#world
    const { eventMs, slowShare } = this.#overload

    for (const peer of cluster.peers.filter(() => random.unit() < slowShare)) {
      cluster.slowDown(peer, Math.round(eventMs * (0.5 + random.unit())))
      history.event(`the processor of ${peer.name} needs ${peer.eventMs} ms for each event`)
    }
  }

  /** Runs until the cluster has settled. If it does not, returns why. */
  async #settle(): Promise<string | undefined> {
    const { cluster, history, users } = this.#world
    const untilMs = cluster.time.nowMs + settleLimitMs

    for (;;) {
      const obstacles = cluster.peers.flatMap((peer) => this.#obstacleOf(peer) ?? [])
      if (!users.isIdle) obstacles.push('a call has not returned')

      if (obstacles.length === 0) {
        history.event('the cluster has settled')
        return undefined
      }
      if (cluster.time.nowMs >= untilMs) return obstacles.join('; ')
      await cluster.time.run(pollMs)
    }
  }

  #obstacleOf(peer: Peer): string | undefined {
    if (!peer.run?.program) return `${peer.name} does not run`

    const { length: peerCount } = this.#world.cluster.peers
    const { members, records } = programOf(peer).components
    const aliveCount = members.members().filter(({ liveness }) => liveness === 'alive').length
    if (aliveCount < peerCount) return `${peer.name} sees ${aliveCount} of ${peerCount} members alive`

    const status = records.status()
    if (status.partitionsToHandOver > 0 || status.ringsUnsettled > 0) return `${peer.name} waits for a hand-off`
    if (records.votes.status().voters.length < peerCount) return `the layout of ${peer.name} lacks members`
    return undefined
  }
}
