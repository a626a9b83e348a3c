// The parts of a peer that attach themselves to its online part. A join or a leave replaces the online part, so each of
// them is detached from the old one and attached to the new one.

import type { Online } from './online.ts'

type Detach = () => void
export type Attach = (online: Online) => Detach

export class Attachments {
  /** The value is undefined while the peer is offline. */
  readonly #detachers = new Map<Attach, Detach | undefined>()

  /** Attaches at once if the peer is online. The returned function detaches for good. */
  add(attach: Attach, online: Online | undefined): () => void {
    this.#detachers.set(attach, online && attach(online))

    return () => {
      this.#detachers.get(attach)?.()
      this.#detachers.delete(attach)
    }
  }

  attachAll(online: Online): void {
    for (const attach of this.#detachers.keys()) this.#detachers.set(attach, attach(online))
  }

  detachAll(): void {
    for (const [attach, detach] of this.#detachers) {
      detach?.()
      this.#detachers.set(attach, undefined)
    }
  }
}
