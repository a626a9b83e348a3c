// One run of uploads: a few files are sent at a time, and those that have arrived are added to their folder in batches.
// An upload moves from `#waiting` through `#send` to `#arrived`, and from there through `#finish` to `placed`. One that
// fails at any step moves to `failed`, and is kept for another try.
import { after } from '../clock.js'
import { groupBy } from '../group-by.js'
import { reactionTo, uploadLimits } from './policy.js'
import { transfer } from './requests.js'

/** @typedef {import('./requests.js').Upload} Upload */
/** @typedef {import('./requests.js').PlacedFile & { upload: Upload }} Placed */
/** @typedef {import('./policy.js').Failure} Failure */

export class UploadQueue {
  /** How many uploads there are, of which `directories` are empty directories. */
  files = 0
  directories = 0
  bytes = 0
  /** How many bytes of these files the peer has. Unlike `sentBytes`, it includes content that the peer already had. */
  arrivedBytes = 0
  sentBytes = 0
  isConnected = true
  /** A photo or video is among the files. */
  hasMedia = false
  /** A directory was chosen in the browser's picker, which leaves out empty directories. */
  hasPickedDirectory = false
  /** @type {Placed[]} */
  placed = []
  /** @type {{ upload: Upload, why: string, code?: string | undefined }[]} */
  failed = []
  /** @type {Upload[]} The uploads that have not started. The last entry starts next. */
  #waiting = []
  /** @type {Upload[]} The uploads whose content the peer has, and that are not in their folder yet. */
  #arrived = []
  #sendingCount = 0
  /** True while a batch is being added. Only one is added at a time. */
  #isFinishing = false
  #hasGatheredEnough = false
  /** @type {(() => void) | undefined} */
  #cancelGathering
  #stop = new AbortController()
  #destination
  #onChange
  #context = {
    signal: this.#stop.signal,
    onConnection: (/** @type {boolean} */ isUp) => {
      this.isConnected = isUp
      this.#onChange()
    },
  }

  /**
   * @param {import('./requests.js').Destination} destination
   * @param {() => void} onChange
   */
  constructor(destination, onChange) {
    this.#destination = destination
    this.#onChange = onChange
  }

  get isOver() {
    return this.placed.length + this.failed.length === this.files
  }

  /** @param {Upload[]} uploads */
  add(uploads) {
    this.files += uploads.length
    this.directories += uploads.filter(({ isDirectory }) => isDirectory).length
    this.hasPickedDirectory ||= uploads.some(({ isPicked }) => isPicked)
    this.hasMedia ||= uploads.some(({ isMedia }) => isMedia)
    this.bytes += uploads.reduce((sum, { file }) => sum + file.size, 0)
    this.#waiting = [...uploads.toReversed(), ...this.#waiting]
    this.#advance()
  }

  retry() {
    const uploads = this.failed.splice(0).map(({ upload }) => upload)
    for (const upload of uploads) upload.restarts = 0

    this.#waiting = [...uploads.reverse(), ...this.#waiting]
    this.#advance()
  }

  /** Aborts all requests. The peer keeps partial uploads for a day, so they can be resumed. */
  stop() {
    this.#stop.abort()
  }

  /**
   * The uploads that were renamed because their name was taken. The result is empty if any of them was meant for the
   * same path as another upload, since replacing would then overwrite a file that was just uploaded.
   */
  replaceable() {
    const byPath = groupBy(this.placed, ({ upload, file }) => `${upload.folder}/${file}`)
    const renamed = this.placed.filter(({ outcome }) => outcome === 'renamed')
    const isAloneAtPath = (/** @type {Placed} */ { upload, file }) =>
      byPath.get(`${upload.folder}/${file}`)?.length === 1
    return renamed.every(isAloneAtPath) ? renamed : []
  }

  /** Gives renamed uploads their original names, replacing the files there. The peer already has the content. */
  async replaceOlder() {
    for (const [name, renamedFiles] of groupBy(this.replaceable(), ({ upload }) => upload.folder)) {
      for (let at = 0; at < renamedFiles.length; at += uploadLimits.finishedTogether) {
        const batch = renamedFiles.slice(at, at + uploadLimits.finishedTogether)
        const uploads = batch.map(({ upload }) => upload)
        const { results } = await this.#addBatch(name, uploads, { replace: true })

        // Where the original name now has the content, the renamed copy is no longer needed.
        const replaced = batch.filter(({ file }, index) => results[index]?.placed?.storedAs === file)
        await this.#destination.remove?.(
          name,
          replaced.map(({ storedAs }) => storedAs),
        )
        for (const placed of replaced) {
          placed.outcome = 'replaced'
          placed.storedAs = placed.file
        }
        this.#onChange()

        const failure = results.find(({ failed }) => failed)?.failed
        if (failure) throw failure
      }
    }
  }

  /** Starts as many uploads as are allowed, and adds the next batch when it is ready. Called after every change. */
  #advance() {
    if (this.#stop.signal.aborted) return

    const isBatchFull = this.#arrived.length >= uploadLimits.finishedTogether
    if (!isBatchFull) this.#startWaitingUploads()
    if (!this.#isFinishing) this.#finishOrGather(isBatchFull)

    this.#onChange()
  }

  #startWaitingUploads() {
    while (this.#sendingCount < this.#destination.parallelFiles && this.#waiting.length > 0) {
      const upload = /** @type {Upload} */ (this.#waiting.pop())
      void this.#send(upload)
    }
  }

  /**
   * Adds the uploads that have arrived to their folder, unless it is worth waiting for more.
   * @param {boolean} isBatchFull
   */
  #finishOrGather(isBatchFull) {
    const [first] = this.#arrived
    if (!first) return

    const isReady = isBatchFull || this.#hasGatheredEnough || this.#sendingCount === 0
    if (isReady) void this.#finish(first.folder)
    else this.#gather()
  }

  /** Waits a moment for more files to arrive before the batch is added. */
  #gather() {
    this.#cancelGathering ??= after(uploadLimits.gatherMs, () => {
      this.#hasGatheredEnough = true
      this.#advance()
    })
  }

  /** @param {Upload} upload */
  async #send(upload) {
    this.#sendingCount++

    /** @type {(offset: number, isSent: boolean) => void} */
    const onProgress = (offset, isSent) => {
      if (isSent) this.sentBytes += Math.max(0, offset - upload.offset)
      this.arrivedBytes += offset - upload.offset
      upload.offset = offset
      this.#onChange()
    }

    await transfer(this.#destination, upload, { ...this.#context, onProgress }).then(
      () => this.#noteArrival(upload),
      (failure) => this.#fail(upload, failure),
    )

    this.#sendingCount--
    this.#advance()
  }

  /** @param {Upload} upload */
  #noteArrival(upload) {
    const { path, file, isDirectory, wasSent } = upload
    if (this.#destination.finish && !isDirectory) {
      this.#arrived.push(upload)
      return
    }

    const wasThere = !wasSent && file.size > 0
    this.placed.push({ upload, file: path, storedAs: path, outcome: wasThere ? 'skipped' : 'added' })
  }

  /**
   * Only a destination that has `finish` gets batches.
   * @param {string} folder
   * @param {Upload[]} uploads
   */
  #addBatch(folder, uploads, { replace = false } = {}) {
    const finish = /** @type {import('./requests.js').Finish} */ (this.#destination.finish)
    return finish(folder, uploads, { ...this.#context, replace })
  }

  /** @param {string} folder */
  async #finish(folder) {
    this.#cancelGathering?.()
    this.#cancelGathering = undefined
    this.#hasGatheredEnough = false
    this.#isFinishing = true

    const uploads = this.#arrived.filter((upload) => upload.folder === folder)
    this.#arrived = this.#arrived.filter((upload) => upload.folder !== folder)
    try {
      const { results, wasRepeated } = await this.#addBatch(folder, uploads)
      for (const [index, upload] of uploads.entries()) this.#settle(upload, results[index] ?? {}, wasRepeated)
    } catch (failure) {
      for (const upload of uploads) this.#fail(upload, /** @type {Failure} */ (failure))
    }

    this.#isFinishing = false
    this.#advance()
  }

  /**
   * Records the result of adding one file. If the peer has lost or rejected its content, the upload may start again.
   * @param {Upload} upload
   * @param {import('./requests.js').Result} result
   * @param {boolean} wasRepeated
   */
  #settle(upload, { placed, failed }, wasRepeated) {
    if (placed) {
      // If a request added the file but its response was lost, the retry reports `skipped`. So after a retry, count a
      // skipped file as added if this page sent its content.
      const isOwn = wasRepeated && upload.wasSent && placed.outcome === 'skipped'
      this.placed.push({ ...placed, upload, outcome: isOwn ? 'added' : placed.outcome })
      return
    }

    const needsRestart = failed?.code === 'UPLOAD_UNKNOWN' || failed?.code === 'MISMATCH'
    const mayRestart = needsRestart && upload.restarts < uploadLimits.restartsMax
    if (needsRestart) upload.restarts++

    if (mayRestart) this.#waiting.push(Object.assign(upload, { cid: undefined }))
    else this.failed.push({ upload, why: failed?.message ?? '', code: failed?.code })
  }

  /**
   * Records a failure. Unless it concerns only this file, the waiting uploads to the same folder fail too.
   * @param {Upload} upload
   * @param {Failure} failure
   */
  #fail(upload, failure) {
    this.failed.push({ upload, why: failure.message, code: failure.code })
    if (reactionTo(failure, 0) === 'skip') return

    for (const other of this.#waiting.toReversed())
      if (other.folder === upload.folder) this.failed.push({ upload: other, why: failure.message })
    this.#waiting = this.#waiting.filter((other) => other.folder !== upload.folder)
  }
}
