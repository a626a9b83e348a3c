// The destination of a guest's uploads: the link at the address of this page. See gateway/links/upload-piece.ts.
import { send } from './requests.js'

/** @typedef {import('./requests.js').Upload} Upload */

/** @type {Record<number, string>} The refusals that come before a link looks at the upload. */
const refusals = {
  401: 'the link needs its password again; reload this page',
  404: 'this link has ended',
}

/**
 * @param {(roomBytes: number) => void} onRoom Gets the room that the link has left, after each answer.
 * @returns {import('./requests.js').Destination}
 */
export function toLink(onRoom) {
  const sender = senderId()

  /** @type {(fields: Record<string, string>, body: Blob | null, options: import('./requests.js').SendOptions) => ReturnType<typeof send>} */
  const put = async (fields, body, options) => {
    const url = `./?piece&${new URLSearchParams(fields)}`
    const request = { method: 'PUT', url, headers: { 'content-type': 'application/octet-stream' }, body }

    const answer = await send(request, options).catch((failure) => {
      if (failure.room !== undefined) onRoom(failure.room)
      throw { ...failure, message: refusals[failure.status] ?? failure.message }
    })
    onRoom(answer.room)
    return answer
  }

  /** @param {Upload} upload */
  const claimOf = ({ path, cid = '', file }) => {
    return { file: path, cid, size: String(file.size), mtime: String(Math.round(file.lastModified)), sender }
  }

  return {
    // All guests of a link share its eight uploads at a time.
    parallelFiles: 1,
    check: (upload, options) => put(claimOf(upload), null, options),
    write: (upload, { offset, body }, options) => put({ ...claimOf(upload), offset: String(offset) }, body, options),
    makeDirectory: ({ path }, options) => put({ file: path, directory: '' }, null, options),
  }
}

/**
 * A random ID, under which the link keeps this browser's unfinished and finished uploads apart from those of other
 * guests. It is in a cookie, whose default path is the link: a hub serves the links of many owners from one origin, and
 * all of them could read the local storage.
 */
function senderId() {
  const [, stored] = /(?:^|; )potluck-sender=([\da-f]{32})/.exec(document.cookie) ?? []
  const random = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, '0'))
  const id = stored ?? random.join('')

  // biome-ignore lint/suspicious/noDocumentCookie: the Cookie Store API is missing on plain HTTP
  document.cookie = `potluck-sender=${id}; Max-Age=${30 * 86_400}; SameSite=Strict`
  return id
}
