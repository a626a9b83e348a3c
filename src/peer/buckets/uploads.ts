// Unfinished multipart uploads. They are local to this machine, and rows of a table describe them. Each part has a
// *root*: a name in the store that protects the part's blocks from garbage collection. A root and its row are written
// and removed together, so a row always has its blocks.

import type { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { TurnsByKey } from '../../base/turns.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import type { Store } from '../../content/store/open.ts'
import { sha256Text } from '../../core/block.ts'
import { isShortage } from '../../core/claims.ts'
import type { PeerId } from '../../core/peer.ts'
import type { TransactionalTable } from '../../core/ports.ts'
import { type DiskSpace, fitsBesideReserve } from '../../core/reserves.ts'
import { bytes, cid, count, message, row, type TypeOf, text } from '../../core/shapes.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { NodeError } from '../home/errors.ts'

export const uploadLimits = {
  uploadsMax: 1_000,
  /** An upload that receives no part for this long is abandoned. */
  idleMs: 24 * 3_600_000,
  sweepMs: 3_600_000,
  /** An upload counts as active for this long after its creation or a part. */
  activeMs: 60_000,
  /** How long a leave waits for active uploads. */
  leaveWaitMs: 10 * 60_000,
} as const

const refuse = (what: string): Error => new NodeError('HOME_INVALID', `the record of an upload has ${what}`)
/** Opaque metadata from the protocol adapter. */
const note = bytes('note', 16_384)
const uploadShape = row('upload', {
  id: text('ID', 64),
  folder: text('folder', 1_024),
  key: text('key', 1_024),
  createdMs: count('time'),
  activeMs: count('time'),
  note,
})
const partShape = row('part', {
  number: count('number'),
  cid: cid('content'),
  sizeBytes: count('size'),
  writtenMs: count('time'),
  note,
})
const uploadRows = message(uploadShape, { refuse })
const partRows = message(partShape, { refuse })

export type Upload = TypeOf<typeof uploadShape>
export type UploadPart = TypeOf<typeof partShape>

export interface UploadsDeps {
  store: Pick<Store, 'table' | 'pins'>
  space: (neededBytes: number) => Promise<DiskSpace>
  collectSoon: () => void
  clock: Clock
  random: Random
}

const rootPrefix = 'upload/'
const partKey = (id: string, number: number): string => `part/${id}/${String(number).padStart(5, '0')}`
const resumableId = ({ options }: OpenFolder, identity: string): string =>
  sha256Text(`${options.id}/${identity}`, 'hex')
const rootName = (id: string, part: UploadPart): string => `${rootPrefix}${id}/${part.number}/${part.cid}`

/** An upload's ID consists of the time, a hash of the member that has created it, and a random part. */
const idDigits = { time: 12, host: 10, random: 10 }
const hostHash = (peer: PeerId): string => sha256Text(peer, 'hex').slice(0, idDigits.host)

export const isHostedBy = (id: string, peer: PeerId): boolean => id.startsWith(hostHash(peer), idDigits.time)

/**
 * Callers must check the client's access to the folder. `putPart`, `complete` and `abort` throw UPLOAD_UNKNOWN for an
 * upload that has ended.
 */
export class Uploads implements Worker {
  readonly name = 'uploads'
  readonly #deps: UploadsDeps
  readonly #table: TransactionalTable
  readonly #turns = new TurnsByKey<string>()
  /** The requests in progress. */
  readonly #requests = new Set<{ id: string }>()
  #pendingCreateCount = 0

  constructor(deps: UploadsDeps) {
    this.#deps = deps
    this.#table = deps.store.table('uploads')
  }

  /** Throws UPLOADS_FULL. IDs sort by time. */
  create(folder: OpenFolder, key: string, note: Uint8Array): Promise<Upload> {
    const time = this.#nowMs.toString(16).padStart(idDigits.time, '0')
    const random = Buffer.from(this.#deps.random.bytes(idDigits.random / 2)).toString('hex')
    return this.#create(time + hostHash(folder.self) + random, folder, key, note)
  }

  /**
   * Finds or creates an upload whose ID is derived from `identity`. It has no object key, and `list` omits it. Throws
   * UPLOADS_FULL.
   */
  async resumable(folder: OpenFolder, identity: string): Promise<Upload> {
    const id = resumableId(folder, identity)
    return this.#get(id) ?? (await this.#create(id, folder, '', new Uint8Array()))
  }

  findResumable(folder: OpenFolder, identity: string): Upload | undefined {
    return this.#get(resumableId(folder, identity))
  }

  async #create(id: string, folder: OpenFolder, key: string, note: Uint8Array): Promise<Upload> {
    if (this.#pendingCreateCount + this.#rows('upload').length >= uploadLimits.uploadsMax)
      throw new NodeError(
        'UPLOADS_FULL',
        `this machine has ${uploadLimits.uploadsMax} unfinished uploads; abort some, or wait a day`,
      )

    const nowMs = this.#nowMs
    const upload = { id, folder: folder.options.id, key, createdMs: nowMs, activeMs: nowMs, note }

    this.#pendingCreateCount++
    await this.#table
      .write([{ put: `upload/${id}`, value: uploadRows.encode(upload) }])
      .finally(() => this.#pendingCreateCount--)
    return upload
  }

  find(folder: OpenFolder, key: string, id: string): Upload | undefined {
    const upload = /^[0-9a-f]{32}$/.test(id) ? this.#get(id) : undefined
    return upload?.folder === folder.options.id && upload.key === key ? upload : undefined
  }

  list(folder: { options: { id: string } }): Upload[] {
    return this.multipart().filter((upload) => upload.folder === folder.options.id)
  }

  /** The uploads of all folders, except the resumable ones. */
  multipart(): Upload[] {
    return this.#all().filter((upload) => upload.key !== '')
  }

  /** Counts the upload as active until the result is disposed of, however long a part takes to arrive. */
  keepActive({ id }: Upload): Disposable {
    const request = { id }
    this.#requests.add(request)

    return { [Symbol.dispose]: () => void this.#requests.delete(request) }
  }

  isActive({ id, activeMs }: Upload): boolean {
    const isRecent = Math.abs(this.#nowMs - activeMs) < uploadLimits.activeMs
    return isRecent || this.#requests.values().some((request) => request.id === id)
  }

  /** In the order of their numbers. */
  parts({ id }: Upload): UploadPart[] {
    return this.#rows(`part/${id}`).map(([, value]) => partRows.decode(value))
  }

  /** Throws UPLOADS_FULL unless the disk can take `sizeBytes` more bytes of parts. */
  async requireRoom(sizeBytes: number): Promise<void> {
    if (!fitsBesideReserve(await this.#deps.space(sizeBytes), sizeBytes)) throw diskFull()
  }

  /** Like `requireRoom`, and reserves the room until the result is disposed of, since parts arrive concurrently. */
  async claimRoom({ headroom }: OpenFolder, sizeBytes: number): Promise<Disposable | undefined> {
    await this.requireRoom(sizeBytes)
    const answer = await headroom?.claims.claim('own', { exactBytes: () => sizeBytes })
    if (answer && isShortage(answer)) throw diskFull()
    return answer
  }

  /**
   * Records a part durably, replacing any part with the same number. The caller must hold a lease on the content until
   * this resolves.
   */
  putPart(
    folder: OpenFolder,
    upload: Upload,
    given: { number: number; cid: CID; sizeBytes: number; note: Uint8Array },
  ): Promise<UploadPart> {
    const { id } = upload
    return this.#whileOpen(id, async () => {
      const part = { ...given, writtenMs: this.#nowMs }
      const key = partKey(id, part.number)
      const root = rootName(id, part)
      const replacedRow = this.#table.get(key)
      const earlierRoot = replacedRow && rootName(id, partRows.decode(replacedRow))

      const rows = this.#table.prepare([
        { put: key, value: partRows.encode(part) },
        { put: `upload/${id}`, value: uploadRows.encode({ ...upload, activeMs: part.writtenMs }) },
      ])

      // One transaction writes the rows, adds the new root and drops that of the replaced part.
      const drops = earlierRoot === root ? undefined : earlierRoot
      await folder.store.pins.keep(root, part.cid, { drops, rows })
      return part
    })
  }

  /** The parts do not change while `finish` runs. The upload ends if that succeeds, and stays as it is otherwise. */
  complete<T>(upload: Upload, finish: (parts: UploadPart[]) => Promise<T>): Promise<T> {
    return this.#whileOpen(upload.id, async () => {
      using _ = this.keepActive(upload)
      const result = await finish(this.parts(upload))
      await this.#discard(upload.id)
      return result
    })
  }

  async abort({ id }: Upload): Promise<void> {
    await this.#whileOpen(id, () => this.#discard(id))
    this.#deps.collectSoon()
  }

  status(): string {
    return 'removes abandoned uploads'
  }

  /** Discards abandoned uploads, and releases the roots of parts that a crash has left without an upload. */
  async step(signal: AbortSignal): Promise<StepResult> {
    // A root's name is `upload/ID/NUMBER/CID`.
    const rootedIds = this.#deps.store.pins.names(rootPrefix).map((name) => name.split('/')[1]!)
    const recordedIds = this.#all().map((upload) => upload.id)

    for (const id of new Set([...recordedIds, ...rootedIds])) {
      signal.throwIfAborted()
      await this.#turns.run(id, async () => {
        const upload = this.#get(id)
        const isAlive = upload && Math.abs(this.#nowMs - upload.activeMs) < uploadLimits.idleMs
        if (isAlive) return

        await this.#discard(id)
        this.#deps.collectSoon()
      })
    }

    return { next: 'later', delayMs: uploadLimits.sweepMs }
  }

  /** The current time, rounded down because rows and IDs store whole milliseconds. */
  get #nowMs(): number {
    return Math.floor(this.#deps.clock.nowMs())
  }

  #whileOpen<T>(id: string, work: () => Promise<T>): Promise<T> {
    return this.#turns.run(id, async () => {
      if (!this.#get(id)) throw unknownUpload()
      return await work()
    })
  }

  async #discard(id: string): Promise<void> {
    const { pins } = this.#deps.store
    const keys = [`upload/${id}`, ...this.#rows(`part/${id}`).map(([key]) => key)]
    const rows = this.#table.prepare(keys.map((key) => ({ delete: key })))
    await pins.release(pins.names(`${rootPrefix}${id}/`), { kind: 'withdrawn' }, rows)
  }

  #get(id: string): Upload | undefined {
    const value = this.#table.get(`upload/${id}`)
    return value && uploadRows.decode(value)
  }

  #all(): Upload[] {
    return this.#rows('upload').map(([, value]) => uploadRows.decode(value))
  }

  #rows(directory: string): [string, Uint8Array][] {
    // `0` is the character after `/`, so the range has exactly the keys that start with `directory/`.
    return [...this.#table.range({ from: `${directory}/`, to: `${directory}0` })]
  }
}

const diskFull = (): NodeError =>
  new NodeError('UPLOADS_FULL', 'the disk of the machine that runs potluck is too full for this upload')

export const unknownUpload = (): NodeError =>
  new NodeError(
    'UPLOAD_UNKNOWN',
    'there is no such upload; it was completed or aborted, has expired, or was begun on a member that has left',
  )
