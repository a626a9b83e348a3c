// Fake pins that replicate nothing: they record each call and return the answers that a test has set. They are for
// testing the callers of pins; replication has its own tests.
import type { CID } from 'multiformats/cid'
import type { PinInfo, PlaceInfo } from '../../../src/api/pins.ts'
import type { Abortable } from '../../../src/base/abort.ts'
import type { Pins } from '../../../src/content/pins/pins.ts'
import type { Change } from '../../../src/content/pins/ports.ts'
import type { PinOptions } from '../../../src/content/pins/types.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import type { Reporting } from '../../../src/core/progress.ts'

export class FakePins implements Pins {
  readonly pins = new Map<string, PinInfo>()
  readonly asked: { what: string; [more: string]: unknown }[] = []
  readonly workers = []
  /** Answers waits, one after the other; the last one again and again. */
  waits: (PinInfo | Error)[] = []
  /** Answers to letting go, one after the other; then it works. */
  lettingGo: boolean[] = []
  used: (peer: PeerId) => Promise<number> = async () => 0
  /** What is known of a pin a moment after it was made. */
  foreseen: Partial<PinInfo> | undefined
  toHandOver = 0
  isDrained = true
  /** What others answer when they are asked for proof before this member leaves, one after another; true from then on. */
  proofs: boolean[] = []
  pinsHeld = 0

  async pin(cid: CID, { signal: _, blocks: _blocks, ...options }: PinOptions): Promise<PinInfo> {
    this.asked.push({ what: 'pin', ...options })
    const status = pinStatus(cid, { copies: options.copies ?? 3, size: options.sizeBytes })
    if (options.label !== undefined) status.label = options.label
    this.pins.set(String(cid), status)
    return status
  }

  async unpin(cid: CID): Promise<boolean> {
    this.asked.push({ what: 'unpin' })
    return this.pins.delete(String(cid))
  }

  updateSettings(): void {}

  async losses() {}

  async space(peer: PeerId) {
    return { usedBytes: await this.used(peer), freeBytes: undefined }
  }

  async findByLabel(label: string): Promise<PinInfo[]> {
    return [...this.pins.values()].filter((pin) => pin.label === label)
  }

  async isRemoved(): Promise<boolean> {
    return false
  }

  async restore(): Promise<boolean> {
    this.asked.push({ what: 'restore' })
    return true
  }

  async releaseOwnCopy(): Promise<boolean> {
    this.asked.push({ what: 'let go' })
    return this.lettingGo.shift() ?? true
  }

  async status(cid: CID): Promise<PinInfo | undefined> {
    return this.pins.get(String(cid))
  }

  async initialStatus(cid: CID): Promise<PinInfo | undefined> {
    return this.foreseen && { ...this.pins.get(String(cid))!, ...this.foreseen }
  }

  async shortage() {
    return { pins: 0, reasons: [], unreached: [] }
  }

  async *list(): AsyncGenerator<PinInfo> {
    yield* this.pins.values()
  }

  async wait(_cid: CID, count: number, { onProgress }: Abortable & Reporting = {}): Promise<PinInfo> {
    this.asked.push({ what: 'wait', count })
    onProgress?.({ phase: 'copying', done: 0, unit: 'bytes', note: `0 of ${count} copies` })
    const answer = this.waits.length > 1 ? this.waits.shift() : this.waits[0]
    if (!answer || answer instanceof Error) throw answer ?? new Error('no answer was put here')
    return answer
  }

  async *holders() {}

  async preview(change: Change) {
    this.asked.push({ what: 'preview', ...change })
    return { pins: 2, bytes: 300, byPeer: { b: 300 } as Record<PeerId, number>, short: 1, unreached: [] }
  }

  awayMs(): number {
    return 0
  }

  repair(): void {
    this.asked.push({ what: 'mend' })
  }

  bytesToHandOver(): number {
    return this.toHandOver
  }

  orphansHere() {
    return []
  }

  proveDrained(): Promise<boolean> {
    return Promise.resolve(this.proofs.shift() ?? true)
  }

  drained(): boolean {
    return this.isDrained
  }

  summary() {
    const { pinsHeld: pins } = this
    return { pins, heldBytes: 0, reservedBytes: 0, capacity: 0, driven: 0, underReplicated: 0 }
  }

  async [Symbol.asyncDispose](): Promise<void> {}
}

export function pinStatus(cid: CID, given: Partial<PinInfo> = {}): PinInfo {
  const { places = [] } = given
  return {
    cid: cid.toString(),
    copies: 3,
    held: places.filter(({ state }) => state === 'held').length,
    holders: places.flatMap(({ peerId, state }) => (state === 'held' ? [peerId] : [])),
    size: 100,
    places,
    state: 'copying',
    bytesToGo: 0,
    bytesPerSecond: 0,
    ...given,
  }
}

export function place(peer: string, state: PlaceInfo['state'] = 'held', more: Partial<PlaceInfo> = {}): PlaceInfo {
  return { peerId: peer as PeerId, zone: 'attic', state, bytes: state === 'held' ? 100 : 0, ...more }
}
