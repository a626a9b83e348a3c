// How much can still be written into a folder through this member, for the quota properties and for refusing uploads.
import * as commands from '../../advice/commands.ts'
import type { Clock } from '../../base/clock.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import { davLimits } from './limits.ts'
import { Refusal } from './refusal.ts'

export class Space {
  readonly #peer: Pick<LocalPeer, 'served' | 'members'>
  readonly #clock: Clock
  #cluster: { freeBytes: Promise<number>; untilMs: number } | undefined

  constructor(peer: Pick<LocalPeer, 'served' | 'members'>, clock: Clock) {
    this.#peer = peer
    this.#clock = clock
  }

  /** The free space on this disk, capped by the cluster's free space unless the folder has a directory here. */
  async availableBytes(folder: OpenFolder | undefined): Promise<number> {
    const { freeBytes } = await this.#peer.served.diskSpace()
    if (folder?.options.path !== undefined) return freeBytes

    const nowMs = this.#clock.monotonicMs()
    if (!this.#cluster || nowMs >= this.#cluster.untilMs)
      this.#cluster = { freeBytes: this.#clusterBytes(), untilMs: nowMs + davLimits.spaceCachedMs }
    return Math.min(freeBytes, await this.#cluster.freeBytes)
  }

  /** The cluster's free space. An unreachable member counts with its full capacity, so that writes work offline. */
  async #clusterBytes(): Promise<number> {
    const members = await Array.fromAsync(this.#peer.members()).catch(() => [])
    const storing = members.filter(({ state, capacity }) => state === 'joined' && capacity > 0)
    if (storing.length === 0) return Number.POSITIVE_INFINITY
    return storing.reduce((sum, { free, capacity }) => sum + (free ?? capacity), 0)
  }
}

export function requireRoom(sizeBytes: number, availableBytes: number): void {
  if (sizeBytes > availableBytes)
    throw new Refusal(
      507,
      `only ${availableBytes} bytes are free on this disk or in the cluster; see '${commands.members()}'`,
    )
}
