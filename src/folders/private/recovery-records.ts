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
  /** True if a head could not be decrypted. */
  hasLockedHead = false
  /** True if a setting could not be decrypted. */
  hasLockedSettings = false
  /** True if a holder has sent a definition of the folder, readable or not. */
  isDefined = false
  /** True if a holder has reported that the folder was removed. */
  isRemoved = false
  /** Every state that a writer has published, even if another holder has a newer head of that writer. */
  readonly states: CID[] = []
  readonly #decrypt: (sealed: Uint8Array) => Uint8Array | undefined
  readonly #digestIn: (label: Uint8Array) => Uint8Array | undefined
  /** By holder, the labels of the states that it stores and that no head names. */
  readonly #unannouncedLabels = new Map<PeerId, readonly Uint8Array[]>()
  readonly #heads = new Map<PeerId, Head>()
  #definitions: Uint8Array[] = []
  #retentions: Uint8Array[] = []
  /** Whether the folder, as an S3 bucket, answers reads without a majority. Undefined until a holder sends that. */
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
    return [...this.#unannouncedLabels].flatMap(([peer, labels]) =>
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
    const historyMaxBytes = largestHistoryLimit(this.#retentions)
    const policies = (this.#readPolicies ?? []).map((value) => Buffer.from(value).toString())

    return {
      keepMs: keepMsIn(this.#definitions, this.#retentions) ?? times.folderKeepMs,
      historyMaxBytes,
      readsAvailable: policies.length > 0 && policies.every((policy) => policy === 'available'),
    }
  }

  /** Adds the head or the settings in a frame. Ignores frames of other kinds. Throws FOLDER_INVALID. */
  take(frame: RecoveryFrame): void {
    if (frame.kind === 'head') this.#takeHead(frame.head)
    if (frame.kind === 'records') this.#takeRecords(frame)
  }

  #takeRecords(frame: Extract<RecoveryFrame, { kind: 'records' }>): void {
    if (frame.ungrouped) this.#unannouncedLabels.set(frame.ungrouped.peer, frame.ungrouped.labels)
    this.isDefined ||= frame.definitions.length > 0
    this.isRemoved ||= frame.isRemoved

    // Keep the first definitions that arrive.
    if (this.#definitions.length === 0) this.#definitions = this.#decryptSettings(frame.definitions)

    // Keep the retention settings that were changed last.
    const retentions = this.#decryptSettings(frame.retentions)
    if (changedMs(retentions) > changedMs(this.#retentions)) this.#retentions = retentions

    // Keep the first read policies that arrive.
    if (frame.reads?.length) this.#readPolicies ??= this.#decryptSettings(frame.reads)
  }

  /** Leaves out the values that cannot be decrypted, and sets `hasLockedSettings` if there are any. */
  #decryptSettings(values: readonly Uint8Array[]): Uint8Array[] {
    const opened = values.map(this.#decrypt).filter((value) => value !== undefined)
    this.hasLockedSettings ||= opened.length < values.length
    return opened
  }

  #takeHead({ peer, sealed }: { peer: PeerId; sealed: Uint8Array }): void {
    const bytes = this.#decrypt(sealed)
    this.hasLockedHead ||= !bytes
    if (!bytes) return

    const head = decodeHead(peer, bytes)
    // `grouped` is the writer's last state that is completely in replication groups. Other machines merge it.
    const { grouped, sequence = 0 } = head
    if (grouped && !this.states.some((state) => state.equals(grouped))) this.states.push(grouped)

    const isNewest = sequence >= (this.#heads.get(peer)?.sequence ?? 0)
    if (isNewest) this.#heads.set(peer, head)
  }
}

/** The largest limit on the history's size. Undefined if there are no settings, or one of them has no limit. */
function largestHistoryLimit(retentions: readonly Uint8Array[]): number | undefined {
  const settings = retentions.flatMap((value) => decoded(retentionSettings, value))
  if (settings.length === 0) return undefined

  const largest = Math.max(...settings.map(({ historyMaxBytes }) => historyMaxBytes ?? Number.POSITIVE_INFINITY))
  return Number.isFinite(largest) ? largest : undefined
}

/** The time of the latest of these settings; -1 if there is none. */
function changedMs(retentions: readonly Uint8Array[]): number {
  return Math.max(-1, ...retentions.flatMap((value) => decoded(retentionSettings, value)).map(({ atMs }) => atMs))
}
