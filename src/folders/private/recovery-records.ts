// Collects the settings and heads of a private folder that holders send during a recovery. It also notes records that
// the recovering machine cannot decrypt ("locked"), which means that the holders have newer data. A *head* announces a
// writer's state, and a *label* is the encrypted hash of a block. Pure.

import type { CID } from 'multiformats/cid'
import { codecs } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import { plainCid } from '../../core/sealed.ts'
import { times } from '../../core/times.ts'
import type { KeyRing } from '../../network/rights/keys.ts'
import { decoded, definitions } from '../registry/definitions.ts'
import { decodeHead, type Head, keepMsIn, retentionSettings } from '../registry/records.ts'
import type { RecoveryFrame } from './recovery-stream.ts'

export class RecoveredRecords {
  hasLockedHead = false
  hasLockedSettings = false
  isDefined = false
  isRemoved = false
  /** Every state that a writer has published, even if another holder has a newer head of that writer. */
  readonly states: CID[] = []
  readonly #decrypt: (sealed: Uint8Array) => Uint8Array | undefined
  readonly #digestIn: (label: Uint8Array) => Uint8Array | undefined
  readonly #ungrouped = new Map<PeerId, readonly Uint8Array[]>()
  readonly #heads = new Map<PeerId, Head>()
  #definitions: Uint8Array[] = []
  #retentions: Uint8Array[] = []
  #readPolicies: Uint8Array[] | undefined

  constructor(ring: KeyRing, id: string) {
    this.#decrypt = (sealed) => ring.open(id, sealed)
    this.#digestIn = (label) => ring.keyFor(id, label)?.digestIn(label)
  }

  /**
   * The states that holders have stored but that no head names. `root` is undefined if the state's hash cannot be
   * decrypted.
   */
  get ungrouped(): { machine: string; root: CID | undefined }[] {
    return [...this.#ungrouped].flatMap(([peer, labels]) =>
      labels.map(this.#digestIn).map((digest) => ({
        machine: this.#heads.get(peer)?.machine ?? peer,
        root: digest && plainCid(digest, codecs.dagCbor),
      })),
    )
  }

  /** The newest head of each writer. */
  get heads(): Head[] {
    return [...this.#heads.values()]
  }

  /** True if a head or the folder's definition shows that the folder has had files. */
  get hasFiles(): boolean {
    const origins = this.#definitions.flatMap((value) => decoded(definitions, value)).map(({ origin }) => origin)
    return this.hasLockedHead || this.#heads.size > 0 || origins.some((origin) => origin?.hasEntries)
  }

  get settings(): { keepMs: number; historyMaxBytes: number | undefined; readsAvailable: boolean } {
    const budgets = this.#retentions
      .flatMap((value) => decoded(retentionSettings, value))
      .map(({ historyMaxBytes }) => historyMaxBytes ?? Number.POSITIVE_INFINITY)
    const budget = Math.max(...budgets)
    const reads = this.#readPolicies ?? []

    return {
      keepMs: keepMsIn(this.#definitions, this.#retentions) ?? times.folderKeepMs,
      historyMaxBytes: Number.isFinite(budget) ? budget : undefined,
      readsAvailable: reads.length > 0 && reads.every((value) => Buffer.from(value).toString() === 'available'),
    }
  }

  /** Adds the head or the settings in a frame. Ignores frames of other kinds. Throws FOLDER_INVALID. */
  take(frame: RecoveryFrame): void {
    if (frame.kind === 'head') this.#takeHead(frame.head)
    if (frame.kind !== 'records') return

    const decryptAll = (values: readonly Uint8Array[]): Uint8Array[] => {
      const opened = values.map(this.#decrypt).filter((value) => value !== undefined)
      this.hasLockedSettings ||= opened.length < values.length
      return opened
    }

    if (frame.ungrouped) this.#ungrouped.set(frame.ungrouped.peer, frame.ungrouped.labels)
    this.isDefined ||= frame.definitions.length > 0
    this.isRemoved ||= frame.isRemoved

    // Keep the first definitions and read policies that arrive, and the retention settings that were changed last.
    if (this.#definitions.length === 0) this.#definitions = decryptAll(frame.definitions)
    const retentions = decryptAll(frame.retentions)
    if (changedMs(retentions) > changedMs(this.#retentions)) this.#retentions = retentions
    if (frame.reads?.length) this.#readPolicies ??= decryptAll(frame.reads)
  }

  #takeHead({ peer, sealed }: { peer: PeerId; sealed: Uint8Array }): void {
    const bytes = this.#decrypt(sealed)
    this.hasLockedHead ||= !bytes
    if (!bytes) return

    const head = decodeHead(peer, bytes)
    const { grouped, sequence = 0 } = head
    if (grouped && !this.states.some((state) => state.equals(grouped))) this.states.push(grouped)
    if (sequence >= (this.#heads.get(peer)?.sequence ?? 0)) this.#heads.set(peer, head)
  }
}

/** The time of the latest of these settings; -1 if there is none. */
function changedMs(retentions: readonly Uint8Array[]): number {
  return Math.max(-1, ...retentions.flatMap((value) => decoded(retentionSettings, value)).map(({ atMs }) => atMs))
}
