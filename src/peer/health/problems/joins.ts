// Notices the machines that join the cluster, each of which raises one alert: a stranger may have found an invite. With
// roles that is the moment of admission, so it includes a machine that takes the secret and never connects.
import * as commands from '../../../advice/commands.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { list, message, peerId } from '../../../core/shapes.ts'
import { clusterTables } from '../../home/tables.ts'
import { hasMetNobody } from '../../node/membership.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import type { AlertSubject } from '../alerts/compose.ts'
import { refuseStored } from './formats.ts'
import { problemLimits } from './limits.ts'
import { StoredRow } from './stored.ts'

type JoinsDeps = Pick<OnlineDeps, 'store' | 'clock' | 'log'>

const format = message(list('list of machines', peerId, limits.membersMax), { refuse: refuseStored })

/** It serves one `Online`. Its row is in the table of members, which this machine's own join or leave clears. */
export class Joins {
  readonly #deps: JoinsDeps
  readonly #online: Online
  readonly #row: StoredRow<readonly PeerId[]>
  /** The machines whose presence is no news. Undefined until this machine knows its cluster. */
  #known: ReadonlySet<PeerId> | undefined
  /** The monotonic time at which each new machine was first seen. */
  #seenAtMs: ReadonlyMap<PeerId, number> = new Map()

  constructor(deps: JoinsDeps, online: Online) {
    this.#deps = deps
    this.#online = online
    this.#row = new StoredRow(deps, 'joins', format, clusterTables.members)

    const stored = this.#row.read()
    this.#known = stored ? new Set(stored) : this.#present()
  }

  /** Passes the new machines to `announce`, and then stores them. Returns the delay until the next call is due. */
  async update(announce: (events: AlertSubject[]) => Promise<void>): Promise<number> {
    const present = this.#present()
    if (!present) return Number.POSITIVE_INFINITY

    const known = this.#known ?? present
    const nowMs = this.#deps.clock.monotonicMs()
    const news = [...present.difference(known)]
    this.#seenAtMs = new Map(news.map((peer) => [peer, this.#seenAtMs.get(peer) ?? nowMs]))

    // A machine's name arrives a little after it has joined.
    const awaitsName = (peer: PeerId): boolean =>
      !this.#online.machines.names.has(peer) && nowMs - this.#seenAtMs.get(peer)! < problemLimits.joinNameMs
    const unnamed = new Set(news.filter(awaitsName))
    const due = news.filter((peer) => !unnamed.has(peer))
    if (due.length > 0) await announce(due.map((peer) => this.#eventOf(peer)))

    this.#known = present.difference(unnamed)
    const isChanged = this.#known.symmetricDifference(new Set(this.#row.read())).size > 0
    if (isChanged && known.union(present).size > 1) await this.#row.write([...this.#known])

    return unnamed.size > 0 ? problemLimits.joinNamePollMs : Number.POSITIVE_INFINITY
  }

  /** All machines of the cluster. Undefined while this machine is no member, or has yet to learn of the others. */
  #present(): Set<PeerId> | undefined {
    const { components } = this.#online
    const { members, ledger } = components
    if (members.standing !== 'member') return undefined
    if (ledger.hasRoles) return new Set(ledger.admitted())
    if (hasMetNobody(components)) return undefined

    const staying = members.members().filter(({ state }) => state !== 'left')
    return new Set(staying.map(({ peer }) => peer))
  }

  #eventOf(peer: PeerId): AlertSubject {
    const { components, machines } = this.#online

    return {
      kind: 'joined',
      peer,
      what: `${machines.names.get(peer) ?? peer} has joined the cluster, with the role ${components.ledger.roleOf(peer)}`,
      mend: `no action is needed if you expected that; otherwise run '${commands.rotateExclude(peer)}' on an admin`,
    }
  }
}
