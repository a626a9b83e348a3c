// The requests of an upload: each is aborted when it stalls, and repeated while the connection or the peer is down.
import { after } from '../clock.js'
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
 * @property {boolean} [isDirectory] An empty directory, whose `file` is a placeholder.
 * @property {boolean} [isPicked] It is in a directory that was chosen in the browser's picker.
 * @property {boolean} anyName Skip the file if its directory has the same content under any name.
 * @property {number} offset How many bytes of the file the peer has, including those in transit.
 * @property {number} restarts How often the upload was started over, because the peer lacked or rejected its content.
 * @property {string | undefined} [cid]
 * @property {boolean} [wasSent] True once this page has begun to send the file's content.
 */
/** @typedef {{ signal: AbortSignal, onConnection: (isUp: boolean) => void }} Context */
/** @typedef {Context & { onProgress: (offset: number, isSent: boolean) => void }} TransferContext */
/** @typedef {{ signal: AbortSignal, attempts: Attempts, onSent?: (bytes: number) => void }} SendOptions */
/** @typedef {{ offset: number, results: Result[], room: number }} Answer Each kind of request gets some of these. */
/**
 * Where uploads go: a folder (to-folder.js) or a link (to-link.js). Its functions throw a Failure.
 * @typedef {object} Destination
 * @property {number} parallelFiles
 * @property {(upload: Upload, options: SendOptions) => Promise<Answer>} check Asks how much of the file has arrived.
 * @property {(upload: Upload, piece: { offset: number, body: Blob }, options: SendOptions) => Promise<Answer>} write
 * @property {(upload: Upload, options: SendOptions) => Promise<unknown>} makeDirectory
 * @property {Finish} [finish] Adds files that have been sent, in one change. Without it, its last byte adds a file.
 * @property {(folder: string, paths: string[]) => Promise<unknown>} [remove]
 */
/**
 * @callback Finish
 * @param {string} folder
 * @param {Upload[]} uploads
 * @param {Context & { replace?: boolean }} context
 * @returns {Promise<{ results: Result[], wasRepeated: boolean }>}
 */
/**
 * The counters that all attempts at one task share. `withRetries` creates them.
 * @typedef {object} Attempts
 * @property {number} stalls The requests that `send` has aborted as stalled. Each makes the next timeout longer.
 * @property {number} failures The failed attempts since the last progress. Each makes the next pause longer.
 */

/** The status of a request that got no HTTP response. A failure with this status and without a `code` is retried. */
const noResponse = 0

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
 * @param {Destination} destination
 * @param {Upload} upload
 * @param {TransferContext} context
 */
export async function transfer(destination, upload, context) {
  const { signal, onConnection } = context
  if (upload.isDirectory) {
    await withRetries(context, (attempts) => destination.makeDirectory(upload, { signal, attempts }))
    return onConnection(true)
  }

  upload.cid ??= await fileCid(upload.file, { signal }).catch(throwUnreadable)

  const sender = new FileSender(destination, upload, context)
  await withRetries(context, (attempts) => sender.sendRest(attempts))
}

/** Sends one file, and remembers across retries how far it has come. */
class FileSender {
  #destination
  #upload
  #context
  #furthestOffset = 0
  #writesWithoutProgress = 0

  /**
   * @param {Destination} destination
   * @param {Upload} upload
   * @param {TransferContext} context
   */
  constructor(destination, upload, context) {
    this.#destination = destination
    this.#upload = upload
    this.#context = context
  }

  /**
   * Asks how much of the file the peer has, and sends the rest in one request after another.
   * @param {Attempts} attempts
   */
  async sendRest(attempts) {
    const { signal, onProgress, onConnection } = this.#context
    let { offset } = await this.#destination.check(this.#upload, { signal, attempts })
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
    const body = file.slice(offset, offset + requestBytes)
    const onSent = (/** @type {number} */ bytes) => onProgress(offset + bytes, true)

    this.#upload.wasSent = true
    const writing = this.#destination.write(this.#upload, { offset, body }, { signal, attempts, onSent })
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

  const maySendLess = failure.status === 413 && failure.code !== 'LINK_FULL' && body.size > uploadLimits.requestBytesMin
  if (!maySendLess) throw failure

  requestBytes = uploadLimits.requestBytesMin
  throw { ...failure, status: noResponse, code: undefined }
}

/**
 * Repeats `work` after temporary failures, with growing pauses.
 * @template T
 * @param {Context} context
 * @param {(attempts: Attempts) => Promise<T>} work
 */
export async function withRetries({ signal, onConnection }, work) {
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
 * @param {{ method: string, url: string, headers: Record<string, string>, body: string | Blob | null }} message
 * @param {SendOptions} options
 * @returns {Promise<Answer>}
 */
export function send({ method, url, headers, body }, { signal, attempts, onSent }) {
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

  request.open(method, url)
  request.responseType = 'json'
  for (const [name, value] of Object.entries({ ...headers, accept: 'application/json' }))
    request.setRequestHeader(name, value)
  signal.addEventListener('abort', abort)

  return new Promise((resolve, reject) => {
    request.onloadend = () => {
      cancelTimer()
      signal.removeEventListener('abort', abort)

      const { status, response } = request
      if (status === 200 && response) return resolve(response)
      if (status === noResponse || status === 200)
        return reject({ status: noResponse, message: 'potluck cannot be reached' })
      reject({ message: `the server answered with status ${status}`, ...response?.error, status, room: response?.room })
    }

    restartTimer()
    request.send(body)
  })
}
