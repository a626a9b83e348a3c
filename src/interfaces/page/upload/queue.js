// One run of uploads: a few files are sent at a time, and those that have arrived are added to their folder in batches. A file
// that fails is kept for another try.
import { after } from '../clock.js'
import { groupBy } from '../group-by.js'
import { ask } from '../peer.js'
import { reactionTo, uploadLimits } from './policy.js'
import { finish, transfer } from './requests.js'

/** @typedef {import('./requests.js').Upload} Upload */
/** @typedef {import('./requests.js').PlacedFile & { upload: Upload }} Placed */
/** @typedef {import('./policy.js').Failure} Failure */

export class UploadQueue {
  files = 0
  bytes = 0
  /** How many bytes of these files the peer has. Unlike `sentBytes`, it includes content that the peer already had. */
  arrivedBytes = 0
  sentBytes = 0
  isConnected = true
  /** A photo or video is among the files. */
  hasMedia = false
  /** @type {Placed[]} */
  placed = []
  /** @type {{ upload: Upload, why: string, code?: string | undefined }[]} */
  failed = []
  /** @type {Upload[]} The uploads that have not started. The last entry starts next. */
  #waiting = []
  /** @type {Upload[]} */
  #arrived = []
  #sending = 0
  #isFinishing = false
  #isDue = false
  /** @type {(() => void) | undefined} */
  #cancelGathering
  #stop = new AbortController()
  #onChange
  #context = {
    signal: this.#stop.signal,
    onConnection: (/** @type {boolean} */ isUp) => {
      this.isConnected = isUp
      this.#onChange()
    },
  }

  /** @param {() => void} onChange */
  constructor(onChange) {
    this.#onChange = onChange
  }

  get isOver() {
    return this.placed.length + this.failed.length === this.files
  }

  /** @param {Upload[]} uploads */
  add(uploads) {
    this.files += uploads.length
    this.hasMedia ||= uploads.some(({ isMedia }) => isMedia)
    this.bytes += uploads.reduce((sum, { file }) => sum + file.size, 0)
    this.#waiting = [...uploads.toReversed(), ...this.#waiting]
    this.#advance()
  }

  retry() {
    const uploads = this.failed.splice(0).map(({ upload }) => Object.assign(upload, { restarts: 0 }))
    this.#waiting = [...uploads.reverse(), ...this.#waiting]
    this.#advance()
  }

  /** Aborts all requests. The peer keeps partial uploads for a day, so they can be resumed. */
  stop() {
    this.#stop.abort()
  }

  /** The uploads that were renamed because their name was taken. Empty if any of them collided with another upload. */
  replaceable() {
    const byPath = groupBy(this.placed, ({ upload, file }) => `${upload.folder}/${file}`)
    const renamed = this.placed.filter(({ outcome }) => outcome === 'renamed')
    const isAloneAtPath = (/** @type {Placed} */ { upload, file }) =>
      byPath.get(`${upload.folder}/${file}`)?.length === 1
    return renamed.every(isAloneAtPath) ? renamed : []
  }

  /** Gives renamed uploads their original names, replacing the files there. The peer already has the content. */
  async replaceOlder() {
    for (const [name, all] of groupBy(this.replaceable(), ({ upload }) => upload.folder)) {
      for (let at = 0; at < all.length; at += uploadLimits.finishedTogether) {
        const batch = all.slice(at, at + uploadLimits.finishedTogether)
        const uploads = batch.map(({ upload }) => upload)
        const { results } = await finish(name, uploads, { ...this.#context, replace: true })

        const replaced = batch.filter(({ file }, index) => results[index]?.placed?.storedAs === file)
        await ask('folder/delete-many', { name, files: replaced.map(({ storedAs }) => storedAs) })
        for (const placed of replaced) Object.assign(placed, { outcome: 'replaced', storedAs: placed.file })
        this.#onChange()

        const failure = results.find(({ failed }) => failed)?.failed
        if (failure) throw failure
      }
    }
  }

  #advance() {
    if (this.#stop.signal.aborted) return

    const isFull = this.#arrived.length >= uploadLimits.finishedTogether
    while (!isFull && this.#sending < uploadLimits.parallelFiles && this.#waiting.length > 0)
      void this.#send(/** @type {Upload} */ (this.#waiting.pop()))

    const [first] = this.#arrived
    if (first && !this.#isFinishing) {
      const isReady = isFull || this.#isDue || this.#sending === 0
      if (isReady) void this.#finish(first.folder)
      else this.#gather()
    }

    this.#onChange()
  }

  /** Waits a moment for more files to arrive before the batch is added. */
  #gather() {
    this.#cancelGathering ??= after(uploadLimits.gatherMs, () => {
      this.#isDue = true
      this.#advance()
    })
  }

  /** @param {Upload} upload */
  async #send(upload) {
    this.#sending++

    /** @type {(offset: number, isSent: boolean) => void} */
    const onProgress = (offset, isSent) => {
      if (isSent) this.sentBytes += Math.max(0, offset - upload.offset)
      this.arrivedBytes += offset - upload.offset
      upload.offset = offset
      this.#onChange()
    }

    await transfer(upload, { ...this.#context, onProgress }).then(
      () => this.#arrived.push(upload),
      (failure) => this.#fail(upload, failure),
    )

    this.#sending--
    this.#advance()
  }

  /** @param {string} folder */
  async #finish(folder) {
    this.#cancelGathering?.()
    this.#cancelGathering = undefined
    this.#isDue = false
    this.#isFinishing = true

    const uploads = this.#arrived.filter((upload) => upload.folder === folder)
    this.#arrived = this.#arrived.filter((upload) => upload.folder !== folder)
    try {
      const { results, wasRepeated } = await finish(folder, uploads, this.#context)
      for (const [index, upload] of uploads.entries()) this.#settle(upload, results[index] ?? {}, wasRepeated)
    } catch (failure) {
      for (const upload of uploads) this.#fail(upload, /** @type {Failure} */ (failure))
    }

    this.#isFinishing = false
    this.#advance()
  }

  /**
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
