// The page's client for the peer's HTTP API, which has the same operations as the CLI. The key in the sign-in link is
// exchanged for two credentials: a cookie, which scripts cannot read, and a pass, which other sites cannot read.
import { sayWrong } from './parts/notice.js'

const passStorageKey = 'potluck.pass'

export class PeerError extends Error {
  constructor({ code, message, commandMessage = message }) {
    super(commandMessage)
    this.code = code
  }
}

const unreached = () => new PeerError({ code: 'NO_PEER', message: 'potluck does not answer; it may have been stopped' })

export const pass = () => localStorage.getItem(passStorageKey) ?? ''

export const keyInAddress = () => /^#open=([\w-]+)$/.exec(location.hash)?.[1]

/** If the page's URL has a sign-in key, exchanges that key for a pass. Throws PeerError. */
export async function enter() {
  const key = keyInAddress()
  if (!key) return

  history.replaceState(null, '', '/#/')
  const response = await send('/session', { headers: jsonHeaders, body: JSON.stringify({ key }) })
  localStorage.setItem(passStorageKey, (await response.json()).pass)
}

/** Whether the page came from the listener for paired devices. */
export const isDevicePage = 'device' in document.documentElement.dataset

/**
 * Exchanges a pairing code for a pass, and stores the pass. Without a code, this browser's cookie identifies the
 * device. Returns the device's `{ name, isReadOnly }`. Throws PeerError.
 */
export async function enterAsDevice(code) {
  const response = await send(code ? '/pair' : '/pair/resume', { headers: jsonHeaders, body: JSON.stringify({ code }) })
  const { pass, device } = await response.json()
  localStorage.setItem(passStorageKey, pass)
  return device
}

const jsonHeaders = { 'content-type': 'application/json' }

const changes = new EventTarget()

/** Calls `listener` whenever an operation of this page that can change something has ended, until `signal` aborts. */
export const onChanged = (listener, signal) => changes.addEventListener('change', listener, { signal })

function announceChange({ headers }) {
  if (headers.has('x-potluck-changes')) changes.dispatchEvent(new Event('change'))
}

async function send(path, { headers, ...options }) {
  const request = { method: 'POST', headers: { ...headers, 'x-potluck-page': pass() }, ...options }
  const response = await fetch(path, request).catch((error) => {
    throw options.signal?.aborted ? options.signal.reason : unreached(error)
  })

  const warning = response.headers.get('x-potluck-warning')
  if (response.ok && warning) sayWrong({ message: `Check this value: ${decodeURIComponent(warning)}` })
  if (response.ok) return response

  const { error } = await response.json().catch(() => ({}))
  throw new PeerError(error ?? { code: 'INTERNAL', message: `potluck answered ${response.status}` })
}

/**
 * Runs an operation, such as `folder/share` (see docs/reference/http.md). Returns its result, or an array if the
 * operation yields a sequence of results. Throws PeerError, whose message can be shown to the user. `isLookup` says
 * that the call changes nothing, even if the operation needs more than the permission to read.
 * @param {string} operation
 * @param {object} [args]
 * @param {{ signal?: AbortSignal | undefined, isLookup?: boolean }} [options]
 */
export async function ask(operation, args = {}, { signal, isLookup = false } = {}) {
  const headers = { ...jsonHeaders, accept: 'application/json' }
  const response = await send(`/api/v1/${operation}`, { headers, body: JSON.stringify(args), signal })
  const result = await response.json()

  if (!isLookup) announceChange(response)
  return result
}

const incompleteListCodes = ['QUORUM_UNAVAILABLE', 'PINS_UNREACHED', 'FOLDER_INCOMPLETE']

/** Like `ask`, for a listing. If it is incomplete, this returns the entries that were found, and shows the reason. */
export async function askList(operation, args = {}, { signal } = {}) {
  const found = []
  await follow(operation, args, { signal, onResult: (entry) => found.push(entry) }).catch((error) => {
    if (found.length === 0 || !incompleteListCodes.includes(error.code)) throw error
    sayWrong(error)
  })
  return found
}

/** Downloads at most the first `most` bytes of the file at the URL `address`. */
export async function load(address, { most, signal }) {
  const response = await send(address, { method: 'GET', headers: { range: `bytes=0-${most - 1}` }, signal })
  return new Uint8Array(await response.arrayBuffer())
}

/** Like `ask`, for an operation that gives bytes. */
export async function askBlob(operation, args) {
  const response = await send(`/api/v1/${operation}`, { headers: jsonHeaders, body: JSON.stringify(args) })
  return await response.blob()
}

/** The media type of the file at the URL `address`. */
export async function typeAt(address, { signal }) {
  const response = await send(address, { method: 'HEAD', signal })
  return response.headers.get('content-type') ?? ''
}

/**
 * Like `ask`, for an operation that takes a Blob as the request's body. `onProgress` gets the share that has been sent,
 * which `fetch` does not report.
 * @param {string} operation
 * @param {Record<string, string>} args
 * @param {Blob} body
 * @param {{ signal?: AbortSignal, onProgress?: (share: number) => void }} [options]
 */
export async function upload(operation, args, body, { signal, onProgress } = {}) {
  const request = new XMLHttpRequest()
  request.open('POST', `/api/v1/${operation}?${new URLSearchParams(args)}`)
  request.responseType = 'json'
  request.setRequestHeader('content-type', 'application/octet-stream')
  request.setRequestHeader('accept', 'application/json')
  request.setRequestHeader('x-potluck-page', pass())
  request.upload.onprogress = ({ loaded, total }) => onProgress?.(total > 0 ? loaded / total : 1)
  signal?.addEventListener('abort', () => request.abort())

  await new Promise((resolve) => {
    request.onloadend = resolve
    request.send(body)
  })
  changes.dispatchEvent(new Event('change'))

  const { status, response } = request
  if (status === 200 && response) return response
  // A browser does not tell a broken connection from a file that it cannot read.
  const unsent = 'potluck does not answer, or a file cannot be read or has changed since you chose it'
  throw new PeerError(response?.error ?? { code: 'NO_PEER', message: status ? `potluck answered ${status}` : unsent })
}

/** Like `ask`, for long operations: streams to `onProgress` and `onResult`, and returns the last result. */
export async function follow(operation, args = {}, { signal, onProgress, onResult } = {}) {
  const response = await send(`/api/v1/${operation}`, { headers: jsonHeaders, body: JSON.stringify(args), signal })

  let lastResult
  const handleLine = (line) => {
    if (line === '') return

    const { progress, result, error } = JSON.parse(line)
    if (error) throw new PeerError(error)

    if (progress) {
      onProgress?.(progress)
    } else {
      lastResult = result
      onResult?.(result)
    }
  }

  // The response has one JSON object per line.
  await forEachLine(response.body, handleLine).finally(() => announceChange(response))
  return lastResult
}

/** Calls `onLine` with each line of a stream of text as soon as it has arrived. */
async function forEachLine(body, onLine) {
  // Safari before 27 cannot iterate over a stream.
  const reader = body.pipeThrough(new TextDecoderStream()).getReader()
  let unfinishedLine = ''

  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
    const lines = (unfinishedLine + piece.value).split('\n')
    unfinishedLine = lines.pop()
    for (const line of lines) onLine(line)
  }

  onLine(unfinishedLine)
}
