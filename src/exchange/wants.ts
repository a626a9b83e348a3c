// Which block to ask of whom: the books of one fetch, without any input or output of their own. A want waits in line until a
// supplier has room for it; one that is out with a slow supplier may be asked of a second one when that has nothing else
// to do, so that the slowest never decides when a fetch ends. Each want is out with at most two suppliers at a time while
// blocks come, which bounds what is fetched twice, and with more only when nobody brings anything. Suppliers that are silent
// do not count.

import type { CID } from 'multiformats/cid'
import { textOf } from '../base/bytes.ts'
import type { PeerId } from '../core/peer.ts'

/** There are thousands, and nearly none is ever missing or wrong: they share what is empty. */
export interface Want {
  readonly cid: CID
  /** Suppliers that have been asked and have not answered. */
  askedOf: readonly PeerId[]
  /** Suppliers that do not have it. */
  missingAt: ReadonlySet<PeerId>
  /** Suppliers that sent something else for it, with what was wrong. They are not asked for it again. */
  wrongAt: ReadonlyMap<PeerId, string>
}

export interface StealOptions {
  most: number
  few?: number
  moreAskers?: number
  silent?: ReadonlySet<PeerId>
}

const askersMax = 2
const nobody: ReadonlySet<PeerId> = new Set()
const noReasons: ReadonlyMap<PeerId, string> = new Map()

export class Wants {
  readonly #wants = new Map<string, Want>()
  /** Names in line, first come first served; `#urgent` goes before. Names that are no longer in line are passed over. */
  #line: string[] = []
  #urgent: string[] = []
  readonly #waiting = new Set<string>()
  readonly #out = new Map<PeerId, Set<string>>()

  get size(): number {
    return this.#wants.size
  }

  has(cid: CID): boolean {
    return this.#wants.has(nameOf(cid))
  }

  get(cid: CID): Want | undefined {
    return this.#wants.get(nameOf(cid))
  }

  /** How many a supplier has been asked for and not answered. */
  outWith(peer: PeerId): number {
    return this.#out.get(peer)?.size ?? 0
  }

  /** False if it is wanted already; being urgent, it moves to the front all the same. */
  add(cid: CID, { urgent = false }: { urgent?: boolean } = {}): boolean {
    const name = nameOf(cid)
    const known = this.#wants.has(name)
    if (!known) {
      this.#wants.set(name, { cid, askedOf: [], missingAt: nobody, wrongAt: noReasons })
      this.#waiting.add(name)
      if (!urgent) this.#line.push(name)
    }
    if (urgent && this.#waiting.has(name)) this.#urgent.push(name)
    return !known
  }

  /** Up to `most` wants for a supplier, which count as asked from now on. */
  assign(peer: PeerId, most: number): CID[] {
    const assigned: CID[] = []
    const passed: string[] = []
    for (const line of [this.#urgent, this.#line]) {
      let at = 0
      for (; at < line.length && assigned.length < most; at++) {
        const name = line[at]!
        if (!this.#waiting.has(name)) continue
        if (lacks(this.#wants.get(name), peer)) passed.push(name)
        else assigned.push(this.#hand(name, peer))
      }
      line.splice(0, at)
    }
    // What this supplier lacks stays first in line for the others.
    if (passed.length > 0) this.#line = [...passed, ...this.#line]
    return assigned
  }

  /**
   * Wants that are out with others, the latest asked first, for a supplier that has nothing else to do: at most `few` that are
   * with one other, or with as many more as `moreAskers` says, and `most` with those that only silent ones have.
   */
  steal(peer: PeerId, { most, few = most, moreAskers = 0, silent = nobody }: StealOptions): CID[] {
    const stolen: CID[] = []
    for (const [other, names] of this.#out) {
      if (other === peer) continue
      for (const name of [...names].reverse()) {
        if (stolen.length >= most) return stolen
        const want = this.#wants.get(name)
        if (!want || want.askedOf.includes(peer) || lacks(want, peer)) continue
        const askers = want.askedOf.filter((asked) => !silent.has(asked)).length
        if (askers >= askersMax + moreAskers || (askers > 0 && stolen.length >= few)) continue
        stolen.push(this.#hand(name, peer))
      }
    }
    return stolen
  }

  /** The block has come and is good: nobody need bring it any more. False if it was not wanted (any longer). */
  received(cid: CID): boolean {
    const name = nameOf(cid)
    const want = this.#wants.get(name)
    if (!want) return false
    this.#wants.delete(name)
    this.#waiting.delete(name)
    for (const peer of want.askedOf) this.#out.get(peer)?.delete(name)
    return true
  }

  /** This supplier does not have it. */
  missing(peer: PeerId, cid: CID): void {
    const name = nameOf(cid)
    const want = this.#wants.get(name)
    this.#out.get(peer)?.delete(name)
    if (!want) return
    want.missingAt = new Set(want.missingAt).add(peer)
    want.askedOf = want.askedOf.filter((asked) => asked !== peer)
    this.#backInLine(name, want)
  }

  /** This supplier sent something else: its copy may have rotted, and what else it has may be good. */
  wrong(peer: PeerId, cid: CID, reason: string): void {
    const want = this.get(cid)
    if (want) want.wrongAt = new Map(want.wrongAt).set(peer, reason)
  }

  /** The supplier has gone: what was out with it goes back to the front of the line. */
  drop(peer: PeerId): void {
    const names = this.#out.get(peer) ?? []
    this.#out.delete(peer)
    for (const name of names) {
      const want = this.#wants.get(name)
      if (!want) continue
      want.askedOf = want.askedOf.filter((asked) => asked !== peer)
      this.#backInLine(name, want)
    }
  }

  /** Forgets who lacks what, so that everybody may be asked again. */
  askAgain(): void {
    for (const want of this.#wants.values()) want.missingAt = nobody
  }

  /** A want that every one of these suppliers lacks; undefined if there is none. */
  lackedBy(peers: PeerId[]): CID | undefined {
    for (const want of this.#wants.values()) if (peers.every((peer) => lacks(want, peer))) return want.cid
    return undefined
  }

  isLackedBy(peers: IteratorObject<PeerId>, cid: CID): boolean {
    const want = this.get(cid)
    return peers.every((peer) => lacks(want, peer))
  }

  #hand(name: string, peer: PeerId): CID {
    const want = this.#wants.get(name)!
    this.#waiting.delete(name)
    want.askedOf = want.askedOf.concat(peer)
    const out = this.#out.get(peer) ?? new Set()
    out.add(name)
    this.#out.set(peer, out)
    return want.cid
  }

  #backInLine(name: string, want: Want): void {
    if (want.askedOf.length > 0 || this.#waiting.has(name)) return
    this.#waiting.add(name)
    this.#urgent.push(name)
  }
}

function lacks(want: Want | undefined, peer: PeerId): boolean {
  return want !== undefined && (want.missingAt.has(peer) || want.wrongAt.has(peer))
}

/** The same for all CIDs of one block. */
export function nameOf(cid: CID): string {
  return textOf(cid.multihash.bytes)
}
