// The destination of the uploads of the owner and of paired devices: the upload operations of folders.
import { ask, pass } from '../peer.js'
import { uploadLimits } from './policy.js'
import { send, withRetries } from './requests.js'

/** @typedef {import('./requests.js').Upload} Upload */

/** `finish` starts with the timeout that other requests get after this many stalls. */
const finishStallsMin = 2

/** @type {import('./requests.js').Destination} */
export const toFolder = {
  parallelFiles: uploadLimits.parallelFiles,

  check: (upload, options) => post('upload/check', JSON.stringify(claimOf(upload)), options),

  write(upload, { offset, body }, options) {
    const query = new URLSearchParams({ ...claimOf(upload), size: String(upload.file.size), offset: String(offset) })
    return post(`upload/write?${query}`, body, options)
  },

  async makeDirectory({ folder, path }, options) {
    await post('mkdir', JSON.stringify({ name: folder, file: path }), options).catch((failure) => {
      if (failure.code !== 'TARGET_EXISTS') throw failure
    })
  },

  finish(name, uploads, context) {
    const { signal, replace } = context
    const files = uploads.map(({ path, cid, file, anyName }) => {
      return { file: path, cid, size: file.size, modifiedMs: Math.round(file.lastModified), anyName }
    })

    return withRetries(context, async (attempts) => {
      // Start with a longer timeout, because the peer writes the whole batch to disk before it responds.
      attempts.stalls = Math.max(attempts.stalls, finishStallsMin)
      const { results } = await post('upload/finish', JSON.stringify({ name, files, replace }), { signal, attempts })
      context.onConnection(true)
      return { results, wasRepeated: attempts.failures > 0 }
    })
  },

  remove: (name, files) => ask('folder/delete-many', { name, files }),
}

/**
 * A file as the peer's API names it.
 * @param {Upload} upload
 */
const claimOf = ({ folder, path, cid = '', file }) => ({ name: folder, file: path, cid, size: file.size })

/**
 * @param {string} operation
 * @param {string | Blob} body
 * @param {import('./requests.js').SendOptions} options
 */
function post(operation, body, options) {
  const contentType = typeof body === 'string' ? 'application/json' : 'application/octet-stream'
  const headers = { 'content-type': contentType, 'x-potluck-page': pass() }
  return send({ method: 'POST', url: `/api/v1/folder/${operation}`, headers, body }, options)
}
