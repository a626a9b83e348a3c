// Reads stored content through the peer.
import type { Clock } from '../base/clock.ts'
import type { PeerCalls } from './protocol.ts'

export class RemoteReader {
  readonly #peer: PeerCalls

  constructor({ peer }: { peer: PeerCalls; clock: Clock }) {
    this.#peer = peer
  }

  /** Fills `into`. The file consists of this CID up to `end`. `handle` identifies an open file. */
  async read(
    _handle: number,
    { cid, offset }: { cid: string; offset: number; end: number },
    into: Uint8Array,
  ): Promise<void> {
    into.set(await this.#peer.read({ cid, offset, length: into.byteLength }))
  }

  release(_handle: number): void {}

  readLink(cid: string): Promise<string> {
    return this.#peer.readLink(cid)
  }
}
