// The requests of an upload: each is aborted when it stalls, and repeated while the connection or the peer is down.
import { after } from '../clock.js'
import { pass } from '../peer.js'
import { fileCid } from './file-cid.js'
import { patienceMs, pauseMs, reactionTo, uploadLimits } from './policy.js'

/** @typedef {import('./policy.js').Failure} Failure */
/** @typedef {import('../../../api/folder-uploads.ts').PlacedFile} PlacedFile */
/** @typedef {{ placed?: PlacedFile, failed?: { code: string, message: string } }} Result */
/**
 * @typedef {object} Upload
 * @property {string} folder
 * @property {string} path
 * @property {File} file
 * @property {boolean} [isMedia]
 * @property {boolean} anyName Skip the file if its directory has the same content under any name.
 * @property {number} offset How many bytes of the file the peer has, including those in transit.
 * @property {number} restarts How often the upload was started over, because the peer lacked or rejected its content.
 * @property {string | undefined} [cid]
 * @property {boolean} [wasSent] True once this page has begun to send the file's content.
 */
/** @typedef {{ signal: AbortSignal, onConnection: (isUp: boolean) => void }} Context */
/** @typedef {Context & { onProgress: (offset: number, isSent: boolean) => void }} TransferContext */
/**
 * A file as the peer's API names it.
 * @typedef {object} FileDescription
 * @property {string} name The name of the folder.
 * @property {string} file The path in the folder.
 * @property {string} cid
 * @property {number} size
 */
/**
 * The counters that all attempts at one task share. `withRetries` creates them.
 * @typedef {object} Attempts
 * @property {number} stalls The requests that `post` has aborted as stalled. Each makes the next timeout longer.
 * @property {number} failures The failed attempts since the last progress. Each makes the next pause longer.
 */

/** The status of a request that got no HTTP response. A failure with this status and without a `code` is retried. */
const noResponse = 0

/** `finish` starts with the timeout that other requests get after this many stalls. */
const finishStallsMin = 2

/** @returns {never} */
function throwUnreadable() {
  const message = 'the file cannot be read; it may have been changed or removed, so choose it again'
  throw { status: noResponse, code: 'UNREADABLE', message }
}

/** The size of one request. It is shared by all uploads, and stays reduced once a proxy has refused a large body. */
let requestBytes = uploadLimits.requestBytes

/**
 * Sends the part of a file that the peer does not have yet. `onProgress` gets the offset reached, with `isSent` true
 * while bytes are being sent and false when the peer reports its offset. Throws a Failure.
 * @param {Upload} upload
 * @param {TransferContext} context
 */
export async function transfer(upload, context) {
  const { folder, path, file } = upload
  const cid = upload.cid ?? (await fileCid(file, { signal: context.signal }).catch(throwUnreadable))
  upload.cid = cid

  const sender = new FileSender(upload, { name: folder, file: path, cid, size: file.size }, context)
  await withRetries(context, (attempts) => sender.sendRest(attempts))
}

/** Sends one file, and remembers across retries how far it has come. */
class FileSender {
  #upload
  #description
  #context
  #furthestOffset = 0
  #writesWithoutProgress = 0

  /**
   * @param {Upload} upload
   * @param {FileDescription} description
   * @param {TransferContext} context
   */
  constructor(upload, description, context) {
    this.#upload = upload
    this.#description = description
    this.#context = context
  }

  /**
   * Asks how much of the file the peer has, and sends the rest in one request after another.
   * @param {Attempts} attempts
   */
  async sendRest(attempts) {
    const { signal, onProgress, onConnection } = this.#context
    let { offset } = await post('check', JSON.stringify(this.#description), { signal, attempts })
    onConnection(true)

    while (true) {
      this.#noteOffset(offset, attempts)
      onProgress(offset, false)
      if (offset >= this.#upload.file.size) return
      offset = await this.#write(offset, attempts)
    }
  }

  /**
   * Progress resets the counts of failures. Without progress, requests become smaller, because a proxy may refuse a
   * large body by just closing the connection.
   * @param {number} offset
   * @param {Attempts} attempts
   */
  #noteOffset(offset, attempts) {
    if (offset > this.#furthestOffset) {
      this.#furthestOffset = offset
      this.#writesWithoutProgress = 0
      attempts.failures = 0
    }

    if (this.#writesWithoutProgress >= uploadLimits.vainWritesMax) requestBytes = uploadLimits.requestBytesMin

    // Count the coming write in advance. If it makes progress, the next call resets the count.
    this.#writesWithoutProgress++
  }

  /**
   * Sends one request's worth of the file, and returns the offset after it.
   * @param {number} offset
   * @param {Attempts} attempts
   */
  async #write(offset, attempts) {
    const { signal, onProgress } = this.#context
    const { file } = this.#upload
    const query = new URLSearchParams({ ...this.#description, size: String(file.size), offset: String(offset) })
    const body = file.slice(offset, offset + requestBytes)
    const onSent = (/** @type {number} */ bytes) => onProgress(offset + bytes, true)

    this.#upload.wasSent = true
    const writing = post(`write?${query}`, body, { signal, attempts, onSent })
    const answer = await writing.catch((failure) => explain(failure, body))

    // The offsets differ if another request is writing the same content. The retry asks for the current offset.
    if (answer.offset !== offset + body.size) throw { status: noResponse, message: 'the upload makes no progress' }
    return answer.offset
  }
}

/**
 * Throws the failure of a write, or a more accurate one. After a 413, it throws a temporary failure, so that the write
 * is retried with a smaller request.
 * @param {Failure} failure
 * @param {Blob} body
 * @returns {Promise<never>}
 */
async function explain(failure, body) {
  // A browser reports an unreadable file as a network error. Read one byte to tell the two apart.
  if (failure.status === noResponse) await body.slice(0, 1).arrayBuffer().catch(throwUnreadable)

  const maySendLess = failure.status === 413 && body.size > uploadLimits.requestBytesMin
  if (!maySendLess) throw failure

  requestBytes = uploadLimits.requestBytesMin
  throw { ...failure, status: noResponse, code: undefined }
}

/**
 * Adds files that have been sent to their folder, in one change. Throws a Failure.
 * @param {string} name
 * @param {Upload[]} uploads
 * @param {Context & { replace?: boolean }} context
 * @returns {Promise<{ results: Result[], wasRepeated: boolean }>}
 */
export function finish(name, uploads, context) {
  const { signal, replace } = context
  const files = uploads.map(({ path, cid, file, anyName }) => {
    return { file: path, cid, size: file.size, modifiedMs: Math.round(file.lastModified), anyName }
  })

  return withRetries(context, async (attempts) => {
    // Start with a longer timeout, because the peer writes the whole batch to disk before it responds.
    attempts.stalls = Math.max(attempts.stalls, finishStallsMin)
    const { results } = await post('finish', JSON.stringify({ name, files, replace }), { signal, attempts })
    context.onConnection(true)
    return { results, wasRepeated: attempts.failures > 0 }
  })
}

/**
 * Repeats `work` after temporary failures, with growing pauses.
 * @template T
 * @param {Context} context
 * @param {(attempts: Attempts) => Promise<T>} work
 */
async function withRetries({ signal, onConnection }, work) {
  const attempts = { stalls: 0, failures: 0 }

  while (true) {
    try {
      return await work(attempts)
    } catch (failure) {
      const shouldRetry = !signal.aborted && reactionTo(/** @type {Failure} */ (failure), attempts.failures) === 'retry'
      if (!shouldRetry) throw failure

      onConnection(false)
      await new Promise((resolve) => after(pauseMs(attempts.failures), resolve))
      attempts.failures++
    }
  }
}

/**
 * Sends one request, and aborts it if it stalls. Uses XMLHttpRequest, because `fetch` reports no upload progress.
 * @param {string} operation
 * @param {string | Blob} body
 * @param {{ signal: AbortSignal, attempts: Attempts, onSent?: (bytes: number) => void }} options
 * @returns {Promise<{ offset: number, results: Result[] }>}
 */
function post(operation, body, { signal, attempts, onSent }) {
  signal.throwIfAborted()

  const request = new XMLHttpRequest()
  const abort = () => request.abort()
  let cancelTimer = () => {}
  const restartTimer = () => {
    cancelTimer()
    cancelTimer = after(patienceMs(attempts.stalls), () => {
      attempts.stalls++
      abort()
    })
  }

  request.upload.onprogress = ({ loaded }) => {
    restartTimer()
    onSent?.(loaded)
  }

  openRequest(request, operation, body)
  signal.addEventListener('abort', abort)

  return new Promise((resolve, reject) => {
    request.onloadend = () => {
      cancelTimer()
      signal.removeEventListener('abort', abort)

      const { status, response } = request
      if (status === 200 && response) return resolve(response)
      if (status === noResponse || status === 200)
        return reject({ status: noResponse, message: 'potluck cannot be reached' })
      reject({ message: `the server answered with status ${status}`, ...response?.error, status })
    }

    restartTimer()
    request.send(body)
  })
}

/**
 * @param {XMLHttpRequest} request
 * @param {string} operation
 * @param {string | Blob} body
 */
function openRequest(request, operation, body) {
  request.open('POST', `/api/v1/folder/upload/${operation}`)
  request.responseType = 'json'

  const contentType = typeof body === 'string' ? 'application/json' : 'application/octet-stream'
  request.setRequestHeader('content-type', contentType)
  request.setRequestHeader('accept', 'application/json')
  request.setRequestHeader('x-potluck-page', pass())
}
