// A site with a file that is taken down, and the requests with which a stranger could try to get it.
import { hash, randomBytes } from 'node:crypto'
import { Block, codecs } from '../../../../src/core/block.ts'

const chunkBytes = 2 ** 20

/** The denied file shares one chunk with a file that stays. */
export function newSite() {
  const [own, shared] = [randomBytes(chunkBytes), randomBytes(chunkBytes)]
  const files = {
    'index.html': '<p>welcome',
    'films/bad.bin': Buffer.concat([own, shared]),
    'films/good.bin': Buffer.concat([shared, randomBytes(10)]),
    'notes/a.txt': `a note ${hash('sha1', own)}`,
  }
  const entries = Object.entries(files).map(([path, content]) => ({ path, content }))
  const [ownChunk, sharedChunk] = [own, shared].map((bytes) => `${Block.of(codecs.raw, bytes).cid}`)

  return { files, entries, ownChunk, sharedChunk }
}

export const cidAt = async (peer, ref) => (await peer.stat(ref)).cid
export const listOf = (...lines) => Buffer.from(lines.join('\n'))
export const legacyHashOf = (path) => `//${hash('sha256', path)}`

export async function statusAt(url, options) {
  const response = await fetch(url, options)
  await response.arrayBuffer()
  return response.status
}

/** The distinct statuses of all requests that would give a part of the denied file. */
export async function statusesFor(gateway, { root, bad, ownChunk }) {
  const formats = (path, ...names) => names.map((format) => [`${path}?format=${format}`])
  const requests = [
    [`${root}/films/bad.bin`],
    [`${root}/films/bad.bin`, { method: 'HEAD' }],
    [`${root}/films/bad.bin`, { headers: { range: 'bytes=5-9' } }],
    [bad, { headers: { 'if-none-match': `"${bad}"` } }],
    [ownChunk],
    ...formats(bad, 'raw', 'car', 'tar'),
    ...formats(ownChunk, 'raw'),
    ...formats(root, 'car', 'tar', 'zip'),
    ...formats(`${root}/films`, 'car', 'tar', 'zip'),
  ]

  const statuses = await Promise.all(requests.map(([path, options]) => statusAt(`${gateway}/ipfs/${path}`, options)))
  return [...new Set(statuses)]
}
